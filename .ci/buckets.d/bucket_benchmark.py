"""Kills three members and `backup follow` during writes, and restores the cluster from the bucket."""

import os
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from bucket_site import connect, follow, grove, kill, serve, start_store

NUMBERS = 1, 2, 3
MEMBERS = ",".join(f"n{n}=127.0.0.1:288{n}" for n in NUMBERS)
BATCH = 1000


def main(nodes: int) -> None:
    assert nodes > 0 and nodes % BATCH == 0, f"the number of nodes must be a positive multiple of {BATCH}"
    start_store()
    members = [serve(n, f"old{n}", f"--node.id n{n} --cluster.members {MEMBERS}") for n in NUMBERS]
    client = connect(1)

    def fill(parent: int) -> None:
        client.create(f"/{parent}")
        batch = client.transaction()
        for child in range(BATCH):
            batch.create(f"/{parent}/{child}", os.urandom(100))
        assert all(isinstance(result, str) for result in batch.commit())

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(fill, range(nodes // BATCH)))
    print(f"created {nodes} nodes of 100 random bytes")
    client.create("/counter")
    follower = follow("s3://backups/site")
    acknowledged = [time.monotonic()]  # by version of /counter
    end = acknowledged[0] + random.uniform(12, 17)  # longer than the allowed loss, and at any point between two uploads
    while time.monotonic() < end:
        client.set("/counter", b"")
        acknowledged.append(time.monotonic())
    disaster = time.monotonic()
    kill(follower, *members)
    client.stop()

    def restore(n: int) -> None:
        grove(f"backup restore s3://backups/site --data new{n} --node n{n} --members {MEMBERS}")
        serve(n, f"new{n}", f"--node.id n{n} --cluster.members {MEMBERS}")

    with ThreadPoolExecutor(len(NUMBERS)) as pool:
        list(pool.map(restore, NUMBERS))
    client = connect(1)
    client.create("/serving")
    outage = time.monotonic() - disaster
    version, writes = client.exists("/counter").version, len(acknowledged) - 1
    lost = disaster - acknowledged[version]
    print(f"first write after {outage:.1f} s; lost the last {lost:.1f} s ({writes - version} of {writes} writes)")
    assert sum(client.exists(f"/{parent}").numChildren for parent in range(nodes // BATCH)) == nodes
    assert outage <= 60 and lost <= 10, "the aim is to serve within 60 s and to lose at most 10 s"


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 1_000_000)
