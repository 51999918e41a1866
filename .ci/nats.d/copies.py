"""Kills each member of a cluster under the programs of examples/nats-copy, and compares their copies with the tree.

copies.py GROVE FOLDER PORTS COMMAND...: the arguments of consume.py, and a command line for each example
"""

import asyncio
import json
import pathlib
import shlex
import subprocess
import sys

from consume import Node, joined, start_cluster

TIMEOUT = 240.0  # seconds, for everything
ROOT = "/app"


class Tree:
    """Writes to the cluster, and remembers each state that the subtree has had."""

    def __init__(self, grove: str, nodes: list[Node]) -> None:
        self.command = [grove, "--server", ",".join(node.clients for node in nodes)]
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

    def __init__(self, command: str, folder: pathlib.Path, number: int, nodes: list[Node]) -> None:
        self.name = pathlib.Path(shlex.split(command)[-1]).name
        self.output, self.log = folder / f"copy{number}.json", folder / f"copy{number}.log"
        urls = ",".join(f"nats://{node.nats}" for node in nodes)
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
    """Change the tree until all programs have followed two rounds through the stream alone."""
    while True:
        before = [example.restarts() for example in examples]
        for _ in range(2):
            await tree.change()
            await compare(tree, examples)
        if before == [example.restarts() for example in examples]:
            return


async def main(grove: str, folder: pathlib.Path, ports: str, commands: list[str]) -> None:
    nodes = start_cluster(grove, folder, ports)
    tree = Tree(grove, nodes)
    examples: list[Example] = []
    try:
        async with asyncio.timeout(TIMEOUT):
            await joined(nodes)
            await tree.write("create", ROOT, "")
            for i in range(6):  # a snapshot has two pages
                await tree.write("create", f"{ROOT}/large{i}", "x" * 100_000)
            examples += [Example(command, folder, i, nodes) for i, command in enumerate(commands)]
            await compare_without_snapshot(tree, examples)
            for node in nodes:
                await tree.change()
                node.kill()
                await tree.change()
                node.start()
                await tree.change()
                await compare(tree, examples)
            await compare_without_snapshot(tree, examples)
        for example in examples:
            print(f"{example.name} has the tree after three kills, and started again {example.restarts()} times")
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


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3], sys.argv[4:]))
