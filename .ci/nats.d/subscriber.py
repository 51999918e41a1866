"""Runs a subscription of the Python library. subscriptions.py describes the arguments and the output."""

import asyncio
import contextlib
import json
import os
import sys
from typing import Any

import grove_nats
import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]


def say(*event: Any) -> None:
    print(json.dumps(event), flush=True)


async def main(login: str, urls: str, name: str, mode: str, fault: str, *paths: str) -> None:
    async def moved() -> None:
        say("moved")

    async def report(error: Exception) -> None:
        print(repr(error), file=sys.stderr)
        if "Authorization" in str(error):
            with contextlib.suppress(asyncio.CancelledError):  # as asyncio.wait_for sometimes does in Python 3.11
                await asyncio.sleep(1)

    async def flood() -> None:
        lines = asyncio.StreamReader()
        await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
        await lines.readline()
        for _ in range(16):
            with contextlib.suppress(nats.errors.Error):
                await connection.publish("flood", bytes(2**20))

    def on_gap() -> None:
        say("gap")
        if fault == "gap":
            os._exit(1)

    user, _, password = login.partition(":")
    options = {"dont_randomize": True, "max_reconnect_attempts": -1, "reconnected_cb": moved, "error_cb": report}
    connection = await nats.connect(urls.split(","), user=user, password=password, **options)
    flooding = asyncio.create_task(flood())
    batch = 10 if mode == "batch" else 0
    subscription = grove_nats.subscribe(connection, name, paths, on_gap=on_gap, pool=mode == "pool", batch=batch)
    for _ in range(2):  # the second loop must not acknowledge the change at which the first loop has failed
        with contextlib.suppress(ZeroDivisionError):
            async for got in subscription:
                say("call", len(got) if batch else 1)
                for change in got if batch else [got]:
                    kind, path, data, zxid, identity, _ = change  # as a program may
                    say("change", kind, path, data.decode(), identity, zxid, change.deliveries)
                    if change.data.decode() == fault:
                        raise ZeroDivisionError
                    if change.data == b"slow":
                        await asyncio.sleep(8)
                        say("finished")
    flooding.cancel()
    await connection.close()


asyncio.run(main(*sys.argv[1:]))
