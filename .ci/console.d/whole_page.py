"""Checks what all views share: they stay up to date, recover, fit the screen, and forget a login that has ended."""

import itertools
import threading

from grove_api import Api, wait
from page import Keys, Page
from view_access import enter, log_in, row, tick


def fill(api: Api) -> None:
    wait(lambda: api.status("POST", "users", {"name": "ann", "password": "ann's", "roles": ["admin"]}) == 200, "ann exists")
    api.send("POST", "users", {"name": "bob", "password": "bob's", "roles": ["admin"]})
    api.run("history", "on", "/hot")
    api.create("/hot", "0")
    api.create("/calm", "blue")


def works_in_many_tabs(page: Page, api: Api) -> None:
    """Without HTTP/2 a browser has six connections. Nine visible windows still load, save and follow a change."""
    page.load(api.url, "/calm")
    first = page.browser.current_window_handle
    for _ in range(8):
        page.browser.switch_to.new_window("window")
        page.browser.get(f"{api.url}/#/calm")
        page.sees(".data", "blue")
    page.browser.switch_to.window(first)
    page.click("Edit")
    page.replace(".editor textarea", "green")
    page.click("Save")
    page.sees(".data", "green")
    for other in set(page.browser.window_handles) - {first}:
        page.browser.switch_to.window(other)
        page.sees(".data", "green")
        page.browser.close()
    page.browser.switch_to.window(first)


def shows_busy_node(page: Page, api: Api) -> None:
    """A node that changes all the time shows recent values, and at last the final value."""
    done = threading.Event()

    def write() -> None:
        for number in itertools.count(1):
            api.set("/hot", str(number))
            if done.wait(0.01):
                return api.set("/hot", "final")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        page.load(api.url, "/hot")
        seen: set[str] = set()

        def changes() -> bool:
            seen.add(page.text(".data"))
            return len(seen) > 3

        wait(changes, "the value changes")
        wait(lambda: page.count(".row .count"), "the tree has the numbers of children")
    finally:
        done.set()
        writer.join()
    page.sees(".data", "final")


def stays_current(page: Page, api: Api) -> None:
    """A node appears when the server answers again. Its age and the number of its children follow."""
    page.load(api.url)
    page.sees(".members", "up to date")
    with page.blocking(""):
        page.open("/calm")
        page.sees(".node", "does not answer")
        page.sees("#notice", "does not answer")
    page.sees("#tree", "calm")
    page.lacks("#notice:not([hidden])")
    api.create("/calm/child")
    page.sees(".summary", "1 child node")
    api.set("/calm", "red")
    page.sees(".data", "red")
    age = page.text(".summary time")
    wait(lambda: page.text(".summary time") != age, "the time is redrawn")
    page.click("Copy path")
    page.sees("#notice", "clipboard")
    page.open("/hot")
    page.lacks("#notice:not([hidden])")


def end_login(page: Page, api: Api, user: str) -> None:
    for token in api.send("GET", f"tokens?user={user}")["tokens"]:
        api.send("DELETE", f"tokens?id={token['id']}")
    page.sees("dialog .why", "You are logged out")


def everything(page: Page) -> str:
    """Returns all text in the page, also hidden text and that in fields."""
    fields = "[...document.querySelectorAll('input, textarea')].map(one => one.value)"
    return str(page.run(f"return document.body.textContent + {fields}"))


def forgets_ended_login(page: Page, api: Api) -> None:
    """The next user finds no token, filter or draft. The drafts return for their own user."""
    page.load(api.url, "search")
    log_in(page, "ann", "ann's")
    page.type("main [name=data]", "private search")
    page.open("sessions")
    page.type("main [name=filter]", "private filter")
    page.open("tokens")
    page.click("New token")
    page.type("dialog [name=current]", "ann's")
    page.click("Create", "dialog")
    token = wait(lambda: page.text(".secret"), "the page shows the token")
    end_login(page, api, "ann")
    assert token not in everything(page)
    page.log_in("ann", "ann's")
    page.lacks("dialog")
    for place, text in (("search", "Data contains"), ("sessions", "timeout")):
        page.open(place)
        page.sees("main", text)
        assert "private" not in everything(page)

    page.open("/calm")
    page.click("Edit")
    page.replace(".editor textarea", "private draft")
    end_login(page, api, "ann")
    assert "private" not in everything(page)
    page.log_in("bob", "bob's")
    page.sees(".members", "up to date")
    assert "calm" not in page.browser.current_url + page.browser.title + everything(page)
    page.open("/calm")
    page.sees(".data", "red")
    assert "private" not in everything(page)
    page.click("New child")
    page.type("dialog textarea", "bob's draft")
    end_login(page, api, "bob")
    assert "bob's draft" not in everything(page)
    page.log_in("bob", "bob's")
    page.lacks("dialog.login")
    page.sees("dialog textarea", "bob's draft")
    page.sees(".heading", "calm")
    page.click("Cancel", "dialog")
    page.answer("Discard", True)
    log_in(page, "ann", "ann's")
    page.click("Save")
    page.sees(".data", "private draft")

    page.open("tokens")
    page.click("New token")
    page.type("dialog [name=comment]", "for the printer")
    page.type("dialog [name=current]", "ann's")
    end_login(page, api, "ann")
    page.log_in("ann", "ann's")
    page.lacks("dialog.login")
    page.sees("dialog [name=comment]", "for the printer")
    assert "ann's" not in everything(page)
    page.click("Cancel", "dialog")
    page.answer("Discard", True)


def survives_repeated_writes(page: Page, api: Api) -> None:
    """A browser repeats a write whose connection breaks. The repeat gets the answer of the first request."""
    page.load(api.url, "spaces")
    log_in(page, "bob", "bob's")
    page.run("""const real = fetch;
        window.fetch = async (address, options) => {
            if (options.method !== 'GET' && !address.includes('/tokens')) await real(address, options);
            return real(address, options);
        };""")
    page.click("New space")
    enter(page, name="twice", path="/twice")
    page.type("dialog [name=filter]", "ann", Keys.ENTER)
    page.sees("dialog .choice", "the filter hides 1")
    assert not page.text("dialog [role=status]") and api.status("GET", "spaces?name=twice") == 404, "Enter has sent the form"
    tick(page, "ann")
    page.finish("Add")
    assert "twice.owner" in api.send("GET", "users?name=ann")["roles"]
    for place, label in (("roles", "New role"), ("users", "New user")):
        page.open(place)
        page.click(label)
        enter(page, name="echo")
        page.finish("Add")
    page.click("New user")
    enter(page, name="echo")
    page.click("Add", "dialog")
    page.sees("dialog .error", "Not done")
    page.click("Cancel", "dialog")
    page.answer("Discard", True)
    for name, password in (("echo", "echo's"), ("bob", "newer")):
        page.click("Password", row(name))
        enter(page, current="bob's", password=password, again=password)
        page.finish("Change")
        page.sees("#notice", f"Changed the password of {name}")
    api.send("PATCH", "users?name=bob", {"password": "bob's"})

    for path in ("/grove", "/grove/modules"):
        if not api.exists(path):
            api.create(path)
    api.create("/grove/modules/twice:checker")
    page.load(api.url, "spaces")
    log_in(page, "ann", "ann's")
    page.click("Remove", row("twice"))
    page.sees(".losses", "Deleted modules (1): twice:checker")
    page.finish("Remove")
    page.open("/calm")
    page.sees(".data", "private draft")


def warns_of_failed_logout(page: Page, _: Api) -> None:
    """Other errors and other views do not replace the warning that a token still works."""
    with page.blocking(""):
        page.click("Log out")
        page.sees("main", "does not answer")
        page.open("members")
        page.sees("main", "does not answer")
    page.sees(".members", "up to date")
    page.sees("#alert", "the token of this page works until it expires")
    page.press("#alert button")
    page.lacks("#alert button")


def fits_every_screen(page: Page, api: Api) -> None:
    """No view is wider than its screen. A narrow screen has a menu, and a phone reaches the page of the root."""
    lease = api.send("POST", "lease", {"ttl": 3_600_000}, "bob:bob's")["lease"]
    api.send("POST", "lock", {"path": "/jobs/nightly-report", "lease": lease}, "bob:bob's")
    page.load(api.url)
    log_in(page, "ann", "ann's")
    excess = """const all = [...document.querySelectorAll('html, .list, .node')];
        return Math.max(...all.map(one => one.scrollWidth - one.clientWidth))"""
    views = {"overview": ".members", "members": ".members", "/hot": ".history", "locks": ".locks", "sessions": ".sessions",
        "leases": ".leases"}  # fmt: skip
    for width in (1280, 768, 390):
        page.size(width, 800)
        for place, table in views.items():
            page.open(place)
            page.sees(table, "e")
            page.picture(f"{width}-{place.strip('/')}")
            assert page.run(excess) <= 0, f"{place} is {page.run(excess)} pixels too wide for {width}"
    page.click("Menu")
    page.picture("390-menu")
    page.click("Nodes", "nav")
    page.press(".row[title='/']")
    wait(lambda: page.run("return document.querySelector('.node .summary')?.offsetParent"), "the root's page shows")
    page.size(1300, 850)


CHECKS = (
    works_in_many_tabs, shows_busy_node, stays_current, forgets_ended_login, survives_repeated_writes,
    warns_of_failed_logout, fits_every_screen,
)  # fmt: skip
