"""Prints the data of messages in the stream GROVE, with nats-py alone.

read_stream.py URL... --consumer NAME [--ca FILE]   reads a durable pull consumer, until it is stopped
read_stream.py URL... --read FILTER COUNT           reads the first messages that match, without a consumer
"""

import argparse
import asyncio
import base64
import json
import ssl
from typing import Any

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]


async def consume(connection: Any, name: str) -> None:
    """Print and acknowledge each message of a consumer. A message without data is printed as its subject."""
    consumer = await connection.jetstream().pull_subscribe_bind(name, "GROVE")
    while True:
        try:
            (message,) = await consumer.fetch(1, timeout=2)
            print(message.data.decode() or message.subject, flush=True)
            await message.ack_sync()
        except (TimeoutError, nats.errors.Error):  # no change, or an election
            await asyncio.sleep(0.2)


async def read(connection: Any, subjects: str, count: int) -> None:
    """Print the first messages with some subjects, and wait for those that are not stored yet."""
    sequence = 1
    while count > 0:
        request = json.dumps({"seq": sequence, "next_by_subj": subjects}).encode()
        try:
            message = json.loads((await connection.request("$JS.API.STREAM.MSG.GET.GROVE", request, 2)).data)["message"]
        except (KeyError, nats.errors.Error):
            await asyncio.sleep(0.2)
            continue
        print(base64.b64decode(message["data"]).decode())
        sequence = message["seq"] + 1
        count -= 1


async def main() -> None:
    """Connect, and do what the arguments say."""
    parser = argparse.ArgumentParser()
    parser.add_argument("urls", nargs="+")
    parser.add_argument("--ca")
    parser.add_argument("--consumer")
    parser.add_argument("--read", nargs=2)
    args = parser.parse_args()

    async def ignore(_: Exception) -> None:
        """The client connects again by itself."""

    tls = ssl.create_default_context(cafile=args.ca) if args.ca else None
    connection = await nats.connect(args.urls, tls=tls, max_reconnect_attempts=-1, error_cb=ignore)
    if args.consumer:
        await consume(connection, args.consumer)
    else:
        await read(connection, args.read[0], int(args.read[1]))
    await connection.close()


asyncio.run(main())
