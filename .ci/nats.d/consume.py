"""Reads all changes of a cluster with a durable consumer, while the node that it is connected to and the leader are killed.

consume.py GROVE FOLDER PORTS: the server's program, a folder for data and logs, and nine free ports
"""

import asyncio
import pathlib
import socket
import subprocess
import sys
import time

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]
from nats.js.api import ConsumerConfig  # type: ignore[import-not-found,import-untyped,unused-ignore]

CHANGES = 90
PATIENCE = 90.0  # seconds, for everything


class Node:
    """One server, whose addresses stay the same when it is started again."""

    def __init__(self, grove: str, folder: pathlib.Path, number: int, members: str, ports: list[int]) -> None:
        self.clients, self.nats, name = f"127.0.0.1:{ports[1]}", f"127.0.0.1:{ports[2]}", f"n{number}"
        self.log = folder / f"{name}.log"
        self.command = [
            grove, "serve", "--node.id", name, "--data.dir", str(folder / name), "--cluster.members", members,
            "--listen.peer", f"127.0.0.1:{ports[0]}", "--listen.zookeeper", self.clients, "--listen.admin", "127.0.0.1:0",
            "--nats.listen", self.nats,
        ]  # fmt: skip
        self.start()

    def start(self) -> None:
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def mode(self) -> str:
        """What the server says of itself; empty while it does not serve."""
        try:
            with socket.create_connection(tuple(self.clients.split(":")), timeout=2) as connection:  # type: ignore[arg-type]
                connection.sendall(b"srvr")
                _, _, mode = connection.recv(4096).decode().partition("Mode: ")
                return mode.split("\n")[0]
        except OSError:
            return ""


async def write(grove: str, nodes: list[Node]) -> None:
    """Create the nodes /events/0, /events/1 and so on, each until it is there."""
    servers = ",".join(node.clients for node in nodes)
    for path in ["/events"] + [f"/events/{i}" for i in range(CHANGES)]:
        while True:
            command = await asyncio.create_subprocess_exec(
                grove, "--server", servers, "create", path, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
            )
            _, errors = await command.communicate()
            if command.returncode == 0 or b"exists" in errors:
                break
            await asyncio.sleep(0.1)


async def ignore(_: Exception) -> None:
    """Lost connections are what this is about."""


async def joined(nodes: list[Node]) -> None:
    """Wait until the servers have one stream together; until then each has its own consumers."""
    while True:
        try:
            connection = await nats.connect(f"nats://{nodes[0].nats}", error_cb=ignore, allow_reconnect=False)
            try:
                if (await connection.jetstream().stream_info("GROVE")).config.num_replicas == len(nodes):
                    return
            finally:
                await connection.close()
        except (OSError, TimeoutError, nats.errors.Error):
            pass
        await asyncio.sleep(0.2)


async def consume(nodes: list[Node]) -> None:
    """Check that every change comes, in order, and kill two nodes meanwhile."""
    servers = [f"nats://{node.nats}" for node in nodes]
    connection = await nats.connect(servers, error_cb=ignore, max_reconnect_attempts=-1, reconnect_time_wait=0.1)
    config = ConsumerConfig(max_ack_pending=1, ack_wait=3)
    while True:
        try:
            subject = "grove.created.events.*"
            consumer = await connection.jetstream().pull_subscribe(subject, durable="python", stream="GROVE", config=config)
            break
        except (TimeoutError, nats.errors.Error):  # the servers have not joined yet
            await asyncio.sleep(0.2)
    seen: list[str] = []
    repeats = 0
    ids: set[str] = set()
    last = time.monotonic()
    longest = 0.0
    killed: Node | None = None
    while len(seen) < CHANGES:
        if len(seen) == CHANGES // 3 and killed is None:
            url = connection.connected_url
            killed = next(node for node in nodes if url is not None and node.nats == url.netloc)
            killed.kill()
            print(f"after {len(seen)} changes: killed the node that the consumer is connected to")
        if len(seen) == 2 * CHANGES // 3 and killed is not None and killed.process.poll() is not None:
            killed.start()
            while sorted(node.mode() for node in nodes) != ["follower", "follower", "leader"]:
                await asyncio.sleep(0.1)
            killed = next(node for node in nodes if node.mode() == "leader")
            killed.kill()
            print(f"after {len(seen)} changes: killed the leader")
            killed.start()
        try:
            (message,) = await consumer.fetch(1, timeout=1)
        except (TimeoutError, nats.errors.Error):
            await asyncio.sleep(0.05)  # without a connection fetch fails at once, and never lets the client reconnect
            continue
        longest, last = max(longest, time.monotonic() - last), time.monotonic()
        change = (message.headers or {})["Nats-Msg-Id"]
        if change in ids:
            repeats += 1
        else:
            ids.add(change)
            seen.append(message.subject)
        try:
            await message.ack_sync(timeout=2)
        except (TimeoutError, nats.errors.Error):
            pass  # if the acknowledgement was lost, the message comes again
    await connection.close()
    want = [f"grove.created.events.{i}" for i in range(CHANGES)]
    if seen != want:
        wrong = next(i for i in range(CHANGES) if seen[i] != want[i])
        sys.exit(f"change {wrong} is {seen[wrong]}")
    print(f"{CHANGES} changes in order, {repeats} again, at most {longest:.1f} s without one")


def start_cluster(grove: str, folder: pathlib.Path, free_ports: str) -> list[Node]:
    """Start three members on nine ports, which are separated by blanks."""
    ports = [int(port) for port in free_ports.split()]
    members = ",".join(f"n{i + 1}=127.0.0.1:{ports[3 * i]}" for i in range(3))
    return [Node(grove, folder, i + 1, members, ports[3 * i : 3 * i + 3]) for i in range(3)]


async def main(grove: str, folder: pathlib.Path, ports: str) -> None:
    nodes = start_cluster(grove, folder, ports)
    try:
        async with asyncio.timeout(PATIENCE):
            await joined(nodes)
            await asyncio.gather(write(grove, nodes), consume(nodes))
    finally:
        for node in nodes:
            node.process.terminate()
        for node in nodes:
            node.process.wait()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3]))
