"""Assembles an image of the released operator that tools/released-operator names. That is a debug build, which needs its libraries."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from host import Refused


def released(root: Path) -> tuple[str, dict[str, object]]:
    """Fills the directory, and returns the image's tag and configuration."""
    program = os.environ.get("RELEASED_OPERATOR_BIN")
    if not program:
        raise Refused("no release is named: run 'tools/released-operator COMMIT tools/image released FILE'")
    copy_with_libraries(program, root)
    return "publication-operator:released", {"User": "65532:65532", "Entrypoint": ["/publication-operator"], "Env": ["MALLOC_ARENA_MAX=1"]}


def copy_with_libraries(program: str, root: Path) -> None:
    shutil.copy(program, root / "publication-operator")
    libraries = [Path(path) for path in re.findall(r"(/\S+) \(0x", subprocess.check_output(["ldd", program], text=True))]
    # The image has no ld.so.conf, so the loader looks only where the C library is. The loader itself keeps its path.
    searched = next((library.parent for library in libraries if library.name.startswith("libc.so")), Path("/"))
    for library in libraries:
        place = library if library.name.startswith("ld-") else searched / library.name
        copy = root / place.relative_to("/")
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(library, copy)
