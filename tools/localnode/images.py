"""Image archives, as `docker save` writes them, from directories; nothing is pulled. The same content gives the same bytes."""
import hashlib
import io
import json
import os
import shutil
import tarfile
from pathlib import Path

LEFT_OUT = shutil.ignore_patterns("__pycache__", "*.pyc")


def copy(source: Path, to: Path) -> None:
    shutil.copytree(source, to, symlinks=True, dirs_exist_ok=True, ignore=LEFT_OUT, copy_function=hard)


def hard(source: str | Path, to: str | Path) -> str | Path:
    """A second name where that is possible: the server is almost a gigabyte."""
    # A file that is there already may be a second name too, and writing to it would change the first.
    Path(to).unlink(missing_ok=True)
    try:
        os.link(source, to, follow_symlinks=False)
    except OSError:
        shutil.copy2(source, to, follow_symlinks=False)
    return to


class Hashed:
    """Counts and hashes what goes through it."""

    def __init__(self, out):
        self.out, self.size, self.hash = out, 0, hashlib.sha256()

    def write(self, data):
        self.size += len(data)
        self.hash.update(data)
        return self.out.write(data)


def layer(root, out):
    """The directory's content as root's, without times."""
    with tarfile.open(mode="w|", fileobj=out, format=tarfile.PAX_FORMAT) as tar:
        for folder, folders, files in os.walk(root):
            folders.sort()
            for name in sorted([*folders, *files]):
                path = Path(folder) / name
                info = tar.gettarinfo(path, arcname=str(path.relative_to(root)))
                if info is None or info.isdir() and path.is_symlink():
                    continue
                info.uid = info.gid = info.mtime = 0
                info.uname = info.gname = ""
                info.pax_headers = {}
                if info.isreg():
                    with open(path, "rb") as data:
                        tar.addfile(info, data)
                else:
                    tar.addfile(info)


def archive(root: Path, out: Path, *tags: str, **config: object) -> None:
    """`config`: what the image's configuration has beside its layer, with the names of OCI: User, Entrypoint, Cmd, Env."""
    with open(out, "w+b") as file:
        # The layer is large, so it is written once: its header follows when the size is known.
        file.seek(tarfile.BLOCKSIZE)
        written = Hashed(file)
        layer(root, written)
        head = tarfile.TarInfo("layer.tar")
        head.size = written.size
        file.seek(0)
        file.write(head.tobuf())
        file.seek(0, os.SEEK_END)
        described = json.dumps({
            "architecture": "amd64", "os": "linux", "created": "1970-01-01T00:00:00Z", "config": config,
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{written.hash.hexdigest()}"]},
        }, sort_keys=True).encode()
        name = f"{hashlib.sha256(described).hexdigest()}.json"
        manifest = json.dumps([{"Config": name, "RepoTags": tags, "Layers": [head.name]}]).encode()
        with tarfile.open(mode="w", fileobj=file) as tar:
            for path, data in ((name, described), ("manifest.json", manifest)):
                info = tarfile.TarInfo(path)
                info.size = len(data)
                tar.addfile(info, io.BytesIO(data))
