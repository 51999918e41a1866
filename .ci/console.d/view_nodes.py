"""Checks the view Nodes: the tree, the data, the editor, the history and the permissions."""

import base64
import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from grove_api import SUPER, Api, acl, wait
from page import Keys, Page

MANY = 60_000  # children of /many; more than a search visits before it pauses
EVIL = "<img src=x onerror=\"document.title='broken'\"><script>document.title='broken'</script>"
CONFIG = '{"host":"db1","id":12345678901234567890,"ratio":1.0,"name":"\\u00e9","tls":true}'
EDITOR = ".editor textarea"
CHOSEN = ".row[aria-selected=true]"


def fill(api: Api) -> None:
    """Creates the nodes that the checks of all views use."""
    api.create("/app")
    api.run("history", "on", "/app")
    api.create("/app/config", CONFIG)
    api.create("/app/evil", EVIL)
    api.create("/app/<b>bold", "x")
    api.create("/app/private", "x", acl=acl("cdrwa sasl:nobody"))
    api.create("/app/sub")
    api.create("/app/sub/leaf")
    api.create("/many")
    for first in range(0, MANY, 5000):
        api.send("POST", "multi", {"ops": [{"op": "create", "path": f"/many/{i:06}"} for i in range(first, first + 5000)]})


@contextmanager
def losing_answers(page: Page, route: str) -> Iterator[None]:
    """Lets the writes of a route arrive, and drops their answers."""
    script = """const route = arguments[0];
        window.realFetch = fetch;
        window.fetch = async (address, options) => {
            const answer = await realFetch(address, options);
            if (options.method === 'GET' || !address.includes(route) || options.body?.includes('dry_run')) return answer;
            throw new TypeError('Failed to fetch');
        };"""
    page.run(script, f"/v1/{route}")
    yield
    page.run("window.fetch = realFetch")


def browses(page: Page, api: Api) -> None:
    """A long list is quick, by keyboard too, and a private child does not hide the arrows of the others."""
    page.click("Nodes", "nav")
    page.replace("#go", "many/050000/", Keys.ENTER)
    page.sees(CHOSEN, "050000")
    page.type("#tree", Keys.ARROW_DOWN)
    page.sees(".heading", "050001")
    assert page.count(".row") < 100, "all rows are in the page"
    api.create("/many/050001a")
    page.sees("#tree", "050001a")
    page.type("#tree", Keys.ARROW_LEFT)
    page.sees(".summary", f"{MANY + 1:,} child nodes")
    page.type("#tree", Keys.ARROW_LEFT, Keys.HOME)
    page.press(".row[title='/app'] .toggle")
    page.sees(".row[title='/app/private'] .tag", "private")
    page.press(".row[title='/app/sub'] .toggle")
    page.press(".row[title='/app/sub/leaf']")
    page.sees(".node", "The node has no data.")
    page.click("Copy path")
    page.sees("#notice", "clipboard")
    page.replace("#go", Keys.CONTROL, "v")
    page.sees("#go", "/app/sub/leaf")
    page.click("×")
    page.click("sub", ".heading")
    page.sees(".summary", "1 child node")


def shows_data(page: Page, api: Api) -> None:
    """Data stays text, JSON gets indents and colours, and long data is cut at first."""
    page.open("/app/evil")
    page.sees(".data", EVIL)
    page.sees("#tree", "<b>bold")
    assert page.count("main img, main script, main b") == 0 and page.browser.title == "/app/evil – Grove"
    page.open("/app/config")
    page.sees(".data .number", "12345678901234567890")
    for tab, text in {"Text": CONFIG, "Hex": "7b 22 68", "JSON": '  "ratio": 1.0,'}.items():
        page.click(tab)
        page.sees(".data", text)
    page.picture("node")
    api.send("POST", "node", {"path": "/binary", "data_base64": "AAAA" * 6000 + "RU5E"})
    page.open("/binary")
    page.click("Show all 17.6 KiB")
    page.sees(".data", "END")
    assert page.count("#edit:disabled") == 1


def cuts_huge_data(page: Page, api: Api) -> None:
    """The console offers neither to show nor to edit all of a value that would stall the browser."""
    api.create("/huge", "begins" + "x" * (8 << 20))
    page.load(api.url, "/huge")
    page.sees(".data", "beginsxxx")
    page.sees(".node", "This is only the beginning")
    assert page.count("#edit:disabled") == 1


def keeps_bytes(page: Page, api: Api) -> None:
    """Opening and saving writes nothing, and an edit changes only what was typed."""
    texts = [CONFIG, '{"a": [1, 2e3], "a": {}}\n', '\ufeff{\r\n\t"a" :1\r\n}', "", None]
    for i, text in enumerate(texts):
        api.create(f"/bytes{i}", text)
        page.open(f"/bytes{i}")
        page.click("Edit")
        page.click("Save")
        page.lacks(".editor")
        assert api.read("node", f"/bytes{i}")["stat"]["version"] == 0, text
    page.open("/bytes2")
    page.click("Edit")
    page.sees(".syntax", "Valid JSON")
    page.type(EDITOR, Keys.CONTROL, Keys.HOME, Keys.NULL, "c\n", Keys.CONTROL, Keys.ENTER)
    page.answer("your text is not", True)
    page.lacks(".editor")
    assert api.data("/bytes2") == '\ufeffc\r\n{\r\n\t"a" :1\r\n}'

    api.create("/line", '{"host":"a: b","port":5}')
    page.open("/line")
    page.click("Edit")
    page.append(EDITOR, Keys.LEFT, Keys.LEFT, Keys.BACKSPACE, "${PORT:-1} or so", Keys.CONTROL, Keys.ENTER)
    page.answer("your text is not", True)
    page.lacks(".editor")
    assert api.data("/line") == '{\n  "host": "a: b",\n  "port": ${PORT:-1} or so\n}'

    page.open("/app/config")
    page.sees(".data", "db1")
    page.type("#tree", "e")
    page.sees(EDITOR, '\n  "id": 12345678901234567890,\n')
    page.type(EDITOR, Keys.CONTROL, Keys.HOME, Keys.NULL, Keys.DOWN, Keys.END, Keys.LEFT, Keys.LEFT, Keys.BACKSPACE, "2")
    page.click("Compare")
    page.sees(".diff .added", '+  "host": "db2",')
    assert page.count(".diff .added") == 1 and page.count(".code .key") == 5
    page.picture("editor")
    page.click("Save")
    page.sees(".data", "db2")
    assert api.data("/app/config") == CONFIG.replace("db1", "db2")

    page.open("/bytes1")
    page.click("Edit")
    page.replace(EDITOR, '{"b":[1')
    page.sees(".syntax", "Not JSON")
    page.click("Save")
    page.answer("your text is not", False)
    page.append(EDITOR, "]}")
    page.click("Indent")
    page.click("Save on one line, as it is stored")
    page.click("Save")
    page.lacks(".editor")
    assert api.data("/bytes1") == '{\n  "b": [\n    1\n  ]\n}'


def stores_text_as_typed(page: Page, api: Api) -> None:
    """The editor joins only the lines of valid JSON. Joined, these lines would be other values, or valid by accident."""
    api.create("/ports", "")
    for typed in ('{"ports": [80,\n443\n8080]}', '{"name": "two\nlines"}', "ports:\n  - 80\n  - 443\n"):
        api.recreate("/ports", '{"ports":[80,443]}')
        page.load(api.url, "/ports")
        page.click("Edit")
        page.replace(EDITOR, typed, Keys.CONTROL, Keys.ENTER)
        page.answer("your text is not", True)
        page.lacks(".editor")
        assert api.data("/ports") == typed


def takes_whole_paths(page: Page, api: Api) -> None:
    """The name of a new child can be a whole path below its parent."""
    page.open("/")
    page.click("New child")
    page.type("dialog [name=name]", "/shop/prod/db/")
    page.finish("Create")
    page.sees(".heading h1", "/shop/prod/db")
    page.sees("dl", f"czxid\n{api.read('node', '/shop/prod/db')['stat']['czxid']:#x} ")
    page.click("New child")
    page.type("dialog [name=name]", "/replica")
    page.click("Create", "dialog")
    page.sees("dialog .error", "/replica is not below /shop/prod/db")
    page.replace("dialog [name=name]", "/shop/prod/db/replica")
    page.finish("Create")
    assert api.exists("/shop/prod/db/replica")


def keeps_typed_text(page: Page, api: Api) -> None:
    """The page asks before it drops text: at Cancel, Escape, another node, another view, and the end of the tab."""
    unload = "return !dispatchEvent(new Event('beforeunload', { cancelable: true }))"
    page.open("/app/evil")
    page.click("Edit")
    assert not page.run(unload)
    page.append(EDITOR, "typed")
    assert page.run(unload)
    ways: tuple[Callable[[], None], ...] = (
        lambda: page.click("Cancel"), lambda: page.type(EDITOR, Keys.ESCAPE),
        lambda: page.press(".row[title='/app/config']"), lambda: page.click("Sessions", "nav"),
    )  # fmt: skip
    for leave in ways:
        leave()
        page.answer("Discard", False)
        page.sees(EDITOR, "typed")
        page.sees(CHOSEN, "evil")
    page.press(".row[title='/app/sub']")
    page.answer("Discard", True)
    page.click("New child")
    page.type("dialog [name=name]", "leaf")
    page.type("dialog [name=data]", "typed", Keys.ESCAPE)
    page.answer("Discard", False)
    page.click("Create", "dialog")
    page.sees("dialog .error", "exists")
    page.sees("dialog [name=data]", "typed")
    page.click("Cancel", "dialog")
    page.answer("Discard", True)
    page.lacks("dialog")
    assert not page.run(unload) and api.data("/app/evil") == EVIL and api.data("/app/sub/leaf") is None


def tells_outcome(page: Page, api: Api) -> None:
    """A running save locks its text, and ends with the truth, also after its form has closed."""
    api.create("/truth", "0")
    page.open("/truth")
    page.click("Edit")
    with page.holding("multi"):
        page.replace(EDITOR, "1", Keys.CONTROL, Keys.ENTER)
        page.sees(".syntax", "Saving")
        assert page.count(EDITOR + ":disabled") == 1
        page.click("Cancel")
        page.answer("closing does not take it back", True)
        page.click("Edit")
        page.append(EDITOR, " and more")
    page.sees("#notice", "Saved /truth")
    page.click("Compare with the new data")
    page.sees(EDITOR, "0 and more")
    page.sees(".diff .deleted", "-1")
    with losing_answers(page, "multi"):
        page.click("Save")
        page.lacks(".editor")
    assert api.data("/truth") == "0 and more"

    page.click("Edit")
    with page.blocking("multi"):
        page.replace(EDITOR, "late", Keys.CONTROL, Keys.ENTER)
        page.sees(".editor .error", "Unknown whether saved")
    api.set("/truth", "late")
    page.sees("#notice", "/truth now has your text, from your save or from another client")
    page.lacks(".editor")

    page.click("New child")
    page.type("dialog [name=name]", "child")
    with page.holding("multi"):
        page.click("Create", "dialog")
        page.sees("dialog [role=status]", "Saving")
        assert page.count("dialog [name=name]:disabled") == 1
        page.click("Cancel", "dialog")
        page.answer("closing does not take it back", True)
    page.sees("#notice", "New child of /truth: done")


def compares_long_texts(page: Page, api: Api) -> None:
    """Two changed lines of 3,000 are four lines, and a very long text has no coloured copy that slows the typing."""
    lines = [f"line {i}\n" for i in range(1, 3001)]
    api.create("/app/long", "".join(lines))
    lines[2] = lines[2990] = "changed\n"
    api.set("/app/long", "".join(lines))
    page.open("/app/long")
    page.click("Changes", ".history")
    page.sees(".diff", "-line 2991\n")
    assert page.count(".diff .deleted") == page.count(".diff .added") == 2

    api.set("/app/long", json.dumps({f"key{i}": "x" * 30 for i in range(20_000)}))
    page.sees(".data", "key0")
    page.click("Edit")
    page.type(EDITOR, Keys.RIGHT, '"new": 1,')
    assert page.count(".code pre:empty") == 1
    page.click("Compare")
    page.sees(".diff .added", '"new": 1,')
    page.picture("long")
    page.click("Save")
    page.lacks(".editor")
    assert api.data("/app/long").startswith('{"new": 1, "key0"')
    api.send("DELETE", "node?path=/app/long")


def transfers_bytes(page: Page, api: Api) -> None:
    """A missing node is created with its parents. Any bytes go up and down, and only onto the data of the preview."""
    page.open("/files/tls/blob")
    page.click("Create")
    page.sees("dialog [name=name]", "files/tls/blob")
    page.finish("Create")
    data, file = bytes(range(256)) * 100, page.folder / "upload"
    file.write_bytes(data)
    page.click("Upload")
    page.type("dialog [name=file]", str(file))
    page.sees("dialog .result", "25.0 KiB replace 0 B")
    api.set("/files/tls/blob", "theirs")
    page.click("Save", "dialog")
    page.sees("dialog .error", "Not saved: another client has made a change")
    page.sees("dialog .result", "25.0 KiB replace 6 B")
    page.finish("Save")
    assert base64.b64decode(api.read("node", "/files/tls/blob")["data_base64"]) == data
    page.sees(".summary", "25.0 KiB")
    page.click("Download")
    file = page.folder / "blob"
    wait(lambda: file.exists() and file.read_bytes() == data, "the download has the bytes")


def meets_other_writers(page: Page, api: Api) -> None:
    """Neither data nor an ACL is written onto a node that was deleted and created again with the same version."""
    api.create("/again", "first")
    page.open("/again")
    page.click("Edit")
    page.replace(EDITOR, "mine")
    api.recreate("/again", "second")
    page.sees(".editor .error", "has changed meanwhile")
    page.run("document.querySelector('.editor .error').replaceChildren()")
    page.click("Save")
    page.click("Compare with the new data")
    page.sees(".diff .deleted", "second")
    page.append(EDITOR, "!")
    page.sees(".diff .added", "mine!")
    page.append(EDITOR, Keys.BACKSPACE)
    assert api.data("/again") == "second"
    page.click("Save")
    page.sees(".data", "mine")
    assert api.data("/again") == "mine"

    page.click("Permissions")
    page.append("dialog textarea", "\nsasl:grafana:r")
    api.recreate("/again", "third")
    page.click("Save", "dialog")
    page.sees("dialog .error", "have changed meanwhile")
    page.click("Cancel", "dialog")
    page.answer("Discard", True)
    assert api.entries("/again") == ["cdrwa world:anyone"]


def creates_again(page: Page, api: Api) -> None:
    """Typed text outlasts the delete of its node, which gets its last ACL again."""
    api.create("/doomed")
    api.create("/doomed/node", "first", acl=acl("cdrw world:anyone", "a sasl:ops"))
    page.open("/doomed/node")
    page.click("Edit")
    page.replace(EDITOR, "mine")
    api.send("DELETE", "node?path=/doomed&recursive=true")
    page.click("Save")
    page.click("Create it again with your text")
    page.finish("Create")
    page.sees(".data", "mine")
    assert api.data("/doomed/node") == "mine" and api.entries("/doomed/node") == ["cdrw world:anyone", "a sasl:ops"]


def edits_permissions(page: Page, api: Api) -> None:
    """Adding an entry keeps the others, and a new child begins with those of its parent."""
    entries = ["cdrwa sasl:kafka", "r x509:CN=a b,O=c:d", "cra world:anyone"]
    api.create("/shared", "x", acl=acl(*entries))
    page.open("/shared")
    page.sees(".data", "x")
    assert "Edit" not in page.text(".node > .buttons")
    page.click("Permissions")
    page.append("dialog textarea", "\ngrafana")
    page.click("Save", "dialog")
    page.sees("dialog .error", "Line 4 is no entry")
    page.append("dialog textarea", Keys.BACKSPACE * 7, "digest:ann:password:r")
    page.click("Save", "dialog")
    page.sees("dialog .error", "A password in place of its hash")
    page.append("dialog textarea", Keys.BACKSPACE * 21, f"sasl:grafana:r,{SUPER}:w")
    page.picture("permissions")
    page.finish("Save")
    entries += ["r sasl:grafana", f"w {SUPER}"]
    assert api.entries("/shared") == entries
    page.sees(".acl", "sasl:grafana")
    page.click("New child")
    page.type("dialog [name=name]", "made")
    page.type("dialog [name=data]", "by\nhand")
    page.finish("Create")
    page.sees(".data", "hand")
    assert api.data("/shared/made") == "by\nhand" and api.entries("/shared/made") == entries
    page.click("Permissions")
    page.replace("dialog textarea", "world:anyone:r")
    page.click("Save", "dialog")
    page.answer("could not change these permissions again", True)
    page.lacks("dialog")
    assert api.entries("/shared/made") == ["r world:anyone"]

    api.create("/hashed", login="ann:secret", acl=acl("cdrwa auth:", "cr world:anyone"))
    page.open("/hashed")
    page.click("New child")
    page.type("dialog [name=name]", "made")
    page.finish("Create")
    page.sees(".heading", "made")
    assert api.entries("/hashed/made") == api.entries("/hashed"), "the child lacks the hash that the page cannot see"


def goes_back(page: Page, api: Api) -> None:
    """The history shows who has changed what, and restores it."""
    api.set("/app/config", CONFIG.replace("db1", "db3"), "alice:secret")
    page.open("/app/config")
    page.sees(".history", "digest:alice")
    page.click("Changes", ".history")
    page.sees(".diff .deleted", '-  "host": "db2",')
    page.click("Compare with now", ".history", -1)
    page.sees(".diff .deleted", '-  "host": "db1",')
    page.picture("history")
    page.type("[name=from]", "1")
    page.type("[name=to]", "0")
    page.click("Compare versions")
    page.sees(".diff .added", '+  "host": "db1",')
    page.click("Restore", ".history", -1)
    page.sees("dialog .deleted", "db3")
    api.set("/app/config", CONFIG.replace("db1", "db4"))
    page.click("Restore", "dialog")
    page.sees("dialog .error", "Not done: another client has made a change")
    page.sees("dialog .deleted", "db4")
    page.picture("restore")
    assert "db4" in api.data("/app/config")
    page.finish("Restore")
    assert api.data("/app/config") == CONFIG

    api.create("/app/gone")
    for data in ("first", "second"):
        api.create("/app/gone/db", data)
        api.send("DELETE", "node?path=/app/gone/db")
    api.send("DELETE", "node?path=/app/gone")
    page.open("/app/gone/db")
    page.sees(".history", "Restore")
    assert page.text(".history").count("Restore") == 2
    page.click("Restore", ".history")
    page.finish("Restore")
    page.sees(".data", "second")
    page.sees(".history", "0 of an earlier node")
    page.click("Compare with now", ".history", -1)
    page.sees(".diff .deleted", "-first")
    page.picture("earlier-node")
    page.click("Restore", ".history", -1)
    page.finish("Restore")
    page.sees(".data", "first")


def follows(page: Page, api: Api) -> None:
    """What others do appears without a click."""
    page.open("/app/<b>bold")
    page.click("Latest changes")
    api.create("/app/appears")
    page.sees("#tree", "appears")
    page.sees(".news", "created /app/appears")
    api.set("/app/<b>bold", "live")
    page.sees(".data", "live")
    api.send("DELETE", "node?path=/app/appears")
    wait(lambda: "appears" not in page.text("#tree"), "a deleted node disappears")
    page.click("Latest changes")

    api.send("PUT", "acl", {"path": "/app/sub/leaf", "acl": acl("cdrwa sasl:nobody")})
    page.open("/app/sub/leaf")
    page.sees(".node", "You may not read this node")
    page.sees(CHOSEN, "leaf")
    page.open("/app/sub")
    page.sees(".row[title='/app/sub/leaf'] .tag", "private")
    api.send("DELETE", "node?path=/app/sub/leaf")  # the page gets no event for a private node
    page.lacks(".row[title='/app/sub/leaf']")


def fits(page: Page, _: Api) -> None:
    """The page can be used on a phone, and in the dark."""
    page.size(390, 800, "dark")
    for place, selector in {"overview": ".members", "/app/config": ".history"}.items():
        page.open(place)
        page.sees(selector, "e")
        page.picture("phone" + selector.replace(".", "-"))
        wide = page.run("return Math.max(...['html', '.list, .node'].map(one => document.querySelector(one).scrollWidth))")
        assert wide <= 390, f"{place} is {wide} pixels wide"
        heights = "return [...document.querySelectorAll('button')].map(one => one.offsetHeight).filter(Boolean)"
        assert min(page.run(heights)) >= 44, f"{place} has a button that is too small for a finger"
    page.size(768, 800)
    page.picture("tablet")
    assert page.run("const node = document.querySelector('.node'); return node.scrollWidth <= node.clientWidth")
    page.size(390, 800, "dark")
    page.click("‹")
    page.sees("#tree", "config")
    page.size(1300, 850, "dark")
    page.picture("dark")
    page.size(1300, 850)


CHECKS = (
    browses, shows_data, keeps_bytes, keeps_typed_text, meets_other_writers, creates_again, edits_permissions, goes_back,
    tells_outcome, stores_text_as_typed, takes_whole_paths, compares_long_texts, transfers_bytes, follows, fits,
)  # fmt: skip
