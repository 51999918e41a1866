"""Runs each kind of consumer of nats-py. teams.py describes the arguments and the output."""

import asyncio
import sys
from typing import Any

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]
from nats.js.api import ConsumerConfig  # type: ignore[import-not-found,import-untyped,unused-ignore]

SUBJECT = "grove.created.*.*"
WAIT = 2  # seconds


async def report(error: Exception) -> None:
    print(repr(error), file=sys.stderr)


async def consume(js: Any, kind: str) -> None:
    """Declare a consumer. Pull from it forever, or leave the reading to the library."""

    async def show(message: Any) -> None:
        print(kind, message.data.decode(), flush=True)

    name, pulled = f"py_{kind}", None
    while True:
        config = ConsumerConfig(ack_wait=WAIT, max_ack_pending=1)
        try:
            if kind == "ordered":
                await js.subscribe(SUBJECT, cb=show, ordered_consumer=True, idle_heartbeat=WAIT)
                return
            if kind in ("push", "queue"):
                await js.subscribe(SUBJECT, cb=show, durable=name, queue=name if kind == "queue" else None, config=config)
                return
            pulled = pulled or await js.pull_subscribe(SUBJECT, name, config=config)
            for message in await pulled.fetch(timeout=WAIT):
                await show(message)
                await message.ack()
        except TimeoutError:
            pass
        except nats.errors.Error as error:
            await report(error)
            await asyncio.sleep(WAIT / 4)


async def main(login: str, urls: str, *kinds: str) -> None:
    user, _, password = login.partition(":")
    options: dict[str, Any] = {"user": user, "password": password} if password else {"token": user}
    connection = await nats.connect(
        urls.split(","), dont_randomize=True, max_reconnect_attempts=-1, connect_timeout=5 * WAIT, error_cb=report, **options
    )
    await asyncio.gather(*(consume(connection.jetstream(), kind) for kind in kinds), asyncio.Event().wait())


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
