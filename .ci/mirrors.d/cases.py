"""Runs one table of cases on the mirror libraries: cases.py URL COMMAND...

URL is a NATS server. This program plays Grove's part there, so that it can send each kind of message and
error. A COMMAND starts events.py, events.mjs or Events.java. nats.d/copies.py tests mirrors with real clusters.
"""

import asyncio
import base64
import contextlib
import dataclasses
import json
import shlex
import sys
from typing import Any
from urllib.parse import quote

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]

TIMEOUT = 90  # seconds, against a hang
ZXID = 2**60  # of the first snapshot; a float cannot tell it from the next zxid
Message = tuple[dict[str, str], bytes]
Event = tuple[Any, ...]


def message(kind: str, path: str = "/app/a", body: bytes = b"", zxid: int = ZXID + 1, header: str = "") -> Message:
    """Return a message as Grove publishes it. header is NAME: VALUE."""
    headers = {"Grove-Kind": kind, "Grove-Zxid": str(zxid)} | ({"Grove-Path": quote(path)} if path else {})
    return headers | dict([header.split(": ")] if header else []), body


def part(index: int, size: int, path: str = "/app/a", zxid: int = ZXID + 1) -> Message:
    """Return a change of a transaction. No update may show the data half, which all but the last two changes write."""
    headers, body = message("changed", path, b"half" if path == "/app/a" and index + 2 < size else b"whole", zxid)
    return headers | {"Grove-Idx": str(index), "Grove-Txn-Size": str(size)}, body


FIRST = ("fresh", {"/app": b"snapshot 1", "/app/a": b"\xff\x00"})
SECOND = ("fresh", {"/app": b"snapshot 2", "/app/a": b"\xff\x00"})
END = ("created", "/app/end", b"")  # follows the messages of each case
IGNORED: list[Event] = [FIRST, END]
RELOADED: list[Event] = [FIRST, SECOND]


@dataclasses.dataclass
class Case:
    """What Grove sends, and the events that a library must report."""

    name: str
    events: list[Event]
    messages: list[Message] = dataclasses.field(default_factory=list)
    snapshot: dict[str, Any] | bytes | None = None  # replaces the first reply to a request for a snapshot
    follow: dict[str, Any] | None = None  # replaces the first reply to a request for changes
    fault: str = ""  # a method of Grove, which runs in place of sending END


def error(code: int) -> dict[str, Any]:
    return {"error": {"code": code, "text": "planned"}}


def applied(name: str, *changes: tuple[str, str, bytes]) -> Case:
    return Case(name, [FIRST, *changes, END], [message(*change) for change in changes])


HALF, WHOLE = ("changed", "/app/a", b"half"), ("changed", "/app/a", b"whole")
CASES = [
    applied("changes in order", ("created", "/app/b", b"1"), ("changed", "/app/b", b"2"), ("deleted", "/app/a", b"")),
    applied("the root changes", ("changed", "/app", b"new")),
    applied("names with escapes", ("created", "/app/é 茶.%+", b""), ("created", "/app/%41", b"")),
    applied("binary data", ("changed", "/app/a", bytes(range(256)))),
    applied("text stays text", ("changed", "/app/a", '\ufeff{"zxid":7,"茶":1}'.encode())),
    applied("data that looks like a body in JSON", ("changed", "/app/a", b'{"zxid":%d,"data":""}' % (ZXID + 1))),
    applied("several batches", *(("changed", "/app/a", b"%d" % i) for i in range(1100))),
    Case("a large transaction", [FIRST, *[HALF] * 1098, WHOLE, WHOLE, END], [part(i, 1100) for i in range(1100)]),
    Case("a transaction that pauses, and ends elsewhere", [FIRST, HALF, WHOLE], fault="pause"),
    Case("a transaction that a gap ends", RELOADED, [*(part(i, 1100) for i in range(600)), message("gap", "")]),
    Case("a change that the snapshot has", IGNORED, [message("deleted", zxid=ZXID)]),
    Case("a sibling with the same prefix", IGNORED, [message("created", "/apple")]),
    Case("an ACL elsewhere", IGNORED, [message("acl", "/other")]),
    Case("a truncated escape elsewhere", IGNORED, [message("created", header="Grove-Path: /other/%E8%8")]),
    Case("progress", IGNORED, [message("progress", "")]),
    Case("a gap", RELOADED, [message("gap", "", zxid=0)]),
    Case("a skipped change", RELOADED, [message("skipped", "")]),
    Case("an ACL", RELOADED, [message("acl")]),
    Case("truncated data", RELOADED, [message("changed", header="Grove-Truncated: true")]),
    Case("a truncated path", RELOADED, [message("changed", header="Grove-Path-Truncated: true")]),
    Case("a member that does not serve", [SECOND], snapshot=error(-4)),
    Case("a truncated snapshot", [SECOND], snapshot={"nodes": [{"path": "/app", "data_truncated": True}]}),
    *(Case(f"a snapshot with error {code}", [("refused",)], snapshot=error(code)) for code in (-6, -8, -102, -115, -124)),
    Case("a member of the previous release", [SECOND], snapshot={"zxid": ZXID, "nodes": []}),
    Case("a reply that is not JSON", [("failed",)], snapshot=b"hello"),
    Case("a member that catches up", IGNORED, follow=error(-4)),
    Case("a login that has ended", [FIRST, ("refused",)], follow=error(-115)),
    Case("the program closes its connection", [FIRST, ("created", "/app/close", b""), ("failed",)], fault="close"),
    Case("the program stops an idle copy", [FIRST, ("created", "/app/stop", b""), ("stopped",)], fault="stop"),
]


class Grove:
    """Plays one case for one mirror, and collects the events of that mirror."""

    def __init__(self, connection: Any, service: str, case: Case) -> None:
        self.connection = connection
        self.service = service
        self.case = case
        self.messages: list[Message] = []
        self.snapshots, self.follows = 0, 0
        self.events: list[Event] = []
        self.nodes: dict[str, bytes] = {}  # the result of the events

    async def start(self) -> None:
        for subject, callback in (("snapshot", self.first_page), ("page", self.last_page), ("follow", self.follow)):
            await self.connection.subscribe(f"{self.service}.{subject}", cb=callback)

    async def send(self, *messages: Message) -> None:
        self.messages += messages

    async def reply(self, request: Any, body: dict[str, Any] | bytes) -> None:
        await request.respond(body if isinstance(body, bytes) else json.dumps(body).encode())

    async def first_page(self, request: Any) -> None:
        self.snapshots += 1
        nodes = [{"path": json.loads(request.data)["path"], "data": f"snapshot {self.snapshots}"}]
        planned = self.case.snapshot if self.snapshots == 1 else None
        await self.reply(request, planned or {"zxid": ZXID, "nodes": nodes, "next": f"{self.service}.page"})

    async def last_page(self, request: Any) -> None:
        page: dict[str, Any] = {"zxid": ZXID, "nodes": [{"path": "/app/a", "data_base64": "/wA="}]}
        await self.reply(request, page | {"follow": {"after": self.after(len(self.messages))}})
        if self.snapshots == 1:
            await (getattr(self, self.case.fault)() if self.case.fault else self.send(*self.case.messages, message(*END)))

    async def follow(self, request: Any) -> None:
        self.follows += 1
        messages = []
        first = int(json.loads(request.data)["after"].split("-")[-1])
        for headers, body in self.messages[first : first + 500]:
            try:
                messages.append({"headers": headers, "body": body.decode()})
            except UnicodeDecodeError:
                messages.append({"headers": headers, "body_base64": base64.b64encode(body).decode()})
        planned = self.case.follow if self.follows == 1 else None
        end = first + len(messages)
        page = {"after": self.after(end), "messages": messages, "current": end >= len(self.messages)}
        await self.reply(request, planned or page)

    def after(self, count: int) -> str:
        """Return the position after some messages. It begins with the zxid inside a transaction, and ends with the count."""
        headers = self.messages[count - 1][0] if count else {}
        inside = int(headers.get("Grove-Idx", 0)) + 1 < int(headers.get("Grove-Txn-Size", 0))
        return f"{headers['Grove-Zxid']}-0-{count}" if inside else str(count)

    async def pause(self) -> None:
        await self.send(part(0, 3))
        await asyncio.sleep(3)  # for several requests
        await self.send(part(1, 3))
        await self.send(part(2, 3, "/other"))

    async def close(self) -> None:
        await self.send(message("created", "/app/close"))

    async def stop(self) -> None:
        await self.send(message("created", "/app/stop"))

    def record(self, kind: str, changes: Any = (), nodes: Any = None, zxid: str = "", age: float = 0) -> None:
        """Add the events in a line of the program. An update's nodes must be the result of its changes."""
        if kind == "fresh":
            self.nodes = {}
        for change, path, data in changes:
            self.nodes[path] = bytes.fromhex(data)
            if kind == "update":
                self.events.append((change, path, self.nodes[path]))
            if change == "deleted":
                del self.nodes[path]
        if kind != "update":
            self.events.append((kind, dict(self.nodes)) if kind == "fresh" else (kind,))
        if nodes is not None and nodes != {path: data.hex() for path, data in self.nodes.items()}:
            self.events.append(("wrong nodes", nodes))
        if self.nodes.get("/app/a") == b"half":
            self.events.append(("a part of a transaction",))
        if nodes is not None and (int(zxid) != ZXID + (kind == "update") or not 0 < age < TIMEOUT):
            self.events.append(("wrong zxid or age", zxid, age))

    def decided(self) -> bool:
        return len(self.events) >= len(self.case.events) or self.events != self.case.events[: len(self.events)]


async def passes(url: str, number: int, command: str) -> bool:
    """Run all cases at the same time on one library."""
    connection = await nats.connect(url)
    groves = {f"case{number}-{i}": Grove(connection, f"case{number}-{i}", case) for i, case in enumerate(CASES)}
    for grove in groves.values():
        await grove.start()
    await connection.flush()
    arguments, pipe = [*shlex.split(command), url, *groves], asyncio.subprocess.PIPE
    program = await asyncio.create_subprocess_exec(*arguments, stdout=pipe, stderr=pipe, limit=2**20)
    assert program.stdout and program.stderr
    log = asyncio.create_task(program.stderr.read())
    try:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(TIMEOUT):
                while not all(grove.decided() for grove in groves.values()) and (line := await program.stdout.readline()):
                    service, event = json.loads(line)
                    groves[service].record(*event)
    finally:
        with contextlib.suppress(ProcessLookupError):
            program.kill()
        await connection.close()
    failed = [grove for grove in groves.values() if grove.events != grove.case.events]
    for grove in failed:
        print(f"FAILED {grove.case.name}: got {grove.events!s:.400}, want {grove.case.events!s:.400}")
    warnings = await log
    await program.wait()
    if failed:
        print(warnings.decode()[-3000:])
    print(f"{command}: {len(groves) - len(failed)} of {len(groves)} cases passed")
    return not failed


async def main(url: str, *commands: str) -> bool:
    return all([await passes(url, number, command) for number, command in enumerate(commands)])


if __name__ == "__main__":
    sys.exit(0 if asyncio.run(main(*sys.argv[1:])) else 1)
