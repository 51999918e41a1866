"""Checks the hosts that report below a node."""

import json
import tempfile

from grove_api import SUPER_LOGIN, Api, running
from page import Page


def shows_hosts(page: Page, api: Api) -> None:
    """The states follow the hosts and their subtree, and a host's output stays text."""
    for path in "/rollout", "/rollout/config", "/rollout/config/db", "/rollout/config/db/pool", "/rollout/hosts":
        api.create(path)
    applied = api.read("node", "/rollout/hosts")["stat"]["czxid"]
    record = {"kind": "grove-watch", "path": "/rollout/config", "applied": applied}
    failure = {"failed": 1, "error": "the check failed", "output": "<img src=x onerror=alert(1)>"}
    page.open("/rollout/hosts")
    page.sees(".node", "The node has no data")
    with tempfile.TemporaryDirectory() as files:
        watch = "watch", "/rollout/config", "--into", files, "--report", "/rollout/hosts", "--report-name", "web-1"
        with running(api.command("--auth", SUPER_LOGIN, *watch)):
            page.sees(".hosts", "web-1")
            api.create("/rollout/hosts/web-2@2", json.dumps({**record, "name": "web-2"}))
            api.create("/rollout/hosts/web-3@3", json.dumps({**record, **failure, "name": "web-3"}))
            api.create("/rollout/hosts/note", "no record")
            page.sees(".hosts", "1 failing, 2 current")
            api.run("delete", "/rollout/config/db/pool")
            page.sees(".hosts", "1 failing, 1 behind, 1 current")
            page.sees(".hosts pre", "<img src=x onerror")
            assert page.count("main img") == 0
            page.picture("hosts")
    page.open("/rollout/config")
    page.lacks(".hosts table")
    api.run("delete", "--recursive", "/rollout")


CHECKS = (shows_hosts,)
