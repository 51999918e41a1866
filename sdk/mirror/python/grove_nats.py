"""Subscribes to Grove's changes through NATS, or keeps a copy of a subtree. It needs nats-py and Python 3.11.

async for change in grove_nats.subscribe(connection, "printer", "/app", on_gap=reread):
    print(change.kind, change.path)

async for update in grove_nats.mirror(connection, "/app"):
    print(update.nodes)
"""

import asyncio
import base64
import contextlib
import dataclasses
import inspect
import itertools
import json
import logging
import math
import random
import re
import time
import uuid
from collections.abc import AsyncGenerator, AsyncIterable, Awaitable, Callable, Iterable, Mapping
from typing import Any, NamedTuple
from urllib.parse import quote, unquote

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]
from nats.js import api  # type: ignore[import-not-found,import-untyped,unused-ignore]

TIMEOUT = 3  # seconds, of a request
POLL_TIME = 0.5  # the least seconds from a request that has brought nothing to the next one
RESUME_TIME = 15  # seconds for which a copy repeats a failed request before it starts again
FINAL = (-6, -8, -102, -115, -124)  # the codes that another attempt would get again
NO_MESSAGE = 10037  # JetStream's code if no message matches, which is a valid answer
NO_CONSUMER = 10014  # JetStream's code for a missing consumer
CHECK_TIME = 5  # seconds between two checks of a subscription's consumer
MAX_BATCH = 1000
HEARTBEAT = "100"  # the status of a pull that still waits
GAP_KEY = "grove-nats.gap"  # in a consumer's metadata until on_gap has succeeded, so that the gap outlasts a crash
_pings: dict[Any, asyncio.Task[None]] = {}  # the running _leave_if_hung of each connection


class Change(NamedTuple):
    """What happened to one node. A node whose data is withheld has none."""

    kind: str  # created, changed or deleted
    path: str
    data: bytes


class StreamChange(NamedTuple):
    """A change that a subscription delivers."""

    kind: str  # created, changed, deleted or acl
    path: str
    data: bytes
    zxid: int
    id: str  # stays the same if the change is delivered again
    withheld: bool  # the shared stream omits the data of a private node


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
    """The copy needs a new snapshot, or the subscription another attempt."""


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
            await _recover(connection, f"the copy of {root} is starting again", error)


async def _recover(connection: Any, what: str, error: Exception) -> None:
    """Log an error and pause, or raise it if no further attempt can succeed."""
    _check_login(connection)
    if connection.is_closed:
        raise error
    logging.getLogger(__name__).warning("%s: %r", what, error)
    await asyncio.sleep(random.uniform(0.5, 1.5))  # programs that have failed together take turns


def _check_login(connection: Any) -> None:
    """Raise Refused if the server has refused the login, with which nats-py would keep trying to connect."""
    if not connection.is_connected and "authorization" in str(connection.last_error).lower():
        raise Refused(f"the login is wrong or revoked: {connection.last_error}")


def _abort_at_close(connection: Any) -> None:
    """Let nats-py abort the socket that it closes. asyncio would wait for a member that hangs to read and to end TLS."""
    transport: Any = getattr(connection, "_transport", None)  # nats-py has no public way to it
    if not (writer := getattr(transport, "_bare_io_writer", None)):
        return

    def close() -> None:
        type(transport).close(transport)
        asyncio.get_running_loop().call_later(0 if connection.is_reconnecting else TIMEOUT, writer.transport.abort)

    transport.close = close


async def _leave_if_hung(connection: Any) -> None:
    """Make the connection move to another member unless its member answers a ping."""
    writer = getattr(connection._transport, "_bare_io_writer", None)
    if not writer or not connection.is_connected:
        return
    pong = asyncio.create_task(connection.flush(3600))
    pong.add_done_callback(lambda _: pong.cancelled() or pong.exception())  # a lost connection needs no report
    for _ in range(10):  # in steps, so that a blocked event loop does not count against the member
        await asyncio.wait([pong], timeout=TIMEOUT / 10)
    if pong.cancel():
        writer.transport.abort()


def _ping(connection: Any) -> None:
    """Start _leave_if_hung, unless it is running."""
    if connection not in _pings:
        _pings[connection] = asyncio.create_task(_leave_if_hung(connection))
        _pings[connection].add_done_callback(lambda _: _pings.pop(connection))


async def _watched(connection: Any, call: Awaitable[Any]) -> Any:
    """Await a call of nats-py, and ping the member if the call is slow."""
    task = asyncio.current_task()
    assert task
    _abort_at_close(connection)
    before, slow = task.cancelling(), asyncio.get_running_loop().call_later(TIMEOUT - 1, _ping, connection)
    try:
        return await call
    finally:
        slow.cancel()
        if task.cancelling() > before:  # in Python 3.11, the call loses a cancellation that arrives with its reply
            raise asyncio.CancelledError


async def _ask(connection: Any, subject: str, request: dict[str, Any], valid: int = NO_MESSAGE) -> dict[str, Any]:
    """Return the reply to a request, or raise the error in it unless that has the code valid."""
    message = await _watched(connection, connection.request(subject, json.dumps(request).encode(), timeout=TIMEOUT))
    reply: dict[str, Any] = json.loads(message.data)
    if (error := reply.get("error")) and error.get("err_code") != valid:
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
        raise Refused("the server publishes without JetStream")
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
        copy.open = int(zxid) if inside else 0
        if update := copy.release(began, reply["current"]):
            yield update
        if not reply["messages"]:  # the server answers at once while many requests of the login wait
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
    created = await _watched(connection, adding)
    consumer, received = await _watched(connection, js.pull_subscribe_bind(created.name, stream)), 0
    try:
        while True:
            began = time.monotonic()
            before = await _watched(connection, consumer.consumer_info())  # fails if the consumer's server has died
            try:
                batch = await _watched(connection, consumer.fetch(500, timeout=1))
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
            if (await _watched(connection, js.stream_info(stream))).state.first_seq > first:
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
    if "Grove-Gap-Consumers" in headers:  # the copy notices by itself when it falls behind
        return None
    if kind == "gap":
        raise _Outdated("a gap: changes are missing, or the login has other rights")
    if zxid <= after or kind == "progress" or (path and not _inside(path, root)):
        return None
    if kind not in ("created", "changed", "deleted"):  # a skipped change, or an ACL that may hide or reveal data
        raise _Outdated(f"a message of the kind {kind}")
    if "Grove-Truncated" in headers or "Grove-Path-Truncated" in headers:
        raise _Outdated("a message is truncated")
    if _has_envelope(headers, body, zxid):
        raise _Outdated("a message has more than the data: set nats.body to raw")
    return Change(kind, path, body)


def _inside(path: str, root: str) -> bool:
    return f"{path}/".startswith(root.rstrip("/") + "/")


def _covered(path: str, roots: set[str]) -> bool:
    """Return whether a path is at or below any of the roots."""
    while path and path not in roots:
        path = path.rpartition("/")[0]
    return bool(path) or "/" in roots


def _has_envelope(headers: Mapping[str, str], body: bytes, zxid: int) -> bool:
    return headers.get("Content-Type", "").startswith("application/cloudevents") or body.startswith(b'{"zxid":%d,' % zxid)


def subscribe(
    connection: Any,
    name: str,
    paths: str | Iterable[str],
    *,
    on_gap: Callable[[], object],
    pool: bool = False,
    batch: int = 0,
    stream: str = "GROVE",
    subject: str = "grove",
) -> AsyncIterable[Any]:
    """Yield each StreamChange at and below the paths, in order and at least once. Grove stores the offset under name.

    A change is acknowledged when the loop asks for the next change. So a change comes again if the body raises or breaks.
    on_gap runs at the first start and whenever changes may be missing: read your nodes again there. It may be async.

    With pool, all subscriptions of this name share the changes, in any order. With batch, the loop gets lists of up to so
    many changes. stream and subject are the server's keys nats.stream and nats.subject. A revoked login raises Refused.
    """
    roots = {paths} if isinstance(paths, str) else set(paths)
    if not callable(on_gap):
        raise TypeError("on_gap must be a function that reads your nodes again")
    if not re.fullmatch(r"[^\s.*>/\\]{1,255}", name):
        raise ValueError(f"the name {name!r} must have 1 to 255 characters, and no space or any of . * > / \\")
    if not roots or not all(re.fullmatch(r"/|(/[^/]+)+", root) for root in roots):
        raise ValueError(f"the paths {sorted(roots)} must be absolute paths of nodes, such as /shop")
    if not 0 <= batch <= MAX_BATCH:
        raise ValueError(f"batch must be at most {MAX_BATCH}, and not negative")
    filters = ["gap", "skipped", "*.>" if "/" in roots else "*.%long.*"]
    for root in roots:
        if not _covered(root.rpartition("/")[0], roots):  # NATS refuses filters that overlap
            tokens = quote(root, safe="/=:@+!,").replace(".", "%2E").replace("/", ".")
            filters += [f"*{tokens}", f"*{tokens}.>"]
    config = {
        "durable_name": name,
        "filter_subjects": sorted(f"{subject}.{pattern}" for pattern in filters),
        "ack_policy": "explicit",
        "ack_wait": 5 * 10**9,  # nanoseconds
        "max_deliver": -1,
        "max_ack_pending": 10 * MAX_BATCH if pool else batch or 1,
    }
    return _Subscription(connection, name, roots, on_gap, pool, batch, stream, config)


@dataclasses.dataclass
class _Subscription:
    """The arguments of subscribe. Each loop gets its own generator, so it never acknowledges a change of a failed loop."""

    connection: Any
    name: str
    roots: set[str]
    on_gap: Callable[[], object]
    pool: bool
    batch: int
    stream: str
    config: dict[str, Any]
    declared: str | None = None  # the creation time of the last consumer that has had the paths of this subscription

    async def __aiter__(self) -> AsyncGenerator[Any, None]:
        handled: set[tuple[int, str]] = set()  # the last messages, which come again if an acknowledgement is lost
        reported, due, idle = "", 0.0, False  # idle: the last pull has waited, and got no message
        while True:
            try:
                began, gap, pending = time.monotonic(), "", 0
                long, idle = idle and began >= due, False
                if began >= due:
                    gap, pending = await self.declare(reported)
                    due = began + CHECK_TIME
                messages = [] if gap else await self.fetch(0 if self.pool else pending, long)
            except (_Outdated, TimeoutError, nats.errors.Error) as error:
                await _recover(self.connection, f"the subscription {self.name} is trying again", error)
                due = 0
                continue
            if gap:
                await self.report_gap()
                reported, due = gap, 0
                handled.clear()  # a new consumer repeats older changes, so it must also repeat the last
            elif not messages:
                if (rest := began + POLL_TIME - time.monotonic()) > 0:  # the consumer may be gone
                    due = 0
                    await asyncio.sleep(rest)
                idle = rest <= 0
            else:
                working = asyncio.create_task(self.report_progress(messages))
                try:
                    items = [(m, None if _identity(m) in handled else self.read(m)) for m in messages]
                    for is_gap, run in itertools.groupby(items, lambda item: item[1] == "gap"):
                        while part := list(itertools.islice(run, self.batch or 1)):
                            if is_gap:
                                await self.report_gap()
                            elif changes := [change for _, change in part if change]:
                                yield changes if self.batch else changes[0]
                            await self.answer([message for message, _ in part], b"+ACK")
                finally:
                    working.cancel()
                handled = set(map(_identity, messages))

    async def ask(self, verb: str, request: dict[str, Any]) -> dict[str, Any]:
        return await _ask(self.connection, f"$JS.API.CONSUMER.{verb}.{self.stream}.{self.name}", request, NO_CONSUMER)

    async def declare(self, reported: str) -> tuple[str, int]:
        """Create or update the consumer. Return the ID of a gap that on_gap has not seen, and the unacknowledged count."""
        info = declared = await self.ask("INFO", {})
        old = info.get("config", {})
        if old and (old["ack_policy"] != "explicit" or old.get("deliver_subject")):
            raise Refused(f"{self.name} is not a pull consumer with the ack policy explicit: remove it, or use another name")
        gap = marked = old.get("metadata", {}).get(GAP_KEY, "")
        if old.get("filter_subjects") != self.config["filter_subjects"]:  # a new or lost consumer, or other paths
            if old and info["created"] == self.declared:  # a restore creates another consumer, with earlier paths
                raise Refused(f"another process has changed the paths of {self.name}: run one version, or use two names")
            gap = uuid.uuid4().hex
        elif gap == reported:
            gap = ""
        if gap != marked or old | self.config != old:
            config = old | self.config | {"filter_subject": "", "metadata": old.get("metadata", {}) | {GAP_KEY: gap}}
            action = "update" if old else "create"
            declared = await self.ask("CREATE", {"stream_name": self.stream, "config": config, "action": action})
        self.declared = declared.get("created")
        return gap, info.get("num_ack_pending", 0)

    async def fetch(self, pending: int, long: bool) -> list[Any]:
        """Return the messages that arrive within a second. Outside a pool, no earlier message is unacknowledged.

        A long pull instead waits for a single message until the next check, because NATS replicates each pull.
        Its heartbeats show that the member still answers.
        """
        connection, count = self.connection, max(self.batch, 1, pending)
        messages: list[Any] = []
        request = {"batch": count, "expires": 10**9}
        if long and pending <= 1:
            request = {"batch": 1, "expires": CHECK_TIME * 10**9, "idle_heartbeat": 10**9}
        inbox = await _watched(connection, connection.subscribe(connection.new_inbox()))
        try:
            subject = f"$JS.API.CONSUMER.MSG.NEXT.{self.stream}.{self.name}"
            await _watched(connection, connection.publish(subject, json.dumps(request).encode(), inbox.subject))
            while len(messages) < request["batch"]:
                message = await _watched(connection, inbox.next_msg(TIMEOUT))
                if message.reply:
                    messages.append(message)
                elif (message.headers or {}).get("Status") != HEARTBEAT:  # any other status ends the batch
                    break
        finally:
            with contextlib.suppress(nats.errors.Error):
                await _watched(connection, inbox.unsubscribe())
        ordered = messages and count > 1 and not self.pool
        # A message that the handler does not get may be meant for a process that has changed the paths.
        if ordered or not all(isinstance(self.read(message), StreamChange) for message in messages):
            info = await self.ask("INFO", {})
            moved = info.get("config", {}).get("filter_subjects") != self.config["filter_subjects"]
            if moved or (ordered and info["num_ack_pending"] != len(messages)):
                await self.answer(messages, b"-NAK")
                raise _Outdated("the consumer has changed" if moved else "earlier changes are not acknowledged yet")
        return sorted(messages, key=_identity)

    def read(self, message: Any) -> StreamChange | str | None:
        """Return the change in a message, "gap", or None if the message does not concern the subscription."""
        headers = message.headers or {}
        kind, path, zxid = headers.get("Grove-Kind"), unquote(headers.get("Grove-Path", "")), _place(headers)[0]
        if kind == "gap":
            return "gap" if self.name in headers.get("Grove-Gap-Consumers", self.name).split() else None
        if "Grove-Snapshot" in headers:  # it follows a gap
            return None
        if kind == "skipped" or "Grove-Path-Truncated" in headers:
            return "gap"
        if kind not in ("created", "changed", "deleted", "acl") or not _covered(path, self.roots):
            return None
        if _has_envelope(headers, message.data, zxid):
            raise Refused("a message has more than the data: set nats.body to raw")
        change = StreamChange(kind, path, message.data, zxid, headers.get("Nats-Msg-Id", ""), "Grove-Withheld" in headers)
        return "gap" if "Grove-Truncated" in headers else change

    async def report_gap(self) -> None:
        if inspect.isawaitable(result := self.on_gap()):
            await result

    async def answer(self, messages: list[Any], word: bytes) -> None:
        with contextlib.suppress(nats.errors.Error):  # NATS then delivers the messages again
            for message in messages:
                await _watched(self.connection, self.connection.publish(message.reply, word))

    async def report_progress(self, messages: list[Any]) -> None:
        """Keep NATS from delivering messages again while the program works on them."""
        while True:
            await asyncio.sleep(1)
            _ping(self.connection)
            await self.answer(messages, b"+WPI")


def _identity(message: Any) -> tuple[int, str]:
    """Return the sequence number and the time of a message. The number alone can recur after a restore."""
    tokens = message.reply.split(".")  # $JS.ACK.[DOMAIN.ACCOUNT.]STREAM.CONSUMER.DELIVERIES.SEQUENCE.COUNT.TIME.PENDING
    at = 5 if len(tokens) == 9 else 7
    return int(tokens[at]), tokens[at + 2]
