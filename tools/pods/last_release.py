"""The last release starts a rebuild, and `helm upgrade` hands it to the operator as it is now."""

import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from beds import OPERATOR, SPACE, Bed
from first_rebuild import INIT, ROWS, apply_rebuild, command, inserts_into, reason_of, unregistered
from kube import ROOT, check, run, until
from processes import operators

COMMIT, VERSION = "38cd9ca0", "0.2.0"
TABLE = "visits"
# At this rate the operator copies one partition every ten seconds, so the copy outlasts the timeout of helm upgrade.
PARTITIONS, BYTES_PER_SECOND = 50, 500


@contextmanager
def registered_with_release(bed: Bed) -> Iterator[None]:
    """Installs that release's own chart and operator, and gives it a user for rebuilds."""
    archive = ROOT / "target/images/released.tar"
    run("tools/released-operator", COMMIT, "tools/image", "released", archive)
    bed.where.load(archive)
    source = Path(run("tools/released-source", COMMIT).strip())
    with unregistered(bed):
        bed.apply_crds(source)
        bed.install("image.tag=released", source=source)
        command(bed, *INIT)
        yield


def versions(bed: Bed) -> list[str]:
    return [bed.kubectl("-n", OPERATOR, "exec", pod, "--", "/publication-operator", "--version").split()[1] for pod in operators(bed)]


def copied_rows(bed: Bed) -> int:
    status = bed.get("tablerebuild", TABLE, "-n", SPACE).get("status", {})
    return int(status.get("progress", {}).get("copy", {}).get("rowsDone", 0))


def release_replaced(bed: Bed) -> list[str]:
    """helm upgrade replaces the last release in the middle of its copy, under inserts: the new operator fills the same new table"""
    current = tomllib.loads((ROOT / "Cargo.toml").read_text(encoding="utf-8"))["workspace"]["package"]["version"]
    with registered_with_release(bed), inserts_into(bed, TABLE, PARTITIONS) as seen:
        apply_rebuild(bed, TABLE, target=TABLE, maxBytesPerSecond=BYTES_PER_SECOND)
        before = until("the copy has begun", lambda: copied_rows(bed) or None)
        (begun,) = bed.members.tables(f"{TABLE}__pub")[0].values()
        seen.append(check("versions that began the copy", versions(bed), [VERSION] * 2))

        bed.apply_crds()
        bed.install()
        seen.append(check("versions that finish it", versions(bed), [current] * 2))
        after = copied_rows(bed)
        seen.append(check(f"whether rows are left, with {before} copied before the upgrade and {after} after it", after < ROWS, True))
        bed.kubectl("-n", SPACE, "patch", f"tablerebuild/{TABLE}", "--type=merge", "-p", '{"spec": {"maxBytesPerSecond": null}}')
        reason_of(bed, TABLE)
    return [*seen, check("the live table by pod", [tables[TABLE] for tables in bed.members.tables(TABLE)], [begun] * 2)]
