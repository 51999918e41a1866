"""Passes port 2888 of each address on to its port 12888, with a round trip of 30 ms: distant_links.py ADDRESS..."""

import asyncio
import collections
import contextlib
import functools
import sys

ONE_WAY = 0.015  # seconds


async def carry(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    line: collections.deque[bytes] = collections.deque()  # timers that are due together can fire in any order

    def arrive() -> None:
        data = line.popleft()
        if not data:
            writer.close()
        elif not writer.is_closing():
            writer.write(data)

    data = b"more"
    while data:
        data = b""
        with contextlib.suppress(OSError):
            data = await reader.read(1 << 18)
        line.append(data)
        asyncio.get_running_loop().call_later(ONE_WAY, arrive)


async def connect(address: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        far_reader, far_writer = await asyncio.open_connection(address, 12888)
    except OSError:
        writer.close()
        return
    await asyncio.gather(carry(reader, far_writer), carry(far_reader, writer))


async def main() -> None:
    servers = [await asyncio.start_server(functools.partial(connect, address), address, 2888) for address in sys.argv[1:]]
    await asyncio.gather(*(server.serve_forever() for server in servers))


asyncio.run(main())
