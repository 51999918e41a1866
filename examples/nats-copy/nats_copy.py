"""Keeps a copy of a subtree through NATS alone, and prints it as one line of JSON whenever it has changed.

nats_copy.py PATH [URL,URL...]
"""

import asyncio
import json
import pathlib
import sys

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent.parent / "sdk" / "mirror" / "python"))
import grove_nats


async def report(error: Exception) -> None:
    print(f"connection: {error!r}", file=sys.stderr)


async def main(root: str, urls: str = "nats://127.0.0.1:4222") -> None:
    connection = await nats.connect(urls.split(","), max_reconnect_attempts=-1, error_cb=report)
    async for update in grove_nats.mirror(connection, root):
        print(json.dumps({path: data.decode(errors="replace") for path, data in update.nodes.items()}), flush=True)


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3) or not sys.argv[1].startswith("/"):
        sys.exit("usage: nats_copy.py PATH [URL,URL...]")
    asyncio.run(main(*sys.argv[1:]))
