"""A plain, an ordered and a durable subscriber of nats-py, for cmd/internal/checks/subscribers.

subscribe.py SERVERS ACK_WAIT
"""

import asyncio
import sys
from typing import Any

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]
from nats.js import api  # type: ignore[import-not-found,import-untyped,unused-ignore]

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
    config = api.ConsumerConfig(ack_wait=int(sys.argv[2]))
    subscription = await connection.jetstream().pull_subscribe(EVENTS, "py-durable", config=config)
    say("durable", "ready")
    while True:
        try:
            messages = await subscription.fetch(10, timeout=2)
        except TimeoutError:
            continue
        except nats.js.errors.ServiceUnavailableError:  # the consumer has no leader
            await asyncio.sleep(0.25)
            continue
        for message in messages:
            say("durable", message.subject)
            await message.ack()


async def main() -> None:
    await asyncio.gather(plain(), ordered(), durable())


asyncio.run(main())
