"""The project's folders and the machine's cgroups, for the tools that assemble images and start Docker engines."""
import os
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TOOLS = ROOT / ".tools"
CGROUPS = Path("/sys/fs/cgroup")


class Refused(Exception):
    """The machine cannot, and what to do about it."""


def cgroup_mounts() -> list[Path]:
    """Each hierarchy: several of the old kind, or the one of the new."""
    if (CGROUPS / "cgroup.controllers").exists():
        return [CGROUPS]
    return [entry for entry in sorted(CGROUPS.iterdir()) if not entry.is_symlink() and os.path.ismount(entry)]


def remove_cgroup(own: Path, within: float = 15) -> None:
    """With those in it."""
    until = time.monotonic() + within
    for folder, _, _ in os.walk(own, topdown=False):
        while True:
            try:
                os.rmdir(folder)
                break
            except FileNotFoundError:
                break
            except OSError:  # the kernel is still ending its processes
                if time.monotonic() > until:
                    return
                time.sleep(0.1)
