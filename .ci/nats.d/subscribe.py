"""A plain and an ordered subscriber of nats-py and a subscription of grove_nats, for cmd/internal/checks/subscribers.

subscribe.py SERVERS
"""

import asyncio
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
    connection = await connect("durable")
    say("durable", "ready")
    async for change in grove_nats.subscribe(connection, "py-durable", "/events", on_gap=lambda: say("durable", "gap")):
        if change.path != "/events":
            say("durable", change.path.removeprefix("/events/"))


async def main() -> None:
    await asyncio.gather(plain(), ordered(), durable())


asyncio.run(main())
