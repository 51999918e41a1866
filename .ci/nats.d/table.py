"""Runs each usual call of three libraries through changed roles, a kill and a restore, and checks the table of the guide.

table.py GROVE FOLDER PORTS GO PYTHON JS: the arguments of teams.py

All readers run at once with default options, as the service account of a space. Silence fails, whatever the guide says.
"""

import asyncio
import dataclasses
import json
import os
import pathlib
import re
import shlex
import shutil
import sys
import time

from copies import Tree, run, start_secured
from teams import Message, Worker

GUIDE = pathlib.Path(__file__).parents[2] / "cmd/grove/manual/nats-jetstream.md"
LIBRARIES = ("nats.go", "nats-py", "nats.js")
CALLS = {
    "pull": "Durable pull",
    "push": "Durable push",
    "queue": "Durable queue group",
    "ordered": "Ordered consumer",
    "watch": "Key-value watch",
    "prefixed": "Key-value watch with the inbox prefix `_GROVE_PUSH`",
    "plain": "Plain subscription",
    "group": "Plain queue group",
}
GROUPS = ("queue", "group")  # these calls have two workers at different members
PLAIN = ("plain", "group")
WATCHES = ("watch", "prefixed")
START, GAINED, LOST, KILL, RESTORE = "Start", "Role gained", "Role lost", "Member killed", "Restore"
READING = ("continues", "gap", "resumes", "duplicates")  # the results of a reader that receives new changes
PATIENCE = float(os.environ.get("PATIENCE", "120"))  # seconds for each event; the libraries' own timeouts add up to 60


@dataclasses.dataclass
class Event:
    """Has the values that were written during and after an event, in order."""

    name: str
    jobs: list[str] = dataclasses.field(default_factory=list)  # in /shop/jobs, and in the bucket
    revealed: list[str] = dataclasses.field(default_factory=list)  # readable with the new role
    before: int = 0  # the number of jobs that were written before the event had happened


class Reader:
    """Runs one call of one library, and judges what it has received since an event began."""

    def __init__(self, library: str, command: str, kind: str, folder: pathlib.Path, ports: list[str]) -> None:
        self.library, self.command, self.kind, self.folder, self.ports = library, command, kind, folder, ports
        self.workers: list[Worker] = []
        self.marks: dict[Worker, tuple[int, int]] = {}  # the numbers of messages and errors before the event

    def add_worker(self) -> None:
        number = len(self.workers)
        urls = ",".join(f"tls://localhost:{port}" for port in (self.ports[::-1] if number else self.ports))
        command = [*shlex.split(self.command), "shop.worker:password", urls, "grove.*.shop.>", "default"]
        self.workers.append(Worker(command, (self.kind,), self.folder / f"{self.library}-{self.kind}-{number}"))
        self.marks[self.workers[-1]] = (0, 0)

    def stop(self) -> None:
        while self.workers:
            process = self.workers.pop().process
            process.kill()
            process.wait()

    def mark(self) -> None:
        self.marks = {w: (len(w.messages(self.kind)), w.log.read_text().count("error:")) for w in self.workers}

    def ended(self) -> bool:
        """Return whether the library has ended the call, or Grove has refused the call and named the remedy."""
        refused = self.kind == "watch" and any("_GROVE_PUSH" in worker.log.read_text() for worker in self.workers)
        return refused or any(worker.process.poll() is not None for worker in self.workers)

    def judge(self, event: Event) -> str:
        """Return a word of the guide's table, or the description of a fault."""
        each = [worker.messages(self.kind)[self.marks[worker][0] :] for worker in self.workers]
        messages = [message for got in each for message in got]
        if any(message.value == "hidden" for message in messages):
            return "receives a value that it may not read"
        if not all(self.in_order(got, event) for got in each):
            return "out of order"
        new = set(event.jobs[event.before :])
        idle = [w for w, got in zip(self.workers, each, strict=True) if new.isdisjoint(message.value for message in got)]
        if self.ended() or (idle and all(w.log.read_text().count("error:") > self.marks[w][1] for w in idle)):
            return "error"
        return "silent" if idle else self.judge_messages(messages, event)

    def in_order(self, messages: list[Message], event: Event) -> bool:
        """A snapshot is in the order of paths, and with default options a redelivery follows newer messages."""
        changes = (m.value for m in messages if not m.redelivered and not m.subject.startswith("grove.snapshot"))
        offsets = [event.jobs.index(value) for value in dict.fromkeys(changes) if value in event.jobs]
        return offsets == sorted(offsets)

    def judge_messages(self, messages: list[Message], event: Event) -> str:
        values = [message.value for message in messages]
        gap = any(message.subject.startswith("grove.gap") for message in messages)
        if self.kind in PLAIN:
            if event.name in (START, KILL, RESTORE):
                return "resumes"
            if any(values.count(job) > 1 for job in event.jobs):
                return "duplicates"
        due = event.jobs if self.kind in WATCHES else event.jobs + event.revealed
        if missing := [value for value in due if value not in values]:
            return f"misses {missing}"
        if event.name in (GAINED, LOST) and "old" in values:
            return "receives old jobs again"
        if event.name == GAINED and self.kind not in WATCHES + PLAIN and not gap and "more" not in values:
            return "misses an older node without a gap"
        if event.name == RESTORE and not gap:
            if self.kind not in WATCHES:
                return "has no gap"
            if "old" not in values:
                return "keeps a value that the restore has undone"
            return "resumes"
        return "gap" if gap else "continues"


class Story:
    """Has the cluster and its readers, and collects the results by call, event and library."""

    def __init__(self, grove: str, folder: pathlib.Path, ports: list[str], commands: list[str]) -> None:
        self.grove, self.folder, admin = grove, folder, folder / "users" / "admin"
        self.nodes = start_secured(grove, folder, ports, flags=("--nats.kv", "tree", "--nats.kv_path", "/app"))
        os.environ["SSL_CERT_FILE"] = os.environ["NODE_EXTRA_CA_CERTS"] = str(admin / "ca.pem")
        self.tree = Tree(grove, "--profile", str(admin / "profile.yaml"))
        self.readers = [
            Reader(library, command, kind, folder, ports[-3:])
            for kind in CALLS
            for library, command in zip(LIBRARIES, commands, strict=True)
        ]
        self.results: dict[tuple[str, str, str], str] = {}
        self.event, self.count = Event(START), 0

    def admin(self, *lines: str) -> None:
        for line in lines:
            run(*self.tree.command, *line.split())

    async def create(self, path: str, value: str) -> None:
        await self.tree.write("create", path, value, "--acl", "world:anyone:cdrwa")

    async def write_job(self) -> None:
        self.count += 1
        job = f"job{self.count:04}"
        self.event.jobs.append(job)
        await asyncio.gather(self.create(f"/shop/jobs/{job}", job), self.create(f"/app/{job}", job))

    def begin(self, name: str) -> None:
        self.event = Event(name)
        for reader in self.readers:
            reader.mark()

    async def observe(self) -> list[Reader]:
        """Write jobs until every reader has a final result. Record the results, and return the readers that have failed."""
        event, began = self.event, time.monotonic()
        event.before = len(event.jobs)
        for _ in range(3):
            await self.write_job()
        while True:
            await asyncio.sleep(1)
            results = {reader: reader.judge(event) for reader in self.readers}
            waiting = {result for reader, result in results.items() if result not in READING and not reader.ended()}
            waiting = {result for result in waiting if not result.startswith(("receives", "out of"))}
            left = began + PATIENCE - time.monotonic()
            if not waiting or left < 0:
                break
            if waiting & {"silent", "error"} and left > 5:
                await self.write_job()
        print(f"{event.name}: {len(event.jobs)} jobs in {time.monotonic() - began:.0f} s", flush=True)
        for reader, result in results.items():
            if event.name != START:
                self.results[CALLS[reader.kind], event.name, reader.library] = result
            if result not in READING:
                logs = [worker.log.read_text()[-200:] for worker in reader.workers]
                print(f"  {CALLS[reader.kind]}, {reader.library}: {result:.100} {logs}", flush=True)
        return [reader for reader, result in results.items() if result in ("silent", "error")]

    async def start(self, readers: list[Reader]) -> None:
        """Start readers anew. A reader that cannot start has that result for all later events."""
        for reader in readers:
            reader.stop()
        while readers:  # two workers that declare a queue at once would each choose an inbox
            self.begin(START)
            for reader in readers:
                reader.add_worker()
            for reader in await self.observe():
                for name in (GAINED, LOST, KILL, RESTORE):
                    self.results.setdefault((CALLS[reader.kind], name, reader.library), reader.judge(self.event))
                reader.stop()
                self.readers.remove(reader)
            readers = [reader for reader in readers if reader.kind in GROUPS and len(reader.workers) == 1]

    async def prepare(self) -> None:
        await self.create("/app", "")
        self.admin(
            "space add shop /shop",
            "role add shop.jobs /shop/jobs:r",
            "role add shop.more /shop/more:r",
            "user add shop.worker --service --role shop.jobs --password password",
        )
        for path, value in {"/shop/jobs": "", "/shop/jobs/old": "old", "/app/old": "old", "/shop/more": "more"}.items():
            await self.create(path, value)
        await self.create("/shop/hidden", "hidden")

    async def gain_role(self) -> None:
        self.begin(GAINED)
        self.admin("user grant shop.worker shop.more")
        await self.write_job()
        await asyncio.sleep(1)  # the time within which a changed role takes effect
        self.event.revealed.append("revealed")
        await self.create("/shop/more/revealed", "revealed")

    async def lose_role(self) -> None:
        self.begin(LOST)
        self.admin("user revoke shop.worker shop.more")
        await self.write_job()
        await asyncio.sleep(1)
        await self.create("/shop/more/hidden", "hidden")

    async def kill(self) -> None:
        """Kill the member that the first worker of each reader is connected to. The member stays down."""
        self.begin(KILL)
        await self.write_job()
        self.nodes[0].kill()

    async def restore(self) -> None:
        """Restore all members from a backup that is older than what the readers have received."""
        backup = str(self.folder / "backup.grove")
        run(*self.tree.command, "backup", "save", backup)
        self.begin(START)
        await self.tree.write("set", "/app/old", "undone")
        await self.observe()
        for node in self.nodes:
            node.kill()
        self.begin(RESTORE)
        for member in (node.log.parent for node in self.nodes):
            members = ",".join(json.loads(re.findall(r"members: (.*)", (member / "koanf.yaml").read_text())[0]))
            data = str(member / "data")
            shutil.move(data, member / "old")
            run(self.grove, "backup", "restore", backup, "--data", data, "--node", member.name, "--members", members)
        for node in self.nodes:
            node.start()


def read_guide() -> dict[tuple[str, str, str], list[str]]:
    """Return the results that the guide allows. A cell is like "gap" or "gap; nats.js: gap or error"."""
    table = re.findall(r"^\| Call \|.*\n(?:\|.*\n)+", GUIDE.read_text(), re.MULTILINE)[0]
    head, _, *rows = [[cell.strip(" *") for cell in line.split("|")[1:-1]] for line in table.splitlines()]
    allowed = {}
    for call, *cells in rows:
        for event, cell in zip(head[1:], cells, strict=True):
            usual, *exceptions = cell.split("; ")
            for library, words in (dict.fromkeys(LIBRARIES, usual) | dict(e.split(": ") for e in exceptions)).items():
                allowed[call, event, library] = words.split(" or ")
    return allowed


async def main(grove: str, folder: pathlib.Path, ports: list[str], commands: list[str]) -> None:
    guide, story = read_guide(), Story(grove, folder, ports, commands)
    try:
        async with asyncio.timeout(10 * PATIENCE):
            await story.prepare()
            stopped = list(story.readers)
            for event in (story.gain_role, story.lose_role, story.kill, story.restore):
                await story.start(stopped)
                await event()
                stopped = await story.observe()
    finally:
        for reader in story.readers:
            reader.stop()
        for node in story.nodes:
            node.kill()
    wrong = [
        f"{', '.join(cell)}: {result:.100}, but the guide says {guide.get(cell)}"
        for cell in sorted(guide.keys() | story.results.keys())
        if (result := story.results.get(cell, "not tested")) not in {*READING, "error"}.intersection(guide.get(cell, []))
    ]
    if wrong:
        for node in story.nodes:
            print(f"{node.log}:\n{node.log.read_text()[-2000:]}", flush=True)
        sys.exit("\n".join(wrong))
    print(f"all {len(guide)} results agree with the guide")


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3].split(), sys.argv[4:]))
