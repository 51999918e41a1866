"""Checks the views Locks, Leases, Sessions and Watches."""

from grove_api import Api, acl, running, wait
from page import Page
from view_access import log_in, row

HOLDERS, WAITING = "tbody td:nth-child(2)", "tbody td:nth-child(3)"


def shows_readers(page: Page, api: Api) -> None:
    """Readers hold a lock together. The holder of a lock of the HTTP API is shown, and can be revoked."""
    lease = api.send("POST", "lease", {"ttl": 3_600_000}, "")["lease"]
    for name in ("a__READ__", "b__READ__", "c__WRIT__"):
        put = {"op": "put", "path": f"/rw/{name}", "mode": "sequential", "lease": lease}
        api.send("POST", "multi", {"ops": [put]}, "")
    api.send("POST", "lock", {"path": "/web-job", "lease": lease}, "")
    page.click("Locks", "nav")
    page.sees("h1", "2 locks")
    assert page.text(HOLDERS).count("read") == 2 and page.count(f"{WAITING} li") == 1, page.text("table")
    page.sees("tr:nth-child(2) td:nth-child(2)", f"lease {lease}")
    page.picture("locks")
    page.open("/rw")
    page.click("Delete")
    page.sees(".preview", "a__READ__0000000000 holds a lock")
    page.sees(".preview", "c__WRIT__0000000002 ephemeral")
    page.sees("dialog p.warning", "3 ephemeral nodes")
    page.finish("Cancel")
    page.open("locks")
    page.click("Revoke", "tr:nth-child(2)")
    page.sees("dialog", "It loses 2 locks: /rw, /web-job.")
    page.finish("Revoke the lease")
    assert api.send("GET", "lock?path=/web-job")["holder"] is None
    page.sees("h1", "0 locks")


def ends_sessions(page: Page, api: Api) -> None:
    """The page names the holder of a lock, and the watch of the client that waits. Only a superuser can end a session."""

    def contenders() -> int:
        return len(api.read("children", "/job")["children"])

    api.create("/job")
    with running(api.command("--auth", "ann:secret", "lock", "/job", "--", "cat")):
        wait(contenders, "ann holds the lock")
        with running(api.command("--auth", "bob:secret", "lock", "/job", "--", "cat")):
            wait(lambda: api.send("GET", "watches")["total"], "bob waits")
            page.click("Watches", "nav")
            page.sees("table", "/job/")
            page.picture("watches")
            page.click("Sessions", "nav")
            page.sees("table", "127.0.0.1")
            assert "End" not in page.text("table")
            page.press("#login")
            page.log_in("super", "wrong")
            page.sees("dialog .error", "The password is wrong")
            page.log_in("super", "admin")
            page.sees("#login", "digest:super (superuser)")
            page.sees("table", "digest:ann")
            page.picture("sessions")
            page.open("locks")
            page.sees(HOLDERS, "digest:ann")
            page.sees(WAITING, "digest:bob session 0x")
            page.click("End", "tbody")
            page.sees("dialog h2", "digest:ann?")
            page.sees("dialog", "It loses 1 lock: /job.")
            page.finish("End the session")
            page.sees(HOLDERS, "digest:bob")
            page.open("sessions")
            page.sees(HOLDERS, "digest:bob")
            page.click("End", "tbody")
            page.finish("End the session")
            wait(lambda: not api.exists("/job") or contenders() == 0, "both have lost the lock")
    page.click("Log out")
    page.sees("#login", "Log in")


def lists_leases(page: Page, api: Api) -> None:
    """A user filters, sorts and pages the leases that it may use. A logout closes the editor, and leaves its path."""
    lease = api.send("POST", "lease", {"ttl": 7_200_000})["lease"]
    put = {"op": "put", "path": "/leased", "data": "private", "lease": lease, "acl": acl("cdrwa auth:")}
    api.send("POST", "multi", {"ops": [put]})
    others = [api.send("POST", "lease", {"ttl": 3_600_000})["lease"] for _ in range(100)]
    page.click("Leases", "nav")
    page.sees("main", "leases that you may not use")
    assert lease not in page.text("main")
    page.open("login")
    page.log_in("super", "admin")
    page.sees(".leases", "7,200 s\tin 2 h")
    page.sees(".leases", "/leased")
    page.picture("leases")
    page.click("Next page")
    page.sees(".listing", "51–100 of 101")
    page.click("Previous page")
    page.click("TTL", "thead")
    page.sees("tbody tr", "3,600 s")
    page.click("TTL", "thead")
    page.sees("tbody tr", "7,200 s")
    page.type("main [name=filter]", "3,600 revoke")
    page.sees(".listing", "Nothing matches")
    page.replace("main [name=filter]", f"3,600 {int(others[-1]):016x}")
    page.sees(".listing", "the filter hides 100")
    page.sees(".leases", others[-1])
    page.click("Revoke", ".leases", -1)
    page.finish("Revoke the lease")
    assert api.status("GET", f"lease?lease={others[-1]}") == 404
    page.replace("main [name=filter]", "/leased")
    page.click("/leased", ".leases")
    page.click("Edit")
    page.append(".editor textarea", " and typed")
    page.click("Log out")
    page.answer("Discard", True)
    page.sees("#notice", "You are logged out.")
    page.sees(".members", "up to date")
    assert "leased" not in page.browser.current_url + page.browser.title + page.text("body")
    assert not page.count(".editor") and not page.browser.get_cookies()
    for one in (lease, *others[:-1]):
        api.send("DELETE", f"lease?lease={one}")


def finds_hidden_holders(page: Page, api: Api) -> None:
    """An operator frees the locks in a space that it may not read. Another user learns that locks are missing."""
    api.send("POST", "spaces", {"name": "shop", "path": "/shop"})
    api.send("POST", "roles", {"name": "ops", "rights": ["sessions"]})
    for name, roles in (("olga", ["ops"]), ("reporter", ["shop.owner"]), ("eve", [])):
        api.send("POST", "users", {"name": name, "password": "secret", "roles": roles})
    lease = api.send("POST", "lease", {"ttl": 3_600_000}, "reporter:secret")["lease"]
    api.send("POST", "lock", {"path": "/shop/web", "lease": lease}, "reporter:secret")
    with running(api.command("--user", "reporter:secret", "lock", "/shop/report", "--", "cat")):
        page.load(api.url, "locks")
        log_in(page, "eve", "secret")
        page.sees(".omitted", "leaves out locks in spaces that you may not read")
        log_in(page, "olga", "secret")
        page.sees(".locks", "/shop/report\t\n127.0.0.1 reporter session 0x")
        page.sees(".locks", f"/shop/web\t\nreporter lease {lease}")
        assert not page.text(".omitted"), page.text("main")
        page.picture("locks-of-operator")
        page.open("leases")
        page.sees(".omitted", "1 lease that you may not use")
        page.open("locks")
        page.click("Revoke", ".locks")
        page.sees("dialog", "It loses 1 lock: /shop/web.")
        page.finish("Revoke the lease")
        assert not api.send("GET", "lock?path=/shop/web")["holder"]
        page.open("sessions")
        page.sees("tbody tr", "/shop/report")
        page.click("End", "tbody")
        page.sees("dialog", "It loses 1 lock: /shop/report.")
        page.finish("End the session")
        wait(lambda: not api.send("GET", "lock?path=/shop/report")["holder"], "the lock is free")


def releases_lock_of_another_user(page: Page, api: Api) -> None:
    """An owner may not use the lease of a service account. The page still warns of its lock, and releases it."""
    owner, worker = "ann:secret", "mill.worker:secret"
    api.send("POST", "spaces", {"name": "mill", "path": "/mill"})
    api.send("POST", "users", {"name": "ann", "password": "secret", "roles": ["mill.owner"]})
    api.send("POST", "roles", {"name": "mill.app", "grants": [{"path": "/mill", "perms": "cdrw"}]}, owner)
    api.send("POST", "users", {"name": "mill.worker", "service": True, "password": "secret", "roles": ["mill.app"]}, owner)
    api.run("history", "on", "/mill")
    api.create("/mill/empty", login=owner)
    lease = api.send("POST", "lease", {"ttl": 3_600_000}, worker)["lease"]
    held = api.send("POST", "lock", {"path": "/mill/locks/http", "lease": lease}, worker)
    api.send("POST", "multi", {"ops": [{"op": "put", "path": "/mill/locks/alive", "lease": lease}]}, worker)
    assert api.status("POST", "copy", {"from": "/mill/locks", "to": "/mill/moved", "move": True}, owner) != 200
    api.status("POST", "copy", {"from": "/mill/empty", "to": "/mill/locks", "overwrite": True, "delete": True}, owner)
    api.status("POST", "revert", {"path": "/mill", "zxid": held["token"]}, owner)
    assert api.send("GET", "lock?path=/mill/locks/http")["holder"]["node"] == held["node"]
    page.load(api.url, "locks")
    log_in(page, "ann", "secret")
    page.open("/mill/locks")
    page.click("Delete")
    page.sees(".preview", f"{held['node']} holds a lock")
    page.sees(".preview", "/mill/locks/alive ephemeral")
    page.finish("Cancel")
    page.open(held["node"])
    page.sees(".heading", "lock-")
    page.click("Delete")
    page.sees("dialog p.warning", "click Release in Locks")
    page.finish("Cancel")
    page.open("users")
    page.click("Remove", row("mill.worker"))
    page.sees("dialog .losses", "Released locks (1): /mill/locks/http")
    page.finish("Cancel")
    page.open("locks")
    page.click("Release", "tbody")
    page.sees("dialog", "This deletes 5 nodes")
    page.finish("Release the lock")
    api.run("lock", "/mill/locks/http", "--wait", "0s", "--", "true")


def forgets_refused_login(page: Page, _: Api) -> None:
    """The page stops sending a password that the server refuses."""
    page.press("#login")
    page.log_in("super", "admin")
    page.sees("#login", "superuser")
    page.run("""window.realFetch = fetch;
        window.fetch = async (address, options) => options.headers.Authorization
            ? Response.json({ error: 'Busy', message: 'locked out' }, { status: 429 }) : realFetch(address, options);""")
    page.sees("#login", "Log in")
    page.sees("#notice", "locked out")
    page.run("window.fetch = realFetch")


CHECKS = (shows_readers, ends_sessions, lists_leases, forgets_refused_login)
