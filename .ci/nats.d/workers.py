"""Runs each usual call of nats-py. teams.py describes the arguments and the output."""

import asyncio
import sys
from typing import Any

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]
from nats.js.api import ConsumerConfig  # type: ignore[import-not-found,import-untyped,unused-ignore]

BUCKET = "tree"
WAIT = 2  # seconds


async def report(error: Exception) -> None:
    lost = isinstance(error, OSError | nats.errors.StaleConnectionError)
    print("reconnecting:" if lost else "error:", type(error).__name__, error, file=sys.stderr)


async def consume(connection: Any, subject: str, tuned: bool, kind: str) -> None:
    """Make a call. Read forever, or leave the reading to the library."""

    async def show(message: Any) -> None:
        deliveries = message.metadata.num_delivered if message.reply.startswith("$JS.ACK.") else 1
        print(kind, message.subject, deliveries, message.data.decode(), flush=True)

    js, name, pulled = connection.jetstream(), f"py_{kind}", None
    while True:
        config = ConsumerConfig(ack_wait=WAIT, max_ack_pending=1) if tuned else None
        try:
            if kind in ("plain", "group"):
                await connection.subscribe(subject, cb=show, queue=name if kind == "group" else "")
                return
            if kind == "ordered":
                await js.subscribe(subject, cb=show, ordered_consumer=True, idle_heartbeat=WAIT if tuned else None)
                return
            if kind in ("push", "queue"):
                await js.subscribe(subject, cb=show, durable=name, queue=name if kind == "queue" else None, config=config)
                return
            if kind in ("watch", "prefixed"):
                async for entry in await (await js.key_value(BUCKET)).watchall():
                    if entry:
                        print(kind, entry.key, 1, entry.value.decode(), flush=True)
                sys.exit("the watch has ended")
            pulled = pulled or await js.pull_subscribe(subject, name, config=config)
            for message in await (pulled.fetch(timeout=WAIT) if tuned else pulled.fetch()):
                await show(message)
                await message.ack()
        except TimeoutError:
            pass
        except nats.errors.Error as error:
            await report(error)
            await asyncio.sleep(WAIT / 4)


async def closed() -> None:
    sys.exit("the connection is closed")


async def main(login: str, urls: str, subject: str, settings: str, *kinds: str) -> None:
    user, _, password = login.partition(":")
    options: dict[str, Any] = {"user": user, "password": password} if password else {"token": user}
    options |= {"dont_randomize": True, "max_reconnect_attempts": -1, "connect_timeout": 5 * WAIT}
    if "prefixed" in kinds:
        options["inbox_prefix"] = "_GROVE_PUSH"
    connection = await nats.connect(urls.split(","), error_cb=report, closed_cb=closed, **options)
    calls = [consume(connection, subject, settings == "tuned", kind) for kind in kinds]
    await asyncio.gather(*calls, asyncio.Event().wait())


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
