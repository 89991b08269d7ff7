"""The table of suites. tools/test runs them, tools/test-full divides them into parts, and tools/check-suites expects them."""

import os
import subprocess
import sys
from dataclasses import KW_ONLY, dataclass
from pathlib import Path
from typing import Literal

type Command = list[str]


@dataclass
class Suite:
    # One that prints no test count counts as one test.
    commands: list[Command]
    _: KW_ONLY
    # The parts of `make test-full` that run it, separated by spaces.
    parts: str
    # `make test` runs the group `default`, and CI adds `maintainers`.
    group: Literal["default", "maintainers"] | None = None
    # The targets of tools/setup that it needs, separated by spaces.
    tools: str = "servers"
    # A suite that only computes and has no deadline runs `beside` the others, at the lowest priority, while they wait.
    queue: Literal["in turn", "beside", "afterwards"] = "in turn"


ROOT = Path(__file__).resolve().parent.parent
SHIPPED = ROOT / "target/image/publication-operator"
CARGO = ["cargo", "test", "--locked"]
# Optimised, with checks on.
MODEL = [*CARGO, "--profile", "model", "-p", "publication-protocol"]
FULL = "--full" in sys.argv or os.environ.get("E2E_FULL") == "1"
# For each variable: its value in `make test`, and in `make test-full`.
SIZES: dict[str, tuple[object, object]] = {
    "MODEL": ("small", "all"),
    "SEEDS": (2_000, 20_000),
    "POINTS": (16, 1),
    "DIFFERENTIAL_SEEDS": ("1..3", "1..7"),
    "DIFF_SEEDS": ("1..6", "1..101"),
    "IMPORT_SEEDS": ("1..5", "1..33"),
    "FUZZ": (100_000, 1_000_000),
    # Seed 2 is the one that has failed before.
    "CHAOS_SEEDS": (2, "1..4"),
}


def sized(variable: str) -> Command:
    return ["env", f"{variable}={SIZES[variable][FULL]}"]


def e2e(test: str, *arguments: str) -> Command:
    return [*CARGO, "-p", "publication-e2e", "--test", test, "--", *arguments]


ACCEPTANCE = [*sized("DIFFERENTIAL_SEEDS"), *e2e("acceptance")]
# The areas that load or copy rows, with the defaults of 26.x.
NEWER = ["env", "E2E_SETTINGS=newer", "E2E_LINE=25.8", "E2E_AREA=partitions placement publish rebuild"]
ON_ZOOKEEPER = ["env", "-u", "E2E_FULL", "-u", "E2E_SHARE", "E2E_KEEPER=zookeeper"]
# The first release has only publications.
NO_REBUILDS = [word for module in ("rebuild", "backfill", "filter", "replicate") for word in ("--skip", f"{module}::")]
NEWEST = e2e("live", "newest")
# Alone, the protocol crate would be built once more, because its dependencies would have fewer features.
PROTOCOL = [*CARGO, "--no-fail-fast", "-p", "publication-protocol", "-p", "publication-operator"]

# In the order in which they run.
SUITES = {
    "lint": Suite(
        [
            ["cargo", "fmt", "--all", "--check"],
            ["cargo", "clippy", "--locked", "--workspace", "--all-targets", "--", "-D", "warnings"],
            ["env", "RUSTDOCFLAGS=-D warnings", "cargo", "doc", "--locked", "--workspace", "--no-deps", "--document-private-items"],
            [".tools/bin/cargo-deny", "--locked", "check", "bans", "licenses", "sources"],
            ["tools/lint-scripts"],
            [".tools/bin/actionlint", "-shellcheck=.tools/bin/shellcheck", "-pyflakes="],
            ["tools/chart"],
            ["tools/rules"],
            ["tools/planted", "--check"],
            ["python3", "-B", "-m", "unittest", "discover", "-s", "tools/planting", "-t", "tools"],
        ],
        parts="code",
        tools="lint",
    ),
    # The binaries that the suites below start. Each suite builds its own tests.
    "build": Suite(
        [["cargo", "build", "--locked", "--workspace", "--bins"]],
        parts="code simulation examples newer acceptance",
        group="default",
        tools="crates",
    ),
    # The binary that ships.
    "static": Suite([["tools/static"]], parts="examples", tools="crates image"),
    # A test must catch each bug in protocol/planted/.
    "planted": Suite([["tools/planted"]], parts="model", tools="crates"),
    # Changes that no test notices: a sample that the commit chooses; `make mutants` tries all.
    "mutants": Suite([["tools/mutants", "--sample", "10"]], parts="model", tools="crates mutants"),
    "operator": Suite(
        [[*CARGO, "--no-fail-fast", "-p", "publication-operator"], ["python3", "-B", "tools/pods/snippets.py"]],
        parts="code",
        group="default",
        tools="crates",
    ),
    # The compiler refuses to forge or copy a permit. The expected messages are those of the release in rust-toolchain.toml.
    "compile-fail": Suite([[*PROTOCOL, "--test=compile_fail"]], parts="code", group="maintainers", tools="crates"),
    # tools/setup, with missing programs and with registries that fail.
    "setup": Suite([["python3", "-B", "tools/test_setup.py"]], parts="code", group="maintainers", tools="demo zookeeper"),
    # The server configuration of the pods, on both server lines.
    "kind": Suite([["python3", "-B", "-m", "unittest", "discover", "-s", "tools/pods"]], parts="code"),
    "harness": Suite([[*CARGO, "--no-fail-fast", "-p", "publication-e2e", "--lib", "--test", "harness"]], parts="code"),
    # The health checks for Argo CD and Flux, on their Go libraries.
    "health": Suite([e2e("recipes", "argo_cd")], parts="code", group="maintainers", tools="crates health"),
    # What examples/ and the pages about builders and GitOps give to people.
    "recipes": Suite([e2e("recipes")], parts="examples", tools="servers health"),
    # The examples on real Airflow and dlt, and the slower cases of the dbt package.
    "recipes-full": Suite([["env", "RECIPES_FULL=1", *e2e("recipes")]], parts="examples", tools="servers health schedulers"),
    # The story of `make demo`, which checks its own evidence.
    "demo": Suite([["env", "-u", "KEEP", "target/debug/demo"]], parts="code", group="default", tools="demo"),
    # What ships, in containers; with an engine if the machine runs none.
    "image": Suite([["tools/static"], ["tools/engine", *e2e("image")]], parts="examples", tools="servers image engine"),
    # The operators of the first and the last release are killed in each phase, and today's finishes the job.
    "upgrade": Suite(
        [
            ["tools/released-operator", "7f67d41", "env", "RELEASED_FORMAT=1", *e2e("upgrade", *NO_REBUILDS)],
            ["tools/released-operator", "38cd9ca0", "env", "RELEASED_FORMAT=2", *e2e("upgrade")],
            ["tools/released-operator", "38cd9ca0", *e2e("import", "imports/upgrade/")],
        ],
        parts="examples",
    ),
    # Publications while operator, members and Keeper are killed and answers are cut.
    "chaos": Suite([[*sized("CHAOS_SEEDS"), *e2e("chaos")]], parts="simulation"),
    # The command `diff` against plain SQL. The full run adds 24.8 and the newest engine.
    "diff": Suite(
        [[*sized("DIFF_SEEDS"), *e2e("diff")], *(["env", it, *e2e("diff")] for it in ("E2E_LINE=24.8", "E2E_ENGINE=26.12") if FULL)],
        parts="simulation",
    ),
    # The command `import`. The full run plays the case files again in a Replicated database.
    "import": Suite(
        [[*sized("IMPORT_SEEDS"), *e2e("import")], *([["env", "IMPORT_DATABASE=Replicated", *e2e("import", "imports/")]] if FULL else [])],
        parts="simulation",
    ),
    # The adapters and the released data on real servers of each line.
    "live": Suite([e2e("live")], parts="code"),
    # What the default run has of `live` (scenarios S06 and S08), of `recipes`, of `diff` and of `import`.
    "smoke": Suite(
        [
            e2e("live", "contract_on_25_8"),
            e2e("recipes", "bad_rows_do_not_go_live"),
            e2e("diff", "diff_finds_what_differs"),
            e2e("import", "imports/main_path"),
        ],
        parts="code",
        group="default",
        tools="test",
    ),
    "newer": Suite([[*NEWER, *ACCEPTANCE], [*NEWER, *e2e("recipes")]], parts="newer", tools="servers health"),
    # The tests of the newest engine, on the engine of the LTS line.
    "lts": Suite([["tools/setup", "lts"], ["env", "E2E_ENGINE=26.3", *NEWEST]], parts="newer"),
    # An import whose statements for the source must also run on the engine 23.6.
    "older": Suite([["tools/setup", "older"], ["env", "IMPORT_OLDER=1", *e2e("import", "imports/older/")]], parts="newer"),
    # The default cases on ZooKeeper.
    "zookeeper": Suite(
        [
            ["tools/setup", "zookeeper"],
            [*ON_ZOOKEEPER, *ACCEPTANCE],
            [*ON_ZOOKEEPER, *e2e("live", "contract_on_25_8")],
            [*ON_ZOOKEEPER, *e2e("import", "_on_zookeeper")],
        ],
        parts="newer",
        tools="test",
    ),
    # For CI. share() chooses its commands.
    "share": Suite([], parts="", tools="servers health"),
    # The last suite that starts an operator, because it counts the rights of every one that runs.
    # The full run tests the binary that ships, the short one the debug build.
    "acceptance": Suite(
        [["tools/static"], ["env", f"PUBLICATION_OPERATOR_BIN={SHIPPED}", *ACCEPTANCE]] if FULL else [ACCEPTANCE],
        parts="acceptance",
        group="default",
    ),
    # Every reachable state of the real driver; and the crate's unit tests.
    "model": Suite(
        [[*sized("MODEL"), *MODEL, "--lib", "--", "--nocapture"]], parts="model", group="default", tools="crates", queue="beside"
    ),
    # The async shell under a seeded scheduler, and cut at every port call.
    "simulation": Suite(
        [
            [*sized("SEEDS"), *sized("POINTS"), *MODEL, "--test", "simulation", "--", "--nocapture"],
            [*sized("SEEDS"), *PROTOCOL, "--test=rules", "seeded_writers"],
            ["env", "SEEDS=100", *PROTOCOL, "--test=rules", "two_operators_that_crash"],
        ],
        parts="simulation",
        tools="crates",
        queue="beside",
    ),
    # The seeded tests have their smallest size here.
    "protocol": Suite([[*PROTOCOL, "--test=rules", "--test=fuzz"]], parts="code", group="default", tools="crates", queue="beside"),
    "fuzz": Suite(
        [
            [*sized("FUZZ"), *MODEL, "--test", "fuzz", "--", "--nocapture"],
            [*sized("FUZZ"), *CARGO, "-p", "publication-operator", "--lib", "bodies_with_exceptions", "--", "--nocapture"],
        ],
        parts="code",
        tools="crates",
        queue="beside",
    ),
    # Every scenario and case with its result, and every right of the operator with its use, from the tests above.
    "report": Suite([["tools/acceptance-report"], ["tools/rights"]], parts="report", queue="afterwards"),
}


def expand(names: list[str]) -> list[str]:
    """Replaces the name of each group by those of its suites."""
    return [suite for name in names for suite in [each for each in SUITES if SUITES[each].group == name] or [name]]


def shares(count: int, command: Command) -> list[list[Command]]:
    return [[["env", f"E2E_SHARE={share}/{count}", *command]] for share in range(1, count + 1)]


def share() -> list[Command]:
    """Up to about 15 minutes of what the default run leaves out. The number of commits is the turn, and TURN=N repeats one."""
    first_upgrade, *last_upgrade = SUITES["upgrade"].commands
    recipes = [["--skip", "waiting::"], ["waiting::equals"], ["waiting::", "--skip", "waiting::equals"]]
    others = [
        SUITES["lts"].commands,
        [first_upgrade],
        # Their build takes most of a turn.
        *([["tools/planted", "--share", f"{share}/8"]] for share in range(1, 9)),
        *shares(40, ACCEPTANCE),
        *shares(14, [*NEWER, *ACCEPTANCE]),
        *([[*settings, *e2e("recipes", *cases)]] for settings in ([], NEWER) for cases in recipes),
        [e2e("live", "--skip", "newest")],
        *(SUITES[name].commands for name in ("harness", "kind", "diff", "import", "chaos", "simulation", "fuzz")),
    ]
    turn = int(os.environ.get("TURN") or subprocess.check_output(["git", "rev-list", "--count", "HEAD"], cwd=ROOT))
    print(f"tools/test: 'make test-share TURN={turn}' repeats this turn", flush=True)
    if turn % 4 == 0:
        return last_upgrade
    if turn % 8 == 2:
        return [NEWEST]
    if turn % 8 == 6:
        return SUITES["zookeeper"].commands
    return others[turn // 2 % len(others)]
