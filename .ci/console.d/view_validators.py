"""Checks the view Validators."""

import json

from grove_api import Api
from page import Keys, Page
from view_access import pictures

SCHEMA = '{"properties":{"replicas":{"maximum":10},"id":{"maximum":12345678901234567891}}}'
RULE = "/grove/validators/replicas"


def writes_rules(page: Page, api: Api) -> None:
    """A rule is tried, installed in audit mode, enforced, given an expression, rolled back, turned off and removed."""

    def write() -> int:
        return api.status("PUT", "node", {"path": "/deploy/web", "data": '{"replicas": 60}'}, "")

    api.create("/deploy")
    api.create("/deploy/api", '{"replicas": 3}')
    api.create("/deploy/web", '{"replicas": 50}')
    api.create("/deploy/lock", "not JSON")
    api.send("PUT", "acl", {"path": "/grove", "acl": [{"perms": "cdrwa", "scheme": "world", "id": "anyone"}]})
    page.click("Validators", "nav")
    page.click("New rule")
    page.sees("dialog .warning", "every client can change this rule")
    page.type("dialog [name=name]", "replicas")
    page.type("dialog [name=paths]", "/deploy/*")
    page.type("dialog [name=exclude]", "/deploy/lock")
    page.type("dialog [name=schema]", SCHEMA[:-1])
    page.click("Try on present nodes", "dialog")
    page.sees("dialog .error", "not JSON")
    page.append("dialog [name=schema]", "}")
    page.click("Try on present nodes", "dialog")
    page.sees("dialog .result", "2 nodes validated, 1 would be refused")
    page.sees("dialog table", "/deploy/web")
    pictures(page, "rule")
    page.size(1280, 640)
    assert page.run("return document.querySelector('dialog .primary').getBoundingClientRect().bottom < innerHeight")
    assert page.run("const one = document.querySelector('dialog'); return one.scrollHeight <= one.clientHeight")
    page.size(1300, 850)
    assert not api.exists(RULE)
    page.finish("Install in audit mode")
    assert SCHEMA in api.data(RULE) and write() == 200
    page.sees(".denials", "accepted (audit)")
    page.sees(".audited", "/deploy/")

    page.click("Enforce", ".rules")
    page.finish("Enforce")
    assert write() == 400
    page.sees(".denials", "refused")
    page.sees(".rules .badge", "enforce")
    pictures(page, "validators")
    page.open("/deploy/web")
    page.sees(".node-rules", "replicas")
    page.sees(".node-rules .badge", "enforce")
    page.sees(".node-rules", "/deploy/* except /deploy/lock")
    page.picture("node-rules")
    page.open("/deploy")
    page.sees(".node", "No rule that you may see covers this node")
    page.open("validators")
    page.click("Edit", ".rules")
    page.sees("dialog [name=schema]", "12345678901234567891")
    page.type("dialog [name=cel]", "new.replicas <= old.replicas")
    page.click("Try on present nodes", "dialog")
    page.sees("dialog .result", "does not know who has written a node")
    page.replace("dialog [name=cel]", "new.replicas <= 55")
    page.type("dialog [name=message]", "<i>too many")
    page.finish("Save in mode enforce")
    assert SCHEMA in api.data(RULE) and json.loads(api.data(RULE))["checks"][0]["message"] == "<i>too many"
    page.click("Roll back", ".rules")
    page.sees("dialog table", "new.replicas <= 55")
    page.click("Try on present nodes", "dialog")
    page.sees("dialog .result", "2 nodes validated, 1 would be refused")
    pictures(page, "rule-rollback")
    page.finish("Roll back")
    assert "checks" not in json.loads(api.data(RULE)) and write() == 400
    page.click("Turn off", ".rules")
    page.finish("Turn off")
    assert json.loads(api.data(RULE))["mode"] == "off"
    page.click("Audit", ".rules")
    page.finish("Audit")
    assert write() == 200
    page.sees(".rules .badge", "audit")
    page.click("Edit", ".rules")
    page.append("dialog [name=paths]", "\n/more/**")
    page.finish("Save in mode audit")
    assert json.loads(api.data(RULE))["paths"] == ["/deploy/*", "/more/**"]
    page.click("Remove", ".rules")
    page.finish("Remove")
    page.lacks(".rules")
    assert not api.exists(RULE)


def keeps_changes_of_others(page: Page, api: Api) -> None:
    """No dialog writes over a version of the rule that it has not shown, and a name in use is called that."""
    rule = {"name": "replicas", "paths": ["/deploy/api"], "cel": "new.replicas <= 10", "format": "json"}
    api.send("POST", "validators", rule, "")
    page.click("New rule")
    for name, text in {"name": "replicas", "paths": "/other", "cel": "false"}.items():
        page.type(f"dialog [name={name}]", text)
    page.click("Install in audit mode", "dialog")
    page.sees("dialog .error", "the rule replicas exists already")
    page.click("Cancel", "dialog")
    page.answer("", True)
    page.click("Edit", ".rules")
    page.replace("dialog [name=cel]", "false")
    api.send("PUT", "validators", {**rule, "cel": "new.replicas != 0"})
    page.click("Save in mode audit", "dialog")
    page.sees("dialog .error", "the rule has changed meanwhile")
    page.click("Cancel", "dialog")
    page.answer("", True)
    for most, label in enumerate(("Enforce", "Roll back", "Remove"), 20):
        page.click(label, ".rules")
        page.sees("dialog table", "new.replicas")
        assert "edition" not in page.text("dialog") and "strict" not in page.text("dialog")
        api.send("PUT", "validators", {**rule, "cel": f"new.replicas != {most}"})
        before = api.data(RULE)
        page.click(label, "dialog")
        page.sees("dialog table", f"!= {most}")
        assert api.data(RULE) == before
        page.finish(label)
    page.lacks(".rules")


def keeps_keys(page: Page, api: Api) -> None:
    """The dialog shows, tries and keeps checks, parameters and the keys that it has no field for."""
    api.create("/limits", '{"most": 10}')
    paths = ["/deploy/*", "/more/**"]
    checks = [{"cel": "new.replicas <= params.most", "message": "at most {{ params.most }}"}]
    schema = {"type": "object", "properties": {"replicas": {"type": "integer", "default": 1}}}
    stricter = {"schema": schema, "defaults": True, "ratchet": True}
    for own in ({}, stricter):
        rule = {"paths": ["/deploy/*"], "checks": checks, "params": "/limits", "format": "json", "order": 3, **own}
        api.create(RULE, json.dumps(rule))
        page.click("Edit", ".rules")
        page.sees(f"dialog [name={'message' if own else 'checks'}]", "at most {{ params.most }}")
        page.sees("dialog .kept", "defaults: true, ratchet: true" if own else "order: 3")
        if not own:
            page.append("dialog [name=checks]", "x")
            page.click("Try on present nodes", "dialog")
            page.sees("dialog .error", "The expressions must be a list in JSON")
            page.append("dialog [name=checks]", Keys.BACKSPACE, " ")
        page.replace("dialog [name=params]", "/limits")
        page.click("Try on present nodes", "dialog")
        page.sees("dialog .result", "at most 10")
        page.picture("rule-with-checks")
        page.append("dialog [name=paths]", "\n/more/**")
        page.finish("Save in mode enforce")
        if own:  # a client that knows no checks keeps them, too
            api.send("PUT", "validators", {"name": "replicas", "paths": paths, "schema": json.dumps(schema)})
        saved = json.loads(api.data(RULE))
        assert {key: saved.get(key) for key in rule} == {**rule, "paths": paths}, saved
        api.send("DELETE", f"node?path={RULE}")
        page.lacks(".rules")


def chooses_format(page: Page, api: Api) -> None:
    """A rule for Protobuf gets its descriptors from a file, and a later trial still has them."""
    file = page.folder / "port.binpb"
    file.write_bytes(b"\n\x14\n\x01m\x22\x0f\n\x01M\x12\n\n\x04port\x18\x01\x28\x05")  # M has int32 port = 1
    api.create("/binary-port", "\x08\x50")
    api.create(RULE, json.dumps({"paths": ["/binary-port"], "cel": "new.port == 80"}))
    page.click("Edit", ".rules")
    page.type("dialog [name=format]", "Protobuf")
    page.type("dialog [name=message_type]", "M")
    page.type("dialog [name=descriptors]", str(file))
    page.picture("rule-for-protobuf")
    page.finish("Save in mode enforce")
    page.click("Edit", ".rules")
    page.click("Try on present nodes", "dialog")
    page.sees("dialog .result", "1 node validated, 0 would be refused")
    page.type("dialog [name=format]", "TOML")
    page.finish("Save in mode enforce")
    saved = json.loads(api.data(RULE))
    assert (saved["format"], saved.get("descriptors")) == ("toml", None), saved
    api.send("DELETE", f"node?path={RULE}")
    api.send("DELETE", "node?path=/binary-port")
    page.lacks(".rules")


def accepts_weak_rule(page: Page, api: Api) -> None:
    """The form saves a rule that checks less than it seems to only with its box ticked."""
    api.create(RULE, json.dumps({"paths": ["/ports/*"], "format": "json", "schema": {"type": "integer", "maxLength": 5}}))
    page.click("Edit", ".rules")
    page.click("Save in mode enforce", "dialog")
    page.sees("dialog .error", "allow_weak")
    page.press("dialog [name=allow_weak]")
    page.finish("Save in mode enforce")
    api.send("DELETE", f"node?path={RULE}")
    page.lacks(".rules")


def shows_warnings(page: Page, api: Api) -> None:
    """A rule in mode warn accepts a write, and the page shows its reason."""
    api.create(RULE, json.dumps({"paths": ["/deploy/*"], "cel": "new.replicas <= 10", "message": "<i>so many"}))
    page.click("Warn", ".rules")
    page.finish("Warn")
    page.sees(".rules .badge", "warn")
    page.open("/deploy/api")
    page.click("Edit")
    page.replace(".editor textarea", '{"replicas": 11}')
    page.click("Save")
    page.sees("#warnings", "warning of replicas: /deploy/api: <i>so many")
    page.picture("warning")
    assert api.data("/deploy/api") == '{"replicas": 11}'
    page.press("#warnings button")
    page.lacks("#warnings li")
    page.open("validators")
    page.sees(".denials", "accepted (warn")
    assert api.status("POST", "node", {"path": "/grove/validators/typo", "data": '{"paths": ["/a"], "cel": "1 +"}'}) == 400
    page.sees(".refused-rules", "/grove/validators/typo")
    assert "typo" not in page.text(".denials")
    api.send("DELETE", f"node?path={RULE}")


CHECKS = (writes_rules, keeps_changes_of_others, keeps_keys, chooses_format, accepts_weak_rule, shows_warnings)
