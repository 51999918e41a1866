"""Keeps a copy of a subtree of Grove through NATS. Install it with pip, or copy it; it needs nats-py and Python 3.11.

async for update in grove_nats.mirror(connection, "/app"):
    print(update.nodes)
"""

import asyncio
import base64
import contextlib
import json
import logging
import random
import time
from collections.abc import AsyncGenerator, Awaitable
from typing import Any, NamedTuple
from urllib.parse import unquote

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]
from nats.js import api  # type: ignore[import-not-found,import-untyped,unused-ignore]

TIMEOUT = 3  # seconds, of a request
POLL_TIME = 0.5  # the least seconds from a request that has brought nothing to the next one
RESUME_TIME = 15  # seconds for which a copy repeats a failed request before it starts again
FINAL = (-6, -8, -102, -115, -124)  # the codes that another attempt would get again


class Change(NamedTuple):
    """What happened to one node. A node whose data is withheld has none."""

    kind: str  # created, changed or deleted
    path: str
    data: bytes


class Update(NamedTuple):
    """One step of a copy. It can end inside a transaction."""

    fresh: bool  # the copy has started again, and changes creates every node: drop what you have from earlier updates
    changes: list[Change]
    nodes: dict[str, bytes]  # the whole copy, by path; the next update changes it


class Refused(Exception):
    """The server refuses the login or a request. Drop the copy then."""


class _Outdated(Exception):
    """The copy needs a new snapshot."""


async def mirror(connection: Any, root: str, service: str = "grove-service") -> AsyncGenerator[Update, None]:
    """Yield a snapshot of the subtree at root, then its changes, and a new snapshot whenever a change may be missing.

    service is the server's key nats.service. The server must publish all kinds of changes.

    With a login to an account, the copy has the nodes that this login may read, and starts again when its roles change that.
    Any other connection reads the shared stream. A revoked login raises Refused.
    """
    while True:
        try:
            start, nodes = await _load(connection, f"{service}.snapshot", root)
            yield Update(True, [Change("created", path, data) for path, data in nodes.items()], nodes)
            if "follow" in start:
                batches = _follow_account(connection, f"{service}.follow", root, start)
            else:
                batches = _follow_stream(connection, root, start)
            async with contextlib.aclosing(batches):
                async for changes in batches:
                    for change in changes:
                        if change.kind == "deleted":
                            nodes.pop(change.path, None)
                        else:
                            nodes[change.path] = change.data
                    yield Update(False, changes, nodes)
        except (_Outdated, TimeoutError, nats.errors.Error) as error:
            _check_login(connection)
            if connection.is_closed:
                raise
            logging.getLogger(__name__).warning("the copy of %s is starting again: %r", root, error)
        await asyncio.sleep(random.uniform(0.5, 1.5))  # copies that have failed together take turns


def _check_login(connection: Any) -> None:
    """Raise Refused if the server has refused the login, with which nats-py would keep trying to connect."""
    if not connection.is_connected and "authorization" in str(connection.last_error).lower():
        raise Refused(f"the login is wrong or revoked: {connection.last_error}")


async def _cancellable(call: Awaitable[Any]) -> Any:
    """Await a call of nats-py. In Python 3.11, the call loses a cancellation that arrives together with its reply."""
    task = asyncio.current_task()
    assert task
    before = task.cancelling()
    try:
        return await call
    finally:
        if task.cancelling() > before:
            raise asyncio.CancelledError


async def _ask(connection: Any, subject: str, request: dict[str, Any]) -> dict[str, Any]:
    """Return the reply to a request, or raise the error in it."""
    message = await _cancellable(connection.request(subject, json.dumps(request).encode(), timeout=TIMEOUT))
    reply: dict[str, Any] = json.loads(message.data)
    if "error" in reply:
        raise (Refused if reply["error"]["code"] in FINAL else _Outdated)(reply["error"]["text"])
    return reply


def _decode(fields: dict[str, str], key: str) -> bytes:
    """Return the bytes that a reply has as text or in base64."""
    return fields.get(key, "").encode() + base64.b64decode(fields.get(f"{key}_base64", ""))


async def _load(connection: Any, subject: str, root: str) -> tuple[dict[str, Any], dict[str, bytes]]:
    """Return the last page of a snapshot, which says where the changes continue, and the nodes of all pages."""
    nodes = {}
    while subject:
        page = await _ask(connection, subject, {"path": root})
        for node in page["nodes"]:
            if node.get("data_truncated"):
                raise _Outdated(f"the data of {node['path']} is larger than a message of NATS")
            nodes[node["path"]] = _decode(node, "data")
        subject = page.get("next", "")
    if "stream" not in page and "follow" not in page:
        raise Refused("the server publishes without JetStream, or is too old for an account's copy")
    return page, nodes


async def _follow_account(
    connection: Any, subject: str, root: str, start: dict[str, Any]
) -> AsyncGenerator[list[Change], None]:
    """Yield the changes that an account may read after the snapshot, until some may be missing."""
    request = start["follow"] | {"wait_ms": 1000}
    while True:
        began = time.monotonic()
        reply = await _ask_any_member(connection, subject, request)
        request["after"] = reply["after"]
        found = (_change(root, start["zxid"], message["headers"], _decode(message, "body")) for message in reply["messages"])
        if changes := [change for change in found if change]:
            yield changes
        else:  # the server answers at once while many requests of the login wait
            await asyncio.sleep(began + POLL_TIME - time.monotonic())


async def _ask_any_member(connection: Any, subject: str, request: dict[str, Any]) -> dict[str, Any]:
    """Repeat a request while the connection moves to another member, or while that member catches up."""
    began = time.monotonic()
    while True:
        try:
            return await _ask(connection, subject, request)
        except (_Outdated, TimeoutError, nats.errors.ConnectionReconnectingError):
            _check_login(connection)
            if time.monotonic() - began > RESUME_TIME:
                raise
        await asyncio.sleep(POLL_TIME)


async def _follow_stream(connection: Any, root: str, start: dict[str, Any]) -> AsyncGenerator[list[Change], None]:
    """Yield the changes that the shared stream has after the snapshot, until some may be missing."""
    js, stream, following = connection.jetstream(timeout=TIMEOUT), start["stream"], start["sequence"]
    adding = js.add_consumer(
        stream,
        filter_subjects=start["subjects"],
        deliver_policy=api.DeliverPolicy.BY_START_SEQUENCE,
        opt_start_seq=following,
        ack_policy=api.AckPolicy.NONE,
        inactive_threshold=30,
    )
    created = await _cancellable(adding)
    consumer, received = await _cancellable(js.pull_subscribe_bind(created.name, stream)), 0
    try:
        while True:
            before = await _cancellable(consumer.consumer_info())  # fails if the consumer's server has died
            try:
                batch = await _cancellable(consumer.fetch(500, timeout=1))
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
            if (await _cancellable(js.stream_info(stream))).state.first_seq > first:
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
    if "Grove-Gap-Consumers" in headers:  # the copy notices by itself when it falls behind
        return None
    if kind == "gap":
        raise _Outdated("a gap: changes are missing, or the login has other rights")
    if zxid <= after or kind == "progress" or (path and not inside):
        return None
    if kind not in ("created", "changed", "deleted"):  # a skipped change, or an ACL that may hide or reveal data
        raise _Outdated(f"a message of the kind {kind}")
    if "Grove-Truncated" in headers or "Grove-Path-Truncated" in headers:
        raise _Outdated("a message is truncated")
    if headers.get("Content-Type", "").startswith("application/cloudevents") or body.startswith(b'{"zxid":%d,' % zxid):
        raise _Outdated("a message has more than the data: set nats.body to raw")
    return Change(kind, path, body)
