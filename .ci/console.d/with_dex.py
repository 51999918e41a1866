"""Checks the logins through Dex, a real OpenID Connect provider: of a program, and of the console."""

import json
import pathlib
import subprocess
import urllib.parse
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from grove_api import PATIENCE, Api, server, wait
from page import Page
from view_access import paste

PASSWORD = "password"
HASH = "$2a$10$2b2cU8CPhOTaGrs1HRQuAueS7JTT5ZHsHSzYiFPm1leZck7Mc8T4W"


class Dex:
    """Runs Dex for one server. It keeps its keys in memory, so each start has new ones."""

    def __init__(self, program: str, folder: pathlib.Path, port: str, api: Api) -> None:
        self.program, self.folder, self.api, self.issuer = program, folder, api, f"http://127.0.0.1:{port}/dex"
        users = {"ann": (["ops"], True), "bob": (["admin"], True), "eve": (["ops"], False)}
        settings = {
            "issuer": self.issuer,
            "storage": {"type": "memory"},
            "web": {"http": f"127.0.0.1:{port}", "allowedOrigins": [api.url]},
            "oauth2": {"skipApprovalScreen": True, "passwordConnector": "local"},
            "staticClients": [
                {"id": name, "name": name, "public": True, "redirectURIs": [api.url + "/"]} for name in ("grove", "wiki")
            ],
            "enablePasswordDB": True,
            "staticPasswords": [
                {"email": f"{name}@example.com", "userID": name, "username": name, "hash": HASH}
                | {"groups": groups, "emailVerified": verified}
                for name, (groups, verified) in users.items()
            ],
        }
        (folder / "dex.json").write_text(json.dumps(settings), encoding="utf8")

    @contextmanager
    def running(self) -> Iterator[None]:
        with (self.folder / "dex.log").open("w", encoding="utf8") as out:
            process = subprocess.Popen([self.program, "serve", str(self.folder / "dex.json")], stdout=out, stderr=out)
        try:
            wait(self.answers, (self.folder / "dex.log").read_text)
            yield
        finally:
            process.terminate()
            process.wait()

    def answers(self) -> bool:
        try:
            with urllib.request.urlopen(f"{self.issuer}/keys", timeout=PATIENCE):
                return True
        except OSError:
            return False

    def token(self, user: str, client: str = "grove") -> str:
        form = {"grant_type": "password", "username": f"{user}@example.com", "password": PASSWORD}
        body = urllib.parse.urlencode({**form, "client_id": client, "scope": "openid email groups"}).encode()
        with urllib.request.urlopen(f"{self.issuer}/token", body, timeout=PATIENCE) as answer:
            return str(json.load(answer)["id_token"])

    def status(self, token: str) -> int:
        return self.api.status("GET", "whoami", login=token)

    def account(self, token: str) -> Any:
        wait(lambda: self.status(token) != 503, "the server has the keys")
        return self.api.send("GET", "whoami", login=token)["account"]

    def finding(self) -> str:
        """Returns what doctor says of the providers."""
        return " ".join(one["text"] for one in self.api.send("GET", "doctor")["findings"] if one["check"] == "oidc")


@contextmanager
def prepared(grove: str, program: str, folder: pathlib.Path) -> Iterator[Dex]:
    """Runs a server that demands a login, and whose provider has not started."""
    port = subprocess.check_output([pathlib.Path(__file__).parent.parent / "ports", "1"], text=True).strip()
    provider = {
        "name": "dex", "issuer": f"http://127.0.0.1:{port}/dex", "audience": "grove", "user_claim": "email",
        "roles": {"groups=ops": "admin"}, "console_scopes": ["openid", "email", "groups"],
        "admit_all": True,  # no role and no ACL names bob
    }  # fmt: skip
    with server(grove, folder, f"--oidc.providers={json.dumps([provider])}", "--zookeeper.require=digest,sasl") as api:
        yield Dex(program, folder, port, api)


def serves_without_provider(page: Page, dex: Dex) -> None:
    """The server serves, and doctor and the console tell of the outage."""
    wait(lambda: dex.api.status("POST", "node", {"path": "/app"}) == 200, "the server serves")
    wait(lambda: "has no keys of the provider dex" in dex.finding(), dex.finding)
    page.load(dex.api.url)
    page.click("Log in with dex", "dialog")
    page.sees("dialog .error", "grove doctor")
    page.picture("login-provider")


def accepts_tokens(page: Page, dex: Dex) -> None:
    """Only a mapped group gives a role. The server follows a change of the keys."""
    with dex.running():
        old = dex.token("ann")
        assert dex.account(old)["admin"] and dex.account(old)["accounts"] == ["dex:ann@example.com"]
        assert "roles" not in dex.account(dex.token("bob"))
        assert dex.status(dex.token("eve")) == dex.status(dex.token("ann", "wiki")) == 401
        wait(lambda: "no OpenID Connect provider fails" in dex.finding(), dex.finding)
    assert dex.status(old) == 200
    with dex.running():
        new = dex.token("bob")
        assert dex.account(new)["accounts"] == ["dex:bob@example.com"] and dex.status(old) == 401
    page.finish("Cancel")
    paste(page, new)
    page.sees("#login", "dex:bob@example.com")


def log_in_at_dex(page: Page, dex: Dex, user: str) -> None:
    page.load(dex.api.url, "tokens")
    page.click("Log in with dex", "dialog")
    page.type("form[method=post] [name=login]", f"{user}@example.com")
    page.type("form[method=post] [name=password]", PASSWORD + "\n")
    wait(lambda: page.browser.current_url == f"{dex.api.url}/#tokens", lambda: page.browser.current_url)


def logs_in_at_provider(page: Page, dex: Dex) -> None:
    """The console sends the browser to Dex and gets it back, and a logout revokes the token."""
    with dex.running():
        dex.account(dex.token("bob"))
        log_in_at_dex(page, dex, "eve")
        page.sees("dialog .why", "The token is wrong")
        log_in_at_dex(page, dex, "ann")
        page.sees("#login", "dex:ann@example.com (administrator)")
        page.sees("tbody tr", "this page")
        own = page.text("tbody code")
        assert page.run("return sessionStorage.length") == 1  # the token, and nothing of the way to it
        page.reload()
        page.sees("#login", "dex:ann@example.com (administrator)")
        page.picture("tokens-of-provider")
        page.click("Log out")
        listed = "tokens?user=dex:ann@example.com"
        wait(lambda: any(one["id"] == own and "revoked" in one for one in dex.api.send("GET", listed)["tokens"]), "revoked")
    page.browser.get(f"{dex.api.url}/?code=stale&state=stale")
    page.sees("dialog .why", "belongs to no login that this tab has begun")


CHECKS = (serves_without_provider, accepts_tokens, logs_in_at_provider)
