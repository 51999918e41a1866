"""Checks the view of the NATS consumers."""

import json
import socket

from grove_api import Api, wait
from page import Page


def ask_nats(api: Api, subject: str, body: str = "", login: dict[str, str] | None = None) -> str:
    """Sends one request to the embedded NATS server, and returns the body of the reply."""
    port = int(api.told("nats").rpartition(":")[2])
    with socket.create_connection(("127.0.0.1", port), timeout=60) as conn, conn.makefile(encoding="utf8") as lines:
        options = json.dumps({"verbose": False, **(login or {})})
        request = f"CONNECT {options}\r\nSUB _INBOX.a 1\r\nPUB {subject} _INBOX.a {len(body)}\r\n{body}\r\n"
        conn.sendall(request.encode())
        for line in lines:
            if line.startswith("MSG"):
                return lines.readline()
    raise AssertionError(f"NATS does not answer {subject}")


def shows_lag(page: Page, api: Api) -> None:
    """The lag of a consumer grows with the changes, and the view follows."""
    page.click("NATS", "nav")
    page.sees("main", "There are none")
    api.create("/orders", login="")
    config = {"durable_name": "billing", "ack_policy": "explicit", "filter_subject": "grove.created.orders.*"}
    request = json.dumps({"stream_name": "GROVE", "config": config})
    subject = "$JS.API.CONSUMER.DURABLE.CREATE.GROVE.billing"
    wait(lambda: "error" not in ask_nats(api, subject, request), "the consumer exists")
    page.sees(".consumers", "billing")
    page.sees(".consumers .badge", "up to date")
    for name in "abc":
        api.create(f"/orders/{name}", login="")
    page.sees(".consumers .badge", "3 messages")
    page.picture("consumers")
    api.send("DELETE", "node?path=/orders&recursive=true")


def shows_subscription(page: Page, api: Api) -> None:
    """A subscription shows the change that its program has not acknowledged."""
    page.click("NATS", "nav")
    request = {"name": "packer", "paths": ["/parcels"]}
    gap = json.loads(ask_nats(api, "grove-service.next", json.dumps(request)))
    api.create("/parcels", login="")
    ask_nats(api, "grove-service.next", json.dumps(request | {"ack": gap["ack"], "wait_ms": 20000}))
    page.sees(".consumers", "packer")
    page.sees(".consumers", "/parcels, delivered 1 time")
    api.send("DELETE", "node?path=/parcels")


CHECKS = (shows_lag, shows_subscription)
