"""An application on kazoo's recipes in the space /jobs.

A producer holds a lock, and is in a party with a worker. For each line of the input, it passes jobs through a queue to the
worker for some seconds. It then prints one line with the times, or fails if it has lost a connection, the lock or a job, or
can see the space /orders.
"""

import os
import sys
import time
from collections.abc import Callable

from kazoo.client import KazooClient  # type: ignore[import-not-found]
from kazoo.exceptions import NoAuthError  # type: ignore[import-not-found]

troubles: list[str] = []


def connect() -> KazooClient:
    client = KazooClient(sys.argv[1], timeout=10, auth_data=[("digest", "jobs:" + os.environ["PASSWORD"])])
    client.start(60)
    client.add_listener(troubles.append)
    return client


def check(what: str, holds: bool) -> None:
    if not holds:
        sys.exit("FAILED: " + what)


def refused(request: Callable[[str], object], path: str) -> None:
    try:
        request(path)
    except NoAuthError:
        return
    check(path + " is closed", False)


def main() -> None:
    producer, worker = connect(), connect()
    check("the producer gets the lock", producer.Lock("/jobs/held", "producer").acquire(timeout=60))
    producer.Party("/jobs/party", "producer").join()
    party = worker.Party("/jobs/party", "worker")
    party.join()
    source, sink = producer.LockingQueue("/jobs/queue"), worker.LockingQueue("/jobs/queue")
    done, jobs = worker.Counter("/jobs/done"), 0
    for phase in sys.stdin:
        times, end = [], time.monotonic() + int(sys.argv[2])
        while (start := time.monotonic()) < end:
            source.put(b"%d" % jobs)
            check("the worker gets the job", sink.get(60) == b"%d" % jobs and sink.consume())
            done += 1
            jobs += 1
            times.append((time.monotonic() - start) * 1000)
            time.sleep(0.01)
        check(f"the connections have lasted, but were {troubles}", not troubles)
        check("all jobs are counted", done.value == jobs)
        check("both are in the party", sorted(party) == ["producer", "worker"])
        check("the producer still has the lock", worker.Lock("/jobs/held").contenders() == ["producer"])
        refused(worker.get, "/orders/last")
        refused(worker.get_children, "/orders")
        refused(worker.create, "/orders/from-jobs")
        times.sort()
        median, p99 = times[len(times) // 2], times[len(times) * 99 // 100]
        print(f"kazoo, {phase.strip()}: {len(times)} jobs queued, taken and counted;", end=" ")
        print(f"median {median:.1f} ms, p99 {p99:.1f} ms", flush=True)
    producer.stop()
    worker.stop()


main()
