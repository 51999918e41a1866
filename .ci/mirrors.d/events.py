"""Runs one mirror of /app for each service, and prints its events for cases.py: events.py URL SERVICE...

events.mjs does the same in JavaScript.
"""

import asyncio
import json
import sys
from typing import Any

import grove_nats
import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]


async def trace(url: str, service: str) -> None:
    def report(*event: Any) -> None:
        print(json.dumps([service, event]), flush=True)

    connection = await nats.connect(url)
    try:
        async for update in grove_nats.mirror(connection, "/app", service):
            changes = [[change.kind, change.path, change.data.hex()] for change in update.changes]
            fresh, _, nodes = update  # as a program may
            texts = {path: data.hex() for path, data in nodes.items()}
            report("fresh" if fresh else "update", changes, texts, str(update.zxid), update.age())
            if "/app/close" in update.nodes:
                await connection.close()
            if "/app/stop" in update.nodes:
                asyncio.get_running_loop().call_later(0.1, asyncio.current_task().cancel)  # type: ignore[union-attr]
    except grove_nats.Refused:
        report("refused")
    except asyncio.CancelledError:
        report("stopped")
    except (nats.errors.ConnectionClosedError, json.JSONDecodeError):
        report("failed")


async def main(url: str, *services: str) -> None:
    await asyncio.gather(*(trace(url, service) for service in services))


asyncio.run(main(*sys.argv[1:]))
