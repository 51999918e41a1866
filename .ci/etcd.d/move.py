"""A client of etcd's JSON gateway for the judge move.

move.py PKI ADDRESS fill COUNT   puts so many keys, a hundred in each revision
move.py PKI ADDRESS write FILE   puts one key after the other until the file exists, and then looks for them all
"""

import base64
import http.client
import json
import os
import ssl
import sys
import time
from typing import Any


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Store:
    """Sends requests over one connection, and opens another after a failure."""

    def __init__(self, pki: str, address: str) -> None:
        context = ssl.create_default_context(cafile=f"{pki}/ca.pem")
        context.load_cert_chain(f"{pki}/nameless.pem", f"{pki}/nameless.key")
        self.connection = http.client.HTTPSConnection(address, context=context, timeout=120)
        self.headers: dict[str, str] = {}

    def call(self, path: str, **request: Any) -> Any:
        try:
            self.connection.request("POST", f"/v3/{path}", json.dumps(request), self.headers)
            response = self.connection.getresponse()
            reply = json.load(response)
        except (OSError, http.client.HTTPException) as error:
            self.connection.close()
            raise ConnectionError(error) from error
        if response.status == http.client.UNAUTHORIZED:
            raise PermissionError(reply)
        if response.status != http.client.OK:
            raise ConnectionError(reply)
        return reply

    def log_in(self) -> None:
        self.headers = {}
        self.headers = {"Authorization": self.call("auth/authenticate", name="patroni", password="pass")["token"]}

    def put(self, key: str) -> None:
        """Repeats a put until it is acknowledged."""
        deadline = time.monotonic() + 120
        while True:
            try:
                if not self.headers:
                    self.log_in()
                self.call("kv/put", key=encoded(key))
                return
            except (ConnectionError, PermissionError) as error:
                if time.monotonic() > deadline:
                    raise
                if isinstance(error, PermissionError):
                    self.headers = {}
                time.sleep(0.02)


def fill(store: Store, count: int) -> None:
    value = encoded("v" * 200)
    for first in range(0, count, 100):
        puts = [{"request_put": {"key": encoded(f"/fill/{i:06}"), "value": value}} for i in range(first, first + 100)]
        store.call("kv/txn", success=puts)


def write(store: Store, stop: str) -> None:
    prefix, written, longest = "/service/steady/", 0, 0.0
    while not os.path.exists(stop):
        began = time.monotonic()
        store.put(f"{prefix}{written}")
        written, longest = written + 1, max(longest, time.monotonic() - began)
        time.sleep(0.05)
    found = int(store.call("kv/range", key=encoded(prefix), range_end=encoded(prefix[:-1] + "0"), count_only=True)["count"])
    print(f"{written} writes were acknowledged, and {found} are there; the longest took {longest:.2f} s")
    sys.exit(found != written)


if __name__ == "__main__":
    if sys.argv[3] == "fill":
        fill(Store(sys.argv[1], sys.argv[2]), int(sys.argv[4]))
    else:
        write(Store(sys.argv[1], sys.argv[2]), sys.argv[4])
