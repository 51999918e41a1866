"""The machines, their network and the store. The PID namespace of .ci/production ends all processes."""

import contextlib
import os
import signal
import subprocess
import time
import urllib.parse
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import ClassVar

from bucket_proxy import proxy
from production_guides import manual, renamed

HERE = Path(__file__).parent
SHARED = Path("shared")  # The operator's working directory. Every machine has it, in place of scp.
STORE = "10.0.0.9"
OPERATOR = 4768  # the user ID in the script boot

# Each script continues the shell of the script before it.
RESUME = 'set -a; [ ! -e ~/variables ] || . ~/variables; trap "export -p >~/variables" EXIT\n'


def wait(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.5)


def host(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


class Machine:
    """A container with systemd, at the address 10.0.0.NUMBER."""

    running: ClassVar[list["Machine"]] = []

    def __init__(self, number: int) -> None:
        self.address = f"10.0.0.{number}"
        self.name = f"m{number}-{len(list(Path('machines').glob('*')))}"
        Path("machines", self.name).mkdir(parents=True)
        with open(SHARED / "boot.log", "ab") as log:
            self.container = subprocess.Popen(["unshare", "--mount", HERE / "boot", self.name], stdout=log, stderr=log)
        wait(self.booted, f"{self.name} has booted")
        Machine.running.append(self)
        (self.root / "srv/match").write_text(renamed(manual.MATCH, {"1800": "10"}))  # Only commands that have ended print.
        # A new machine at an old address has the old MAC address, so that nobody waits for ARP.
        self.run(f"""sudo chmod 755 /srv/match; sudo ip link set host0 address 02:00:00:00:00:{number:02x} up
                     sudo ip address add {self.address}/24 dev host0""")

    def booted(self) -> bool:
        assert self.container.poll() is None, f"{self.name} does not boot"
        for child in Path(f"/proc/{self.container.pid}/task/{self.container.pid}/children").read_text().split():
            self.init, self.root = int(child), Path(f"/proc/{child}/root")
            if (self.root / "run/systemd/private").exists() and (self.root / "run/utmp").exists():
                return True
        return False

    def shell(self, script: str) -> list[str]:
        """Returns the command that runs a script as the operator."""
        return [
            "nsenter", "--all", f"--target={self.init}", "setpriv", "--reuid=ops", "--regid=ops", "--init-groups",
            "env", "-i", "-C", "/srv/shared", "HOME=/home/ops", "PATH=/usr/local/bin:/usr/bin:/bin:/home/ops/bin",
            "SOURCE=/srv/source", f"PAGE={self.name}", "OUT=/home/ops/out", "SCRIPT=/home/ops/script", "MATCH=/srv/match",
            "LANG=C.UTF-8", "bash", "-c", script,
        ]

    def run(self, script: str) -> str:
        """Runs a script by the rules of .ci/manual, and returns its output."""
        (self.root / "home/ops/script").write_text(RESUME + manual.PROLOGUE + script + "\n")
        command = self.shell('exec 3>&1; rm -f "$OUT"; exec >>"$OUT" 2>&1; . "$SCRIPT"')
        status = subprocess.run(["timeout", "200", *command], check=False).returncode
        output = (self.root / "home/ops/out").read_text(errors="replace")
        assert status == 0, f"status {status} on {self.name} of:\n{script}\nIt has printed:\n{output}"
        return output

    def succeeds(self, command: str) -> bool:
        """Tries a command. The log, which a failure prints, has its last output."""
        return self.run(f"{{ {command}; }} >tried.log 2>&1 && echo yes || echo no") == "yes\n"

    def start(self, script: str, log: str) -> subprocess.Popen[bytes]:
        """Runs a script in the background."""
        with open(SHARED / log, "ab") as output:
            return subprocess.Popen(self.shell(f". ~/variables\n{script}"), stdout=output, stderr=output)

    def install_package(self) -> None:
        self.run("sudo $SOURCE/.ci/production.d/install-package")

    def move_to(self, address: str) -> None:
        self.run(f"sudo ip address del {self.address}/24 dev host0; sudo ip address add {address}/24 dev host0")
        self.address = address

    def files_with(self, text: str) -> list[str]:
        """Returns the files that this machine has written, and that contain a text."""
        written = f"/proc/{self.container.pid}/cwd/machines/{self.name}/upper"
        return subprocess.check_output(["grep", "-rlF", text], cwd=written, text=True).splitlines()

    def cut_off(self, *peers: "Machine") -> None:
        """Drops all packets between this machine and the peers."""
        addresses = ", ".join(peer.address for peer in peers)
        self.run(f"""sudo nft 'table ip partition {{
            chain in {{ type filter hook input priority 0; ip saddr {{ {addresses} }} drop; }};
            chain out {{ type filter hook postrouting priority 0; ip daddr {{ {addresses} }} drop; }}; }}'""")

    def reconnect(self) -> None:
        self.run("sudo nft delete table ip partition")

    def destroy(self) -> None:
        """Ends the machine and its disk. Its peers get no packet that tells them."""
        self.run("sudo ip link set host0 down")
        os.kill(self.init, signal.SIGKILL)
        self.container.wait()
        Machine.running.remove(self)


def outside_prefix(method: str, path: str) -> str:
    """Is the policy of an access key that may list and use only backups/shop/*."""
    url = urllib.parse.urlsplit(path)
    key = urllib.parse.unquote(url.path).removeprefix("/backups").removeprefix("/")
    if method == "GET" and not key:
        key = dict(urllib.parse.parse_qsl(url.query)).get("prefix", "")
    return "" if key.startswith("shop/") else "refuse"


@contextlib.contextmanager
def site() -> Iterator[None]:
    """Makes the network, and serves the bucket at port 8333 of STORE. After a failure, it prints the logs."""
    SHARED.mkdir()
    os.chown(SHARED, OPERATOR, OPERATOR)
    host(f"""mount -t tmpfs none /run; ip link set lo up
             ip link add site address 02:00:00:00:00:09 up type bridge; ip address add {STORE}/24 dev site""")
    subprocess.Popen([HERE.parent / "buckets.d/store", "store"])
    with proxy(outside_prefix) as endpoint:
        host(f"""echo 1 >/proc/sys/net/ipv4/conf/site/route_localnet
                 nft 'table ip store {{ chain in {{ type nat hook prerouting priority -100;
                      ip daddr {STORE} tcp dport 8333 dnat to {endpoint.removeprefix("http://")}; }}; }}'""")
        wait(Path("store/ready").exists, "the store is ready")
        try:
            yield
        except Exception:
            for machine in Machine.running:
                print(f"==> {machine.name} <==\n" + machine.run("sudo journalctl --no-hostname -u 'grove*' -n 30 || true"))
            host(f"tail -n 20 {SHARED}/*.log || true")
            raise
