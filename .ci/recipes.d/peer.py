"""Uses kazoo's recipes for sdk/recipes/peers_test.go: reads "VERB PATH [ARGUMENT]" in each line, and prints the answer."""

import sys
from typing import Any

from kazoo.client import KazooClient  # type: ignore[import-not-found]

held: dict[str, Any] = {}


def answer(zk: KazooClient, words: list[str]) -> str:
    match words:
        case ["add", path, times]:
            counter = zk.Counter(path)
            for _ in range(int(times)):
                counter += 1
        case ["count", path]:
            return str(zk.Counter(path).value)
        case ["put", path, data, priority]:
            zk.LockingQueue(path).put(data.encode(), int(priority))
        case ["take", path]:  # and keep the lease
            return str(zk.LockingQueue(path).get().decode())
        case ["consume", path]:
            queue = zk.LockingQueue(path)
            entry = queue.get()
            return str(entry.decode()) if queue.consume() else "lease lost"
        case ["join", path, name]:
            zk.Party(path, name).join()
        case ["members", path]:
            return " ".join(sorted(zk.Party(path)))
        case ["set", path]:
            zk.Barrier(path).create()
        case ["lift", path]:
            zk.Barrier(path).remove()
        case ["wait", path, seconds]:
            return "open" if zk.Barrier(path).wait(int(seconds)) else "closed"
        case ["pass", path, count]:
            barrier = zk.DoubleBarrier(path, int(count))
            barrier.enter()
            barrier.leave()
        case ["lock", path, kind]:
            held[path] = getattr(zk, kind)(path)
            return "held" if held[path].acquire(blocking=False) else "taken"
        case ["unlock", path]:
            held.pop(path).release()
        case _:
            raise ValueError(f"unknown command {words}")
    return "ok"


if __name__ == "__main__":
    client = KazooClient(sys.argv[1], command_retry={"max_tries": -1, "delay": 0.001})
    client.start()
    for line in sys.stdin:
        print(answer(client, line.split()), flush=True)
    client.stop()
