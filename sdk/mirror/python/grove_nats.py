"""Keeps a copy of a subtree of Grove through NATS. Copy this file into your program; it needs nats-py and Python 3.11.

async for update in grove_nats.mirror(connection, "/app"):
    print(update.nodes)
"""

import asyncio
import base64
import contextlib
import json
import logging
from collections.abc import AsyncGenerator
from typing import Any, NamedTuple
from urllib.parse import unquote

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]
from nats.js import api  # type: ignore[import-not-found,import-untyped,unused-ignore]

TIMEOUT = 3  # seconds, of a request
FINAL = (-6, -8, -102, -115, -124)  # the codes that another attempt would get again


class Change(NamedTuple):
    """What happened to one node. A node whose data is withheld has none."""

    kind: str  # created, changed or deleted
    path: str
    data: bytes


class Update(NamedTuple):
    """One step of a copy. It has the changes of up to a second, and can end inside a transaction."""

    fresh: bool  # the copy has started again, and changes creates every node: drop what you have from earlier updates
    changes: list[Change]
    nodes: dict[str, bytes]  # the whole copy, by path; the next update changes it


class Refused(Exception):
    """The server refuses the request for a snapshot."""


class _Outdated(Exception):
    """The copy needs a new snapshot."""


async def mirror(connection: Any, root: str, service: str = "grove-service") -> AsyncGenerator[Update, None]:
    """Yield a snapshot of the subtree at root, then its changes, and a new snapshot whenever a change may be missing.

    service is the server's key nats.service. The server must publish all kinds of changes to JetStream.
    """
    while True:
        try:
            start, nodes = await _load(connection, f"{service}.snapshot", root)
            yield Update(True, [Change("created", path, data) for path, data in nodes.items()], nodes)
            async with contextlib.aclosing(_follow(connection, root, start)) as batches:
                async for changes in batches:
                    for change in changes:
                        if change.kind == "deleted":
                            nodes.pop(change.path, None)
                        else:
                            nodes[change.path] = change.data
                    yield Update(False, changes, nodes)
        except (_Outdated, TimeoutError, nats.errors.Error) as error:
            if connection.is_closed:
                raise
            logging.getLogger(__name__).warning("the copy of %s is starting again: %r", root, error)
        await asyncio.sleep(1)


async def _load(connection: Any, subject: str, root: str) -> tuple[dict[str, Any], dict[str, bytes]]:
    """Return the last page of a snapshot, which says where the stream continues, and the nodes of all pages."""
    nodes = {}
    while subject:
        reply = await connection.request(subject, json.dumps({"path": root}).encode(), timeout=TIMEOUT)
        page = json.loads(reply.data)
        if "error" in page:
            raise (Refused if page["error"]["code"] in FINAL else _Outdated)(page["error"]["text"])
        for node in page["nodes"]:
            if node.get("data_truncated"):
                raise _Outdated(f"the data of {node['path']} is larger than a message of NATS")
            nodes[node["path"]] = node.get("data", "").encode() + base64.b64decode(node.get("data_base64", ""))
        subject = page.get("next", "")
    if not page.get("stream"):
        raise Refused("the server publishes without JetStream")
    return page, nodes


async def _follow(connection: Any, root: str, start: dict[str, Any]) -> AsyncGenerator[list[Change], None]:
    """Yield the changes after the snapshot, until some may be missing."""
    js, stream, following = connection.jetstream(timeout=TIMEOUT), start["stream"], start["sequence"]
    created = await js.add_consumer(
        stream,
        filter_subjects=start["subjects"],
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
            first, changes = following, []
            for message in batch:
                received += 1
                if message.metadata.sequence.consumer != received:
                    raise _Outdated("a message was lost on the way")
                following = message.metadata.sequence.stream + 1
                if change := _change(root, start["zxid"], message.headers or {}, message.data):
                    changes.append(change)
            if received < before.delivered.consumer_seq:
                raise _Outdated("a message was lost on the way")
            if (await js.stream_info(stream)).state.first_seq > first:
                raise _Outdated("the stream has dropped messages that were not read")
            if changes:
                yield changes
    finally:
        await consumer.unsubscribe()


def _change(root: str, after: int, headers: dict[str, str], body: bytes) -> Change | None:
    """Return the change in a message, if it concerns the copy."""
    kind, path = headers.get("Grove-Kind", ""), unquote(headers.get("Grove-Path", ""))
    zxid = int(headers.get("Grove-Zxid", 0))
    inside = f"{path}/".startswith(root.rstrip("/") + "/")
    if zxid <= after or kind == "progress" or (path and not inside):
        return None
    if kind not in ("created", "changed", "deleted"):  # a gap, a skipped change, or an ACL that may hide or reveal data
        raise _Outdated(f"a message of the kind {kind}")
    if "Grove-Truncated" in headers or "Grove-Path-Truncated" in headers:
        raise _Outdated("a message is truncated")
    if headers.get("Content-Type", "").startswith("application/cloudevents") or body.startswith(b'{"zxid":%d,' % zxid):
        raise _Outdated("a message has more than the data: set nats.body to raw")
    return Change(kind, path, body)
