"""Runs the tests of the copy with one bug switched on."""

import os
import re
import subprocess
import threading
from dataclasses import dataclass
from pathlib import Path

from planting.bugs import Bug, PlantingError
from planting.build import TREE
from planting.patch import VARIABLE

SECONDS_MAX = 600
FAILED = re.compile(r"^---- (\S+) stdout ----\n(.*?)(?=^---- |^failures:\n|\Z)", re.M | re.S)
NOISE = re.compile(r"^(note: |thread '|stack backtrace)")


@dataclass(frozen=True)
class Selection:
    """Some tests of one test binary."""

    binary: str
    arguments: tuple[str, ...] = ()
    configuration: str | None = None


@dataclass(frozen=True)
class Failure:
    binary: str
    test: str
    message: str


MODEL = Selection("lib", ("model::",))
# Cheapest first.
LAYERS = [Selection("lib", ("--skip", "model::")), Selection("rules"), MODEL]
# Built and run only with --every-layer: no bug needs it.
CRASH_POINTS = Selection("simulation", ("crash::",))


class Tests:
    def __init__(self, executables: dict[str, Path]) -> None:
        self.executables = executables
        self.binary_of = {
            line.removesuffix(": test"): binary
            for binary in executables
            for line in self.execute(Selection(binary, ("--list",)), "").stdout.splitlines()
            if line.endswith(": test")
        }
        self.passing: set[tuple[str, str | None]] = set()
        self.control_lock = threading.Lock()

    def execute(self, selection: Selection, bug: str) -> subprocess.CompletedProcess[str]:
        command = [str(self.executables[selection.binary]), *selection.arguments, "--test-threads", "2"]
        env = {**os.environ, VARIABLE: bug, "RUST_BACKTRACE": "0", "INSTA_UPDATE": "no", "INSTA_WORKSPACE_ROOT": str(TREE)}
        if selection.configuration:
            env["MODEL"] = selection.configuration
        return subprocess.run(
            command, cwd=TREE / "protocol", env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS_MAX
        )

    def failures(self, selection: Selection, bug: str) -> list[Failure]:
        """The tests that fail. A run that does not end proves nothing, so it has none."""
        try:
            output = self.execute(selection, bug).stdout
        except subprocess.TimeoutExpired:
            return []
        return [Failure(selection.binary, test, panic_message(text)) for test, text in FAILED.findall(output)]

    def catch(self, selection: Selection, bug: Bug) -> Failure | None:
        """The first test that fails with the bug. That test must pass without it."""
        failure = next(iter(self.failures(selection, bug.name)), None)
        if failure:
            self.require_pass_without_bug(failure, selection.configuration)
        return failure

    def require_pass_without_bug(self, failure: Failure, configuration: str | None) -> None:
        with self.control_lock:
            if (failure.test, configuration) in self.passing:
                return
            try:
                control = self.execute(Selection(failure.binary, (failure.test, "--exact"), configuration), "")
            except subprocess.TimeoutExpired as error:
                raise PlantingError(f"{failure.test} does not end within {SECONDS_MAX} s without any bug") from error
            if control.returncode != 0:
                raise PlantingError(f"{failure.test} fails without any bug:\n{control.stdout}")
            self.passing.add((failure.test, configuration))

    def recorded(self, bug: Bug) -> list[Selection]:
        """The tests whose names begin with `caught_by`."""
        tests = [test for test in self.binary_of if bug.caught_by and test.startswith(bug.caught_by)]
        binaries = sorted({self.binary_of[test] for test in tests})
        return [Selection(binary, ("--exact", *tests)) for binary in binaries]

    def try_bug(self, bug: Bug, every_layer: bool) -> list[Failure]:
        """Tries the recorded test, then each layer, until a test fails. A bug with `model` must fail the model too."""
        caught: list[Failure] = []
        if bug.model and not every_layer and (failure := self.catch(of_model(bug.model), bug)):
            return [failure]
        for selection in [*LAYERS, CRASH_POINTS] if every_layer else [*self.recorded(bug), *LAYERS]:
            needed = every_layer or not caught or (selection == MODEL and not satisfied(bug, caught))
            if needed and (failure := self.catch(selection, bug)):
                caught.append(failure)
        return caught


def of_model(configuration: str) -> Selection:
    """One configuration takes seconds, and all of them minutes."""
    if configuration == "sets":
        return Selection("lib", ("model::sets::",))
    return Selection("lib", ("model::tests::configurations_are_exhausted", "--exact"), configuration)


def satisfied(bug: Bug, caught: list[Failure]) -> bool:
    return any(not bug.model or failure.test.startswith("model::") for failure in caught)


def panic_message(output: str) -> str:
    _, panicked, rest = output.partition("panicked at")
    lines = rest.splitlines()[1:] if panicked else output.splitlines()
    return "\n".join(line for line in lines if not NOISE.match(line)).strip()
