"""The team's clients, which run from the first stage to the last, and what they must see."""

import math
import re

from production_guides import guide, listings, renamed
from production_site import SHARED, Machine, wait

SERVERS = "10.0.0.1,10.0.0.2,10.0.0.3"
LOG = "/shop/config/log"

# Each call makes a new connection. A line has the result, the node and the time at which the call has ended.
WRITER = f"""for ((i = 1; ; i++)); do
  grove --user '' --token @pipeline.token create -p {LOG}/$i "write $i" >/dev/null && result=acknowledged || result=failed
  echo "$result $i $EPOCHREALTIME"
  sleep 0.5
done"""

CONSUMER = "echo $$ >~/consumer.pid; exec /srv/venv/bin/python worker.py"

# A holder reports its fencing token until the check asks it to release the lock.
CONTENDER = """while :; do
  grove lock /jobs/report -- sh -c 'echo "takes $GROVE_LOCK_TOKEN"
    until rm release 2>/dev/null; do echo "holds $GROVE_LOCK_TOKEN"; sleep 0.2; done' || { echo "failed $?"; sleep 1; }
done"""


def found(pattern: str, log: str) -> list[str]:
    return re.findall(pattern, (SHARED / log).read_text(errors="replace"), re.MULTILINE)


def acknowledged() -> dict[str, float]:
    """Returns the time of each acknowledged write, in order."""
    return {line.split()[0]: float(line.split()[1]) for line in found(r"^acknowledged (.*)\n", "writer.log")}


def await_writes() -> None:
    before = len(acknowledged())
    wait(lambda: len(acknowledged()) > before + 1, "the cluster acknowledges writes")


def failures() -> list[str]:
    return found(r"^failed .*", "writer.log") + found(r"^failed .*", "lock.log")


def tokens() -> list[str]:
    return found(r"^takes (\d+)\n", "lock.log")


def check_holders() -> None:
    newest = 0
    for line in found(r"^(?:takes|holds) \d+\n", "lock.log"):
        event, token = line.split()[0], int(line.split()[1])
        if event == "takes":
            assert token > newest, f"the fencing token {token} follows {newest}"
            newest = token
        assert token == newest, f"the lock has two holders, with the tokens {token} and {newest}"


class Clients:
    """A writer, two contenders for a lock, a durable consumer and `watch --into`, on a machine of their own."""

    def __init__(self, desk: Machine) -> None:
        self.desk, self.machine = desk, Machine(101)
        self.lost: set[str] = set()  # the writes that a guide has given up
        self.consumed, self.gaps, self.failures, self.holders = 0, 1, 0, 1  # at the last check; a first run reports a gap
        self.machine.install_package()
        self.create_accounts()
        self.start()

    def create_accounts(self) -> None:
        """Each guide has its own example of a team. Here they share a space, so their roles get different names."""
        self.desk.run("ADMIN=$PWD/grove-cluster/users/admin")
        for step in guide("team", "Create accounts, a space and roles"):
            self.desk.run(step.replace("localhost", SERVERS))
        accounts, = guide("config-from-git", "1. Create service accounts")
        subscriber, = guide("nats", "2. Create a service account")
        self.desk.run("admin=$GROVE_PROFILE GROVE_PROFILE=ann; echo ann:$(cat ann.password) >ann.login")
        self.desk.run(renamed(accounts, {"shop.reader": "shop.hosts"}))
        self.desk.run(renamed(subscriber, {"shop.reader": "shop.subscribers"}) + "GROVE_PROFILE=$admin")
        jobs, = guide("locks", "1. Create a service account")
        self.machine.run("ADMIN=$PWD/grove-cluster/users/admin; GROVE_PROFILE=$ADMIN/profile.yaml")
        self.machine.run(renamed(jobs, {"ann": "bob", "localhost:2281": SERVERS}))

    def start(self) -> None:
        worker, = listings("nats", "3. Write the subscriber", "python")
        servers = '", "tls://'.join(f"{address}:4222" for address in SERVERS.split(","))
        (SHARED / "worker.py").write_text(renamed(worker, {"localhost:4222": servers}))
        settings, = listings("config-from-git", "Run the watcher as a service", "ini")
        # The watcher reloads a service that this machine has and does not run.
        names = {"grove1,grove2,grove3": SERVERS, "nginx -t": "test -d /etc/shop", "nginx": "grove"}
        (SHARED / "watch-shop.env").write_text(renamed(settings, names))
        self.machine.run("sudo cp ca.pem host.token watch-shop.env /etc/grove/")
        self.machine.run("sudo systemctl enable --now grove-watch@shop")
        self.watcher = self.watcher_pid()
        self.consumer = self.machine.start(CONSUMER, "consumer.log")
        self.machine.start(WRITER, "writer.log")
        for _ in range(2):
            self.machine.start(CONTENDER, "lock.log")
        wait(tokens, "a client holds the lock")

    def install_ca(self) -> None:
        """Gives all clients the CA file of the moment. The guide says to restart a program that reads it only once."""
        self.machine.run("""cp $ADMIN/ca.pem ca.new; mv ca.new ca.pem; sudo install -m 644 ca.pem /etc/grove/
                            kill $(cat ~/consumer.pid)""")
        self.consumer.wait()
        self.consumer = self.machine.start(CONSUMER, "consumer.log")

    def watcher_pid(self) -> str:
        return self.machine.run("sudo systemctl show --value -p MainPID grove-watch@shop")

    def check(self, may_fail: bool, may_lose_after: float) -> None:
        """Checks what the clients have seen since the last check, and that they see new changes."""
        await_writes()
        writes = acknowledged()
        missing = writes.keys() - set(self.desk.run(f"grove ls {LOG}").split()) - self.lost
        early = sorted(node for node in missing if writes[node] < may_lose_after)
        assert not early, f"acknowledged writes are lost: {early}"
        self.lost |= missing
        self.check_consumer(list(writes))
        self.check_watcher(set(writes))
        self.check_lock(must_be_kept=may_lose_after == math.inf)
        failed = len(failures()) - self.failures
        assert may_fail or not failed, f"{failed} calls have failed"
        self.failures += failed
        print(f"{len(writes)} acknowledged writes so far, {len(self.lost)} of them lost; {failed} calls have failed")

    def check_consumer(self, writes: list[str]) -> None:
        def consumed() -> set[str]:
            assert self.consumer.poll() is None, "the consumer has exited"
            return set(found(rf"^\w+ {LOG}/(\d+) ", "consumer.log"))

        # The last write may be in a gap, for which the library calls on_gap instead of delivering the snapshot.
        wait(lambda: max(map(int, consumed()), default=0) >= int(writes[-1]), f"the consumer reaches {LOG}/{writes[-1]}")
        received = consumed()
        last = max(map(int, received))
        writes = [write for write in acknowledged() if int(write) <= last]  # a gap can cover writes since the caller's list
        skipped, gaps = set(writes[self.consumed:]) - received, len(found("^changes may be missing", "consumer.log"))
        assert not skipped or gaps > self.gaps, f"the consumer has missed {sorted(skipped)} without a gap"
        self.consumed, self.gaps = len(writes), gaps

    def check_watcher(self, writes: set[str]) -> None:
        copy = self.machine.root / "etc/shop/log"
        wait(lambda: {file.name for file in copy.glob("*")} & writes == writes - self.lost, "the watcher has all changes")
        assert self.watcher_pid() == self.watcher, "the watcher has restarted"

    def check_lock(self, must_be_kept: bool) -> None:
        holders = len(tokens())
        assert not must_be_kept or holders == self.holders, "a client has lost the lock"
        (SHARED / "release").touch()
        wait(lambda: len(tokens()) > holders and not (SHARED / "release").exists(), "the lock passes to the next client")
        check_holders()
        self.holders = len(tokens())
