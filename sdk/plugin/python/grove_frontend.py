"""The plugin's end of the border between Grove and a frontend, in Python.

A frontend is a class with a name, and a method serve that runs until it should stop:

    class Hello(grove_frontend.Frontend):
        name = "hello"

        def serve(self, host, stop):
            session = host.open()
            print(session.get("/greeting").data)
            stop.wait()

    grove_frontend.serve(Hello())

Grove starts the program, and restarts it when it dies. Install this library as "grove manual frontend-reference" shows.
A copy of this file needs grpcio, protobuf and cryptography (Debian: python3-grpcio python3-protobuf python3-cryptography),
and frontend.binpb beside it, which describes the messages of frontend.proto. That file says what every field means.
"""

import base64
import collections
import collections.abc
import concurrent.futures
import contextlib
import datetime
import enum
import json
import logging
import os
import pathlib
import queue
import signal
import socket
import socketserver
import sys
import sysconfig
import threading
import time
import traceback

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

COOKIE = ("GROVE_PLUGIN", "frontend-7f1c9a52")
VERSION = 1  # of the package grove.frontend.v1

PACKET = 1 << 20  # bytes, when a packet is full; a longer frame goes on in the next
WINDOW = 256 << 10  # bytes of a session's messages that may be on their way
FEED_WINDOW = 1 << 20
DRAIN_TIME = 10.0  # seconds that a frontend has to close what it opened
ATTACH_TIME = 30.0
MAX_CALLBACKS = 1 << 16  # that may wait in a session; the next event ends the session


def _load():
    """Makes classes of the messages, with any version of the protobuf library."""
    files = descriptor_pb2.FileDescriptorSet.FromString(pathlib.Path(__file__).with_name("frontend.binpb").read_bytes())
    pool = descriptor_pool.DescriptorPool()
    for file in files.file:
        pool.Add(file)
    make = getattr(message_factory, "GetMessageClass", None) or message_factory.MessageFactory(pool).GetPrototype
    return {m.name: make(pool.FindMessageTypeByName(f"{f.package}.{m.name}")) for f in files.file for m in f.message_type}


pb = collections.namedtuple("Messages", (_messages := _load()))(**_messages)

# Operations and modes have ZooKeeper's numbers.
CREATE, DELETE, EXISTS, GET, SET, CHILDREN, SYNC, PING, MULTI, CLOSE = 1, 2, 3, 4, 5, 12, 9, 11, 14, -11
AUTH, AUTH_FAILED = 100, -115  # the operation that logs in, and its code for a wrong password
TRY_LATER = -4  # the code of a login after too many have failed; for other operations it means connection loss
AUTH_REQUIRED = -124  # the server requires a login, and the client has none
PUT, DELETE_TREE, LIST_CHILDREN = 1003, 1004, 1005  # only Grove has these; frontend.proto lists all numbers
GET_ACL, CHECK_ABSENT = 6, 1007
PERSISTENT, EPHEMERAL, SEQUENTIAL, EPHEMERAL_SEQUENTIAL = 0, 1, 2, 3
OK, NO_NODE, NO_AUTH, BAD_VERSION, NODE_EXISTS, NOT_EMPTY, UNIMPLEMENTED = 0, -101, -102, -103, -110, -111, -6
CREATED, CHANGED, DELETED, ACL_CHANGED = 1, 2, 3, 4  # kinds of change

# Values for the argument acl of create. An entry has ZooKeeper's permission bits, a scheme and an id.
INHERIT = None  # the ACL of the parent, which is the default
OPEN = ((31, "world", "anyone"),)  # everyone may do everything


class Failed(Exception):
    """An operation or request failed: code is ZooKeeper's number, 0 for none."""

    def __init__(self, text, code=0):
        super().__init__(text or f"error {code}")
        self.code = code


class Closed(Failed):
    """The session, the feed or the core is gone: open another one, if this should go on."""


class Revoked(Closed):
    """The login has ended: the client must log in again."""


class Compacted(Failed):
    """The changes after the place that was asked for are no longer kept; the feed begins after floor."""

    def __init__(self, text, floor):
        super().__init__(text)
        self.floor = floor


_CAUSES = {
    UNIMPLEMENTED: "operation is not implemented; the cluster may need a higher feature level: see grove manual upgrade",
    -1: "system error; grove doctor says what is wrong with the server",
    -4: "connection loss; a write may have been applied, so read the node before you repeat it",
    -7: "operation timed out; a write may have been applied, so read the node before you repeat it",
    -8: "bad arguments; a path looks like /app/name",
    NO_NODE: "node does not exist",
    NO_AUTH: "not authorized; the ACL of the node or of its parent refuses this client: log in as a user that it names",
    BAD_VERSION: "version does not match; read the node again and pass its stat.version, or pass no version",
    -108: "ephemeral nodes have no children; choose a persistent parent",
    NODE_EXISTS: "node already exists; put replaces its data",
    NOT_EMPTY: "node has children; delete_tree deletes them too",
    -112: "session expired; open another one, as a ReopeningSession does",
    -114: "invalid ACL; an ACL needs at least one entry, each with a known scheme, and the scheme auth needs a login",
    AUTH_FAILED: "authentication failed; check the user and the password, or the token",
    -119: "server is read-only; grove doctor says why",
    AUTH_REQUIRED: "the server asks for a login first; log the client in with host.log_in, "
                   "or give a frontend that acts for itself the grant as:world:anyone",
    -125: "quota exceeded; delete nodes, or ask for a higher quota",
    -1001: "lease does not exist; grant another one",
    -1002: "too many nodes or leases; split the operation",
}
_NO_NODE_REMEDIES = {CREATE: "; the parent is missing: create it first, or use put", SET: "; put creates a missing node"}


def _refused(op, reply):
    """Returns the error for a reply, with the cause and what helps. sdk/remedy.go gives the same advice."""
    refusal, text = reply.result.refusal, _CAUSES.get(reply.code, f"code {reply.code}")
    names = op.path.split(b"/")
    if op.kind == CREATE and op.mode in (SEQUENTIAL, EPHEMERAL_SEQUENTIAL):
        names[-1] += b"0"
    if op.path not in (b"", b"/") and (names[0] or {b"", b".", b".."} & set(names[1:])):
        text = "invalid path; a path looks like /app/name"
    elif refusal.reason:
        rule = f" by {refusal.validator.decode(errors='replace')}" if refusal.validator else ""
        text = f"refused{rule}: {refusal.reason.decode(errors='replace')}"
    elif reply.code == NO_NODE:
        text += _NO_NODE_REMEDIES.get(op.kind, "")
    return Failed(f"{op.path.decode(errors='replace')}: {text}" if op.path else text, reply.code)


def _multi_failure(op: "pb.Op", result: "pb.Result") -> "Failed | None":
    """Returns the error of a multi that stands for op, or None if the multi has succeeded."""
    code = next((part.code for part in result.multi if part.code), OK)
    return _refused(op, pb.Message(code=code, result=result)) if code else None


def _acl(entries: "collections.abc.Iterable[tuple[int, str, str]]") -> "list[pb.ACL]":
    return [pb.ACL(perms=perms, identity=pb.Identity(scheme=scheme.encode(), id=id.encode())) for perms, scheme, id in entries]


def _parent(path: bytes) -> bytes:
    return path.rpartition(b"/")[0] or b"/"


def _fault(fault):
    if fault.HasField("compacted_floor"):
        return Compacted(fault.text, fault.compacted_floor)
    if 9 in fault.kinds:  # REVOKED
        return Revoked(f"{fault.text}; the client must log in again", fault.code)
    if 7 in fault.kinds:  # TOO_MANY_LOGINS
        return Failed(fault.text, TRY_LATER)
    if 3 in fault.kinds or 4 in fault.kinds:  # NOT_SERVING, SESSION_CLOSED
        return Closed(fault.text, fault.code)
    return Failed(fault.text, fault.code)


def _identities(pairs):
    return [pb.Identity(scheme=scheme.encode(), id=id.encode()) for scheme, id in pairs]


def _check_colons(user: str, secret: str) -> None:
    if ":" in user or not user and ":" in secret:
        raise Failed("the name of a user has no colon, nor has a token", AUTH_FAILED)


class Frontend:
    """What a plugin is. Override name and serve, and configure if it takes settings."""

    name = "frontend"
    where = ""  # the address that people are shown; set it when the frontend serves. None: it has none, and serves at once

    def configure(self, settings):
        """Takes the settings, once, before serve. ValueError refuses them; its text names the key."""
        for key in settings:
            raise ValueError(f"{key}: this frontend takes no settings")

    def serve(self, host, stop):
        """Runs until stop, a threading.Event, is set; then closes everything it opened and returns."""
        raise NotImplementedError

    def check_health(self):
        """Raises an exception if the frontend needs a restart. The server asks every 2 seconds, and restarts the frontend
        when ten checks in a row have failed or have not returned. By default it finds blocks that hang in watchdog."""
        if hung := sum(deadline < time.monotonic() for deadline in list(_deadlines.values())):
            raise TimeoutError(f"handlers hang: {hung}")

    def metrics(self):
        """Returns (name, labels, value) for each metric. The server exports it as grove_frontend_NAME."""
        return []

    @contextlib.contextmanager
    def watchdog(self, seconds):
        """Makes check_health fail while the block of a with statement has run for longer than so many seconds."""
        key = object()
        _deadlines[key] = time.monotonic() + seconds
        try:
            yield
        finally:
            del _deadlines[key]

    def listen_and_serve(self, address, handle, stop):
        """Calls handle(reader, writer) in a new thread for each TCP connection to host:port, until stop is set.
        writer.address is the IP address of the client.

        If the frontend's entry has the key listen, the member's socket replaces the address. If the entry also has the key
        tls, the connections use TLS.
        """

        class Handler(socketserver.StreamRequestHandler):
            def handle(self):
                self.wfile.address = self.client_address[0]
                with contextlib.suppress(ConnectionError):  # the client has disconnected
                    handle(self.rfile, self.wfile)

        class Server(socketserver.ThreadingTCPServer):
            allow_reuse_address, daemon_threads, block_on_close, request_queue_size = True, True, False, 128

        host, _, port = str(address).rpartition(":")
        if ":" not in str(address) or not port.isdigit():
            raise ValueError(f"cannot listen on {address}: write HOST:PORT, such as 127.0.0.1:7700")
        inherited = inherited_listener(tls=True)
        with Server((host, int(port)), Handler, bind_and_activate=not inherited) as server:
            if inherited:
                server.socket.close()
                ip, number = inherited.getsockname()[:2]
                server.socket, server.server_address = inherited, (f"[{ip}]" if ":" in ip else ip, number)
            threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
            self.where = "%s://%s:%d" % (self.name + ("s" if isinstance(inherited, TLSListener) else ""), *server.server_address)
            stop.wait()
            server.shutdown()


class TLSListener(socket.socket):
    """The port of an entry with the key tls. Python's ssl needs the private key, so the member encrypts the connections."""

    def __init__(self, fileno: int, member: socket.socket) -> None:
        super().__init__(fileno=fileno)
        self._lock = threading.Lock()  # guards the member's socket from a request until its reply
        self._member, self._replies = member, member.makefile("rb")
        member.setblocking(True)

    def accept(self) -> "tuple[socket.socket, tuple]":
        """Returns a Unix socket with the plain text of the next connection, and the address of the client."""
        client, address = super().accept()
        plain, theirs = socket.socketpair()
        with client, theirs, self._lock:
            socket.send_fds(self._member, [b'{"relay":true}\n'], [client.fileno(), theirs.fileno()])
            error = json.loads(self._replies.readline() or '{"error":"the member is gone"}').get("error")
        if error:  # the member logs it
            plain.close()
            raise ConnectionAbortedError(error)
        return plain, address


def inherited_listener(tls: bool = False) -> "socket.socket | None":
    """Returns the listening socket that the member holds for this frontend to the first caller, if there is any.

    Pass tls=True if your server calls the socket's method accept, as socketserver, http.server and asyncio do. An entry with the
    key tls then gives a TLSListener. A server that uses the file descriptor instead would serve that port in plain text.
    """
    if "GROVE_PLUGIN_TLS_LISTENER" in os.environ:
        if not tls:
            raise ValueError("the entry has the key tls: call listen_and_serve or inherited_listener(tls=True), or remove the key")
        member = socket.socket(fileno=_inherited("GROVE_PLUGIN_SIGNER"))
        listener = TLSListener(_inherited("GROVE_PLUGIN_TLS_LISTENER"), member)
    elif os.environ.get("GROVE_PLUGIN_LISTENER"):
        listener = socket.socket(fileno=_inherited("GROVE_PLUGIN_LISTENER"))
    else:
        return None
    listener.settimeout(1)  # the previous process may have left the socket in either blocking mode
    return listener


def _inherited(variable: str) -> int:
    """Takes the file descriptor that an environment variable names."""
    descriptor, _, inode = os.environ.pop(variable, "").partition(":")
    with contextlib.suppress(OSError, ValueError):
        if os.fstat(int(descriptor)).st_ino == int(inode):
            os.set_inheritable(int(descriptor), False)
            return int(descriptor)
    raise ValueError("the member's socket is closed: a wrapper script must leave file descriptors 3 to 5 open")


_deadlines = {}  # of the blocks that run in Frontend.watchdog


class _Call:
    """One session, feed, snapshot or request: what has come for it, and its end."""

    def __init__(self, host, id):
        self.host, self.id = host, id
        self.inbox = queue.SimpleQueue()  # (frame, cost), then an exception
        self.window = threading.Condition()
        self.free = 0

    def take(self, timeout=None):
        got = self.inbox.get(timeout=timeout)
        if isinstance(got, Exception):
            self.inbox.put(got)  # for whoever asks next
            raise got
        return got

    def give(self, bytes):
        with self.window:
            self.free += bytes
            self.window.notify_all()

    def used(self, cost):
        """Gives the core its window back."""
        self.host._send(self.id, credit=pb.Credit(bytes=cost))

    def close(self):
        self.host._forget(self)


_last_write = threading.local()


def last_warnings() -> "list[tuple[str, str]]":
    """Returns the validator and the reason of each warning about the last write that this thread has called."""
    return [(w.validator.decode(), w.reason.decode(errors="replace")) for w in getattr(_last_write, "warnings", ())]


class _Operations:
    """The common operations, for a class with the method call."""

    _READS = (EXISTS, GET, GET_ACL, CHILDREN, LIST_CHILDREN)

    def get(self, path, watch=False):
        return self.call(pb.Op(kind=GET, path=path.encode(), watch=watch))

    def exists(self, path, watch=False):
        return self.call(pb.Op(kind=EXISTS, path=path.encode(), watch=watch)).stat

    def children(self, path, watch=False):
        return [name.decode() for name in self.call(pb.Op(kind=CHILDREN, path=path.encode(), watch=watch)).children]

    def set(self, path, data, version=-1):
        return self.call(pb.Op(kind=SET, path=path.encode(), data=data, version=version)).stat

    def create(self, path, data=b"", mode=PERSISTENT, acl=None):
        """Creates a node, and returns its path. The node gets the ACL of its parent, as with put, unless acl is a list of
        (permissions, scheme, id)."""
        op = pb.Op(kind=CREATE, path=path.encode(), data=data, mode=mode)
        if acl is None:
            return self._create_inheriting(op).decode()
        op.acl.extend(_acl(acl))
        return self.call(op).path.decode()

    def _parent_acl(self, path: bytes) -> "list[pb.ACL] | None":
        """Returns None if the client or the frontend may not read the ACL."""
        try:
            return list(self.call(pb.Op(kind=GET_ACL, path=_parent(path))).acl)
        except Failed as e:
            if e.code != NO_AUTH:
                raise
            return None

    def _create_inheriting(self, op: "pb.Op") -> bytes:
        """Follows sdk.DoInheriting: it copies the parent's ACL, or sends a put if the server hides a part of that ACL."""
        try:
            acl = self._parent_acl(op.path)
        except Failed as e:
            if e.code == NO_NODE:
                raise _refused(op, pb.Message(code=e.code)) from None
            raise
        if acl and not any(entry.identity.scheme == b"digest" and entry.identity.id.endswith(b":x") for entry in acl):
            op.acl.extend(acl)
            return self.call(op).path
        if op.mode not in (PERSISTENT, SEQUENTIAL):
            raise Failed(f"{op.path.decode()}: not authorized to see the whole ACL of the parent; give the node an ACL", NO_AUTH)
        absent = [pb.Op(kind=CHECK_ABSENT, path=op.path)] if op.mode == PERSISTENT else []
        result = self.call(pb.Op(kind=MULTI, ops=[*absent, pb.Op(kind=PUT, path=op.path, data=op.data, mode=op.mode)]))
        if absent and result.multi[0].code == NO_AUTH:  # the node may exist; a create in a multi that always fails tells
            op.acl.extend(_acl(OPEN))
            tried = self.call(pb.Op(kind=MULTI, ops=[op, *absent]))
            result = tried if tried.multi[0].code else result
        if failure := _multi_failure(op, result):
            raise failure
        return result.multi[-1].path

    def delete(self, path, version=-1):
        self.call(pb.Op(kind=DELETE, path=path.encode(), version=version))

    def put(self, path, data, lease=0):
        """Sets a node, or creates it and its parents with the ACL of the nearest ancestor."""
        return self.call(pb.Op(kind=PUT, path=path.encode(), data=data, lease=lease)).stat

    def delete_tree(self, path):
        self.call(pb.Op(kind=DELETE_TREE, path=path.encode()))

    def list_children(self, path, after="", limit=0):
        """Returns a page: its multi has the path, stat and data of each child, and its count says how many follow."""
        return self.call(pb.Op(kind=LIST_CHILDREN, path=path.encode(), after=after.encode(), limit=limit))


class _Callbacks:
    """Runs the callbacks of a session in order. The thread that receives replies must not run them: they may wait for a reply."""

    running: "dict[threading.Thread, float]" = {}  # when each running callback of the process has begun
    failure = (float("-inf"), "")  # the time and the text of the last exception

    def __init__(self) -> None:
        self.changed = threading.Condition()  # guards what follows
        self.waiting: collections.deque = collections.deque()  # a thread runs while it is not empty
        self.returned, self.last_added = 0, float("-inf")

    def add(self, callback: collections.abc.Callable, argument: object) -> None:
        with self.changed:
            if not self.waiting:
                threading.Thread(target=self.run, args=(callback, argument), daemon=True).start()
            self.waiting.append((callback, argument))
            self.last_added = time.monotonic()

    def run(self, callback: collections.abc.Callable, argument: object) -> None:
        while True:
            self.running[threading.current_thread()] = time.monotonic()
            try:
                callback(argument)
            except BaseException as e:
                logging.exception("a callback failed")
                _Callbacks.failure = time.monotonic(), f"a callback has raised {e!r:.200}{_place(e)}"
            del self.running[threading.current_thread()]
            with self.changed:
                self.waiting.popleft()
                self.returned += 1
                self.changed.notify_all()
                if not self.waiting:
                    return
                callback, argument = self.waiting[0]

    def catch_up(self) -> None:
        """Lets earlier callbacks return first. It waits at most a second, because they may need a lock that the caller holds."""
        if self.waiting and threading.current_thread() not in self.running:
            with self.changed:
                added = self.returned + len(self.waiting)
                self.changed.wait_for(lambda: self.returned >= added, self.last_added + 1 - time.monotonic())

    @classmethod
    def warning(cls) -> str:
        if any(time.monotonic() - began > 10 for began in list(cls.running.values())):
            return "a callback has not returned for 10 s, and the later events of its session wait"
        return cls.failure[1] if time.monotonic() - cls.failure[0] < 600 else ""


class _Reply(concurrent.futures.Future):
    """A future whose callbacks run in order with the events of its session."""

    def __init__(self, callbacks: _Callbacks) -> None:
        super().__init__()
        self._callbacks = callbacks
        self.set_running_or_notify_cancel()  # a submitted operation cannot be canceled

    def add_done_callback(self, fn: collections.abc.Callable) -> None:
        super().add_done_callback(lambda _: self._callbacks.add(fn, self))


class Session(_Operations):
    """A session of one client. Operations take effect, and are answered, in the order in which they are submitted."""

    def __init__(self, host, call, opened, on_event, address: str = ""):
        self._host, self._call, self._on_event, self._address = host, call, on_event, address
        self._call.free = opened.window
        self.id, self.password, self.timeout = opened.session_id, opened.password, opened.timeout_nanos / 1e9
        self._order = threading.Lock()  # held by the one who submits, who may wait for room
        self._lock = threading.Lock()  # guards what follows
        self._cookie, self._waiting, self._over = 0, {}, None
        self._pinger, self._callbacks = threading.Event(), _Callbacks()
        threading.Thread(target=self._receive, daemon=True).start()
        threading.Thread(target=self._ping, daemon=True).start()

    def submit(self, op):
        """Hands over an operation; the result of the future is its reply, which may say that it failed."""
        future = _Reply(self._callbacks)
        with self._order:
            with self._lock:
                if self._over:
                    raise self._over
                self._cookie += 1
                self._waiting[self._cookie] = future
            frame = pb.Frame(id=self._call.id, submit=pb.Submit(cookie=self._cookie, op=op)).SerializeToString()
            with self._call.window:
                self._call.window.wait_for(lambda: self._call.free > 0)
                self._call.free -= len(frame)
            self._host._queue.put(frame)
        return future

    @property
    def over(self):
        """Why the session has ended, or None."""
        with self._lock:
            return self._over

    def call(self, op, timeout=None):
        """Submits an operation and waits for its result; Failed says why there is none."""
        try:
            reply = self.submit(op).result(timeout)
        except concurrent.futures.TimeoutError:
            raise Failed(f"the server does not answer within {timeout} s") from None
        self._callbacks.catch_up()
        if op.kind not in self._READS:
            _last_write.warnings = reply.result.warnings
        if reply.code != OK:
            raise _refused(op, reply)
        return reply.result

    def log_in(self, user, secret):
        """Logs the session in with a password, or with a token and the user "". It returns the identities, which Host takes
        without a grant. A wrong secret raises Failed with AUTH_FAILED."""
        _check_colons(user, secret)
        if self._address:  # the operation below has no address, so its failures would count against all clients
            self._host.log_in(user, secret, self._address)
        data = f"{user}:{secret}" if user else secret
        who = self.call(pb.Op(kind=AUTH, scheme=b"account", data=data.encode())).who
        return [(identity.scheme.decode(), identity.id.decode()) for identity in who]

    def end(self):
        """Ends the session, with its ephemeral nodes."""
        try:
            self.submit(pb.Op(kind=CLOSE)).result(timeout=2)
        except (Failed, concurrent.futures.TimeoutError):
            pass
        self.close()

    def close(self):
        """Lets go of the session, which lives on until its time-out."""
        self._call.close()
        self._finish(Closed("session is closed; open another one, as a ReopeningSession does"))
        self._call.inbox.put(self._over)  # ends _receive

    def _receive(self):
        try:
            while True:
                frame, cost = self._call.take()
                for message in frame.messages.messages:
                    self._deliver(message)
                self._call.used(cost)
        except Failed as e:
            self._call.close()
            self._finish(e)

    def _deliver(self, message):
        if message.HasField("event"):
            if len(self._callbacks.waiting) >= MAX_CALLBACKS:
                raise Closed(f"session is closed, because {MAX_CALLBACKS} events wait; on_event must return sooner")
            if self._on_event:
                self._callbacks.add(self._on_event, message.event)
            return
        with self._lock:
            future = self._waiting.pop(message.cookie, None)
        if future:
            future.set_result(message)

    def _finish(self, why):
        self._pinger.set()
        self._call.give(1 << 62)  # whoever waits for room may go on, and will see the end
        with self._lock:
            self._over = self._over or why
            waiting, self._waiting = self._waiting, {}
        for future in waiting.values():
            future.set_exception(why)

    def _ping(self):
        while not self._pinger.wait(self.timeout / 3):
            try:
                self.submit(pb.Op(kind=PING))
            except Failed:
                return


class ReopeningSession(_Operations):
    """Opens a session for the first call, and a new one when that has ended. Many threads may use it, so one is enough for
    all clients with the same identities. Ephemeral nodes and watches end with their session. Use it in a with statement."""

    def __init__(self, host, timeout=10.0, identities=(), address: str = ""):
        self._open = lambda: host.open(timeout, identities, address=address)
        self._timeout = timeout
        self._lock = threading.Lock()  # guards _session
        self._session = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if session := self._session:
            session.end()

    def call(self, op):
        """Works like Session.call, but waits no longer than the timeout. If the session ends under it, it repeats a read.
        A write raises Closed then, and may have been applied."""
        try:
            return self._current().call(op, self._timeout)
        except Closed:
            if op.kind not in self._READS:
                raise
        return self._current().call(op, self._timeout)

    def _current(self):
        with self._lock:
            if not self._session or self._session.over:
                self._session = self._open()
            return self._session


class Stream:
    """A feed, which gives transactions, or a snapshot, which gives changes: iterate over it."""

    def __init__(self, call, kind, zxid=0):
        self._call, self._kind, self.zxid = call, kind, zxid

    def __iter__(self):
        return self.until(None)

    def until(self, stop):
        """Iterates until stop, a threading.Event, is set."""
        while not (stop and stop.is_set()):
            try:
                frame, cost = self._call.take(stop and 0.2)
            except queue.Empty:
                continue
            except StopIteration:
                return
            yield from getattr(getattr(frame, self._kind), self._kind)
            self._call.used(cost)

    def close(self):
        self._call.close()
        self._call.inbox.put(Closed(f"{self._kind} are closed"))


class Update(collections.namedtuple("Update", "fresh changes nodes")):
    """One step of Host.mirror. nodes has the data of the whole copy by path, after the changes; the next update changes it.
    fresh says that the copy has started again, and that changes creates every node: drop what you have derived from earlier
    updates, because nodes may have vanished without a change."""

    zxid: int = 0  # the copy shows the subtree as it was after this transaction
    confirmed: float = float("-inf")  # a time of time.monotonic; see age

    def age(self) -> float:
        """Returns the seconds since the server last confirmed this update as current. Any thread may call it."""
        return time.monotonic() - self.confirmed


class _Mirror:
    """The state of Host.mirror."""

    def __init__(self, host, root, stop, reader):
        self.host, self.root, self.stop, self.reader = host, root, stop, reader
        self.below = root.rstrip("/") + "/"
        self.paths = [] if "*" in root or len(self.below.encode()) > 1000 else [self.below + "**"]  # what a pattern can say
        self.nodes, self.zxid = {}, None  # zxid is None while the copy needs a snapshot
        self.latest = None  # the latest update
        self.asked, self.last = 0.0, -1  # when the copy has asked for the end of the change log, and that end or -1

    def updates(self):
        while not self.stop.is_set():
            try:
                if self.zxid is None:
                    yield self.load()
                yield from self.follow()
            except Compacted:
                self.zxid = None
            except Failed as e:
                if isinstance(e, Revoked) or e.code in (UNIMPLEMENTED, -8, NO_AUTH, AUTH_FAILED, AUTH_REQUIRED):
                    raise
                if not self.stop.is_set():
                    logging.warning("the copy of %s is interrupted: %s", self.root, e)
                self.stop.wait(0.5)

    def is_set(self):
        """Tells a feed to end. The feed asks after each frame, and while it waits."""
        self.confirm()
        return self.stop.is_set()

    def confirm(self) -> None:
        """Asks for the end of the change log once a second, and confirms the copy when it has come so far."""
        if self.zxid >= self.last and time.monotonic() - self.asked >= 1:
            self.ask_for_end()
        if 0 <= self.last <= self.zxid:
            self.latest.confirmed = self.asked

    def ask_for_end(self) -> None:
        asked, status = time.monotonic(), self.host.status()
        self.asked, self.last = asked, status.last if status.serving else -1

    def update(self, fresh: bool, changes: list, confirmed: float) -> Update:
        self.latest = Update(fresh, changes, self.nodes)
        self.latest.zxid, self.latest.confirmed = self.zxid, confirmed
        return self.latest

    def load(self):
        self.ask_for_end()  # a member without a quorum gives snapshots too
        with contextlib.closing(self.host.snapshot(self.root, self.reader)) as snapshot:
            changes = list(snapshot)
        self.nodes, self.zxid = {c.path.decode(): c.data for c in changes}, snapshot.zxid
        return self.update(True, changes, self.asked if 0 <= self.last <= self.zxid else float("-inf"))

    def inside(self, transaction: "pb.Transaction") -> list:
        return [c for c in transaction.changes if (c.path.decode() + "/").startswith(self.below)]

    def follow(self):
        rights_after = None if self.reader is None else self.zxid
        feed = self.host.follow(self.zxid, self.paths, reader=self.reader, rights_after=rights_after, whole_below=self.root)
        with contextlib.closing(feed):
            for transaction in feed.until(self):
                changes = self.inside(transaction)
                if self.reader is not None and any(c.kind == ACL_CHANGED for c in changes):  # an ACL may hide or reveal nodes
                    self.zxid = None
                    return
                changes = [c for c in changes if c.kind != ACL_CHANGED]
                for change in changes:
                    if change.kind == DELETED:
                        self.nodes.pop(change.path.decode(), None)
                    else:
                        self.nodes[change.path.decode()] = change.data
                self.zxid = transaction.zxid
                if changes:
                    yield self.update(False, changes, self.latest.confirmed)


class Host:
    """What the core offers. All of it may be used by many threads."""

    def __init__(self):
        self._queue = queue.SimpleQueue()  # encoded frames for the core; None ends them
        self._lock = threading.Lock()  # guards what follows
        self._calls, self._last, self._gone = {}, 0, None

    def open(self, timeout=10.0, identities=(), on_event=None, session_id=0, password=b"", last_zxid=0, address: str = ""):
        """Makes a session, or takes one up again. on_event gets the events of watches, one at a time, and may call the session.
        address is the IP address of the client, for the audit log."""
        who = _identities(identities)
        call, frame = self._ask(open=pb.Open(
            timeout_nanos=int(timeout * 1e9), identities=who, session_id=session_id, password=password,
            last_zxid=last_zxid, window=WINDOW, address=address.encode()))
        return Session(self, call, frame.opened, on_event, address)

    def follow(self, after=0, paths=(), kinds=(), details=False, reader=None, rights_after: "int | None" = None,
               whole_below: str = ""):
        """Gives the committed transactions after a zxid, of those that change one of the paths (patterns) if there are
        any. One without changes is a progress mark. With details, and the key feed.details, a transaction has the field
        writer and a change the field previous, unless they are unknown. With a reader, which is a list of identities and
        may be empty, it gives only what those may read. Otherwise it ignores ACLs and spaces. With rights_after,
        the zxid of the reader's snapshot, the feed raises Compacted when a later change of accounts, roles or spaces hides
        or reveals nodes within the paths. With whole_below, the root of a subtree that the reader mirrors, it also does so
        when a later ACL hides a change in that subtree that the reader could read at the time."""
        request = pb.Follow(**{"from": after}, window=FEED_WINDOW, paths=[p.encode() for p in paths], kinds=kinds, details=details)
        request.whole_below = whole_below.encode()
        if rights_after is not None:
            request.rights_after = rights_after
        call, _ = self._ask_for(reader, follow=request)
        return Stream(call, "transactions")

    def snapshot(self, path, reader=None):
        """Gives the node at path and everything below it, as it was at the snapshot's zxid. See follow for reader."""
        call, frame = self._ask_for(reader, snapshot=pb.Snapshot(path=path.encode(), window=FEED_WINDOW))
        return Stream(call, "changes", frame.snapshotted.zxid)

    def mirror(self, root, stop, reader=None):
        """Keeps a copy of the node at root and all below it until stop is set. It yields an Update for a snapshot, one for
        each transaction, and a new snapshot after a gap. It raises Failed for a bad path, a missing right or a revoked login.
        See follow for reader."""
        return _Mirror(self, root, stop, reader).updates()

    def log_in(self, user, secret, address: str = ""):
        """Checks a password or a token, and returns the identities, as Session.log_in does. address is the IP address of the
        client: the server limits and logs failed logins by address, and all logins without an address share one limit."""
        if address:
            _check_colons(user, secret)
            call, frame = self._ask(log_in=pb.LogIn(user=user.encode(), secret=secret.encode(), address=address.encode()))
            call.close()
            return [(identity.scheme.decode(), identity.id.decode()) for identity in frame.logged_in.identities]
        session = self.open()
        try:
            return session.log_in(user, secret)
        finally:
            session.end()

    def status(self):
        """Returns the status of the member. Its field frontend is the name of this frontend in the configuration."""
        call, frame = self._ask(status_request=pb.StatusRequest())
        call.close()
        return frame.status

    def _ask_for(self, reader, **body):
        if reader is not None:
            for request in body.values():
                request.reader.SetInParent()
                request.reader.identities.extend(_identities(reader))
        return self._ask(**body)

    def _ask(self, **body):
        call = self._begin(**body)
        frame, _ = call.take()
        return call, frame

    def _begin(self, **body):
        with self._lock:
            if self._gone:
                raise self._gone
            self._last += 1
            call = self._calls[self._last] = _Call(self, self._last)
            self._send(call.id, **body)
        return call

    def _send(self, id, **body):
        self._queue.put(pb.Frame(id=id, **body).SerializeToString())

    def _forget(self, call):
        with self._lock:
            known = self._calls.pop(call.id, None)
        if known:
            self._send(call.id, close=pb.Close())

    def _handle(self, raw):
        frame = pb.Frame.FromString(raw)
        with self._lock:
            call = self._calls.get(frame.id)
        if not call:
            return
        body = frame.WhichOneof("body")
        if body == "credit":
            call.give(frame.credit.bytes)
        elif body == "ended":
            with self._lock:
                self._calls.pop(frame.id, None)
            done = 5 in frame.ended.fault.kinds
            call.inbox.put(StopIteration() if done else _fault(frame.ended.fault))
        elif body:
            call.inbox.put((frame, len(raw)))

    def _lose(self):
        """Ends everything: the stream is gone."""
        with self._lock:
            self._gone = Closed("core is gone")
            calls, self._calls = self._calls, {}
        for call in calls.values():
            call.inbox.put(self._gone)

    def _packets(self):
        """Packs frames as they come, as many as are waiting, until the end is in the queue."""
        while True:
            frames, size, more = [], 0, True
            frame = self._queue.get()
            while frame is not None:
                while len(frame) > PACKET:
                    yield pb.Packet(frames=frames + [frame[:PACKET]], more=True)
                    frames, size, frame = [], 0, frame[PACKET:]
                frames.append(frame)
                size += len(frame)
                if size >= PACKET or self._queue.empty():
                    break
                frame = self._queue.get()
            if frames:
                yield pb.Packet(frames=frames)
            if frame is None:
                return


def _place(error):
    """Returns the innermost file and line of an exception that lie outside of libraries, as the end of a message, or ""."""
    libraries = ("<", *(sysconfig.get_path(name) + os.sep for name in ("stdlib", "purelib", "platlib")))
    frames = [frame for frame in traceback.extract_tb(error.__traceback__) if frame.filename != __file__]
    own = [frame for frame in frames if not frame.filename.startswith(libraries)] or frames  # pip may have installed it
    return f" ({own[-1].filename}, line {own[-1].lineno}, in {own[-1].name})" if own else ""


class _Service:
    """The gRPC service: one frontend, attached once."""

    def __init__(self, frontend):
        self.frontend, self.host = frontend, Host()
        self.stop, self.attached, self.ended, self.bye = (threading.Event() for _ in range(4))
        self.error = None
        self._asker, self._asked = concurrent.futures.ThreadPoolExecutor(1), None

    def describe(self, request, context):
        return pb.DescribeReply(name=self.frontend.name)

    def configure(self, request, context):
        try:
            self.frontend.configure(json.loads(request.settings or b"{}"))
        except KeyError as e:
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, f"the setting {e} is missing; add it to config")
        except ValueError as e:
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, str(e))
        except TypeError as e:  # the fault of a setting or of the program
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, f"{e}{_place(e)}")
        except BaseException as e:
            logging.exception("configure failed")
            context.abort(grpc.StatusCode.UNKNOWN, f"{type(e).__name__}: {e}{_place(e)}")
        return pb.ConfigureReply()

    def drain(self, request, context):
        self.stop.set()
        return pb.DrainReply()

    def report(self, request, context):
        """Asks the frontend in another thread, so that it can answer while the frontend hangs."""
        self._asked = self._asked or self._asker.submit(self._ask)
        if not concurrent.futures.wait([self._asked], timeout=1).done:
            return pb.ReportReply(problem="the frontend does not answer its health check")
        asked, self._asked = self._asked, None
        return asked.result()

    def _ask(self):
        reply = pb.ReportReply()
        try:
            if self.frontend.where != "":
                self.frontend.check_health()
        except BaseException as e:
            reply.problem = f"the health check fails: {e}{_place(e)}"
        try:
            reply.metrics.extend(pb.Metric(name=name, labels=labels, value=value) for name, labels, value in self.frontend.metrics())
        except BaseException:
            logging.exception("the metrics are left out")
        return reply

    def attach(self, requests, context):
        if self.attached.is_set():
            context.abort(grpc.StatusCode.FAILED_PRECONDITION, "already attached")
        self.attached.set()
        threading.Thread(target=self._read, args=(requests,), daemon=True).start()
        threading.Thread(target=self._serve, daemon=True).start()
        threading.Thread(target=self._tell_ready, daemon=True).start()
        yield from self.host._packets()
        if self.error:
            context.abort(grpc.StatusCode.ABORTED, self.error)

    def _read(self, requests):
        part = b""
        try:
            for packet in requests:
                for i, element in enumerate(packet.frames):
                    part += element
                    if packet.more and i == len(packet.frames) - 1:
                        break
                    self.host._handle(part)
                    part = b""
        except Exception:  # of gRPC, however the stream has ended
            pass
        self.host._lose()
        self.stop.set()

    def _serve(self):
        try:
            self.frontend.serve(self.host, self.stop)
            if not self.stop.is_set():
                self.error = "frontend ended by itself"
        except BaseException as e:  # sys.exit would end only this thread
            if not self.stop.is_set():
                logging.exception("frontend failed")
                self.error = f"{type(e).__name__}: {e}{_place(e)}"
        self.stop.set()
        self.host._queue.put(None)
        self.ended.set()

    def _tell_ready(self):
        told = object()
        while not self.stop.is_set():
            where, warning = self.frontend.where, _Callbacks.warning()
            if (where, warning) != told:
                ready = pb.Ready(where=where) if where != "" else pb.Ready(why_not="starting")
                ready.warning = warning.encode(errors="replace").decode()
                self.host._send(0, ready=ready)
                told = where, warning
            self.stop.wait(0.01)


class _HostLog(logging.Handler):
    """Writes records as the host reads them: with level and message, one JSON object in a line of standard error."""

    def emit(self, record):
        when = datetime.datetime.fromtimestamp(record.created, datetime.timezone.utc).isoformat()
        level = {"WARNING": "warn", "CRITICAL": "error"}.get(record.levelname, record.levelname.lower())
        line = json.dumps({"@timestamp": when, "@level": level, "@message": self.format(record)})
        print(f"\n{line}\n", end="", file=sys.stderr, flush=True)  # in one write, and apart from an unfinished line


def _flush() -> None:
    """Empties the buffers that remain if the program has ignored PYTHONUNBUFFERED, as with python -I."""
    for stream in sys.stdout, sys.stderr:
        with contextlib.suppress(Exception):  # the program may have closed or replaced the stream
            stream.flush()


def _keep_flushing() -> None:
    while True:
        _flush()
        time.sleep(0.2)


def _certificate():
    """Makes a certificate for this one run, and its key."""
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec

    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "localhost")])
    now = datetime.datetime.now(datetime.timezone.utc)
    cert = (
        x509.CertificateBuilder().subject_name(name).issuer_name(name).public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(minutes=1)).not_valid_after(now + datetime.timedelta(days=365 * 30))
        .add_extension(x509.SubjectAlternativeName([x509.DNSName("localhost")]), critical=False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .sign(key, hashes.SHA256())
    )
    encoding, form = serialization.Encoding, serialization.PrivateFormat.PKCS8
    return (
        key.private_bytes(encoding.PEM, form, serialization.NoEncryption()),
        cert.public_bytes(encoding.PEM), cert.public_bytes(encoding.DER),
    )


def _methods(service):
    def unary(method, request):
        return grpc.unary_unary_rpc_method_handler(method, request.FromString, lambda reply: reply.SerializeToString())

    def bare(method):
        return grpc.unary_unary_rpc_method_handler(method)

    def goodbye(request, context):
        service.bye.set()
        return b""

    handler = grpc.method_handlers_generic_handler
    return (
        handler("grove.frontend.v1.Frontend", {
            "Describe": unary(service.describe, pb.DescribeRequest),
            "Configure": unary(service.configure, pb.ConfigureRequest),
            "Drain": unary(service.drain, pb.DrainRequest),
            "Attach": grpc.stream_stream_rpc_method_handler(
                service.attach, pb.Packet.FromString, lambda packet: packet.SerializeToString()),
        }),
        handler("grove.frontend.v1.Monitor", {"Report": unary(service.report, pb.ReportRequest)}),
        handler("grpc.health.v1.Health", {"Check": bare(lambda request, context: b"\x08\x01")}),  # SERVING
        handler("plugin.GRPCController", {"Shutdown": bare(goodbye)}),
    )


def _listen(service):
    """Starts the server, and returns it with the line that tells the host where it is."""
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(16), handlers=_methods(service))
    path = os.path.join(os.environ.get("PLUGIN_UNIX_SOCKET_DIR", os.environ.get("TMPDIR", "/tmp")), f"{os.getpid()}.sock")
    line = f"1|{VERSION}|unix|{path}|grpc|"
    client = os.environ.get("PLUGIN_CLIENT_CERT", "").encode()
    if client:
        key, pem, der = _certificate()
        credentials = grpc.ssl_server_credentials([(key, pem)], root_certificates=client, require_client_auth=True)
        server.add_secure_port(f"unix:{path}", credentials)
        line += base64.b64encode(der).decode().rstrip("=")
    else:
        server.add_insecure_port(f"unix:{path}")
    server.start()
    return server, line


def serve(frontend):
    """The whole main of a plugin: serves the frontend to the host that started this process. It does not return."""
    if os.environ.get(COOKIE[0]) != COOKIE[1]:
        print(f"{frontend.name} is a frontend of Grove, started by a server that names it in its configuration.", file=sys.stderr)
        sys.exit(1)
    logging.basicConfig(level=logging.INFO, handlers=[_HostLog()], force=True)
    service = _Service(frontend)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGHUP, lambda *_: None)  # it may be meant for the server
    signal.signal(signal.SIGTERM, lambda *_: service.stop.set())
    _, line = _listen(service)
    threading.Thread(target=_keep_flushing, daemon=True).start()
    print(line + "\n", end="", flush=True)
    os.dup2(2, 1)  # what is printed from here on goes to the log of the node
    if service.attached.wait(ATTACH_TIME):
        service.stop.wait()
        if service.ended.wait(DRAIN_TIME):
            service.bye.wait(2.0)
        else:
            logging.error("frontend does not stop")
    else:
        logging.error("host opened no stream")
    _flush()
    os._exit(0)  # threads that wait for clients end with the process
