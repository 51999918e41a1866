"""A plain and an ordered subscriber of nats-py and a subscription of grove_nats, for cmd/internal/checks/subscribers.

subscribe.py SERVERS ACK_WAIT grove|nats-server
"""

import asyncio
import signal
import sys
from typing import Any

import grove_nats
import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]

EVENTS = "grove.created.events.*"


def say(name: str, what: str) -> None:
    """Print a word, or the last token of a subject."""
    print(name, what.rpartition(".")[2], flush=True)


async def connect(name: str) -> Any:
    async def lost() -> None:
        say(name, "lost")

    return await nats.connect(sys.argv[1].split(","), disconnected_cb=lost)


async def plain() -> None:
    async def got(message: Any) -> None:
        say("plain", message.subject)

    connection = await connect("plain")
    await connection.subscribe(EVENTS, cb=got)
    await connection.flush()
    say("plain", "ready")


async def ordered() -> None:
    connection = await connect("ordered")
    subscription = await connection.jetstream().subscribe(EVENTS, ordered_consumer=True, idle_heartbeat=1)
    say("ordered", "ready")
    async for message in subscription.messages:
        say("ordered", message.subject)


async def durable() -> None:
    name = "durable-library"
    connection = await connect(name)
    say(name, "ready")
    try:
        async for change in grove_nats.subscribe(connection, "py-durable", "/events", on_gap=lambda: say(name, "gap")):
            if change.path != "/events":
                say(name, change.path.removeprefix("/events/"))
    finally:
        await connection.flush()


async def main() -> None:
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(run()) for run in (plain, ordered, *([durable] if sys.argv[3] == "grove" else []))]
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, lambda: [task.cancel() for task in tasks])


asyncio.run(main())
