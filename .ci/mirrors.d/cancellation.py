"""Checks that Python's mirror stops if its task is cancelled at the moment when a reply arrives."""

import asyncio
import sys
import types
from typing import Any

import grove_nats


class Connection:
    """Waits for a reply as nats-py does."""

    is_connected = True

    def __init__(self) -> None:
        self.stats = {"reconnects": 0}
        self.caller = asyncio.current_task()

    async def request(self, _subject: str, _body: bytes, timeout: float) -> Any:
        loop = asyncio.get_running_loop()
        assert self.caller
        reply = loop.create_future()
        loop.call_soon(reply.set_result, types.SimpleNamespace(data=b'{"zxid": 1, "nodes": [], "follow": {}}'))
        loop.call_soon(self.caller.cancel)
        return await asyncio.wait_for(reply, timeout)


async def main() -> None:
    try:
        await anext(grove_nats.mirror(Connection(), "/app"))
    except asyncio.CancelledError:
        print("a cancellation stops Python's mirror")
    else:
        sys.exit("FAILED: the mirror has lost a cancellation")


asyncio.run(main())
