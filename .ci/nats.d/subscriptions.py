"""Runs the subscriptions of the libraries through crashes, a stall, gaps, a deploy, failed members and a restore.

subscriptions.py GROVE FOLDER PORTS LOGIN LIBRARY=COMMAND...: as for teams.py, and LOGIN is "account" or "plain"

A program gets LOGIN URLS NAME MODE FAULT PATH... Its connection has the default timeouts and pings. MODE is single, batch
or pool. It exits inside its gap handler if FAULT is "gap", and its handler fails at a change whose data is FAULT. The data
"slow" takes 8 seconds. After a line on its standard input, it publishes more than a socket can buffer.

It prints the JSON arrays ["gap"], ["call", SIZE], ["change", KIND, PATH, DATA, ID, ZXID, DELIVERIES],
["finished"] and ["moved"].
"""

import asyncio
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any

from copies import Tree, run, start_secured

PATIENCE = float(os.environ.get("PATIENCE", "120"))  # seconds for each step
ODD = "/shop/é 茶 1+1.%2B*"
PATHS = (ODD, "/shop/a", "/shop/a/b")  # the last lies inside the second
LONG = "/shop/a/" + "long" * 600


class Program:
    """Runs one subscriber."""

    def __init__(self, command: list[str], name: str, mode: str, log: pathlib.Path) -> None:
        self.command, self.name, self.mode = [*command, name, mode], name, mode
        self.output, self.log = log.with_suffix(".json"), log.with_suffix(".log")
        self.skipped = 0  # events

    def start(self, fault: str = "none", paths: Sequence[str] = PATHS) -> None:
        with self.output.open("w") as output, self.log.open("a") as log:
            self.process = subprocess.Popen([*self.command, fault, *paths], stdin=subprocess.PIPE, stdout=output, stderr=log)
        self.skipped = 0

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()

    def events(self, kind: str = "") -> list[list[Any]]:
        events = [json.loads(line) for line in self.output.read_text().split("\n")[self.skipped : -1]]
        return [event for event in events if kind in ("", event[0])]

    def changes(self) -> list[tuple[Any, ...]]:
        """Return the kind, path and data of each change, without those that have come again."""
        return list({event[4]: tuple(event[1:4]) for event in self.events("change")}.values())


class Story:
    """Has the cluster and the programs."""

    def __init__(self, grove: str, folder: pathlib.Path, ports: list[str], login: str, commands: list[str]) -> None:
        self.grove = grove
        self.folder = folder
        self.login = login
        admin = folder / "users" / "admin"
        users = folder.with_suffix(".conf")
        users.write_text('authorization { users = [{user: "plain", password: "password"}] }\n')
        flags = ["--nats.account_max_bytes=1MiB", "--feed.max_bytes=1MiB", "--feed.disk_bytes=1MiB"]
        if login == "plain":
            flags.append(f"--nats.users_file={users}")
        self.nodes = start_secured(grove, folder, ports, "127.0.0.1", flags)
        os.environ["SSL_CERT_FILE"] = os.environ["NODE_EXTRA_CA_CERTS"] = str(admin / "ca.pem")
        self.tree = Tree(grove, "--profile", str(admin / "profile.yaml"))
        secret = "plain:password" if login == "plain" else "shop.worker:password"
        urls = ",".join(f"tls://127.0.0.1:{port}" for port in ports[-3:])
        self.programs: list[Program] = []
        self.pool: list[Program] = []
        self.others: list[Program] = []  # of the stall and the deploy
        for library, command in (command.split("=", 1) for command in commands):
            words = [*shlex.split(command), secret, urls]
            self.programs += [Program(words, f"{library}-{m}", m, folder / f"{library}-{m}") for m in ("single", "batch")]
            self.pool.append(Program(words, "pool", "pool", folder / f"{library}-pool"))

    def admin(self, *lines: str) -> None:
        for line in lines:
            run(*self.tree.command, *line.split())

    async def create(self, path: str, data: str) -> tuple[str, str, str]:
        await self.tree.write("create", path, data, "--acl", "world:anyone:cdrwa")
        return "created", path, data

    async def expect(self, what: str, holds: Callable[[Program], object], programs: Sequence[Program] = ()) -> float:
        """Wait until something holds for all programs, and return the seconds of that wait."""
        began, last = time.monotonic(), ""
        while failed := [program for program in programs or self.programs if not holds(program)]:
            if time.monotonic() - began > PATIENCE:
                details = (f"{p.output.stem}: {p.events()!s:.1500}\n{p.log.read_text()[-600:]}" for p in failed)
                sys.exit("\n".join([f"FAILED ({self.login}): {what}", *details]))
            last = f" ({failed[0].output.stem})"
            await asyncio.sleep(0.1)
        print(f"{self.login}: {what}, after {time.monotonic() - began:.1f} s{last}", flush=True)
        return time.monotonic() - began

    async def catch_up(self, name: str) -> None:
        """Wait until the programs have handled all changes, and forget their events."""
        last = await self.create(f"/shop/a/{name}", name)
        await self.expect(f"they continue after the {name}", lambda p: last in p.changes())
        for program in self.programs:
            program.skipped += len(program.events())

    def start(self, fault: str = "none", paths: Sequence[str] = PATHS) -> None:
        for program in self.programs:
            program.start(fault, paths)

    def stop(self) -> None:
        for program in self.programs + self.pool + self.others:
            if hasattr(program, "process"):
                program.stop()

    async def rest(self) -> None:
        """Stop the programs after their last acknowledgement."""
        await asyncio.sleep(1)
        self.stop()

    def copy(self, program: Program, name: str, suffix: str) -> Program:
        self.others.append(Program(program.command[:-2], name, program.mode, self.folder / f"{name}-{suffix}"))
        return self.others[-1]

    async def begin(self) -> None:
        await self.create("/other", "")
        if self.login == "account":
            self.admin("space add shop /shop", "role add shop.reader /shop:r")
            self.admin("user add shop.worker --service --role shop.reader --password password")
        else:
            await self.create("/shop", "")
        due = [await self.create(path, "first") for path in (*PATHS, LONG)]
        for path in ("/shop/ab", "/shop/" + "long" * 600):
            await self.create(path, "outside the paths")
        await self.tree.write("set", ODD, "second")
        self.admin("delete /shop/a/b")
        due += [("changed", ODD, "second"), ("deleted", "/shop/a/b", "")]
        self.start("gap")
        await self.expect("they die in the first gap", lambda p: p.process.poll() and p.events() == [["gap"]])
        self.start()
        await self.expect("the gap, then the changes", lambda p: p.events()[:1] == [["gap"]] and p.changes() == due)
        await self.expect("a batch has several changes", lambda p: p.mode != "batch" or p.events("call")[0][1] > 1)
        await self.catch_up("start")

    async def fail(self) -> None:
        """A change always fails, behind changes of the same page that succeed."""
        await self.rest()
        good = [await self.create(f"/shop/a/good{i}", "") for i in range(3)]
        due = [await self.create("/shop/a/poison", "poison")]
        due += [await self.create(f"/shop/a/next{i}", "") for i in range(2)]
        counts: dict[Program, list[int]] = {program: [] for program in self.programs}
        for attempt in range(5):
            self.start("poison")
            await self.expect("a handler fails", lambda p: p.process.poll() is not None and p.changes()[-1:] == due[:1])
            for program in self.programs:
                counts[program] += [event[6] for event in program.events("change") if event[3] == "poison"]
                if attempt and program.mode == "single" and set(good) & set(program.changes()):
                    sys.exit(f"FAILED: {program.name} gets handled changes again: {program.events()}")
        await self.expect("the change counts its deliveries", lambda p: counts[p] == list(range(1, len(counts[p]) + 1)))
        ids = {program: program.events("change")[-1][4:6] for program in self.programs}
        self.start()
        await self.expect(
            "it comes again before newer changes, with its ID and no gap",
            lambda p: p.changes() == due and p.events("change")[0][4:6] == ids[p] and not p.events("gap"),
        )
        await self.catch_up("failure")

    async def stall(self) -> None:
        """A process stops inside its handler, while it has further changes, and another process takes over."""
        await self.rest()
        for i in range(6):  # the pages grow
            await self.create(f"/shop/a/quick{i}", "")
        slow = await self.create("/shop/a/slow", "slow")
        after = await self.create("/shop/a/after", "")
        self.start()

        def freeze(program: Program) -> bool:
            if works := slow in program.changes():
                program.process.send_signal(signal.SIGSTOP)
            return works

        await self.expect("they stop inside their handlers", freeze)
        others = [self.copy(program, program.name, "other") for program in self.programs]
        for program in others:
            program.start()
        await self.expect("other processes take over", lambda p: after in p.changes() and not p.events("gap"), others)
        for program in self.programs:
            program.process.send_signal(signal.SIGCONT)
        await self.expect(
            "the stalled processes drop their changes, and get a gap",
            lambda p: p.events("gap") and (p.mode == "batch" or after not in p.changes()),
        )
        for program in others:
            program.stop()
        await self.catch_up("stall")

    async def kill_member(self) -> None:
        """Kill the member at which all programs wait."""
        await self.rest()
        self.start(paths=["/"])
        await self.catch_up("restart")
        await asyncio.sleep(3)  # for a long wait, and because nats-py and nats.js delay a second connection
        self.nodes[0].kill()
        due = await self.create("/shop/a/killed", "")
        if await self.expect("they follow a writer after a kill", lambda p: due in p.changes() and not p.events("gap")) > 1:
            sys.exit("FAILED: that is more than 1 s")
        self.nodes[0].start()
        await self.catch_up("kill")

    async def share(self) -> None:
        for program in self.pool:
            program.start(paths=["/shop/jobs"])
        first = await self.create("/shop/jobs", "")
        await self.expect("a pool starts", lambda _: any(first in p.changes() for p in self.pool), self.pool)
        jobs = [await self.create(f"/shop/jobs/{i}", "slow") for i in range(len(self.pool))]
        await self.expect("each worker takes a job", lambda p: set(p.changes()) & set(jobs), self.pool)
        await self.expect("each worker finishes", lambda p: p.events("finished"), self.pool)
        last = await self.create("/shop/jobs/last", "")
        await self.expect("the pool continues", lambda _: any(last in p.changes() for p in self.pool), self.pool)
        await self.expect("no job runs twice", lambda p: [e[3] for e in p.events("change")].count("slow") == 1, self.pool)
        for program in self.pool:
            program.stop()

    async def deploy(self) -> None:
        """Start a version with more paths beside each program, and then the first version again."""

        def replaced(program: Program) -> object:
            return program.process.poll() and "another process has changed the paths" in program.log.read_text()

        workers = [self.copy(program, program.output.stem, "old") for program in self.pool]
        old = self.programs + workers
        new = [self.copy(program, program.name, "new") for program in old]
        for program in workers:
            program.start()
        await self.expect("each library has a pool", lambda p: p.changes(), workers)
        for program in new:
            program.start(paths=[*PATHS, "/shop/new"])
        await self.expect("more paths are a gap", lambda p: p.events("gap"), new)
        due = [await self.create(f"/shop/new{name}", "") for name in ("", "/1", "/2", "/3")]
        await self.expect("the earlier version ends", replaced, old)
        await self.expect(
            "the later version has all changes of its new path",
            lambda p: set(due) <= set(p.changes()) if p.mode == "pool" else p.changes()[-4:] == due,
            new,
        )
        for program in old:
            program.start()
        await self.expect("the way back is a gap", lambda p: p.events("gap"), old)
        await self.expect("it ends the version with more paths", replaced, new)
        for program in workers:
            program.stop()
        await self.catch_up("deploy")

    async def lose_subscriptions(self) -> None:
        self.admin(*(f"nats consumer remove {program.name}" for program in self.programs))
        await self.expect("a removed subscription is a gap", lambda p: p.events()[:1] == [["gap"]])
        await self.catch_up("removal")
        run(*self.tree.command, "backup", "save", str(self.folder / "earlier.grove"))
        self.stop()
        self.start(paths=["/"])
        await self.expect("other paths are a gap", lambda p: p.events("gap"))
        await self.catch_up("move")

    async def fall_behind(self) -> None:
        """The unread changes exceed both the change log and what Grove keeps for the account."""
        await self.rest()
        for i in range(40):
            await self.create(f"/shop/a/large{i}", "x" * 100_000)
        self.start("gap", ["/"])
        await self.expect("dropped changes are a gap", lambda p: p.process.poll() and p.events("gap"))
        self.start(paths=["/"])
        await self.expect("that gap outlasts a crash", lambda p: p.events("gap"))
        await self.catch_up("overflow")

    async def pause_member_alone(self) -> None:
        """The NATS process still answers pings, and then closes its connections."""
        await self.pause(alone=True)

    async def pause(self, alone: bool = False) -> None:
        """Stop the member of all programs and its NATS process. The programs that read batches have unsent data."""
        member = self.nodes[0].process.pid
        children = pathlib.Path(f"/proc/{member}/task").glob("*/children")
        stopped = [member, *(int(pid) for file in children for pid in file.read_text().split() if not alone)]
        for pid in stopped:
            os.kill(pid, signal.SIGSTOP)
        try:
            for program in self.programs:
                if program.mode == "batch" and program.process.stdin and not alone:
                    os.write(program.process.stdin.fileno(), b"\n")
            if await self.expect("they leave a paused member", lambda p: p.events("moved")) > 10:
                sys.exit("FAILED: that is more than 10 s")
            due = [await self.create(f"/shop/a/paused{i}-{alone}", "") for i in range(3)]
            await self.expect("they miss nothing", lambda p: p.changes()[-3:] == due and not p.events("gap"))
        finally:
            for pid in stopped:
                os.kill(pid, signal.SIGCONT)
        await self.catch_up("hang" if alone else "pause")

    async def restore(self) -> None:
        run(*self.tree.command, "backup", "save", str(self.folder / "latest.grove"))
        await self.catch_up("backup")
        await self.restore_from("latest")
        await self.restore_from("earlier")  # its subscriptions have other paths

    async def restore_from(self, name: str) -> None:
        backup = str(self.folder / f"{name}.grove")
        for node in self.nodes:
            node.kill()
        for member in (node.log.parent for node in self.nodes):
            members = ",".join(json.loads(re.findall(r"members: (.*)", (member / "koanf.yaml").read_text())[0]))
            shutil.move(member / "data", member / f"before-{name}")
            flags = f"--data={member}/data", f"--node={member.name}", f"--members={members}"
            run(self.grove, "backup", "restore", backup, *flags)
        for node in self.nodes:
            node.start()
        await self.expect(f"a restore of the {name} backup is a gap", lambda p: p.events("gap"))
        await self.catch_up(f"restore-{name}")

    async def revoke(self) -> None:
        self.admin("user remove shop.worker")
        await self.expect("a revocation ends them", lambda p: p.process.poll() and "revoked" in p.log.read_text())


async def main(grove: str, folder: pathlib.Path, ports: list[str], login: str, commands: list[str]) -> None:
    story = Story(grove, folder, ports, login, commands)
    steps = [story.begin, story.fail, story.stall, story.share, story.pause_member_alone, story.deploy]
    steps += [story.lose_subscriptions, story.pause, story.kill_member, story.restore]
    try:
        async with asyncio.timeout(10 * PATIENCE):
            for step in steps + ([story.fall_behind, story.revoke] if login == "account" else []):
                await step()
    finally:
        story.stop()
        for node in story.nodes:
            node.kill()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3].split(), sys.argv[4], sys.argv[5:]))
