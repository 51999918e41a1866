"""Uses the web page of a server as people do, and makes pictures of it.

browse.py GROVE FOLDER PICTURES: the server's program, a folder for its data that has typed.wasm, and one for the pictures
"""

import base64
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from selenium import webdriver  # type: ignore[import-not-found,import-untyped,unused-ignore]
from selenium.common import exceptions  # type: ignore[import-not-found,import-untyped,unused-ignore]
from selenium.webdriver.chrome.service import Service  # type: ignore[import-not-found,import-untyped,unused-ignore]
from selenium.webdriver.common.keys import Keys  # type: ignore[import-not-found,import-untyped,unused-ignore]

PATIENCE = 60.0  # seconds, for everything that has to appear
MANY = 100_000  # children of one node
SUPER = "digest:super:xQJmxLMiHGwaqBvst5y6rkB6HQs="  # its password is admin
EVIL = "<img src=x onerror=\"document.title='broken'\"><script>document.title='broken'</script>"


def wait(look: Callable[[], Any], what: str) -> Any:
    """Waits until look returns something."""
    end = time.monotonic() + PATIENCE
    while time.monotonic() < end:
        if result := look():
            return result
        time.sleep(0.05)
    raise AssertionError(f"it does not happen: {what}")


@contextmanager
def server(grove: str, folder: pathlib.Path) -> Iterator[str]:
    """Runs a server, and gives the URL of its page."""
    log = folder / "log"
    command = [grove, "serve", "--data.dir", str(folder / "data"), "--nats.enabled=false", "--auth.super", SUPER]
    command += [f"--listen.{name}=127.0.0.1:0" for name in ("zookeeper", "admin", "peer", "http")]
    with log.open("w", encoding="utf8") as out:
        process = subprocess.Popen(command, stdout=out, stderr=out)
    try:
        address = re.compile(r"http://\S+(?=\s+/v1)")
        yield wait(lambda: address.search(log.read_text(encoding="utf8")), "the server tells its address")[0]
    finally:
        process.terminate()
        process.wait()


class Api:
    """The same server without a browser."""

    def __init__(self, url: str, grove: str) -> None:
        self.url, self.grove = url, grove

    def command(self, *arguments: str) -> list[str]:
        """A command line of grove for this server."""
        return [self.grove, "--server", self.send("GET", "members")["members"][0]["clients"], *arguments]

    def send(self, method: str, path: str, body: object = None, login: str = "") -> Any:
        headers = {"Content-Type": "application/json"}
        if login:
            headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{self.url}/v1/{path}", method=method, headers=headers, data=data)
        with urllib.request.urlopen(request) as answer:
            return json.load(answer)

    def create(self, path: str, data: str | None = None, **more: object) -> None:
        self.send("POST", "node", {"path": path, "data": data, **more})

    def data(self, path: str) -> str:
        return str(self.send("GET", "node?path=" + urllib.parse.quote(path))["data"])


class Page:
    """The page in a browser."""

    def __init__(self, url: str, folder: pathlib.Path, pictures: pathlib.Path) -> None:
        self.url, self.pictures = url, pictures
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in (
            "headless=new", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking",
            "disable-component-update", "disable-sync", f"user-data-dir={folder / 'profile'}", "window-size=1300,850",
        ):  # fmt: skip
            options.add_argument("--" + flag)
        if os.geteuid() == 0:
            options.add_argument("--no-sandbox")  # Chromium does not start as root otherwise
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.browser = webdriver.Chrome(options=options, service=Service(shutil.which("chromedriver")))

    def open(self, place: str) -> None:
        self.browser.get(self.url + "/#" + place)

    def text(self, selector: str) -> str:
        """The text of the first element that fits; "" if there is none."""
        return str(self.browser.execute_script("return document.querySelector(arguments[0])?.innerText ?? ''", selector))

    def sees(self, selector: str, text: str) -> None:
        """Waits until an element has a text."""
        wait(lambda: text in self.text(selector), f"{selector} shows {text!r}, and not {self.text(selector)[:300]!r}")

    def click(self, label: str, inside: str = "body") -> None:
        """Clicks the first button or link with this label."""
        script = """return [...document.querySelector(arguments[1]).querySelectorAll('button, a, summary')]
            .find(one => one.innerText.trim() === arguments[0] && one.offsetParent !== null && !one.disabled)"""
        self.use(lambda: self.browser.execute_script(script, label, inside), lambda one: one.click(), repr(label))

    def click_last(self, label: str, inside: str) -> None:
        """Clicks the last button with this label."""
        script = """return [...document.querySelector(arguments[1]).querySelectorAll('button')]
            .findLast(one => one.innerText === arguments[0])"""
        self.use(lambda: self.browser.execute_script(script, label, inside), lambda one: one.click(), repr(label))

    def use(self, find: Callable[[], Any], action: Callable[[Any], object], what: str) -> None:
        """Finds an element and does something with it; again if the page has replaced the element in between."""

        def done() -> bool:
            try:
                if element := find():
                    action(element)
                return bool(element)
            except (
                exceptions.StaleElementReferenceException,
                exceptions.ElementNotInteractableException,
                exceptions.ElementClickInterceptedException,
            ):
                return False

        wait(done, f"there is {what}")

    def type(self, selector: str, *keys: str) -> None:
        find = "css selector", selector
        self.use(lambda: self.browser.find_elements(*find), lambda found: found[0].send_keys(*keys), selector)

    def picture(self, name: str) -> None:
        self.browser.save_screenshot(str(self.pictures / f"{name}.png"))

    def size(self, width: int, height: int, scheme: str = "light") -> None:
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
            {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600})  # fmt: skip
        self.browser.execute_cdp_cmd("Emulation.setEmulatedMedia",
            {"features": [{"name": "prefers-color-scheme", "value": scheme}]})  # fmt: skip


def fill(api: Api) -> None:
    """Creates the nodes of the tests."""
    for path in ("/grove", "/grove/history", "/grove/history/on", "/app", "/many"):
        api.create(path)
    api.create("/grove/history/on/%2Fapp", '{"keep": 20}')
    api.create("/app/config", '{"host":"db1","id":12345678901234567890}')
    api.send("PUT", "node", {"path": "/app/config", "data": '{"host":"db2","id":12345678901234567890}'}, "alice:secret")
    api.create("/app/evil", EVIL)
    api.create("/app/<b>bold", "x")
    api.create("/app/windows", "a\r\nb\r\n")
    api.create("/locked", "x", acl=[{"perms": "r", "scheme": "world", "id": "anyone"}])
    for first in range(0, MANY, 5000):
        api.send("POST", "multi", {"ops": [{"op": "create", "path": f"/many/{i:06}"} for i in range(first, first + 5000)]})


def browses(page: Page, api: Api) -> None:
    """A long list is quick, by keyboard too, and what is in a node stays text."""
    page.open("/many/050000")
    page.sees(".row[aria-selected=true]", "050000")
    page.type("#tree", Keys.END)
    page.type("#tree", Keys.ARROW_UP)
    page.click("/", ".heading")
    page.sees(".summary", "version 0")
    page.open(f"/many/{MANY - 1:06}")
    page.sees(".row[aria-selected=true]", f"{MANY - 1:06}")
    rows = page.browser.execute_script("return document.querySelectorAll('.row').length")
    assert rows < 100, f"{rows} rows are in the page"
    api.create("/many/050000a")
    page.open("/many/050000a")
    page.sees(".row[aria-selected=true]", "050000a")
    page.picture("many")

    page.open("/app/evil")
    page.sees(".data", EVIL)
    page.sees("#tree", "<b>bold")
    assert page.browser.execute_script("return document.querySelectorAll('main img, main script, main b').length") == 0
    assert page.browser.title == "/app/evil – Grove", page.browser.title


def edits(page: Page, api: Api) -> None:
    """A change is saved, unless the node has changed meanwhile."""
    page.open("/app/config")
    page.sees(".data", '"id": 12345678901234567890')
    page.picture("node")
    page.click("Edit")
    page.type(".node textarea", Keys.CONTROL + "a")
    page.type(".node textarea", "edited")
    page.click("Save")
    page.sees(".data", "edited")
    assert api.data("/app/config") == "edited"

    page.click("Edit")
    page.type(".node textarea", "mine ")
    api.send("PUT", "node", {"path": "/app/config", "data": "theirs"})
    page.sees(".node .error", "has changed meanwhile")
    page.click("Save")
    page.click("Cancel")
    page.sees(".data", "theirs")
    assert api.data("/app/config") == "theirs"

    page.open("/app/windows")
    page.click("Edit")
    page.type(".node textarea", Keys.CONTROL + Keys.END)
    page.type(".node textarea", "c", Keys.CONTROL + Keys.ENTER)
    page.sees(".data", "c")
    assert api.data("/app/windows") == "a\r\nb\r\nc", repr(api.data("/app/windows"))


def goes_back(page: Page, api: Api) -> None:
    """The history shows who has changed what, and restores it."""
    page.open("/app/config")
    page.sees(".history", "digest:alice")
    page.click_last("Compare with now", ".history")
    page.sees(".diff .deleted", '-{"host":"db1"')
    page.picture("history")
    page.click_last("Restore", ".history")
    page.click("Restore", "dialog")
    page.sees(".data", '"host": "db1"')
    assert "db1" in api.data("/app/config")


def restores_deleted(page: Page, api: Api) -> None:
    """A node that was deleted twice is restored with its parent, and only from the change that its version means now."""
    api.create("/app/gone")
    for data in ("first", "second"):
        api.create("/app/gone/db", data)
        api.send("DELETE", "node?path=/app/gone/db")
    api.send("DELETE", "node?path=/app/gone")
    page.open("/app/gone/db")
    page.sees(".history", "Restore")
    assert page.text(".history").count("Restore") == 1, page.text(".history")
    page.click("Restore", ".history")
    page.click("Restore", "dialog")
    page.sees(".data", "second")
    for path in ("/app/gone/db", "/app/gone"):
        api.send("DELETE", f"node?path={path}")


def follows(page: Page, api: Api) -> None:
    """What others do appears without a click."""
    page.open("/app/config")
    page.sees("#tree", "windows")
    page.click("Latest changes")
    api.create("/app/appears")
    page.sees("#tree", "appears")
    page.sees(".news", "created /app/appears")
    api.send("PUT", "node", {"path": "/app/config", "data": "live"})
    page.sees(".data", "live")
    api.send("DELETE", "node?path=/app/appears")
    wait(lambda: "appears" not in page.text("#tree"), "a deleted node disappears")


def makes_and_deletes(page: Page, api: Api) -> None:
    """A node can be created and deleted by hand."""
    page.open("/app")
    page.sees(".heading", "app")
    page.click("New child")
    page.type("dialog input", "made")
    page.type("dialog textarea", "by hand")
    page.click("Create", "dialog")
    page.sees(".data", "by hand")
    assert api.data("/app/made") == "by hand"
    page.click("Delete")
    page.click("Delete", "dialog")
    page.sees(".node", "There is no such node.")


def knows_users(page: Page, api: Api) -> None:
    """Who may not change a node has no button for it. Super has more."""
    page.open("/locked")
    page.sees(".data", "x")
    assert "Edit" not in page.text(".node > .buttons")
    page.open("sessions")
    page.sees("table", "127.0.0.1")
    assert "End" not in page.text("table")
    page.click("Log in")
    page.type("dialog input[name=user]", "super")
    page.type("dialog input[name=password]", "admin", Keys.ENTER)
    page.sees("#login", "digest:super")
    page.sees("table", "End")
    page.picture("sessions")
    page.open("/locked")
    page.sees(".node > .buttons", "Edit")
    for view, text in {"members": "leader", "validators": "There are none", "figures": "writes a second"}.items():
        page.open(view)
        page.sees(".list", text)
        page.picture(view)


@contextmanager
def contender(api: Api, user: str) -> Iterator[None]:
    """Runs a client that waits for the lock /job, and holds it."""
    command = api.command("--auth", f"{user}:secret", "lock", "/job", "--", "cat")
    with subprocess.Popen(command, stdin=subprocess.PIPE) as process:
        try:
            yield
        finally:
            process.terminate()


def shows_locks(page: Page, api: Api) -> None:
    """The page names the holder of a lock, and the watch of the client that waits. Super can end the holder's session."""
    api.create("/job")
    holder = "tbody td:nth-child(2)"
    with contender(api, "ann"):
        wait(lambda: api.send("GET", "children?path=/job")["children"], "ann holds the lock")
        with contender(api, "bob"):
            wait(lambda: len(api.send("GET", "children?path=/job")["children"]) == 2, "bob waits")
            wait(lambda: api.send("GET", "watches")["total"], "a client watches the lock")
            page.open("locks")
            page.sees(holder, "digest:ann")
            page.sees("table", "1 client")
            page.picture("locks")
            page.open("watches")
            page.sees("table", "/job/")
            page.picture("watches")
            page.open("sessions")
            page.sees(holder, "digest:ann")
            page.click("End", "tbody")
            page.click("End the session", "dialog")
            wait(lambda: len(api.send("GET", "children?path=/job")["children"]) == 1, "ann loses the lock")
            page.open("locks")
            page.sees("table", "held by")
            page.sees(holder, "digest:bob")


def shows_denials(page: Page, api: Api) -> None:
    """The page lists a validator, and the write that it has refused."""
    module = str(pathlib.Path(sys.argv[2]) / "typed.wasm")
    subprocess.run(api.command("validator", "install", "json", "--module", module, "--path", "/typed"), check=True)
    assert subprocess.run(api.command("create", "/typed", "{"), check=False).returncode == 1
    page.open("validators")
    page.sees("table", "json")
    page.sees(".list", "must be well-formed JSON")
    page.picture("validators")


def fits(page: Page, _: Api) -> None:
    """The page can be used on a phone, and in the dark."""
    page.size(390, 800, "dark")
    page.open("/app/config")
    page.sees(".data", "live")
    page.picture("phone-node")
    wide = page.browser.execute_script("return document.documentElement.scrollWidth")
    assert wide <= 390, f"the page is {wide} pixels wide"
    page.click("‹")
    page.sees("#tree", "config")
    page.picture("phone-tree")
    page.size(1300, 850, "dark")
    page.open("/app/evil")
    page.sees(".data", "onerror")
    page.picture("dark")


def main() -> None:
    grove, folder, pictures = sys.argv[1], pathlib.Path(sys.argv[2]), pathlib.Path(sys.argv[3])
    with server(grove, folder) as url:
        api = Api(url, grove)
        fill(api)
        page = Page(url, folder, pictures)
        checks = (
            browses, edits, goes_back, restores_deleted, follows, makes_and_deletes, knows_users,
            shows_locks, shows_denials, fits,
        )  # fmt: skip
        try:
            for check in checks:
                began = time.monotonic()
                check(page, api)
                print(f"ok console: {check.__name__}, {time.monotonic() - began:.1f} s", flush=True)
            faults = [entry for entry in page.browser.get_log("browser") if entry["source"] != "network"]
            faults = [entry for entry in faults if not entry["message"].startswith("chrome://")]  # the browser's start page
            assert not faults, f"the browser complains: {faults}"
        except BaseException:
            page.picture("failed")
            raise
        finally:
            page.browser.quit()


if __name__ == "__main__":
    main()
