"""Shows that the tests catch every bug in protocol/planted/.

Applies all bugs to a copy of the repository in target/planted, each behind a run-time switch, and builds the protocol's
tests once. For each bug, a test must fail with the switch on and pass with it off.
"""

import argparse
import sys
import textwrap
import time
from concurrent.futures import ThreadPoolExecutor

from planting.bugs import ROOT, Bug, PlantingError, load
from planting.build import build_tests, copy_tree
from planting.patch import patched_files
from planting.trial import CRASH_POINTS, LAYERS, Failure, Tests, satisfied


def show(bug: Bug, failures: list[Failure]) -> None:
    print("ok  " if satisfied(bug, failures) else "FAIL", bug)
    for failure in failures:
        print(f"       caught by {failure.test}")
        print(textwrap.indent(failure.message[:4000], "         "))
    if not failures:
        print("       No test fails. Write one that does.")
    elif not satisfied(bug, failures):
        print("       The model checker does not find this bug.")
    elif not bug.model and all(failure.test != bug.caught_by for failure in failures):
        print(f'       To make the next run faster, set caught_by = "{failures[0].test}" in {bug.file.relative_to(ROOT)}')
    sys.stdout.flush()


def count_missed(bugs: list[Bug], every_layer: bool) -> int:
    started = time.monotonic()
    layers = [*LAYERS, CRASH_POINTS] if every_layer else LAYERS
    tests = Tests(build_tests({layer.binary for layer in layers}))
    print(f"built in {time.monotonic() - started:.0f} s", flush=True)
    missed = 0
    with ThreadPoolExecutor(max_workers=2) as pool:
        for bug, failures in zip(bugs, pool.map(lambda bug: tests.try_bug(bug, every_layer), bugs), strict=True):
            show(bug, failures)
            missed += not satisfied(bug, failures)
    print(f"\n{len(bugs) - missed} of {len(bugs)} planted bugs are caught ({time.monotonic() - started:.0f} s)")
    # tools/test counts this line.
    print(f"test result: {'FAILED' if missed else 'ok'}. {len(bugs) - missed} passed; {missed} failed; 0 ignored")
    return missed


def share(text: str) -> slice:
    """`2/4` is every fourth bug, from the second on."""
    number, count = map(int, text.split("/"))
    if not 1 <= number <= count:
        raise ValueError(text)
    return slice(number - 1, None, count)


def named(bugs: list[Bug], names: set[str]) -> list[Bug]:
    """A name is that of a bug, or of a file without `.toml`. No names mean all bugs."""
    if unknown := names - {name for bug in bugs for name in (bug.name, bug.file.stem)}:
        raise PlantingError(f"there is no bug or file {', '.join(sorted(unknown))}: see tools/planted --list")
    return [bug for bug in bugs if not names or names & {bug.name, bug.file.stem}]


def run(options: argparse.Namespace) -> int:
    bugs = load()
    chosen = named(bugs, set(options.names))[options.share]
    if not chosen:
        raise PlantingError("this share has no bug: use fewer shares")
    if options.list:
        print(*chosen, sep="\n")
        return 0
    patched = patched_files(bugs)
    if options.check:
        print(f"all {len(bugs)} planted bugs apply")
        return 0
    copy_tree(patched)
    return 1 if count_missed(chosen, options.every_layer) else 0


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/planted", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="test only these bugs, or those of these files, such as rebuild")
    parser.add_argument("--share", type=share, default="1/1", metavar="2/4", help="test only every fourth bug, from the second on")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--list", action="store_true", help="list the bugs")
    mode.add_argument("--check", action="store_true", help="only verify that every edit still applies; builds nothing")
    mode.add_argument("--every-layer", action="store_true", help="run all layers of tests, also after one has caught the bug")
    try:
        return run(parser.parse_args())
    except PlantingError as error:
        print(f"tools/planted: {error}", file=sys.stderr)
        return 1
