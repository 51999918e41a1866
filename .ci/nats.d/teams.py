"""Kills a member of a cluster from grove init, while two teams read their own streams with consumers of the same names.

One team has set a stream and logs in with its password. The other has only a token that is limited to its space.

teams.py GROVE FOLDER PORTS COMMAND...: the arguments of consume.py with 15 ports, and a command line for each library

Each command gets the arguments LOGIN URL,URL SUBJECT SETTINGS KIND... It connects to the first URL, and reads the subject
with a call of each kind. SETTINGS is "default", or "tuned" for short timeouts and one message at a time. The command prints
"KIND SUBJECT DELIVERIES VALUE" for each message. It logs "error:" for each error other than a lost connection, and exits if
the library ends a call.
"""

import asyncio
import os
import pathlib
import shlex
import subprocess
import sys
import time
from typing import NamedTuple

from copies import TIMEOUT, Tree, run, start_secured

ALONE = ("pull", "push", "ordered")
SHARED = ("shared", "queue")  # two workers pull from the first, and form a queue group for the second


class Message(NamedTuple):
    subject: str  # or the key in a bucket
    redelivered: bool
    value: str


class Worker:
    """Runs one program, and reads what it prints."""

    def __init__(self, command: list[str], kinds: tuple[str, ...], output: pathlib.Path) -> None:
        self.kinds, self.output, self.log = kinds, output, output.with_name(f"{output.name}.log")
        with output.open("w") as out, self.log.open("w") as log:
            self.process = subprocess.Popen([*command, *kinds], stdout=out, stderr=log)

    def messages(self, kind: str) -> list[Message]:
        lines = [line.split(" ", 3) for line in self.output.read_text().split("\n")[:-1]]
        return [Message(words[1], words[2] != "1", words[3]) for words in lines if words[0] == kind]

    def values(self, kind: str) -> list[str]:
        """Return what a consumer has got. Only an ordered one may not repeat its last message."""
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.output.name} has ended")
        got = [message.value for message in self.messages(kind)]
        return [value for i, value in enumerate(got) if kind == "ordered" or i == 0 or value != got[i - 1]]


class Team:
    """Has a space, an account that may read it, and the workers of that account."""

    def __init__(self, name: str, tree: Tree, with_token: bool) -> None:
        self.name, self.tree, self.login = name, tree, f"{name}:password"
        self.written: list[str] = []
        self.workers: dict[str, list[Worker]] = {}  # by command
        for line in (
            f"user add {name} --password password",
            f"space add {name} /{name}",
            f"setacl /{name} world:anyone:cdrwa",
            f"role add {name}.reader /{name}:r",
            f"user grant {name} {name}.reader",
        ):
            run(*tree.command, *line.split())
        if with_token:
            self.login = run(*tree.command, "--user", self.login, "token", "create", "--allow", f"/{name}:r")
        else:
            run(*tree.command, "--user", self.login, "stream", "set", name)

    def start(self, commands: list[str], kinds: tuple[str, ...], folder: pathlib.Path, *ports: str) -> None:
        """Start a worker of each library."""
        urls = ",".join(f"tls://localhost:{port}" for port in ports)
        for command in commands:
            words, workers = shlex.split(command), self.workers.setdefault(command, [])
            output = folder / f"{self.name}-{pathlib.Path(words[-1]).name}-{len(workers)}"
            workers.append(Worker([*words, self.login, urls, "grove.created.*.*", "tuned"], kinds, output))

    def everyone(self) -> list[Worker]:
        return [worker for workers in self.workers.values() for worker in workers]

    async def write(self) -> None:
        """Create a node that the account may not read, and one that it may."""
        value = f"{self.name}{len(self.written)}"
        self.written.append(value)
        await self.tree.write("create", f"/{self.name}/private-{value}", "private", "--acl", "sasl:nobody:cdrwa")
        await self.tree.write("create", f"/{self.name}/{value}", value)

    def idle(self, since: int) -> list[str]:
        """Return the workers that have got none of the values from an index on. Each must get only its team's, in order."""
        names = []
        for worker in self.everyone():
            for kind in worker.kinds:
                got = worker.values(kind)
                if got != (self.written[: len(got)] if kind in ALONE else [value for value in self.written if value in got]):
                    raise RuntimeError(f"{worker.output.name} {kind} has got {got} of {self.written}")
                if set(got).isdisjoint(self.written[since:]):
                    names.append(f"{worker.output.name} {kind}")
        return names

    def behind(self) -> list[str]:
        """Return the consumers whose workers together lack a value."""
        return [
            f"{workers[0].output.name} {kind}"
            for workers in self.workers.values()
            for kind in ALONE + SHARED
            if set(self.written).difference(*(worker.values(kind) for worker in workers))
        ]


async def feed(teams: list[Team]) -> None:
    """Write until each worker has got a new value from each of its consumers, and no consumer lacks one."""
    since, end = len(teams[0].written), time.monotonic() + TIMEOUT / 3
    while True:
        behind = [name for team in teams for name in team.behind()]
        idle = [name for team in teams for name in team.idle(since)]
        if not behind and not idle:
            return
        if time.monotonic() > end:
            raise RuntimeError(f"these lack values: {behind}; these have got no new one: {idle}")
        if not behind:
            for team in teams:
                await team.write()
        await asyncio.sleep(0.1)


async def main(grove: str, folder: pathlib.Path, ports: list[str], commands: list[str]) -> None:
    nodes, admin = start_secured(grove, folder, ports), folder / "users" / "admin"
    os.environ["SSL_CERT_FILE"] = os.environ["NODE_EXTRA_CA_CERTS"] = str(admin / "ca.pem")
    tree = Tree(grove, "--profile", str(admin / "profile.yaml"))
    teams: list[Team] = []
    try:
        async with asyncio.timeout(TIMEOUT):
            await tree.write("create", "/started")
            shop, bank = teams = [Team("shop", tree, with_token=False), Team("bank", tree, with_token=True)]
            # The two workers of a consumer are at different members, also after the kill.
            doomed, second, third = ports[-3:]
            shop.start(commands, ALONE + SHARED, folder, doomed, second)
            bank.start(commands, ALONE + SHARED, folder, second)
            await feed(teams)  # two workers that declare a queue at once would each choose an inbox
            shop.start(commands, SHARED, folder, third)
            bank.start(commands, SHARED, folder, doomed, third)
            await feed(teams)
            nodes[0].kill()
            killed = time.monotonic()
            await feed(teams)
            print(f"all consumers of two teams have exactly their values, {time.monotonic() - killed:.1f} s after a kill")
    except (TimeoutError, RuntimeError):
        for log in [node.log for node in nodes] + [worker.log for team in teams for worker in team.everyone()]:
            print(f"{log}:\n{log.read_text()[-2000:]}")
        raise
    finally:
        for process in [worker.process for team in teams for worker in team.everyone()] + [node.process for node in nodes]:
            process.kill()
            process.wait()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3].split(), sys.argv[4:]))
