"""Keeps a copy of a subtree through NATS alone, and prints it as one line of JSON whenever it has changed.

nats_copy.py PATH [URL,URL...]

It is written to be copied: change the method show. README.md explains the steps.
"""

import asyncio
import base64
import json
import sys
from typing import Any
from urllib.parse import unquote

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]
from nats.js import api  # type: ignore[import-not-found,import-untyped,unused-ignore]

TIMEOUT = 3  # seconds, of a request


class Outdated(Exception):
    """The copy needs a new snapshot."""


class Subtree:
    """Holds the copy."""

    def __init__(self, root: str) -> None:
        self.root = root
        self.nodes: dict[str, bytes] = {}
        self.start: dict[str, Any] = {}  # says where the stream continues after the snapshot

    def show(self) -> None:
        print(json.dumps({path: data.decode(errors="replace") for path, data in self.nodes.items()}), flush=True)

    async def load(self, connection: Any) -> None:
        """Read all pages of a snapshot."""
        subject = "grove-service.snapshot"
        while subject:
            reply = await connection.request(subject, json.dumps({"path": self.root}).encode(), timeout=TIMEOUT)
            self.start = json.loads(reply.data)
            if "error" in self.start:
                raise Outdated(self.start["error"]["text"])
            for node in self.start["nodes"]:
                self.nodes[node["path"]] = node.get("data", "").encode() + base64.b64decode(node.get("data_base64", ""))
            subject = self.start.get("next", "")

    async def follow(self, connection: Any) -> None:
        """Apply the changes after the snapshot, until some may be missing."""
        js, stream, following = connection.jetstream(timeout=TIMEOUT), self.start["stream"], self.start["sequence"]
        created = await js.add_consumer(
            stream,
            filter_subjects=self.start["subjects"],
            deliver_policy=api.DeliverPolicy.BY_START_SEQUENCE,
            opt_start_seq=following,
            ack_policy=api.AckPolicy.NONE,
            inactive_threshold=30,
        )
        consumer, received = await js.pull_subscribe_bind(created.name, stream), 0
        try:
            while True:
                before = await consumer.consumer_info()  # fails if the consumer's server has died
                try:
                    batch = await consumer.fetch(500, timeout=1)
                except TimeoutError:
                    batch = []
                first, changed = following, False
                for message in batch:
                    received += 1
                    if message.metadata.sequence.consumer != received:
                        raise Outdated("a message was lost on the way")
                    following = message.metadata.sequence.stream + 1
                    changed |= self.apply(message.headers or {}, message.data)
                if received < before.delivered.consumer_seq:
                    raise Outdated("a message was lost on the way")
                if (await js.stream_info(stream)).state.first_seq > first:
                    raise Outdated("the stream has dropped messages that were not read")
                if changed:
                    self.show()
        finally:
            await consumer.unsubscribe()

    def apply(self, headers: dict[str, str], data: bytes) -> bool:
        """Return whether a message has changed the copy."""
        kind, path = headers.get("Grove-Kind"), unquote(headers.get("Grove-Path", ""))
        inside = f"{path}/".startswith(self.root.rstrip("/") + "/")
        if int(headers.get("Grove-Zxid", 0)) <= self.start["zxid"] or kind == "progress" or (path and not inside):
            return False
        if kind in ("created", "changed"):
            self.nodes[path] = data
        elif kind == "deleted":
            self.nodes.pop(path, None)
        else:  # a gap, a skipped change, or an ACL that may hide or reveal data
            raise Outdated(f"a message of the kind {kind}")
        return True


async def report(error: Exception) -> None:
    print(f"connection: {error!r}", file=sys.stderr)


async def main(root: str, urls: str = "nats://127.0.0.1:4222") -> None:
    connection = await nats.connect(urls.split(","), max_reconnect_attempts=-1, error_cb=report)
    while True:
        subtree = Subtree(root)
        try:
            await subtree.load(connection)
            subtree.show()
            await subtree.follow(connection)
        except (Outdated, TimeoutError, nats.errors.Error) as error:
            print(f"starting again: {error!r}", file=sys.stderr)
        await asyncio.sleep(1)


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3) or not sys.argv[1].startswith("/"):
        sys.exit("usage: nats_copy.py PATH [URL,URL...]")
    asyncio.run(main(*sys.argv[1:]))
