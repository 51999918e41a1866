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
import weakref
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterable, Callable, Coroutine, Iterable, Iterator
from typing import Any, NamedTuple
from urllib.parse import unquote

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]

# The times are in seconds.
TIMEOUT = 3  # of a ping, and of a request beyond the time for which it asks the server to wait
PING_TIME = 2  # between two pings of a connection
TICK = 0.1  # between two looks at a connection, because only its owner can give nats-py a callback for a reconnect
FIRST_PAUSE = 0.02  # after a failed request; it doubles up to LONGEST_PAUSE
LONGEST_PAUSE = 0.5
POLL_TIME = 0.5  # the least time from a request of a copy that has brought nothing to the next one
RESUME_TIME = 15  # for which a copy repeats a failed request before it starts again
PREFETCH_TIME = 0.2  # in which the loop should finish a page, because a crash repeats that page
RENEW_TIME = 1  # between two renewals of the claim while the loop's body runs
TRUST_TIME = 2  # after which the loop gets no change without a renewal; a claim lasts 5 s
FINAL = (-6, -8, -102, -115, -124)  # the codes that another attempt would get again
MAX_BATCH = 1000


class Change(NamedTuple):
    """What happened to one node. A node whose data is withheld has none."""

    kind: str  # created, changed or deleted
    path: str
    data: bytes


class _ChangeFields(NamedTuple):
    """The fields that a program gets when it unpacks a change."""

    kind: str  # created, changed, deleted or acl
    path: str
    data: bytes
    zxid: int
    id: str  # stays the same if the change is delivered again
    withheld: bool  # a client without an account gets no data of a private node


class StreamChange(_ChangeFields):
    """A change that a subscription delivers."""

    deliveries = 1  # how often Grove has delivered it, this time included
    message = ""  # what the writer has said about the transaction; it is as private as the data
    marker = ""  # "import", "copy" or "revert" if that tool has made the transaction
    reverts = 0  # the zxid of the transaction that a revert undoes
    back_to = 0  # unless it is 0, the revert also undoes the transactions after this zxid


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


class _Failed(Exception):
    """A request needs another attempt, or a copy a new snapshot."""


_TEMPORARY = (_Failed, TimeoutError, nats.errors.Error)


class _Inbox:
    """Sends one request at a time, and stops listening when it gives up a request.

    NATS then tells Grove that nobody has heard the reply, and the next process gets those changes at once. The connection's
    own inbox would hear and drop them.
    """

    def __init__(self, connection: Any) -> None:
        self.connection = connection
        self.idle: Any = None  # the NATS subscription, unless a request uses it

    async def request(self, subject: str, body: bytes, timeout: float) -> Any:
        listening = self.idle or await self.connection.subscribe(self.connection.new_inbox())
        self.idle = None
        try:
            await self.connection.publish(subject, body, listening.subject)
            reply = await listening.next_msg(timeout)
        except BaseException:
            await _unsubscribe(listening)
            raise
        self.idle = listening
        if (reply.headers or {}).get("Status") == "503":
            raise nats.errors.NoRespondersError
        return reply

    async def aclose(self) -> None:
        if self.idle:
            await _unsubscribe(self.idle)


async def _unsubscribe(subscription: Any) -> None:
    with contextlib.suppress(nats.errors.Error):  # the connection is closed
        await subscription.unsubscribe()


class _Link:
    """Sends the requests of all copies and subscriptions of a connection, and leaves a member that hangs."""

    def __init__(self, connection: Any) -> None:
        self.connection = connection
        self.users = 0
        self.state: tuple[bool, int] | None = None
        self.changed: asyncio.Future[None] = asyncio.Future()  # done when the connection breaks or returns
        self.watching = _start(self.watch())

    def look(self) -> asyncio.Future[None]:
        """Notice whether the connection has broken or returned. Return the future of its next change."""
        if (state := (self.connection.is_connected, self.connection.stats["reconnects"])) != self.state:
            self.state = state
            self.changed.set_result(None)
            self.changed = asyncio.Future()
            _abort_at_close(self.connection)
            _end_at_shutdown(self.connection)
        return self.changed

    async def watch(self) -> None:
        while True:
            await self.observe(PING_TIME, lambda: False)
            await self.leave_if_hung()

    async def observe(self, seconds: float, done: Callable[[], bool]) -> bool:
        """Wait until done returns true. It counts steps, so a blocked event loop does not count against the member."""
        for _ in range(round(seconds / TICK)):
            await asyncio.sleep(TICK)
            self.look()
            if done():
                return True
        return False

    async def leave_if_hung(self) -> None:
        """Make the connection move to another member unless its member answers a ping."""

        async def ping() -> None:
            if self.connection.is_connected:
                await self.connection.flush(3600)

        changed = self.look()
        pong = _start(ping())
        try:
            if not await self.observe(TIMEOUT, lambda: pong.done() or changed.done()):
                await self.connection.force_reconnect()
        finally:
            pong.cancel()

    async def ask(self, subject: str, request: dict[str, Any], inbox: _Inbox | None = None) -> dict[str, Any]:
        """Return the reply to a request, or raise the error in it. A request is lost when the connection breaks."""
        changed = self.look()
        if not (self.connection.is_connected or self.connection.is_closed):  # nats-py would send it beside its repetition
            raise _Failed("the connection to NATS is interrupted")
        timeout = request.get("wait_ms", 0) / 1000 + TIMEOUT
        call = _start((inbox or self.connection).request(subject, json.dumps(request).encode(), timeout=timeout))
        try:
            await asyncio.wait([call, changed], return_when=asyncio.FIRST_COMPLETED)
        finally:
            lost = call.cancel()
        if lost or call.cancelled():
            if self.connection.is_closed:
                raise nats.errors.ConnectionClosedError
            raise _Failed("the connection to NATS is interrupted")
        reply: dict[str, Any] = json.loads(call.result().data)
        if error := reply.get("error"):
            raise (Refused if error["code"] in FINAL else _Failed)(error["text"])
        return reply

    async def insist(
        self, subject: str, request: dict[str, Any], again: Callable[[Exception], bool], inbox: _Inbox | None = None
    ) -> tuple[dict[str, Any], float]:
        """Repeat a request while again accepts its errors. Return the reply, and when the last attempt was sent."""
        pause = FIRST_PAUSE
        while True:
            changed = self.look()
            sent = time.monotonic()
            try:
                return await self.ask(subject, request, inbox), sent
            except _TEMPORARY as error:
                self.raise_if_final(error)
                if not again(error):
                    raise
            await asyncio.wait([changed], timeout=random.uniform(pause / 2, pause))  # programs take turns
            pause = min(2 * pause, LONGEST_PAUSE)

    def raise_if_final(self, error: Exception) -> None:
        """Raise an error if no further attempt can succeed. With a refused login, nats-py would keep trying to connect."""
        if not self.connection.is_connected and "authorization" in str(self.connection.last_error).lower():
            raise Refused(f"the login is wrong or revoked: {self.connection.last_error}")
        if self.connection.is_closed:
            raise nats.errors.ConnectionClosedError from error


_links: dict[Any, _Link] = {}  # by connection


@contextlib.contextmanager
def _link_of(connection: Any) -> Iterator[_Link]:
    """Yield the link of a connection. Its last user ends it."""
    link = _links[connection] = _links.get(connection) or _Link(connection)
    link.users += 1
    try:
        yield link
    finally:
        link.users -= 1
        if not link.users:
            _links.pop(connection).watching.cancel()


def _start(call: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
    """Start a task whose error needs no report."""
    task = asyncio.create_task(call)
    task.add_done_callback(lambda _: task.cancelled() or task.exception())
    return task


def _abort_at_close(connection: Any) -> None:
    """Let nats-py abort the socket that it closes. asyncio would wait for a member that hangs to read and to end TLS."""
    transport: Any = getattr(connection, "_transport", None)  # nats-py has no public way to it
    if not (writer := getattr(transport, "_bare_io_writer", None)):
        return

    def close() -> None:
        type(transport).close(transport)
        asyncio.get_running_loop().call_later(0 if connection.is_reconnecting else TIMEOUT, writer.transport.abort)

    transport.close = close


_reconnections: weakref.WeakSet[asyncio.Task[Any]] = weakref.WeakSet()  # the tasks that _repeat_cancellation waits for


def _end_at_shutdown(connection: Any) -> None:
    """Make sure that the shutdown of the event loop ends the task in which nats-py reconnects.

    In Python 3.11, asyncio.wait_for can lose a cancellation. nats-py then keeps reconnecting, and asyncio.run never returns.
    """
    task = getattr(connection, "_reconnection_task", None)  # nats-py has no public way to it
    if task and task not in _reconnections:
        _reconnections.add(task)
        _start(_repeat_cancellation(task))


async def _repeat_cancellation(task: asyncio.Task[Any]) -> None:
    try:
        await asyncio.wait([task])
    except asyncio.CancelledError:
        while task.cancelling() and task.cancel():
            await asyncio.wait([task], timeout=TICK)
        raise


def _decode(fields: dict[str, str], key: str) -> bytes:
    """Return the bytes that a reply has as text or in base64."""
    return fields.get(key, "").encode() + base64.b64decode(fields.get(f"{key}_base64", ""))


class _Copy:
    """The copy from one snapshot, and the changes that it does not show yet."""

    def __init__(self, root: str, start: dict[str, Any], nodes: dict[str, bytes], began: float) -> None:
        self.root = root
        self.start = start
        self.latest = Update(True, [Change("created", path, data) for path, data in nodes.items()], nodes)
        self.latest.zxid = start["zxid"]
        self.latest.confirmed = began
        self.held: list[tuple[int, Change]] = []  # with their zxids

    def hold(self, headers: dict[str, str], body: bytes) -> None:
        """Keep the change in a message, if it concerns the copy."""
        kind = headers.get("Grove-Kind", "")
        path = unquote(headers.get("Grove-Path", ""))
        zxid = int(headers.get("Grove-Zxid", 0))
        if kind == "gap":
            raise _Failed("a gap: changes are missing, or the login has other rights")
        elsewhere = path and not f"{path}/".startswith(self.root.rstrip("/") + "/")
        if zxid <= self.start["zxid"] or kind == "progress" or elsewhere:
            return
        if kind not in ("created", "changed", "deleted"):  # a skipped change, or an ACL that may hide or reveal data
            raise _Failed(f"a message of the kind {kind}")
        if "Grove-Truncated" in headers or "Grove-Path-Truncated" in headers:
            raise _Failed("a message is truncated")
        self.held.append((zxid, Change(kind, path, body)))

    def release(self, reply: dict[str, Any], began: float) -> Update | None:
        """Apply the transactions that are complete with the reply to a request from the time began, if there are any."""
        last, inside, _ = reply["after"].partition("-")
        unfinished = int(last) if inside else 0
        update = None
        if count := sum(zxid != unfinished for zxid, _ in self.held):
            update = Update(False, [change for _, change in self.held[:count]], self.latest.nodes)
            update.zxid = self.held[count - 1][0]
            update.confirmed = self.latest.confirmed
            for change in update.changes:
                if change.kind == "deleted":
                    update.nodes.pop(change.path, None)
                else:
                    update.nodes[change.path] = change.data
            self.latest = update
            del self.held[:count]
        if reply["current"]:
            self.latest.confirmed = began
        return update


async def mirror(connection: Any, root: str, service: str = "grove-service") -> AsyncGenerator[Update, None]:
    """Yield a snapshot of the subtree at root, then its changes, and a new snapshot whenever a change may be missing.

    service is the server's key nats.service. The server must publish all kinds of changes.

    With a login to an account, the copy has the nodes that this login may read, and starts again when its roles change that.
    Any other connection gets what the server publishes. A revoked login raises Refused.
    """
    with _link_of(connection) as link:
        while True:
            try:
                began = time.monotonic()
                copy = _Copy(root, *await _load(link, f"{service}.snapshot", root), began)
                yield copy.latest
                while True:
                    if update := await _follow(link, f"{service}.follow", copy):
                        yield update
            except _TEMPORARY as error:
                link.raise_if_final(error)
                logging.getLogger(__name__).warning("the copy of %s is starting again: %r", root, error)
            await asyncio.sleep(random.uniform(0.5, 1.5))  # copies that have failed together take turns


async def _load(link: _Link, subject: str, root: str) -> tuple[dict[str, Any], dict[str, bytes]]:
    """Return the last page of a snapshot, which says where the changes continue, and the nodes of all pages."""
    nodes = {}
    while subject:
        page = await link.ask(subject, {"path": root})
        for node in page["nodes"]:
            if node.get("data_truncated"):
                raise _Failed(f"the data of {node['path']} is larger than a message of NATS")
            nodes[node["path"]] = _decode(node, "data")
        subject = page.get("next", "")
    if "follow" not in page:
        raise _Failed("a copy without an account needs Grove 0.11 or later")
    return page, nodes


async def _follow(link: _Link, subject: str, copy: _Copy) -> Update | None:
    """Ask for the next changes, also while the connection moves to another member, or while that member catches up."""
    began = time.monotonic()
    request = copy.start["follow"]
    reply, _ = await link.insist(subject, request | {"wait_ms": 1000}, lambda _: time.monotonic() - began < RESUME_TIME)
    request["after"] = reply["after"]
    for message in reply["messages"]:
        copy.hold(message["headers"], _decode(message, "body"))
    update = copy.release(reply, began)
    if not reply["messages"] and not update:  # the server answers at once while many requests of the login wait
        await asyncio.sleep(began + POLL_TIME - time.monotonic())
    return update


def subscribe(
    connection: Any,
    name: str,
    paths: str | Iterable[str],
    *,
    on_gap: Callable[[], object],
    pool: bool = False,
    batch: int = 0,
    service: str = "grove-service",
    stream: str = "",
    subject: str = "",
) -> AsyncIterable[Any]:
    """Yield each StreamChange at and below the paths, in order and at least once. Grove stores the offset under name.

    A change counts as handled when the loop asks for the next change. So a change comes again if the body raises or breaks.
    on_gap runs at the first start and whenever changes may be missing: read your nodes again there. It may be async.

    With pool, all subscriptions of this name share the changes, in any order. With batch, the loop gets lists of up to so
    many changes. service is the server's key nats.service. stream and subject have no effect.
    A revoked login raises Refused.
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
    fields = {"name": name, "paths": sorted(roots), "pool": bool(pool)}
    return _Subscription(connection, f"{service}.next", fields, on_gap, batch)


@dataclasses.dataclass
class _Subscription:
    """The arguments of subscribe. Each loop gets its own reader, so it never acknowledges a change of a failed loop."""

    connection: Any
    subject: str
    fields: dict[str, Any]  # of each request
    on_gap: Callable[[], object]
    batch: int

    def __aiter__(self) -> AsyncGenerator[Any, None]:
        reader = _Reader(self)
        changes = reader.run()
        # Python closes the generator of an ended loop only later, when the program may have closed its connection.
        weakref.finalize(changes, reader.give_back).atexit = False
        return changes


class _Reader:
    """Gets the changes for one loop."""

    def __init__(self, subscription: _Subscription) -> None:
        self.of = subscription
        self.ack = ""  # of the last page
        self.unhandled: deque[dict[str, Any]] = deque()  # of that page; empty once another process has got them
        self.confirmed = 0.0  # when the request was sent that has last made or renewed the claim

    async def run(self) -> AsyncGenerator[Any, None]:
        request = {"max": self.of.batch or 1, "wait_ms": 1000}
        async with contextlib.AsyncExitStack() as at_end:
            link = at_end.enter_context(_link_of(self.of.connection))
            inbox = await at_end.enter_async_context(contextlib.aclosing(_Inbox(self.of.connection)))
            at_end.callback(self.give_back)
            while True:
                page, self.confirmed = await self.insist(link, request, inbox)
                self.ack = page["ack"]
                request["wait_ms"] = page["wait_ms"]
                if not page["changes"]:  # a server that does not wait must not cause a busy loop
                    await asyncio.sleep(self.confirmed + FIRST_PAUSE - time.monotonic())
                    continue
                self.unhandled = deque(page["changes"])
                began = time.monotonic()
                renewing = _start(self.keep_claim(link))
                try:
                    while items := await self.take(link):
                        if items[0]["kind"] != "gap":
                            yield [_change(item) for item in items] if self.of.batch else _change(items[0])
                        elif inspect.isawaitable(result := self.of.on_gap()):
                            await result
                        for _ in range(min(len(items), len(self.unhandled))):
                            self.unhandled.popleft()
                finally:
                    renewing.cancel()
                if not self.of.batch and not self.of.fields["pool"]:
                    fit = int(PREFETCH_TIME * len(page["changes"]) / max(time.monotonic() - began, 1e-4))
                    request["max"] = min(max(fit, 1), 4 * request["max"], MAX_BATCH)

    async def take(self, link: _Link) -> list[dict[str, Any]]:
        """Return the next gap or the next changes of the page, if this process still has the claim on them."""
        if time.monotonic() - self.confirmed > TRUST_TIME:
            await self.renew(link)
        items = list(itertools.islice(self.unhandled, self.of.batch or 1))
        return list(itertools.takewhile(lambda item: item["kind"] != "gap", items)) or items[:1]

    async def insist(
        self, link: _Link, request: dict[str, Any], inbox: _Inbox | None = None
    ) -> tuple[dict[str, Any], float]:
        logged = ""

        def log(error: Exception) -> bool:
            nonlocal logged
            if repr(error) != logged:
                logging.getLogger(__name__).warning("the subscription %s is trying again: %r", self.of.fields["name"], error)
            logged = repr(error)
            return True

        return await link.insist(self.of.subject, self.of.fields | {"ack": self.ack} | request, log, inbox)

    async def keep_claim(self, link: _Link) -> None:
        """Renew the claim until a final error, which the next request for changes gets again."""
        while True:
            await asyncio.sleep(RENEW_TIME)
            await self.renew(link)

    async def renew(self, link: _Link) -> None:
        """Acknowledge the handled changes, and keep the others with this process. Drop them if another process has them."""
        if self.unhandled:
            reply, sent = await self.insist(link, {"working": self.unhandled[0]["id"]})
            self.confirmed = max(self.confirmed, sent)
            if reply.get("outdated"):
                self.unhandled.clear()

    def give_back(self) -> None:
        """Acknowledge the handled changes, and let the next process have the others at once. This never waits."""
        if not self.ack:
            return
        request = self.of.fields | {"ack": self.ack, "max": 0}
        if self.unhandled:
            request |= {"unfinished": self.unhandled[0]["id"], "batch": self.of.batch > 0}
        self.ack = ""
        self.unhandled.clear()
        connection = self.of.connection
        publishing = connection.publish(self.of.subject, json.dumps(request).encode(), connection.new_inbox())
        # The first step puts the request into the buffer of nats-py. Without the request, the claim expires.
        with contextlib.closing(publishing), contextlib.suppress(StopIteration, RuntimeError, nats.errors.Error):
            publishing.send(None)


def _change(item: dict[str, Any]) -> StreamChange:
    withheld = item.get("withheld", False)
    change = StreamChange(item["kind"], item["path"], _decode(item, "data"), int(item["zxid"]), item["id"], withheld)
    change.deliveries = item["deliveries"]
    change.message = item.get("message", "")
    change.marker = item.get("marker", "")
    change.reverts = int(item.get("reverts", 0))
    change.back_to = int(item.get("back_to", 0))
    return change
