"""Checks the logins to accounts, and the views of users, roles, tokens and spaces. Each check builds on the one before."""

from typing import Any

from grove_api import Api, wait
from page import Page

MARKUP = "<img src=x onerror=alert(1)>"


def row(name: str) -> str:
    """Returns the selector of the row whose buttons act on an entry."""
    return f"tr:has([data-of='{name}'])"


def enter(page: Page, **values: str) -> None:
    """Fills fields of the dialog."""
    for name, value in values.items():
        page.replace(f"dialog [name={name}]", value)


def tick(page: Page, *names: str) -> None:
    """Clicks checkboxes in the dialog's list of roles or users."""
    for name in names:
        page.press(f"dialog .choice [value='{name}']")


def pictures(page: Page, name: str) -> None:
    """Makes a picture for a phone, and one for a laptop."""
    page.size(390, 850)
    page.picture(f"{name}-phone")
    page.size(1280, 850)
    page.picture(name)
    page.size(1300, 850)


def log_in(page: Page, user: str, password: str) -> None:
    page.press("#login")
    page.log_in(user, password)
    page.lacks("dialog")
    page.sees("#login", user)


def paste(page: Page, token: str) -> None:
    page.press("#login")
    enter(page, token=token)
    page.click("Log in", "dialog")


def buttons(page: Page, inside: str = "main") -> list[str]:
    script = "return [...document.querySelectorAll(arguments[0] + ' button:not(th *)')].map((one) => one.innerText)"
    return list(page.run(script, inside))


def age_stored_token(page: Page, minutes: int) -> None:
    page.run("""for (const [key, text] of Object.entries(sessionStorage)) {
      const kept = JSON.parse(text);
      sessionStorage.setItem(key, JSON.stringify({ ...kept, since: kept.since - arguments[0] * 60_000 }));
    }""", minutes)


def tokens(api: Api, user: str) -> list[Any]:
    return list(api.send("GET", f"tokens?user={user}")["tokens"])


def works(api: Api, login: str) -> bool:
    return api.status("GET", "whoami", login=login) == 200


def adds_first_administrator(page: Page, api: Api) -> None:
    """A superuser adds an account. The page gets a token, which a reload keeps and a logout revokes."""
    page.load(api.url)
    page.open("users")
    page.sees("main section", "Log in to an account")
    assert not buttons(page)
    log_in(page, "super", "admin")
    page.click("Access", "nav")
    assert not page.stored()  # this user has no account, and so no token
    page.click("New user")
    enter(page, name="root", password="first", identities="CN=root")
    tick(page, "admin")
    page.press("dialog [name=sasl]")
    page.click("Add", "dialog")
    page.sees("dialog .error", "is not x509:SUBJECT")
    enter(page, identities="x509:CN=root,O=ours")
    page.finish("Add")
    page.sees(row("root"), "x509:CN=root,O=ours")
    page.sees(row("root"), "SASL")

    page.press("#login")
    page.log_in("root", "wrong")
    page.sees("dialog .error", "the password is wrong")
    page.log_in("root", "first")
    page.sees("#login", "root (administrator)")
    page.run("""window.sent = new Set();
        const real = fetch;
        window.fetch = (address, options) =>
            (sent.add(options.headers?.Authorization?.split(" ")[0]), real(address, options));""")
    page.click("Tokens", ".pages")
    page.sees("tbody", "this page")
    assert page.run("return [...sent]") == ["Bearer"]
    assert page.stored() and "first" not in page.stored() and page.run("return localStorage.length") == 0
    page.reload()
    page.sees("#login", "root (administrator)")
    page.sees("tbody", "this page")
    [own] = tokens(api, "root")
    assert own["bound"] and own["expires"] - own["created"] == 3600_000, own
    page.click("Log out")
    wait(lambda: not tokens(api, "root"), "the logout revokes the token")
    assert not page.stored()
    page.reload()
    page.sees("#login", "Log in")

    log_in(page, "root", "first")
    with page.blocking("whoami"):
        page.reload()
        page.sees("main", "Log in to an account")
    page.sees("#login", "root (administrator)")  # the token has outlasted the outage
    with page.blocking(""):
        api.send("DELETE", f"tokens?id={tokens(api, 'root')[0]['id']}")
        page.reload()
    page.sees("dialog .why", "You are logged out")
    assert not page.stored()
    page.log_in("root", "first")
    page.lacks("dialog")
    page.open("spaces")


def manages_spaces(page: Page, api: Api) -> None:
    """A space shows its use. An edit saves only what was changed, and never over the change of a colleague."""
    for name in ("shop", "old"):
        page.click("New space")
        enter(page, name=name, path=f"/{name}", nodes="5", bytes="1KiB", weight="2")
        if name == "old":
            tick(page, "root")
            pictures(page, "new-space")
        page.finish("Add")
    assert api.send("GET", "users?name=root")["roles"] == ["admin", "old.owner"]
    page.click("Edit", row("shop"))
    enter(page, nodes="7")
    api.send("PATCH", "spaces?name=shop", {"max_nodes": 9})
    page.click("Save", "dialog")
    page.sees("dialog .error", "another client has changed max_nodes to “9”")
    page.finish("Cancel")
    for path in ("/old/a", "/shop/web", "/shop/web/config", "/shop/web/config/colour", "/shop/payroll"):
        api.create(path, "blue")
    page.click("Edit", row("shop"))
    page.sees("dialog [name=bytes]", "1KiB")
    enter(page, bytes="much")
    page.click("Save", "dialog")
    page.sees("dialog .error", "is not a size")
    enter(page, bytes="2MiB", weight="3")
    api.send("PATCH", "spaces?name=shop", {"max_nodes": 10})
    page.finish("Save")
    page.sees(row("shop"), "of 2.0 MiB")
    space = api.send("GET", "spaces?name=shop")
    assert (space["max_nodes"], space["max_bytes"], space["weight"]) == (10, 2 << 20, 3), space
    page.sees(row("shop"), f"{space['nodes']} of 10")
    pictures(page, "spaces")


def removes_space(page: Page, api: Api) -> None:
    """The question names all that goes with a space, also what a colleague adds while it is open."""
    api.send("POST", "users", {"name": "old.jobs", "service": True})
    api.send("POST", "tokens", {"user": "old.jobs", "comment": MARKUP})
    api.send("POST", "roles", {"name": "auditors", "grants": [{"path": "/old", "perms": "r"}]})
    page.click("Remove", row("old"))
    for text in ("accounts (1): old.jobs", f"“{MARKUP}” of old.jobs", "a role (1): root", "in it (1): auditors"):
        page.sees("dialog .losses", text)
    page.click("Remove", "dialog")
    page.sees("dialog .error", "has nodes or data")
    page.press("dialog [name=force]")
    page.sees("dialog .result", "Every user can then read and change its nodes")
    page.lacks("dialog fieldset:disabled")
    api.send("POST", "validators", {"name": "old:late", "paths": ["/old/b"], "cel": "false"})
    page.click("Remove", "dialog")
    page.sees("dialog .losses", "Deleted rules (1): old:late")
    assert api.status("GET", "spaces?name=old") == 200
    pictures(page, "remove-space")
    page.finish("Remove")
    page.lacks(row("old"))


def manages_users(page: Page, api: Api) -> None:
    """An administrator edits users without undoing the changes of others, and their texts stay text."""
    for name in ("ann", "bob", "gone"):
        api.send("POST", "users", {"name": name, "password": f"{name}'s"})
    page.click("Roles", ".pages")
    page.click("New role")
    enter(page, name="ops", grants="backup\nsessions")
    page.finish("Add")
    page.click("Edit", row("ops"))
    enter(page, grants="sessions")
    api.send("PATCH", "roles?name=ops", {"rights": ["members"], "grants": [{"path": "/shop", "perms": "rw"}]})
    page.click("Save", "dialog")
    page.sees("dialog .error", "another client has changed grants to “/shop:rw,")
    page.click("Cancel", "dialog")
    page.answer("", True)
    page.click("Edit", row("ops"))
    enter(page, grants="sessions\nrules")
    page.finish("Save")
    assert api.send("GET", "roles?name=ops")["rights"] == ["rules", "sessions"]

    page.click("Users", ".pages")
    page.click("Edit", row("ann"))
    enter(page, identities=f"x509:CN={MARKUP}")
    api.send("PATCH", "users?name=ann", {"roles": ["ops"]})
    page.finish("Save")
    page.click("Edit", row("ann"))
    page.click("Roles", "dialog")
    pictures(page, "edit-user")
    enter(page, filter="owner")
    page.lacks("dialog [value=ops]")
    tick(page, "shop.owner")
    page.finish("Save")
    page.sees(row("ann"), MARKUP)
    assert api.send("GET", "users?name=ann")["roles"] == ["ops", "shop.owner"] and not page.count("main img")
    page.click("Password", row("gone"))
    enter(page, current="first", password="new", again="new", keep="1h")
    page.finish("Change")
    page.sees(row("gone"), "expires in")
    assert works(api, "gone:gone's") and works(api, "gone:new")
    pictures(page, "users")
    page.click("End the old password")
    enter(page, current="first")
    page.finish("End it")
    assert not works(api, "gone:gone's") and works(api, "gone:new")
    page.type("[name=filter]", "gone")
    page.lacks(row("root"))
    api.send("POST", "tokens", {"user": "gone", "comment": "backup job"})
    page.click("Remove", row("gone"))
    page.sees("dialog .losses", "“backup job” of gone")
    page.finish("Remove")
    page.sees("main section", "Nothing matches")
    page.replace("[name=filter]")
    page.sees("tbody", "root")


def manages_service_account(page: Page, api: Api) -> None:
    """An owner adds a service account, gives it secrets without typing the owner's password, and removes it."""
    page.click("New service account")
    enter(page, name="shop.jobs")
    page.finish("Add")
    page.click("Password", row("shop.jobs"))
    enter(page, password="first", again="first")
    page.finish("Change")
    page.click("New token", row("shop.jobs"))
    enter(page, ttl="0s")
    page.click("Create", "dialog")
    page.sees("dialog .error", "“0s” is not a time from 1s to 3650d")
    enter(page, ttl="1d", comment="the oldest")
    page.click("Create", "dialog")
    page.sees("dialog", "The new token of shop.jobs")
    page.finish("Done")
    for _ in range(210):
        api.send("POST", "tokens", {"user": "shop.jobs"})
    page.click("Tokens", ".pages")
    page.type("main [name=filter]", "shop.jobs")
    page.sees(".listing", "1–50 of 211")
    page.replace("main [name=filter]", "oldest")
    page.click("Revoke", "tbody")
    page.sees("dialog", "Revoke a token of shop.jobs?")
    page.finish("Cancel")
    page.replace("main [name=filter]")
    page.click("Users", ".pages")
    page.click("Remove", row("shop.jobs"))
    page.finish("Remove")


def lets_owner_manage(page: Page, api: Api) -> None:
    """An owner gets the buttons for the roles of its space, and no others. A refusal names what is missing."""
    log_in(page, "ann", "ann's")
    page.click("Spaces", ".pages")
    page.sees("tbody", "/shop")
    assert not buttons(page)
    page.click("Roles", ".pages")
    page.click("New role")
    page.sees("dialog [name=name]", "shop.")
    enter(page, name="web", grants="/shop/web/config:r\n/shop/payroll:r")
    page.click("Add", "dialog")
    page.sees("dialog .error", "needs the role admin")
    enter(page, name="shop.web")
    page.finish("Add")
    page.click("Edit", row("shop.web"))
    enter(page, grants="/shop/web/config:r\n/shop/web/config/colour:r\n/shop/web/config/colour:w")
    page.finish("Save")
    page.sees(row("shop.web"), "/shop/web/config/colour rw")
    assert "payroll" not in page.text("tbody") and "ops" in page.text("tbody")
    assert buttons(page, "tbody") == ["Edit", "Remove"]
    pictures(page, "roles")
    page.click("Users", ".pages")
    page.click("Edit", row("ann"))
    tick(page, "shop.owner")
    page.click("Save", "dialog")
    page.sees("dialog .warning", "You give up your own role shop.owner")
    assert "shop.owner" in api.send("GET", "users?name=ann")["roles"]
    page.finish("Give it up")
    assert api.send("GET", "users?name=ann")["roles"] == ["ops"]
    api.send("PATCH", "users?name=ann", {"roles": ["shop.owner"]})
    page.click("Give roles")
    enter(page, name="bob")
    tick(page, "shop.web")
    page.finish("Give")
    page.sees(row("bob"), "shop.web")
    assert buttons(page, row("bob")) == ["Edit"] and "root" not in page.text("tbody")
    manages_service_account(page, api)

    page.click("Check access", ".pages")
    page.type("main [name=user]", "bob")
    page.replace("main [name=path]", "/shop/web/config")
    page.click("Ask")
    page.sees(".answer", "yes")
    page.sees(".answer", "shop.web")
    page.type("main select", "write")
    page.click("Ask")
    page.sees(".answer .error", "no")
    page.picture("can")


def changes_own_secrets(page: Page, api: Api) -> None:
    """A new token and a new password need the password again. The login goes on after the change."""
    page.click("Users", ".pages")
    page.click("Password", row("ann"))
    enter(page, current="ann's", password="second", again="secnod")
    page.click("Change", "dialog")
    page.sees("dialog .error", "differ")
    enter(page, again="second")
    page.finish("Change")
    assert works(api, "ann:second") and not works(api, "ann:ann's")

    page.click("Tokens", ".pages")
    page.click("New token")
    enter(page, comment=MARKUP, ttl="2h", limit="/shop/web:r", current="ann's")
    page.click("Create", "dialog")
    page.sees("dialog .error", "the password is wrong")
    enter(page, current="second")
    page.click("Create", "dialog")
    page.sees("dialog .secret", "grove_")
    secret = page.text("dialog .secret")
    page.click("Copy the token")
    page.sees("dialog .result", "clipboard")
    page.picture("token")
    page.finish("Done")
    page.sees("tbody", MARKUP)
    assert secret not in page.browser.page_source and not page.count("main img")
    pictures(page, "tokens")

    paste(page, secret)
    page.sees("#login", "ann (limited)")
    wait(lambda: buttons(page) == ["Revoke"], "a limited token can only revoke itself")
    page.click("Log out")
    page.sees("#notice", "the token that you have given works until")
    wait(lambda: len(tokens(api, "ann")) == 1, "only the page's own token is revoked")
    [made] = tokens(api, "ann")
    assert made["expires"] - made["created"] == 7200_000, made
    paste(page, secret)
    page.sees("#login", "ann (limited)")
    age_stored_token(page, minutes=40)
    page.reload()
    page.sees("#login", "ann (limited)")
    age_stored_token(page, minutes=40)  # the reload has not begun a new hour
    page.reload()
    page.sees("main", "Log in to an account")
    assert not page.stored()
    paste(page, secret)
    page.click("Revoke", "tbody")
    page.click("Revoke", "dialog")
    page.sees("dialog .why", "You are logged out")
    page.finish("Cancel")
    paste(page, secret)
    page.sees("dialog .error", "was revoked")
    page.finish("Cancel")


def shows_part_of_space(page: Page, api: Api) -> None:
    """The tree leads a user to its grants below nodes that it may not list, and follows a change of its roles."""
    page.open("/shop/web")
    log_in(page, "bob", "bob's")
    page.sees(".row[title='/shop/web'] .tag", "private")
    page.press(".row[title='/shop/web/config/colour']")
    page.sees(".heading", "colour")
    wait(lambda: buttons(page, ".node > .buttons") == ["Edit", "Copy", "Export"], "only the role's actions are offered")
    assert "payroll" not in page.text("#tree")
    page.open("/shop")
    page.sees(".node", "You may not read this node")
    page.sees(".node", "no role of bob grants read on /shop")
    page.sees(".node ul", "/shop/web/config")
    page.picture("part-of-space")
    page.open("/shop/web/config")
    wait(lambda: buttons(page, ".node > .buttons") == ["Copy", "Export"], "a reader gets no Edit")

    api.send("PATCH", "users?name=bob", {"roles": ["admin"]})
    page.sees("#tree", "payroll")
    api.send("PATCH", "users?name=bob", {"remove_roles": ["admin"]})
    page.lacks(".row[title='/shop/payroll']")
    wait(lambda: page.text("#login") == "bob", "the header no longer calls bob an administrator")
    assert not page.count("dialog")


def asks_again(page: Page, api: Api) -> None:
    """When the login ends, the page asks for the password, and keeps what was typed."""
    page.open("/shop/web/config/colour")
    page.sees(".heading", "colour")
    page.click("Edit")
    page.replace(".editor textarea", "green")
    api.send("PATCH", "users?name=bob", {"password": "replaced"})
    page.sees("dialog .why", "You are logged out")
    page.sees("dialog [name=user]", "bob")
    page.picture("logged-out")
    page.log_in("bob", "replaced")
    page.lacks("dialog")
    page.click("Save")
    page.sees(".data", "green")

    log_in(page, "ann", "second")
    page.open("roles")
    page.click("Remove", row("shop.web"))
    page.finish("Remove")
    page.lacks(row("shop.web"))
    assert api.status("GET", "node?path=/shop/web/config", login="bob:replaced") == 403


CHECKS = (adds_first_administrator, manages_spaces, removes_space, manages_users, lets_owner_manage, changes_own_secrets,
    shows_part_of_space, asks_again)  # fmt: skip
