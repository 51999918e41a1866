"""Kills each member of a cluster under the programs of examples/nats-copy, and compares their copies with the tree.

They run without a login in an open cluster, and as an ordinary account in a space of a cluster from grove init.

copies.py GROVE FOLDER PORTS COMMAND...: the arguments of consume.py with 24 ports, and a command line for each example
"""

import asyncio
import contextlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Sequence

from consume import Node, start_cluster

TIMEOUT = 240.0  # seconds, for each cluster
ROOT = "/app"


class SecuredNode(Node):
    """One member of a cluster from grove init."""

    def __init__(self, grove: str, member: pathlib.Path, flags: Sequence[str]) -> None:
        self.log = member / "server.log"
        self.command = [grove, "serve", "--config", str(member / "koanf.yaml"), *flags]
        self.start()


def run(*command: str) -> str:
    """Return what a command prints. It must succeed."""
    return subprocess.check_output(command, text=True).strip()


def start_secured(
    grove: str, folder: pathlib.Path, ports: list[str], host: str = "localhost", flags: Sequence[str] = ()
) -> list[Node]:
    """Start three members from grove init on 15 ports. The last three are those of NATS."""
    run(grove, "init", "--dir", str(folder), "--members", ",".join([host] * 3))
    usual = [str(first + i) for first in (2281, 2888, 4768, 9180, 4222) for i in range(3)]
    for file in folder.rglob("*.yaml"):  # grove init can only take ports in a row
        file.write_text(re.sub(rf"(?<={host}:)\d+", lambda port: ports[usual.index(port[0])], file.read_text()))
    return [SecuredNode(grove, member, flags) for member in sorted((folder / "members").iterdir())]


class Tree:
    """Writes to the cluster, and remembers each state that the subtree has had."""

    def __init__(self, *command: str) -> None:
        self.command = command
        self.states: list[dict[str, str]] = [{}]
        self.round = 0

    async def write(self, verb: str, path: str, *data: str) -> None:
        """Repeat a write until it has succeeded. The first attempt may have done so without an answer."""
        state = dict(self.states[-1])
        if verb == "delete":
            del state[path]
        elif f"{path}/".startswith(f"{ROOT}/"):
            state[path] = data[0]
        self.states.append(state)
        while True:
            command = await asyncio.create_subprocess_exec(
                *self.command, verb, path, *data, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
            )
            _, errors = await command.communicate()
            if command.returncode == 0 or b"exists" in errors or b"does not exist" in errors:
                return
            await asyncio.sleep(0.1)

    def expect(self, state: dict[str, str], *arguments: str) -> None:
        """Run a command after which the programs may read this state."""
        self.states.append(state)
        run(*self.command, *arguments)

    async def change(self) -> None:
        """Create, change and delete nodes, with names that need escapes in subjects and headers."""
        self.round += 1
        await self.write("create", f"{ROOT}/é {self.round}.%", "new")
        await self.write("set", ROOT, f"round {self.round}")
        await self.write("create", f"{ROOT}le{self.round}", "outside the subtree")
        if self.round % 2 == 0:
            await self.write("delete", f"{ROOT}/é {self.round - 1}.%")


class Example:
    """Runs one program, and reads what it prints."""

    def __init__(self, command: str, folder: pathlib.Path, number: int, urls: str) -> None:
        self.name = pathlib.Path(shlex.split(command)[-1]).name
        self.output, self.log = folder / f"copy{number}.json", folder / f"copy{number}.log"
        with self.output.open("w") as output, self.log.open("w") as log:
            self.process = subprocess.Popen([*shlex.split(command), ROOT, urls], stdout=output, stderr=log)
        self.read = 0  # bytes of the output
        self.reached = 0  # the index of the state that it printed last

    def restarts(self) -> int:
        return self.log.read_text().count("starting again")

    def has(self, tree: Tree) -> bool:
        """Return whether the copy is up to date. Each copy must be a state of the tree, and none older than the last."""
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.name} has ended")
        with self.output.open("rb") as output:
            output.seek(self.read)
            lines = output.read().split(b"\n")[:-1]
        for line in lines:
            self.read += len(line) + 1
            copy = json.loads(line)
            if copy not in tree.states[self.reached :]:
                raise RuntimeError(f"{self.name} has a copy that the tree never had, or an older one: {copy!s:.500}")
            self.reached = tree.states.index(copy, self.reached)
        return tree.states[self.reached] == tree.states[-1]


async def compare(tree: Tree, examples: list[Example]) -> None:
    """Wait until all copies are up to date."""
    while not all(example.has(tree) for example in examples):
        await asyncio.sleep(0.1)


async def compare_without_snapshot(tree: Tree, examples: list[Example]) -> None:
    """Change the tree until all programs have followed two rounds without starting again."""
    while True:
        before = [example.restarts() for example in examples]
        for _ in range(2):
            await tree.change()
            await compare(tree, examples)
        if before == [example.restarts() for example in examples]:
            return


async def kill_each(nodes: list[Node], tree: Tree, examples: list[Example]) -> None:
    """Kill one member after the other, and check that the copies follow the tree."""
    await compare_without_snapshot(tree, examples)
    longest = 0.0
    for node in nodes:
        await tree.change()
        node.kill()
        killed = time.monotonic()
        await tree.change()
        await compare(tree, examples)
        node.start()
        await tree.change()
        await compare(tree, examples)
        longest = max(longest, time.monotonic() - killed)
    await compare_without_snapshot(tree, examples)
    for example in examples:
        print(f"{example.name} has the tree after three kills, and started again {example.restarts()} times")
    print(f"all copies were up to date at most {longest:.1f} s after a kill")


async def fill(tree: Tree) -> None:
    """Create a subtree whose snapshot has two pages."""
    await tree.write("create", ROOT, "")
    for i in range(6):
        await tree.write("create", f"{ROOT}/large{i}", "x" * 100_000)


async def await_refusal(examples: list[Example]) -> None:
    """Wait until all programs have failed with a message about their login."""
    for example in examples:
        while example.process.poll() is None:
            await asyncio.sleep(0.1)
        if example.process.returncode != 1 or "authorization violation" not in example.log.read_text()[-200:].lower():
            raise RuntimeError(f"{example.name} has not said that its login is refused")


async def await_distrust(folder: pathlib.Path, commands: list[str], url: str) -> None:
    """Wait until all programs, without the cluster's authority, have said that they cannot verify the certificate."""
    for command in commands:
        example = Example(f"env -u SSL_CERT_FILE -u NODE_EXTRA_CA_CERTS {command}", folder, -1, url)
        try:
            while "certificate" not in example.log.read_text():
                await asyncio.sleep(0.1)
        finally:
            example.process.kill()
            example.process.wait()


async def without_login(grove: str, folder: pathlib.Path, ports: list[str], commands: list[str]) -> None:
    """Check the copies of clients without an account."""
    nodes = start_cluster(grove, folder, " ".join(ports))
    tree = Tree(grove, "--server", ",".join(node.clients for node in nodes))
    async with supervise(nodes, tree) as examples:
        await fill(tree)
        urls = ",".join(f"nats://{node.nats}" for node in nodes)
        examples += [Example(command, folder, i, urls) for i, command in enumerate(commands)]
        await kill_each(nodes, tree, examples)


async def with_account(grove: str, folder: pathlib.Path, ports: list[str], commands: list[str]) -> None:
    """Check the copies of an account that may read a space, with its password and with a limited token."""
    nodes, admin = start_secured(grove, folder, ports, "127.0.0.1"), folder / "users" / "admin"
    os.environ["SSL_CERT_FILE"] = os.environ["NODE_EXTRA_CA_CERTS"] = str(admin / "ca.pem")
    tree = Tree(grove, "--profile", str(admin / "profile.yaml"))
    async with supervise(nodes, tree) as examples:

        def start(login: str) -> list[Example]:
            urls = ",".join(f"tls://{login}@127.0.0.1:{port}" for port in ports[-3:])
            examples.extend([Example(command, folder, i, urls) for i, command in enumerate(commands, len(examples))])
            return examples[-len(commands) :]

        await fill(tree)
        for line in (
            "user add ann",
            "user add web --password p@ssword",
            f"space add app {ROOT} --owner ann",
            f"setacl --recursive {ROOT} world:anyone:cdrwa",  # the nodes are older than the space, and private
            f"role add app.reader {ROOT}:r",
            "user grant web app.reader",
            f"create --acl sasl:ann:cdrwa {ROOT}/private secret",
        ):
            run(*tree.command, *line.split())
        token = run(*tree.command, "--user", "web:p@ssword", "token", "create", "--allow", f"{ROOT}:r")
        await await_distrust(folder, commands, f"tls://{token}@127.0.0.1:{ports[-1]}")
        by_password, by_token = start("web:p%40ssword"), start(token)
        await kill_each(nodes, tree, examples)

        readable = tree.states[-1] | {f"{ROOT}/private": "secret"}
        tree.expect(readable, "setacl", f"{ROOT}/private", "world:anyone:cdrwa")
        await compare(tree, examples)
        tree.expect({}, "user", "revoke", "web", "app.reader")
        await compare(tree, examples)
        tree.expect(readable, "user", "grant", "web", "app.reader")
        await compare(tree, examples)

        run(*tree.command, "token", "revoke", token)
        await await_refusal(by_token)
        await compare_without_snapshot(tree, by_password)
        run(*tree.command, "user", "password", "web")
        await await_refusal(by_password + start(token))
        print("the copies of an account follow its rights, and end with its login")


@contextlib.asynccontextmanager
async def supervise(nodes: list[Node], tree: Tree) -> AsyncIterator[list[Example]]:
    """Yield a list for the programs. Limit the time, print their logs after a failure, and end them and the members."""
    examples: list[Example] = []
    try:
        async with asyncio.timeout(TIMEOUT):
            yield examples
    except (TimeoutError, RuntimeError):
        for example in examples:
            print(f"{example.name} has state {example.reached} of {len(tree.states) - 1}:")
            print(example.log.read_text()[-2000:])
        raise
    finally:
        processes = [example.process for example in examples] + [node.process for node in nodes]
        for process in processes:
            process.terminate()
        for process in processes:
            process.wait()


async def main(grove: str, folder: pathlib.Path, ports: list[str], commands: list[str]) -> None:
    await with_account(grove, folder / "secured", ports[9:], commands)
    await without_login(grove, folder, ports[:9], commands)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3].split(), sys.argv[4:]))
