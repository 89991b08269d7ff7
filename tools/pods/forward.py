"""forward.py FD…: passes the connections of these listening sockets on to the same ports of this process's own loopback.

own_engine.py opens the sockets in the machine's network, and runs this in the engine's.
"""

import asyncio
import socket
import sys
from contextlib import closing, suppress


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()
        writer.write_eof()
    except OSError:
        writer.close()


async def forward(client_reader: asyncio.StreamReader, client_writer: asyncio.StreamWriter) -> None:
    with closing(client_writer), suppress(OSError):
        server_reader, server_writer = await asyncio.open_connection(*client_writer.get_extra_info("sockname"))
        with closing(server_writer):
            await asyncio.gather(copy(client_reader, server_writer), copy(server_reader, client_writer))


async def main(descriptors: list[str]) -> None:
    servers = [await asyncio.start_server(forward, sock=socket.socket(fileno=int(descriptor))) for descriptor in descriptors]
    await asyncio.gather(*(server.serve_forever() for server in servers))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:]))
