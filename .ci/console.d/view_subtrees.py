"""Checks the dialogs that copy, export, import and delete a subtree."""

from grove_api import Api, acl, wait
from page import Page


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
    page.sees("dialog .error", "nothing is deleted")
    assert api.exists("/tree/a b/bin")
    api.set("/tree/late", "written")
    page.click("Delete 4 nodes", "dialog")
    page.sees("dialog .error", "nothing is deleted")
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
    page.sees("dialog .error", "nothing is deleted")
    page.finish("Cancel")
    assert api.data("/single") == "second"
    page.sees(".data", "second")


def works_below_level_3(page: Page, api: Api) -> None:
    """A cluster that is not yet upgraded has no exact checks. The page then edits and deletes a node by its version."""
    page.run("""window.realFetch = fetch;
        window.fetch = async (address, options) => address.includes('/v1/multi')
            ? Response.json({ error: 'Unimplemented', message: 'level' }, { status: 501 }) : realFetch(address, options);""")
    page.click("Edit")
    page.replace(".editor textarea", "third")
    page.click("Save")
    page.sees(".data", "third")
    assert api.data("/single") == "third"
    page.click("Delete")
    page.finish("Delete 1 node")
    assert not api.exists("/single")
    page.run("window.fetch = realFetch")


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


CHECKS = (copies, exports, deletes, works_below_level_3, imports, asks_before_new_readers)
