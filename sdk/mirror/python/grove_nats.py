"""Keeps a copy of a subtree of Grove through NATS. Install it with pip, or copy it; it needs nats-py and Python 3.11.

async for update in grove_nats.mirror(connection, "/app"):
    print(update.nodes)
"""

import asyncio
import base64
import contextlib
import json
import logging
import math
import random
import ssl
import time
from collections.abc import AsyncGenerator, Awaitable, Mapping
from typing import Any, NamedTuple
from urllib.parse import unquote

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]
from nats.js import api  # type: ignore[import-not-found,import-untyped,unused-ignore]

TIMEOUT = 3  # seconds, of a request
POLL_TIME = 0.5  # the least seconds from a request that has brought nothing to the next one
RESUME_TIME = 15  # seconds for which a copy repeats a failed request before it starts again
FINAL = (-6, -8, -102, -115, -124)  # the codes that another attempt would get again
NO_MESSAGE = 10037  # JetStream's code if no message matches, which is a valid answer


class Change(NamedTuple):
    """What happened to one node. A node whose data is withheld has none."""

    kind: str  # created, changed or deleted
    path: str
    data: bytes


class _Fields(NamedTuple):
    """The fields that a program gets when it unpacks an update."""

    fresh: bool  # the copy has started again, and changes creates every node: drop what you have from earlier updates
    changes: list[Change]
    nodes: dict[str, bytes]  # the whole copy, by path; the next update changes it


class Update(_Fields):
    """One step of a copy. It leads to a state that the readable nodes have had, and never into a transaction."""

    zxid = 0  # the copy shows the subtree as it was after this transaction
    confirmed = -math.inf  # a time of time.monotonic; see age

    def age(self) -> float:
        """Return the seconds since the server last confirmed this update as current. Any thread may call it."""
        return time.monotonic() - self.confirmed


class Refused(Exception):
    """The server refuses the login or a request. Drop the copy then."""


class _Outdated(Exception):
    """The copy needs a new snapshot."""


class _Copy:
    """The copy from one snapshot, and the changes that it does not show yet."""

    def __init__(self, root: str, start: dict[str, Any], nodes: dict[str, bytes], began: float) -> None:
        self.root, self.start = root, start
        self.latest = Update(True, [Change("created", path, data) for path, data in nodes.items()], nodes)
        self.latest.zxid, self.latest.confirmed = start["zxid"], began
        self.held: list[tuple[int, Change]] = []  # with their zxids
        self.open = 0  # the zxid of the transaction whose end has not been read, or 0

    def hold(self, headers: dict[str, str], body: bytes) -> None:
        if change := _change(self.root, self.start["zxid"], headers, body):
            self.held.append((_place(headers)[0], change))

    def incomplete(self) -> int:
        """Return how many of the held changes belong to the open transaction."""
        return sum(zxid == self.open for zxid, _ in self.held)

    def release(self, began: float, current: bool) -> Update | None:
        """Apply the complete transactions, if there are any. If current is true, the copy then has all from before began."""
        count, update = len(self.held) - self.incomplete(), None
        if count:
            update = Update(False, [change for _, change in self.held[:count]], self.latest.nodes)
            update.zxid, update.confirmed = self.held[count - 1][0], self.latest.confirmed
            for change in update.changes:
                if change.kind == "deleted":
                    update.nodes.pop(change.path, None)
                else:
                    update.nodes[change.path] = change.data
            self.latest, self.held = update, self.held[count:]
        if current:
            self.latest.confirmed = began
        return update


async def mirror(connection: Any, root: str, service: str = "grove-service") -> AsyncGenerator[Update, None]:
    """Yield a snapshot of the subtree at root, then its changes, and a new snapshot whenever a change may be missing.

    service is the server's key nats.service. The server must publish all kinds of changes.

    With a login to an account, the copy has the nodes that this login may read, and starts again when its roles change that.
    Any other connection reads the shared stream. A revoked login raises Refused.
    """
    while True:
        try:
            began = time.monotonic()
            copy = _Copy(root, *await _load(connection, f"{service}.snapshot", root), began)
            yield copy.latest
            if "follow" in copy.start:
                updates = _follow_account(connection, f"{service}.follow", copy)
            else:
                updates = _follow_stream(connection, copy)
            async with contextlib.aclosing(updates):
                async for update in updates:
                    yield update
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


def _shorten_tls_end(connection: Any) -> None:
    """Let the current socket end TLS at once. asyncio would wait 30 seconds for a member that hangs."""
    writer = getattr(getattr(connection, "_transport", None), "_io_writer", None)  # nats-py has no public way to it
    if not writer or writer.is_closing() or not (tls := writer.get_extra_info("ssl_object")):
        return

    def unwrap() -> None:
        with contextlib.suppress(ssl.SSLWantReadError):
            type(tls).unwrap(tls)

    tls.unwrap = unwrap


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
    _shorten_tls_end(connection)
    message = await _cancellable(connection.request(subject, json.dumps(request).encode(), timeout=TIMEOUT))
    reply: dict[str, Any] = json.loads(message.data)
    if (error := reply.get("error")) and error.get("err_code") != NO_MESSAGE:
        raise (Refused if error["code"] in FINAL else _Outdated)(error.get("text") or error.get("description"))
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


async def _follow_account(connection: Any, subject: str, copy: _Copy) -> AsyncGenerator[Update, None]:
    """Yield the changes that an account may read after the snapshot, until some may be missing."""
    request = copy.start["follow"] | {"wait_ms": 1000}
    while True:
        began = time.monotonic()
        reply = await _ask_any_member(connection, subject, request)
        request["after"] = reply["after"]
        for message in reply["messages"]:
            copy.hold(message["headers"], _decode(message, "body"))
        zxid, inside, _ = reply["after"].partition("-")
        copy.open, idle = int(zxid) if inside else 0, not reply["messages"]
        if update := copy.release(began, reply.get("current", idle)):  # releases up to 0.8.0 do not send current
            yield update
        if idle:  # the server answers at once while many requests of the login wait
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


async def _follow_stream(connection: Any, copy: _Copy) -> AsyncGenerator[Update, None]:
    """Yield the changes that the shared stream has after the snapshot, until some may be missing."""
    js, stream, following = connection.jetstream(timeout=TIMEOUT), copy.start["stream"], copy.start["sequence"]
    adding = js.add_consumer(
        stream,
        filter_subjects=copy.start["subjects"],
        deliver_policy=api.DeliverPolicy.BY_START_SEQUENCE,
        opt_start_seq=following,
        ack_policy=api.AckPolicy.NONE,
        inactive_threshold=30,
    )
    created = await _cancellable(adding)
    consumer, received = await _cancellable(js.pull_subscribe_bind(created.name, stream)), 0
    try:
        while True:
            began = time.monotonic()
            _shorten_tls_end(connection)
            before = await _cancellable(consumer.consumer_info())  # fails if the consumer's server has died
            try:
                batch = await _cancellable(consumer.fetch(500, timeout=1))
            except TimeoutError:
                batch = []
            first = following
            for message in batch:
                received += 1
                if message.metadata.sequence.consumer != received:
                    raise _Outdated("a message was lost on the way")
                following = message.metadata.sequence.stream + 1
                copy.hold(message.headers or {}, message.data)
                zxid, ends = _place(message.headers or {})
                if zxid:
                    copy.open = 0 if ends else zxid
            if copy.incomplete() and await _has_ended(connection, copy, following):
                copy.open = 0
            if received < before.delivered.consumer_seq:
                raise _Outdated("a message was lost on the way")
            if (await _cancellable(js.stream_info(stream))).state.first_seq > first:
                raise _Outdated("the stream has dropped messages that were not read")
            current = received - copy.incomplete() >= before.delivered.consumer_seq + before.num_pending
            if update := copy.release(began, current):
                yield update
    finally:
        await consumer.unsubscribe()


async def _has_ended(connection: Any, copy: _Copy, following: int) -> bool:
    """Return whether the stream has the end of the open transaction, and the filters hide all messages from following on."""
    subject = f"$JS.API.STREAM.MSG.GET.{copy.start['stream']}"
    last = (await _ask(connection, subject, {"last_by_subj": ">"})).get("message", {})
    lines = base64.b64decode(last.get("hdrs", "")).decode(errors="replace").split("\r\n")
    zxid, ends = _place(dict(line.partition(": ")[::2] for line in lines))
    if zxid < copy.open:
        raise _Outdated("the last message of the stream does not show whether a transaction is complete")
    if zxid == copy.open and not ends:
        return False
    for pattern in copy.start["subjects"]:
        if "message" in await _ask(connection, subject, {"seq": following, "next_by_subj": pattern}):
            return False
    return True


def _place(headers: Mapping[str, str]) -> tuple[int, bool]:
    """Return the zxid of a message, and whether the message ends that transaction.

    The zxid is 0 for the gap of other consumers and the message of another program, which can interrupt a transaction.
    """
    zxid = 0 if "Grove-Gap-Consumers" in headers else int(headers.get("Grove-Zxid", 0))
    return zxid, int(headers.get("Grove-Idx", 0)) + 1 >= int(headers.get("Grove-Txn-Size", 0))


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
