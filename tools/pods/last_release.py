"""The last release starts a rebuild, and `helm upgrade` hands it to the operator as it is now."""

import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from beds import OPERATOR, SPACE, Bed
from first_rebuild import INIT, apply_rebuild, command, inserts_into, reason_of, unregistered
from kube import READY_S, ROOT, check, run
from processes import operators

COMMIT, VERSION = "59aea534", "0.1.5"
TABLE = "visits"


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


def release_replaced(bed: Bed) -> list[str]:
    """helm upgrade replaces the last release while its rebuild follows inserts: the new operator switches to the same new table"""
    current = tomllib.loads((ROOT / "Cargo.toml").read_text(encoding="utf-8"))["workspace"]["package"]["version"]
    rebuild = ("-n", SPACE, f"tablerebuild/{TABLE}")
    with registered_with_release(bed), inserts_into(bed, TABLE) as seen:
        apply_rebuild(bed, TABLE, target=TABLE, cutover="Manual")
        bed.kubectl("wait", *rebuild, "--for=jsonpath={.status.phase}=CaughtUp", f"--timeout={READY_S}s")
        (filled,) = bed.members.tables(f"{TABLE}__pub")[0].values()
        seen.append(check("versions that began the rebuild", versions(bed), [VERSION] * 2))

        bed.apply_crds()
        bed.install()
        seen.append(check("versions that finish it", versions(bed), [current] * 2))
        bed.kubectl("patch", *rebuild, "--type=merge", "-p", '{"spec": {"cutover": "Automatic"}}')
        reason_of(bed, TABLE)
    return [*seen, check("the live table by pod", [tables[TABLE] for tables in bed.members.tables(TABLE)], [filled] * 2)]
