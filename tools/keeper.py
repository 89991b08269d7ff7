"""keeper.py DIRECTORY ADDRESS PORT: runs the ClickHouse Keeper that the chdb-core wheel contains, as one node with its data in DIRECTORY.

That Keeper listens on a loopback port which it picks at each start. This process forwards PORT to it, so a signal hits both.
"""

import asyncio
import contextlib
import sys
from pathlib import Path

import chdb

# Without fsync the data outlives a killed process, and only a crash of the machine could lose it.
CONFIG = """<clickhouse><keeper_server><coordination_settings>
    <force_sync>false</force_sync>
</coordination_settings></keeper_server></clickhouse>
"""


async def pipe(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError), contextlib.closing(writer):
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()


async def forward(address: str, port: int, keeper_port: int) -> None:
    async def connect(requests: asyncio.StreamReader, answers: asyncio.StreamWriter) -> None:
        from_keeper, to_keeper = await asyncio.open_connection("127.0.0.1", keeper_port)
        await asyncio.gather(pipe(requests, to_keeper), pipe(from_keeper, answers))

    server = await asyncio.start_server(connect, address, port)
    await server.serve_forever()


def serve(directory: Path, address: str, port: int) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    config = directory / "config.xml"
    config.write_text(CONFIG, encoding="utf-8")
    engine = chdb.connect(f"{directory}/engine?embedded_keeper=1&config-file={config}")
    keeper_port = int(str(engine.query("SELECT port FROM system.zookeeper_connection", "TSV")))
    asyncio.run(forward(address, port, keeper_port))


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    serve(Path(sys.argv[1]), sys.argv[2], int(sys.argv[3]))
