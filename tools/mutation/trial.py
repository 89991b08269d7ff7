"""Tries mutants: only the tests that reach one run, the likeliest first, until one fails."""
import collections
import os
import re
import resource
import subprocess
import time

from . import tree

# A mutant may loop, wait for ever or fill the memory. Processor time ends most of them, as the machine may be busy.
CPU_SECONDS_MIN, CPU_FACTOR, WALL_FACTOR = 3, 5, 4
MEMORY_BYTES_MAX = 4 << 30
# A test that takes longer has a run of its own, after the others.
QUICK_SECONDS = 0.2
RUN_TESTS_MAX = 40
# They explore for long.
LEFT_OUT = ("model::", "interleave::")

Test = collections.namedtuple("Test", "binary name seconds reached")
FAILED = re.compile(r"^test (\S+)(?: - should panic)? \.\.\. FAILED$", re.M)


def run(executable, names, seconds, **variables):
    """None when these tests pass; else the first that failed, or "" if they did not come to their end."""
    limit = int(CPU_SECONDS_MIN + CPU_FACTOR * seconds)

    def limits():
        resource.setrlimit(resource.RLIMIT_CPU, (limit, limit))
        resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES_MAX, MEMORY_BYTES_MAX))
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))

    env = {**os.environ, "RUST_BACKTRACE": "0", "INSTA_UPDATE": "no", "INSTA_WORKSPACE_ROOT": str(tree.TREE), **variables}
    try:
        done = subprocess.run([executable, "--exact", *names, "--test-threads", "1"], cwd=tree.TREE / "protocol", env=env,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
                              errors="replace", timeout=WALL_FACTOR * limit, preexec_fn=limits)
    except subprocess.TimeoutExpired:
        return ""
    return None if done.returncode == 0 else next(iter(FAILED.findall(done.stdout)), "")


def record(executables):
    """Runs each test alone and without a mutant: how long it takes, and which functions it reaches."""
    tests, file = [], tree.WORK / "reached"
    for binary, executable in executables.items():
        listed = subprocess.run([executable, "--list", "--format", "terse"], cwd=tree.TREE / "protocol", check=True,
                                stdout=subprocess.PIPE, text=True)
        for name in re.findall(r"^(.+): test$", listed.stdout, re.M):
            if name.startswith(LEFT_OUT):
                continue
            file.write_text("", encoding="utf-8")
            begun = time.monotonic()
            if run(executable, [name], 60, MUTANTS_REACHED=str(file)) is not None:
                raise SystemExit(f"tools/mutants: {binary} {name} fails without a mutant")
            reached = frozenset(map(int, file.read_text(encoding="utf-8").split()))
            tests.append(Test(binary, name, time.monotonic() - begun, reached))
    return sorted(tests, key=lambda test: test.seconds)


def steps(tests, likely):
    """The runs. A run does not end at its first failure, so they start small: the likely tests, then the quick ones that reach the
    fewest functions, and last one run for each slow test."""
    quick = sorted((test for test in tests if test.seconds < QUICK_SECONDS),
                   key=lambda test: (likely.index(test) if test in likely else len(likely), len(test.reached)))
    size = 1
    while quick:
        groups = collections.defaultdict(list)
        for test in quick[:size]:
            groups[test.binary].append(test)
        yield from groups.values()
        quick, size = quick[size:], min(3 * size, RUN_TESTS_MAX)
    yield from ([test] for test in sorted(tests, key=lambda test: test not in likely) if test.seconds >= QUICK_SECONDS)


def catch(executables, tests, number, likely=()):
    """The test that fails with this mutant and whether it came to its end; None if none does. `likely` are tried first."""
    for group in steps(tests, likely):
        names, seconds = [test.name for test in group], sum(test.seconds for test in group)
        failed = run(executables[group[0].binary], names, seconds, MUTANT=str(number))
        if failed is not None:
            return next((test for test in group if test.name == failed), group[0]), failed != ""
    return None
