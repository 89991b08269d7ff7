"""Copies the repository to target/planted/tree with the bugs applied, and builds the protocol's tests there."""

import json
import subprocess
from pathlib import Path

from planting.bugs import ROOT, PlantingError

TARGET = ROOT / "target" / "planted"
TREE = TARGET / "tree"


def copy_tree(patched: dict[Path, str]) -> None:
    """Writes only the files whose content differs, so that cargo rebuilds only what changed."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    listed = subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout
    copies = {TREE / name: ROOT / name for name in listed.split("\0") if (ROOT / name).is_file()}
    for stale in [path for path in TREE.rglob("*") if path.is_file() and path not in copies]:
        stale.unlink()
    for copy, original in copies.items():
        content = patched[original].encode() if original in patched else original.read_bytes()
        if not copy.exists() or copy.read_bytes() != content:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(content)


def build_tests(binaries: set[str]) -> dict[str, Path]:
    """The executable of each test binary. `lib` stands for the crate's own tests."""
    command = ["cargo", "test", "--locked", "--no-run", "--profile", "planted", "--target-dir", str(TARGET), "-p", "publication-protocol"]
    command += ["--lib" if name == "lib" else f"--test={name}" for name in sorted(binaries)]
    done = subprocess.run([*command, "--message-format=json-render-diagnostics"], cwd=TREE, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        raise PlantingError(f"the copy in {TREE.relative_to(ROOT)} does not compile: fix the replacement in protocol/planted/")
    messages = [json.loads(line) for line in done.stdout.splitlines()]
    return {
        "lib" if "lib" in message["target"]["kind"] else message["target"]["name"]: Path(message["executable"])
        for message in messages
        if message.get("executable") and message["profile"]["test"]
    }
