"""Checks every view as the owner of a space of etcd's keys, which lies below a private node beside another team's."""

import json

from grove_api import Api, acl, wait
from page import Keys, Page
from view_access import buttons, log_in, row
from view_consumers import ask_nats

ANN = "ann:ann's"

# This script returns the words of headings that lie on two lines.
BROKEN_WORDS = r"""
return [...document.querySelectorAll("th, h1, h2, h3, dt, .findings strong")].flatMap((heading) => {
  const broken = [], texts = document.createTreeWalker(heading, NodeFilter.SHOW_TEXT), range = new Range();
  while (texts.nextNode()) {
    for (const word of texts.currentNode.data.matchAll(/\w+/g)) {
      range.setStart(texts.currentNode, word.index);
      range.setEnd(texts.currentNode, word.index + word[0].length);
      if (range.getClientRects().length > 1) broken.push(word[0]);
    }
  }
  return broken;
});
"""


def fill(api: Api) -> None:
    wait(lambda: api.status("GET", "keys") == 200 and api.send("GET", "keys")["revision"], "the keys have their root")
    wait(lambda: api.status("POST", "spaces", {"name": "bank", "path": "/etcd/bank"}) == 200, "the server has accounts")
    api.send("POST", "spaces", {"name": "shop", "path": "/etcd/shop", "max_nodes": 100, "max_bytes": 1 << 20})
    api.send("POST", "roles", {"name": "shop.web", "grants": [{"path": "/etcd/shop/color", "perms": "rw"}]})
    for name, roles in (("ann", ["shop.owner"]), ("bob", ["shop.web"]), ("guest", [])):
        api.send("POST", "users", {"name": name, "password": f"{name}'s", "roles": roles})
    api.create("/etcd/bank/vault", "turquoise")
    api.create("/etcd/shop/color", "turquoise", ANN)
    api.send("PUT", "acl", {"path": "/etcd", "acl": acl("cdrwa auth:")})
    lease = api.send("POST", "lease", {"ttl": 3600_000}, ANN)["lease"]
    api.send("POST", "lock", {"path": "/etcd/shop/checkout", "lease": lease}, ANN)
    message = "the colors of the shop are chosen once a year by the whole team, and nobody changes them in between"
    rule = {"name": "shop:fixed", "paths": ["/etcd/shop/color"], "cel": "false", "message": message}
    api.send("POST", "validators", rule, ANN)
    api.send("PUT", "validators", {"name": "shop:fixed", "mode": "enforce"}, ANN)
    assert api.status("PUT", "node", {"path": "/etcd/shop/color", "data": "1"}, "bob:bob's") == 400


def begins_at_own_spaces(page: Page, api: Api) -> None:
    """A login removes the errors from before it. The overview and the tree then show the space without a click."""
    page.load(api.url)
    page.sees("dialog .why", "requires a login")
    page.finish("Cancel")
    page.sees("#notice.failed", "requires a login")
    log_in(page, "ann", "ann's")
    page.has_tabs("Access", "Keys", "Leases", "NATS")
    page.sees(".card", "shop /etcd/shop")
    page.sees(".card", "of 1.0 MiB")
    page.sees(".card:last-child", "leases")
    assert not page.text("#notice"), page.text("#notice")
    page.click("Nodes", "nav")
    page.sees(".heading h1", "/etcd/shop")
    page.sees("#tree", "color")
    api.create("/etcd/shop/size", "large", ANN)
    page.sees("#tree", "size")


def tells_who_can(page: Page, _: Api) -> None:
    """An open ACL in a space does not look like an open node."""
    page.open("/etcd/shop/color")
    page.sees(".who-can", "bob\tread, write\n")
    page.sees(".who-can", "a client without a login\tnothing")
    page.sees(".node-roles", "shop.web\tread, write")
    page.open("can")
    page.sees("main [name=path]", "/etcd/shop")


def finds_own_keys(page: Page, _: Api) -> None:
    """A search and the trial of a rule pass the private parent."""
    page.open("search")
    page.type("main [name=data]", "turquoise", Keys.ENTER)
    page.sees(".progress", "Done: 1 found")
    page.open("validators")
    page.click("New rule")
    page.sees("dialog [name=name]", "shop:")
    page.append("dialog [name=name]", "numbers")
    page.type("dialog [name=paths]", "/etcd/*/size")
    page.type("dialog [name=schema]", '{"type": "number"}')
    page.click("Try on present nodes", "dialog")
    page.sees("dialog .result", "/etcd/shop/size")
    page.replace("dialog [name=paths]", "/etcd/shop/size")
    page.finish("Install in audit mode")
    page.sees("#warnings", "1 of 1 existing nodes break the rule")
    assert "/grove/validators" not in page.text("#warnings"), page.text("#warnings")
    page.press("#notice button")


def shows_every_view(page: Page, api: Api) -> None:
    """Each view has the owner's things, no error, nothing of the other team, and whole words in its headings."""
    for place, text in {
        "overview": "of 1.0 MiB", "/etcd": "/etcd/shop", "/etcd/shop/color": "shop.web", "search": "/etcd/shop/color",
        "validators": "127.0.0.1 bob", "locks": "/etcd/shop/checkout", "sessions": "127.0.0.1 ann", "watches": "0 watches",
        "members": "leader", "users": "bob", "roles": "shop.web", "tokens": "this page", "spaces": "refusals", "can": "Ask",
        "keys": "/shop/color\tturquoise", "leases": "/etcd/shop/checkout", "consumers": "onsumers",
    }.items():  # fmt: skip
        if place == "spaces":  # it counts only the refusals of the last minute
            assert api.status("PUT", "node", {"path": "/etcd/shop/color", "data": "1"}, "bob:bob's") == 400
        page.open(place)
        page.sees("main", text)
        wait(lambda: "Loading …" not in page.text("main"), f"{place} has loaded")
        assert "bank" not in page.text("main"), page.text("main")
        assert not page.count("main p.error:not(:empty), .progress .error"), page.text("main")
        page.picture("owner-" + place.strip("/").replace("/", "-"))
        for width in (400, 740, 1300):
            page.size(width, 850)
            assert not page.run(BROKEN_WORDS), (place, width, page.run(BROKEN_WORDS))


def offers_rules_to_owners(page: Page, api: Api) -> None:
    """A reader of the space sees its rules, but only an owner gets the buttons."""
    api.send("POST", "roles", {"name": "shop.reader", "grants": [{"path": "/etcd/shop", "perms": "r"}]})
    api.send("POST", "users", {"name": "eve", "password": "eve's", "roles": ["shop.reader"]})
    page.open("validators")
    page.sees(".rules", "shop:fixed")
    assert {"New rule", "Edit", "Remove"} <= set(buttons(page)), buttons(page)
    page.click("shop:fixed", ".rules")
    page.sees(".node", "Export")
    assert not {"Copy", "Move", "Delete"} & set(buttons(page)), buttons(page)
    page.open("validators")
    log_in(page, "eve", "eve's")
    page.sees(".rules", "shop:fixed")
    assert not buttons(page), buttons(page)


def forgets_the_owner(page: Page, _: Api) -> None:
    """A member begins at its grant, and a user without a role gets a plain answer."""
    log_in(page, "bob", "bob's")
    wait(lambda: page.count("nav a[href='#/etcd/shop/color']"), "the view Nodes begins at the grant")
    page.click("Nodes", "nav")
    page.sees(".who-can", "you\tread, write")
    assert "ann" not in page.text(".who-can")
    page.lacks(".row[title='/etcd/shop/size']")
    page.open("keys")
    log_in(page, "guest", "guest's")
    page.sees(".progress", "You may read none of these keys")


def names_consumers_of_a_user(page: Page, api: Api) -> None:
    """The question before the removal of a user names the durable consumer that goes with it."""
    request = json.dumps({"stream_name": "GROVE", "config": {"durable_name": "billing", "ack_policy": "explicit"}})
    subject, login = "$JS.API.CONSUMER.DURABLE.CREATE.GROVE.billing", {"user": "bob", "pass": "bob's"}
    wait(lambda: "error" not in ask_nats(api, subject, request, login), "the consumer exists")
    log_in(page, "super", "admin")
    page.open("users")
    page.click("Remove", row("bob"))
    page.sees("dialog .losses", '"billing" of bob')
    page.finish("Remove")


CHECKS = (begins_at_own_spaces, tells_who_can, finds_own_keys, shows_every_view, offers_rules_to_owners, forgets_the_owner,
    names_consumers_of_a_user)  # fmt: skip
