"""Checks the dialogs that copy, move, revert, export, import and delete a subtree."""

from contextlib import nullcontext

from grove_api import Api, acl, wait
from page import Keys, Page
from view_nodes import EVIL, losing_answers


def copies(page: Page, api: Api) -> None:
    """A copy has the data and the ACLs. Its preview changes nothing."""
    api.create("/tree", '{"id":12345678901234567890}')
    api.create("/tree/a b", "zwölf\n", acl=acl("cdrwa world:anyone", "r sasl:grafana"))
    api.send("POST", "node", {"path": "/tree/a b/bin", "data_base64": "/wA="})
    page.open("/tree")
    page.click("Copy")
    page.replace("dialog [name=to]", "/twin")
    page.click("Preview", "dialog")
    page.sees(".preview", "create /twin/a b/bin")
    page.picture("copy")
    assert not api.exists("/twin")
    page.finish("Copy")
    page.sees(".heading", "twin")
    assert api.run("export", "/twin") == api.run("export", "/tree").replace("/tree", "/twin")

    api.set("/twin", "changed")
    page.open("/tree")
    page.click("Copy")
    page.replace("dialog [name=to]", "/twin")
    page.click("Preview", "dialog")
    page.sees("dialog .error", "/twin exists")
    page.click("Overwrite nodes that exist", "dialog")
    page.click("Preview", "dialog")
    page.sees("dialog .result", "1 change to make")
    page.sees(".preview .deleted", "-changed")
    api.set("/twin", "changed again")
    page.click("Copy", "dialog")
    page.sees("dialog .error", "the plan has changed since its dry run: /twin has other data")
    page.sees(".preview .deleted", "-changed again")
    page.picture("overwrite")
    assert api.data("/twin") == "changed again"
    page.finish("Copy")
    page.sees(".heading", "twin")
    assert api.data("/twin") == api.data("/tree")


def exports(page: Page, api: Api) -> None:
    """The files are those of 'grove export', byte for byte."""

    def download(name: str, *flags: str) -> None:
        page.finish("Download")
        file, wanted = page.folder / name, api.run("export", "/tree", *flags)
        wait(lambda: file.exists() and file.read_text(encoding="utf8") == wanted, f"{name} is {wanted!r}")

    page.open("/tree")
    page.click("Export")
    page.sees("dialog pre", "sasl:grafana:r")
    page.picture("export")
    download("tree.yaml")
    page.click("Export")
    page.click("As JSON instead of YAML", "dialog")
    page.click("Leave out the permissions", "dialog")
    wait(lambda: page.text("dialog pre").startswith("[") and "grafana" not in page.text("dialog pre"), "JSON without ACLs")
    download("tree.json", "--json", "--without-acl")


def deletes(page: Page, api: Api) -> None:
    """Only the nodes of the preview are deleted: not a newer one, and not one that was changed or created again."""
    page.open("/tree")
    page.click("Delete")
    page.sees(".preview", "/tree/a b/bin")
    page.picture("delete")
    api.create("/tree/late")
    page.click("Delete 3 nodes", "dialog")
    page.sees("dialog .error", "Not done: another client has made a change")
    assert api.exists("/tree/a b/bin")
    api.set("/tree/late", "written")
    page.click("Delete 4 nodes", "dialog")
    page.sees("dialog .error", "Not done: another client has made a change")
    assert api.data("/tree/late") == "written"
    page.finish("Delete 4 nodes")
    page.sees(".node", "There is no such node.")
    assert not api.exists("/tree")

    api.create("/single", "first")
    page.open("/single")
    page.click("Delete")
    page.sees(".preview", "/single")
    api.recreate("/single", "second")
    page.click("Delete 1 node", "dialog")
    page.sees("dialog .error", "Not done: another client has made a change")
    page.finish("Cancel")
    assert api.data("/single") == "second"
    page.sees(".data", "second")


def names_what_is_lost(page: Page, api: Api) -> None:
    """A long preview begins with what is overwritten, and names all that is deleted. No second Enter confirms it."""
    paths = ["/wide", *(f"/wide/{i:03}" for i in range(250)), "/wide/z", "/narrow", "/narrow/z"]
    api.send("POST", "multi", {"ops": [{"op": "create", "path": path, "data": path * path.endswith("z")} for path in paths]})
    api.send("PUT", "acl", {"path": "/wide/z", "acl": acl("cdrwa ip:127.0.0.1")})
    page.open("/wide")
    page.click("Copy")
    page.click("Overwrite nodes that exist", "dialog")
    page.click("Allow new readers", "dialog")
    page.replace("dialog [name=to]", "/narrow", Keys.ENTER)
    page.sees(".preview li", "set /narrow/z")
    page.sees(".preview .deleted", "-/narrow/z")
    page.sees(".preview", "and 51 more new nodes")
    held = {"type": "keyDown", "key": "Enter", "text": "\r", "windowsVirtualKeyCode": 13, "autoRepeat": True}
    page.browser.execute_cdp_cmd("Input.dispatchKeyEvent", held)
    page.type("dialog [name=to]", Keys.ENTER)
    assert page.text("dialog .primary") == "Copy" and not page.text("dialog [role=status]") and not api.exists("/narrow/000")
    with losing_answers(page, "copy"):
        page.finish("Copy")
    page.sees("#notice", "251 changes made")
    assert api.data("/narrow/z") == "/wide/z" and api.entries("/narrow/z") == ["cdrwa world:anyone"]
    page.sees(".heading", "narrow")
    page.click("Delete")
    page.sees(".preview", "/narrow/249\n/narrow/z")
    with losing_answers(page, "multi"):
        page.finish("Delete 252 nodes")
    page.sees("#notice", "Deleted 252 nodes")
    api.send("DELETE", "node?path=/wide&recursive=true")


def claims_only_own_writes(page: Page, api: Api) -> None:
    """A colleague leaves the state that a write would leave. The refused write is not done, even if its answer is lost."""
    for name, answers in (("heard", nullcontext()), ("lost", losing_answers(page, ""))):
        source, target = f"/{name}-source", f"/{name}-target"
        api.create(source, "new")
        api.create(target, "old")
        page.open(source)
        with answers:
            page.click("Copy")
            page.click("Overwrite nodes that exist", "dialog")
            page.replace("dialog [name=to]", target, Keys.ENTER)
            page.sees("dialog .result", "1 change to make")
            api.set(source, "old")
            page.click("Copy", "dialog")
            page.sees("dialog .error", "Not done: the plan has changed")
            page.click("Cancel", "dialog")
            page.answer("Discard", True)

            page.click("Delete")
            page.sees(".preview", source)
            api.send("POST", "copy", {"from": source, "to": f"/{name}-moved", "move": True})
            page.click("Delete 1 node", "dialog")
            page.sees("dialog .error", "Not done")
            page.finish("Cancel")

    page.open("/lost-moved")
    page.click("Delete")
    page.sees(".preview", "/lost-moved")
    api.send("DELETE", "node?path=/lost-moved")
    with page.blocking("multi"):
        page.click("Delete 1 node", "dialog")
        page.sees("dialog .error", "Unknown whether done")
    page.click("Delete 1 node", "dialog")
    page.sees("dialog .error", "Your earlier attempt got no answer")
    page.finish("Cancel")


def moves(page: Page, api: Api) -> None:
    """A move takes only the nodes of its preview along. The list of transactions at the new path stays up to date."""
    api.run("history", "on", "/there")
    api.create("/here", "top")
    page.open("/here")
    page.click("Move")
    page.replace("dialog [name=to]", "/there", Keys.ENTER)
    page.sees(".preview li", "delete /here")
    api.create("/here/late", "x", acl=acl("cdrwa world:anyone", "r sasl:grafana"))
    page.click("Move", "dialog")
    page.sees("dialog .error", "Not done: the plan has changed")
    page.sees(".preview", "create /there/late")
    page.sees("dialog .result", "2 nodes to create at the new path, and to delete at the old path")
    page.sees(".preview", "delete /here: also the 1 node below it")
    page.picture("move")
    assert not page.text("dialog p.warning"), "the transaction checks the ACLs too"
    page.finish("Move")
    page.sees(".heading", "there")
    page.sees(".summary", "1 child node")
    page.click("Transactions of the subtree")
    page.sees(".transactions .card", "created /there/late")
    page.click("Edit")
    page.replace(".editor textarea", "saved", Keys.CONTROL, Keys.ENTER)
    page.sees(".transactions .card", "changed /there")
    api.set("/there/late", "y")
    page.sees(".transactions .card", "changed /there/late")
    assert not api.exists("/here") and api.entries("/there/late") == ["cdrwa world:anyone", "r sasl:grafana"]


def reverts(page: Page, api: Api) -> None:
    """The transactions of a subtree have their diffs, and a revert undoes one of them."""
    api.run("history", "on", "/release")
    api.create("/release")
    api.create("/release/db", "old\n")
    for i in range(20):
        api.set("/release", str(i))
    ops = [{"op": "set", "path": "/release/db", "data": "new\n"}, {"op": "create", "path": "/release/x"}]
    api.send("POST", "multi", {"ops": ops})
    page.open("/release")
    page.click("Transactions of the subtree")
    page.click("Earlier transactions")
    page.sees(".transactions", "created /release/db")
    page.click("Latest transactions")
    page.sees(".transactions .card", "created /release/x")
    page.click("Diff", ".transactions")
    page.sees(".transactions .added", "+new")
    page.picture("transactions")
    page.size(390, 800)
    page.run("document.querySelector('.transactions').scrollIntoView()")
    page.picture("phone-transactions")
    page.size(1300, 850)
    page.click("Revert", ".transactions")
    page.sees(".preview", "delete /release/x")
    page.sees(".preview .added", "+old")
    page.picture("revert")
    with losing_answers(page, "revert"):
        page.finish("Revert")
    page.sees(".transactions .card", "deleted /release/x")
    assert api.data("/release/db") == "old\n" and api.data("/release") == "19"


def reverts_whole_moves(page: Page, api: Api) -> None:
    """The revert of a move at its new path names the old path, and needs a second confirmation to leave that out."""
    api.run("history", "on", "/depot")
    api.create("/depot")
    for name in ("whole", "part"):
        old, new = f"/depot/{name}", f"/depot/{name}-moved/here"
        api.create(old, "data")
        page.open(old)
        page.click("Move")
        page.replace("dialog [name=to]", new, Keys.ENTER)
        page.finish("Move")
        page.sees(".heading", "here")
        page.click("Transactions of the subtree")
        page.click("Revert", ".transactions")
        page.sees(".left-out", f"deleted {old}")
        assert page.text("dialog .primary") == "Preview"
        page.picture("revert-in-part")
        if name == "whole":
            page.click("Revert the whole transaction", "dialog")
            page.sees(".preview", f"create {old}")
        else:
            page.click("Revert only this part", "dialog")
            page.click("Preview", "dialog")
        page.finish("Revert")
        assert not api.exists(new) and api.exists(old) == (name == "whole")


def splits_only_if_asked(page: Page, api: Api) -> None:
    """A copy that does not fit in one transaction needs a second confirmation."""
    api.create("/bulk")
    for i in range(3):
        api.create(f"/bulk/{i}", "x" * 500_000)
    page.open("/bulk")
    page.click("Copy")
    page.click("Preview", "dialog")
    page.sees("dialog .result", "the option “Allow several transactions”")
    page.click("Allow several transactions", "dialog")
    page.click("Preview", "dialog")
    page.sees("dialog .result", "can stop halfway")
    page.finish("Copy")
    assert len(api.read("children", "/bulk-copy")["children"]) == 3
    for path in ("/bulk", "/bulk-copy"):
        api.send("DELETE", f"node?path={path}&recursive=true")


def keeps_messages(page: Page, api: Api) -> None:
    """The editor and the dialogs send a message, which the lists show as text. Typing it leaves a preview as it is."""
    api.run("history", "on", "/why")
    api.create("/why", "old")
    page.open("/why")
    page.click("Edit")
    page.replace(".editor textarea", "new")
    page.type(".editor [name=reason]", EVIL, Keys.CONTROL, Keys.ENTER)
    page.sees(".history .message", EVIL)
    zxid = f"{api.read('node', '/why')['stat']['mzxid']:#x}"
    page.sees(".history", zxid)
    page.click("Transactions of the subtree")
    page.sees(".transactions .message", EVIL)
    assert not page.count("main img, main script")
    page.click("Revert", ".transactions")
    page.sees(".preview", "set /why")
    page.type("dialog [name=reason]", "a mistake")
    page.finish("Revert")
    page.sees(".transactions .card", f"reverts {zxid} a mistake")
    page.sees(".history", f"reverts {zxid} a mistake")
    page.picture("messages")
    page.click("Delete")
    page.sees(".preview", "/why")
    page.type("dialog [name=reason]", "x" * 513)
    page.click("Delete 1 node", "dialog")
    page.sees("dialog .error", "512")
    page.replace("dialog [name=reason]", "unused")
    page.finish("Delete 1 node")
    page.sees(".history .message", "unused")


def imports(page: Page, api: Api) -> None:
    """The page reads a file of 'grove export', also in UTF-16, and names the line of a fault."""
    wanted = api.run("export", "/twin").replace("/twin", "/tree")
    good, bad = page.folder / "good.yaml", page.folder / "bad.yaml"
    good.write_text(wanted, encoding="utf16")
    bad.write_text("- path: /tree\n  value: 1\n", encoding="utf8")
    page.click("Import")
    page.type("dialog [name=file]", str(bad))
    page.click("Preview", "dialog")
    page.sees("dialog .error", "line 2")
    page.type("dialog [name=file]", str(good))
    page.click("Preview", "dialog")
    page.sees(".preview", "create /tree/a b")
    page.picture("import")
    assert not api.exists("/tree")
    page.finish("Import")
    page.sees("#notice", "3 changes made")
    assert api.run("export", "/tree") == wanted


def asks_before_new_readers(page: Page, api: Api) -> None:
    """The import of a space's data into no space, and the restore of a private version, need a confirmation."""
    file = page.folder / "vault.json"
    file.write_text('[{"path": "/vault", "data": "hunter2", "spaces": {"/vault": "vault"}}]', encoding="utf8")
    page.click("Import")
    page.type("dialog [name=file]", str(file))
    page.click("Preview", "dialog")
    page.sees("dialog .result", "users outside the space vault; the option “Allow new readers” accepts that")
    assert not api.exists("/vault")
    page.click("Allow new readers", "dialog")
    page.click("Preview", "dialog")
    page.finish("Import")
    assert api.data("/vault") == "hunter2"

    api.run("history", "on", "/was-private")
    api.create("/was-private", "hunter2", acl=acl("cdrwa ip:127.0.0.1"))
    api.set("/was-private", "none")
    api.run("setacl", "/was-private", "world:anyone:cdrwa")
    page.open("/was-private")
    page.sees(".history", "Restore")
    page.click("Restore", ".history", -1)
    page.click("Restore", "dialog")
    page.sees("dialog .error", "admits readers that could not read version 0")
    assert api.data("/was-private") == "none"
    page.finish("Allow new readers and restore")
    assert api.data("/was-private") == "hunter2"
    for path in ("/vault", "/was-private"):
        api.run("delete", path)


CHECKS = (
    copies, exports, deletes, names_what_is_lost, claims_only_own_writes, moves, reverts, reverts_whole_moves,
    splits_only_if_asked, keeps_messages, imports, asks_before_new_readers,
)  # fmt: skip
