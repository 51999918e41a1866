"""An ensemble of Apache ZooKeeper and a cluster of Grove on loopback, as processes of their own."""

import os
import random
import signal
import socket
import subprocess
import time
from pathlib import Path

PATIENCE = 120  # seconds, for a busy machine
SUPER = "digest:super:lK75jTNcA+U9vtVEw5vB51mj/w4="  # super:secret
GIVEN_PORTS: set[int] = set()  # by free_ports; their servers may not listen yet


def free_ports(count: int) -> list[int]:
    """Ports that nobody uses, and that the system gives to no client while their server is down."""
    ports: list[int] = []
    while len(ports) < count:
        port = random.randrange(17000, 20000)  # see .ci/ports
        if port in GIVEN_PORTS:
            continue
        GIVEN_PORTS.add(port)
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            continue
        ports.append(port)
    return ports


def word(port: int, text: str) -> str:
    """The answer to a four-letter word, "" for none."""
    try:
        with socket.create_connection(("127.0.0.1", port), 1) as s:
            s.sendall(text.encode())
            answer = b""
            while more := s.recv(4096):
                answer += more
            return answer.decode()
    except OSError:
        return ""


class Servers:
    """Three processes that belong together."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.clients = free_ports(3)
        self.running: dict[int, subprocess.Popen[bytes]] = {}

    @property
    def hosts(self) -> str:
        return ",".join(f"127.0.0.1:{port}" for port in self.clients)

    def command(self, i: int) -> list[str]:
        raise NotImplementedError

    def start(self, i: int) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        with open(self.folder / f"{i}.log", "ab") as log:
            self.running[i] = subprocess.Popen(self.command(i), stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def mode(self, i: int) -> str:
        """What a server says that it is: leader, follower, or "" while it does not serve."""
        answer = word(self.clients[i], "srvr").splitlines()
        return next((line.removeprefix("Mode: ") for line in answer if line.startswith("Mode: ")), "")

    def leader(self) -> int:
        """The server that leads, when all that run serve."""
        end = time.monotonic() + PATIENCE
        while time.monotonic() < end:
            modes = {i: self.mode(i) for i in self.running}
            if all(modes.values()) and "leader" in modes.values():
                return next(i for i, mode in modes.items() if mode == "leader")
            time.sleep(0.05)
        raise TimeoutError(f"{self.folder.name}: no leader after {PATIENCE} s: {modes}")

    def end(self, i: int, how: signal.Signals = signal.SIGTERM) -> None:
        process = self.running.pop(i)
        process.send_signal(how)
        process.wait(PATIENCE)

    def close(self) -> None:
        for i in list(self.running):
            self.end(i, signal.SIGKILL)


class ZooKeeper(Servers):
    """An ensemble. Its class path is in CLASSPATH."""

    heap = "256m"

    def __init__(self, folder: Path, settings: str = "", options: tuple[str, ...] = ()) -> None:
        super().__init__(folder)
        self.options = options
        self.quorum, election = free_ports(3), free_ports(3)
        members = "".join(f"server.{i + 1}=127.0.0.1:{self.quorum[i]}:{election[i]}\n" for i in range(3))
        for i, port in enumerate(self.clients):
            data = folder / f"data{i}"
            data.mkdir(parents=True)
            (data / "myid").write_text(str(i + 1))
            (folder / f"{i}.cfg").write_text(
                f"tickTime=2000\ninitLimit=10\nsyncLimit=5\nmaxSessionTimeout={PATIENCE}000\ndataDir={data}\nclientPort={port}\nclientPortAddress=127.0.0.1\n"
                f"4lw.commands.whitelist=*\nextendedTypesEnabled=true\nadmin.enableServer=false\nforceSync=no\n{members}{settings}"
            )
            self.start(i)

    def command(self, i: int) -> list[str]:
        options = [f"-Xmx{self.heap}", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]
        program = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
        return ["java", *options, *self.options, program, str(self.folder / f"{i}.cfg")]


class Grove(Servers):
    """A cluster. The program is in GROVE."""

    def __init__(self, folder: Path, settings: dict[str, str] | None = None) -> None:
        super().__init__(folder)
        self.settings = settings or {}
        self.peers = free_ports(3)
        for i in range(3):
            self.start(i)

    def command(self, i: int) -> list[str]:
        members = ",".join(f"n{i}=127.0.0.1:{port}" for i, port in enumerate(self.peers))
        settings = {
            "node.id": f"n{i}", "data.dir": self.folder / f"data{i}", "cluster.members": members, "auth.super": SUPER,
            "listen.zookeeper": f"127.0.0.1:{self.clients[i]}", "listen.peer": f"127.0.0.1:{self.peers[i]}",
            "listen.admin": "", "listen.http": "", "nats.enabled": "false", "session.max_timeout": f"{PATIENCE}s",
            **self.settings,
        }
        return [os.environ["GROVE"], "serve", *(f"--{key}={value}" for key, value in settings.items())]

    def run(self, *args: str) -> subprocess.CompletedProcess[str]:
        """Runs a command as a superuser."""
        command = [os.environ["GROVE"], "--server", self.hosts, "--auth", "super:secret", "--timeout", f"{PATIENCE}s", *args]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def migrate(self, *args: str) -> str:
        """Runs a command of a migration, which must succeed."""
        done = self.run("migrate", *args)
        if done.returncode != 0:
            raise RuntimeError(f"grove migrate {' '.join(args)}: {done.stderr}")
        return done.stdout
