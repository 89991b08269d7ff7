"""conda.py FOLDER: unpacks conda-forge's packages into FOLDER. Its input names them, in lines of tools/conda.sha256.

It solves no dependencies and runs no script of a package. CONDA_CHANNEL_ALIAS names a mirror, as it does for conda.
"""

import asyncio
import hashlib
import os
import signal
import sys
import tempfile
from pathlib import Path

from rattler import Channel, ChannelConfig, package_streaming
from rattler.networking import Client, RetryMiddleware


async def download(name: str, to: Path) -> None:
    mirror = os.environ.get("CONDA_CHANNEL_ALIAS")
    try:
        channel = Channel("conda-forge", ChannelConfig(mirror) if mirror else ChannelConfig())
        await package_streaming.download_to_path(Client([RetryMiddleware(3)]), channel.base_url + name, to)
    except Exception as error:  # The library's exceptions have no other base class in common.
        sys.exit(
            f"setup: conda-forge did not deliver {name}: {error}\n"
            "setup: check the network, HTTPS_PROXY and the mirror in CONDA_CHANNEL_ALIAS, if you have one; then repeat the command"
        )


def unpack(name: str, pinned: str, folder: Path) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        archive = Path(scratch, Path(name).name)
        asyncio.run(download(name, archive))
        with archive.open("rb") as file:
            found = hashlib.file_digest(file, "sha256").hexdigest()
        if found != pinned:
            sys.exit(f"setup: {name} has the SHA-256 {found}, not {pinned}: repeat the command, or use another mirror")
        package_streaming.extract(archive, folder)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    for line in sys.stdin:
        checksum, package = line.split()
        unpack(package, checksum, Path(sys.argv[1]))
