"""Runs the servers of the console's tests, and talks to them without a browser."""

import base64
import json
import pathlib
import re
import ssl
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

PATIENCE = 60.0  # seconds, for everything that has to appear
SUPER = "digest:super:xQJmxLMiHGwaqBvst5y6rkB6HQs="
SUPER_LOGIN = "super:admin"


def wait(look: Callable[[], Any], what: str | Callable[[], str]) -> Any:
    """Waits until look returns something."""
    end = time.monotonic() + PATIENCE
    while time.monotonic() < end:
        if result := look():
            return result
        time.sleep(0.03)
    raise AssertionError(f"it does not happen: {what() if callable(what) else what}")


def acl(*entries: str) -> list[dict[str, str]]:
    """Converts entries such as "r world:anyone" for the API."""
    return [dict(zip(("perms", "scheme", "id"), re.split("[ :]", entry, maxsplit=2), strict=True)) for entry in entries]


class Api:
    """Talks to one server. Its requests have the login of the superuser, unless they name another, or a token."""

    def __init__(self, grove: str, process: subprocess.Popen[bytes], log: pathlib.Path, tls: ssl.SSLContext | None) -> None:
        self.grove, self.process, self.log, self.tls = grove, process, log, tls

    def told(self, port: str) -> str:
        """Returns an address from the line of `grove serve --json`."""
        pattern = f'"{port}":"([^"]+)"'
        return str(wait(lambda: re.search(pattern, self.log.read_text(encoding="utf8")), self.log.read_text)[1])

    @property
    def url(self) -> str:
        return self.told("http")

    def restart(self) -> None:
        """Starts a server again that has been killed. Its ports for clients change."""
        self.process.wait()
        with self.log.open("w", encoding="utf8") as out:
            self.process = subprocess.Popen(self.process.args, stdout=out, stderr=out)

    def command(self, *arguments: str) -> list[str]:
        """Returns a command line of grove for this server."""
        return [self.grove, "--server", self.told("zookeeper"), "--timeout", "1m", *arguments]

    def run(self, *arguments: str) -> str:
        """Runs grove as the superuser, and returns what it prints."""
        return subprocess.check_output(self.command("--auth", SUPER_LOGIN, *arguments), text=True)

    def send(self, method: str, path: str, body: object = None, login: str = SUPER_LOGIN) -> Any:
        headers = {"Content-Type": "application/json"}
        if login and ":" not in login:
            headers["Authorization"] = "Bearer " + login
        elif login:
            headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{self.url}/v1/{path}", method=method, headers=headers, data=data)
        with urllib.request.urlopen(request, context=self.tls, timeout=PATIENCE) as answer:
            return json.load(answer)

    def status(self, method: str, path: str, body: object = None, login: str = SUPER_LOGIN) -> int:
        """Returns the status of a request that may fail."""
        try:
            self.send(method, path, body, login)
        except urllib.error.HTTPError as error:
            return error.code
        return 200

    def create(self, path: str, data: str | None = None, login: str = SUPER_LOGIN, **more: object) -> None:
        self.send("POST", "node", {"path": path, "data": data, **more}, login)

    def set(self, path: str, data: str, login: str = SUPER_LOGIN) -> None:
        self.send("PUT", "node", {"path": path, "data": data}, login)

    def recreate(self, path: str, data: str) -> None:
        """Deletes a node and creates it again, so that its versions begin at 0."""
        self.send("POST", "multi", {"ops": [{"op": "delete", "path": path}, {"op": "create", "path": path, "data": data}]})

    def read(self, route: str, path: str) -> Any:
        return self.send("GET", f"{route}?sync=true&path={urllib.parse.quote(path)}")

    def data(self, path: str) -> Any:
        return self.read("node", path)["data"]

    def entries(self, path: str) -> list[str]:
        return [f"{entry['perms']} {entry['scheme']}:{entry['id']}" for entry in self.read("acl", path)["acl"]]

    def exists(self, path: str) -> bool:
        return self.status("GET", f"node?sync=true&path={urllib.parse.quote(path)}") != 404


@contextmanager
def server(grove: str, folder: pathlib.Path, *flags: str, tls: ssl.SSLContext | None = None) -> Iterator[Api]:
    """Runs a server. Later flags replace earlier ones."""
    folder.mkdir()
    command = [grove, "serve", "--json", "--data.dir", str(folder / "data"), "--auth.super", SUPER]
    command += [f"--listen.{name}=127.0.0.1:0" for name in ("zookeeper", "admin", "peer", "http")]
    with (folder / "log").open("w", encoding="utf8") as out:
        process = subprocess.Popen([*command, "--nats.enabled=false", *flags], stdout=out, stderr=out)
    api = Api(grove, process, folder / "log", tls)
    try:
        yield api
    finally:
        api.process.terminate()
        api.process.wait()


@contextmanager
def running(command: list[str]) -> Iterator[None]:
    """Runs a client until the block ends."""
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()
