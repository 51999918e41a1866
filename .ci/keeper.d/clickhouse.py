"""The checks of .ci/keeper: clickhouse.py GROVE FOLDER PORT...

Embedded ClickHouse cannot exchange parts between replicas. So KeeperMap carries the data, and a replicated table is only
created and dropped.
"""

import importlib
import os
import re
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable
from pathlib import Path

GROVE, FOLDER, PORTS = sys.argv[1], Path(sys.argv[2]), sys.argv[3:]
CLIENTS, PEERS, ADMINS = ([f"127.0.0.1:{port}" for port in PORTS[i : i + 3]] for i in (0, 3, 6))
PATIENCE = 120  # seconds, only against a hang
FLAGS = 15  # that ClickHouse 26.9 knows
ROOT = "/chroot"


def await_true(what: str, done: Callable[[], bool]) -> None:
    """Waits until done returns true."""
    end = time.monotonic() + PATIENCE
    while not done():
        assert time.monotonic() < end, f"waited in vain until {what}"
        time.sleep(0.1)


def expect(what: str, got: object, want: object) -> None:
    """Fails unless a value is the wanted one."""
    assert got == want, f"{what}: got {got!r}, want {want!r}"


def grove(*args: str) -> str:
    """Runs a command of Grove, which is a client of ZooKeeper's protocol, and returns its output."""
    command = [GROVE, "--server", ",".join(CLIENTS), "--retry", "--timeout", f"{PATIENCE}s", *args]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def audited(operation: str) -> int:
    """Returns how often the audit logs have an operation."""
    return sum(log.read_text().count(f'"operation":"{operation}"') for log in FOLDER.glob("*.audit"))


class Cluster:
    """Three members."""

    def __init__(self) -> None:
        self.members: dict[int, subprocess.Popen[bytes]] = {}

    def start(self, *which: int) -> None:
        """Starts members, and waits until they serve."""
        for i in which:
            flags = {
                "node.id": f"n{i}",
                "cluster.members": ",".join(f"n{j}={peer}" for j, peer in enumerate(PEERS)),
                "data.dir": str(FOLDER / f"n{i}"),
                "listen.zookeeper": CLIENTS[i],
                "listen.peer": PEERS[i],
                "listen.admin": ADMINS[i],
                "log.audit": str(FOLDER / f"n{i}.audit"),
                "listen.http": "off",
                "nats.enabled": "false",
            }
            with open(FOLDER / f"n{i}.log", "ab") as log:
                command = [GROVE, "serve", *(f"--{key}={value}" for key, value in flags.items())]
                self.members[i] = subprocess.Popen(command, stdout=log, stderr=log)
        await_true("the members serve", lambda: all(self.serves(i) for i in which))

    def serves(self, i: int) -> bool:
        """Reports whether a member is ready."""
        assert self.members[i].poll() is None, f"member n{i} has ended"
        return subprocess.run([GROVE, "ready", "--admin", ADMINS[i]], check=False, capture_output=True).returncode == 0

    def kill(self, *which: int) -> None:
        """Kills members."""
        for i in which:
            member = self.members.pop(i)
            member.kill()
            member.wait()


class ClickHouse:
    """Embedded ClickHouse, below a chroot."""

    def __init__(self) -> None:
        self.log = FOLDER / "clickhouse.log"
        nodes = "".join(f"<node><host>127.0.0.1</host><port>{port}</port></node>" for port in PORTS[:3])
        (FOLDER / "clickhouse.xml").write_text(f"""<clickhouse>
            <zookeeper>{nodes}<root>{ROOT}</root><operation_timeout_ms>30000</operation_timeout_ms></zookeeper>
            <logger><level>debug</level><log>{self.log}</log><async>false</async></logger>
            <background_schedule_pool_size>16</background_schedule_pool_size>
            <keeper_map_path_prefix>/maps</keeper_map_path_prefix>
        </clickhouse>""")
        chdb = importlib.import_module("chdb.session")
        self.session = chdb.Session(f"{FOLDER}/clickhouse?config-file={FOLDER}/clickhouse.xml")
        self.sql("CREATE DATABASE d ENGINE = Atomic")

    def sql(self, query: str) -> str:
        """Returns the result of a query."""
        return str(self.session.query(query, "TSV")).strip()

    def insist(self, query: str) -> str:
        """Repeats a query while it fails because the connection is lost."""
        end = time.monotonic() + PATIENCE
        while True:
            try:
                return self.sql(query)
            except RuntimeError as error:
                lost = "Connection loss|Session expired|Operation timeout|All connection tries failed"
                if not re.search(lost, str(error)) or time.monotonic() > end:
                    raise
                time.sleep(0.2)

    def refuses(self, query: str, words: str) -> None:
        """Expects a query to fail with some words."""
        try:
            self.sql(query)
        except RuntimeError as error:
            assert words in str(error), f"{query}: {error}"
        else:
            raise AssertionError(f"accepted: {query}")

    def requests(self) -> int:
        """Returns how many requests ClickHouse has sent."""
        return int(self.sql("SELECT sum(value) FROM system.events WHERE event = 'ZooKeeperTransactions'"))

    def flags(self) -> list[str]:
        """Returns 'enabled' or 'disabled' for each feature flag of each connection so far."""
        return re.findall(r"Keeper feature flag \w+: (\w+)", self.log.read_text(errors="replace"))

    def create_map(self, name: str, keys: int) -> None:
        """Creates a KeeperMap in which each key has itself as its value."""
        self.sql(f"CREATE TABLE d.{name} (k UInt64, v UInt64) ENGINE = KeeperMap('/{name}') PRIMARY KEY k")
        for first in range(0, keys, 4000):  # an insert is one write
            self.sql(f"INSERT INTO d.{name} SELECT number, number FROM numbers({first}, {min(4000, keys - first)})")


def check_scan(db: ClickHouse) -> None:
    """A scan takes few requests, although its multiRead is longer than any write may be."""
    db.create_map("wide", 40_000)
    before = db.requests()
    expect("the scan", db.sql("SELECT count(), max(v) FROM d.wide SETTINGS max_threads = 1"), "40000\t39999")
    requests = db.requests() - before
    assert requests < 100, f"a scan of 40,000 keys takes {requests} requests"
    expect("present and missing keys", db.sql("SELECT sum(v) FROM d.wide WHERE k IN (3, 50000, 4, 60000)"), "7")
    too_long = "INSERT INTO d.wide SELECT number, 0 FROM numbers(40000, 40000)"
    db.refuses(too_long, "Bad arguments. (KEEPER_EXCEPTION)")
    db.create_map("brief", 1200)  # too many for one removeRecursive
    db.sql("DROP TABLE d.brief SYNC")
    expect("the maps after the drop", grove("ls", f"{ROOT}/maps"), "wide")
    print(f"ok: a scan of 40,000 keys takes {requests} requests")


def check_replicated_table(db: ClickHouse) -> None:
    """A table is dropped with recursive removals, which a rule judges."""
    before = audited("deleteTree")
    for name in "ab":
        db.sql(f"CREATE TABLE d.{name} (k UInt64) ENGINE = ReplicatedMergeTree('/tables/t', '{name}') ORDER BY k")
    expect("the replicas", grove("ls", f"{ROOT}/tables/t/replicas").split(), ["a", "b"])
    for name in "ab":
        db.sql(f"DROP TABLE d.{name} SYNC")
    expect("the tables after the drop", grove("ls", f"{ROOT}/tables"), "")
    await_true("the audit log has a recursive removal", lambda: audited("deleteTree") > before)
    assert audited("createIfNotExists") > 0, "ClickHouse has not used createIfNotExists"
    print("ok: two replicas are created and dropped")


def check_rule(db: ClickHouse) -> None:
    """A rule judges all of ClickHouse's writes from now on, and refuses one."""
    rule = f'{{"paths": ["{ROOT}/**"], "cel": "!path.endsWith(\'/forbidden\')"}}'
    grove("create", "-p", "/grove/validators/names", rule)
    db.refuses("CREATE TABLE d.no (k UInt64) ENGINE = ReplicatedMergeTree('/forbidden/t', 'a') ORDER BY k", "Bad arguments")
    assert "forbidden" not in grove("ls", ROOT).split(), "the refused node exists"
    print("ok: a rule refuses a parent that ClickHouse creates")


def check_quota(db: ClickHouse) -> None:
    """A full quota refuses ClickHouse's writes. ClickHouse would crash on ZooKeeper's code for that."""
    db.create_map("tight", 0)
    grove("quota", "set", f"{ROOT}/maps/tight", "--nodes", "20")
    insert = "INSERT INTO d.tight SELECT number, number FROM numbers(50)"
    db.refuses(insert, "Bad arguments")
    expect("the rows beyond the quota", db.sql("SELECT count() FROM d.tight"), "0")
    grove("quota", "set", f"{ROOT}/maps/tight", "--nodes", "100")
    db.sql(insert)
    expect("the rows within the quota", db.sql("SELECT count() FROM d.tight"), "50")
    print("ok: a full quota refuses an insert")


def check_kills(db: ClickHouse, cluster: Cluster) -> None:
    """While each member is killed, no acknowledged insert is lost, and no scan sees a part of one."""
    db.create_map("live", 0)
    batches, failures = 0, []
    stop = threading.Event()

    def write() -> None:
        nonlocal batches
        try:
            while not stop.wait(0.05):
                db.insist(f"INSERT INTO d.live SELECT number % 500, {batches} FROM numbers({batches * 50}, 50)")
                batches += 1
                rows = db.insist("SELECT v, count() FROM d.live GROUP BY v ORDER BY v")
                expect("the batches", rows, "\n".join(f"{i}\t50" for i in range(max(batches - 10, 0), batches)))
        except (AssertionError, RuntimeError) as error:
            failures.append(error)

    def await_progress() -> None:
        goal = batches + 3
        await_true("ClickHouse writes", lambda: bool(failures) or batches >= goal)
        if failures:
            raise failures[0]

    connections = len(db.flags()) // FLAGS
    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    for i in range(3):
        await_progress()
        cluster.kill(i)
        await_progress()
        cluster.start(i)
    await_progress()
    stop.set()
    writer.join()
    expect("the failures", failures, [])
    assert len(db.flags()) // FLAGS > connections, "ClickHouse has never lost its connection"
    print(f"ok: {batches} inserts and scans while each member was killed")


def main(cluster: Cluster) -> None:
    """Runs all checks."""
    cluster.start(0, 1, 2)
    grove("create", ROOT)
    await_true("the cluster has its feature level", lambda: grove("get", "/keeper/api_version") == "3")
    db = ClickHouse()
    check_scan(db)
    check_replicated_table(db)
    check_rule(db)
    check_replicated_table(db)
    check_quota(db)
    check_kills(db, cluster)
    assert len(db.flags()) >= FLAGS and set(db.flags()) == {"enabled"}, f"the feature flags are {db.flags()}"
    assert "keeper" not in grove("ls", "/").split(), "/keeper is among the children of /"
    print("ok: ClickHouse", db.sql("SELECT version()"), "has found all feature flags on each connection")


running = Cluster()
status = 1
try:
    main(running)
    status = 0
finally:
    if status != 0:
        traceback.print_exc()
    running.kill(*running.members)
    os._exit(status)  # ClickHouse would wait for the members
