"""Checks the view Keys, on a server with etcd's port."""

import base64
import json
import urllib.request
from typing import Any

from grove_api import PATIENCE, Api, acl, wait
from page import Keys, Page

MARKUP = "<img src=x onerror=alert(1)>"


def etcd(api: Api, route: str, body: dict[str, object]) -> Any:
    """Sends a request of etcd's API."""
    address = api.told("etcd").removeprefix("http://")
    with urllib.request.urlopen(f"http://{address}/v3/{route}", data=json.dumps(body).encode(), timeout=PATIENCE) as answer:
        return json.load(answer)


def put(api: Api, key: bytes, value: bytes, lease: int = 0) -> None:
    encoded = {"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode()}
    etcd(api, "kv/put", {**encoded, "lease": str(lease)})


def fill(api: Api) -> None:
    def serves() -> bool:
        try:
            return bool(etcd(api, "kv/range", {"key": "AA=="}))
        except OSError:
            return False

    wait(serves, "etcd's port serves")
    etcd(api, "lease/grant", {"ID": str(0x7FEDCBA987654321), "TTL": 3600})
    put(api, b"/db/leader", b"one")
    put(api, b"/db/leader", b"two", 0x7FEDCBA987654321)
    put(api, b"/db//50%/\xff\x00", b"\xfe" * 2048)
    put(api, MARKUP.encode(), MARKUP.encode())
    put(api, b"/db/secret", b"hidden")
    api.send("PUT", "acl", {"path": "/etcd/db/secret", "acl": acl("r ip:192.0.2.1")})
    for i in range(120):
        put(api, f"many/{i:03}".encode(), b"")


def lists_keys(page: Page, api: Api) -> None:
    """The keys have their own names, revisions and leases, and stay text."""
    page.load(api.url)
    page.has_tabs("Keys", "Leases")  # NATS is off
    page.type("body", "4")
    page.sees(".progress", "100 keys at revision 126. The filter and the order cover only these keys.")
    page.sees("tbody tr:nth-child(1)", r"/db//50%/\xff\x00")
    page.sees("tbody tr:nth-child(1)", r"\xfe\xfe … 2.0 KiB")
    page.sees("tbody tr:nth-child(2)", "/db/leader\ttwo\t2\t2\t3\t7fedcba987654321")
    page.sees("tbody tr:nth-child(3)", f"{MARKUP}\t{MARKUP}")
    assert page.count("main img") == 0 and "secret" not in page.text("table")
    page.picture("keys")
    page.click("More keys")
    page.sees(".progress", "123 keys")
    page.click("key", "thead")
    page.click("key", "thead")
    page.sees("tbody tr", "many/119")
    page.click("many/070")
    page.sees(".heading", "070")
    page.browser.back()
    page.sees(".progress", "123 keys")
    assert page.run("return document.querySelector('.list').scrollTop") > 0


def finds_by_prefix(page: Page, _: Api) -> None:
    """A prefix can have any bytes, a key leads to its node, and a login shows more."""
    page.type("[name=prefix]", "/db/\\", Keys.ENTER)
    page.sees(".progress", "write a backslash as")
    page.replace("[name=prefix]", r"/db//50%/\xff")
    page.click("List", "form")
    page.sees(".progress", "1 key at")
    page.press("tbody a")
    page.sees(".heading h1", "/etcd/db/%/50%25/%FF%00")
    page.click("Keys", "nav")
    page.replace("[name=prefix]", "/db/", Keys.ENTER)
    page.sees(".progress", "2 keys at")
    page.press("#login")
    page.log_in("super", "admin")
    page.sees("table", "/db/secret\thidden")
    page.sees("table", "7fedcba987654321 of 3,600 s")


def writes_keys(page: Page, api: Api) -> None:
    """A new key replaces none, and a delete takes one key at the revision that it has shown."""
    page.replace("[name=prefix]", "/app", Keys.ENTER)
    page.sees(".progress", "0 keys")
    put(api, b"/app/color", "红".encode() * 40)
    page.click("New key")
    page.append("dialog [name=key]", "/color")
    page.type("dialog [name=value]", "top")
    page.click("Create", "dialog")
    page.sees("dialog .error", "the key /app/color exists")
    put(api, b"/same", b"top")
    page.replace("dialog [name=key]", "/same")
    page.click("Create", "dialog")
    page.sees("dialog .error", "the key /same exists")
    page.replace("dialog [name=key]", "/app")
    page.finish("Create")
    page.sees("table", "/app\ttop")
    page.sees("table", "红 … 120 B")
    page.click("Delete", "table")
    page.sees("dialog .result", "top")
    put(api, b"/app", b"theirs")
    page.click("Delete key", "dialog")
    page.sees("dialog .error", "Not done: another client has made a change")
    page.sees("dialog .result", "theirs")
    page.picture("delete-key")
    page.finish("Delete key")
    page.sees(".progress", "1 key at")

    for key, ticks in ((r"C:\temp\new", False), (r"C:\xff", True)):
        page.click("New key")
        page.replace("dialog [name=key]", key)
        if ticks:
            page.press("dialog [name=escapes]")
        page.finish("Create")
    typed = etcd(api, "kv/range", {"key": base64.b64encode(b"C:").decode(), "range_end": base64.b64encode(b"C;").decode()})
    assert [base64.b64decode(one["key"]) for one in typed["kvs"]] == [rb"C:\temp\new", b"C:\xff"]

    put(api, b"/app", b"again")
    page.open("/etcd/app")
    page.click("New child")
    page.append("dialog [name=key]", "50%")
    page.finish("Create")
    page.sees(".heading h1", "/etcd/app/50%25")
    page.open("/etcd/app")
    page.click("Delete")
    page.sees("dialog .warning", "Clients of etcd lose 3 keys")
    page.click("Delete only this key", "dialog")
    page.finish("Delete key")
    start, end = (base64.b64encode(key).decode() for key in (b"/app", b"/apq"))
    left = etcd(api, "kv/range", {"key": start, "range_end": end})
    assert [base64.b64decode(one["key"]) for one in left["kvs"]] == [b"/app/50%", b"/app/color"]


def warns_of_clients(page: Page, api: Api) -> None:
    """The delete of etcd's root or of a lock's key says who relies on it. A copy goes over a key with keys below it."""
    put(api, b"/jobs/7fedcba987654321", b"", 0x7FEDCBA987654321)
    page.open("/etcd")
    page.click("Delete")
    page.sees("dialog .result", "This node holds etcd's keys")
    page.sees("dialog .result", "/jobs/7fedcba987654321 belongs to a lock")
    page.sees(".preview li", "/etcd/db/leader ephemeral")
    page.picture("delete-etcd")
    page.finish("Cancel")
    page.click("Keys", "nav")
    page.replace("[name=prefix]", "/jobs", Keys.ENTER)
    page.sees(".progress", "1 key at")
    page.size(390, 800)
    page.picture("phone-keys")
    page.size(1300, 850)
    page.click("Delete", "table")
    page.sees("dialog .warning", "belongs to a lock")
    page.finish("Cancel")

    for key, value in {b"/stg/db": b"new", b"/prd": b"top", b"/prd/db": b"old"}.items():
        put(api, key, value)
    page.open("/etcd/stg")
    page.click("Copy")
    page.click("Overwrite nodes that exist", "dialog")
    page.replace("dialog [name=to]", "/etcd/prd", Keys.ENTER)
    page.finish("Copy")
    assert api.data("/etcd/prd/db") == "new"


CHECKS = (lists_keys, finds_by_prefix, writes_keys, warns_of_clients)
