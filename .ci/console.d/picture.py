"""Makes console.png, the picture of the console in the manual, from a real server with example data.

picture.py GROVE MODULE PICTURES: the server's program, the validator typed.wasm, and the folder for the picture
"""

import json
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from grove_api import Api, server
from page import Page

WIDTH, HEIGHT = 1200, 720
MAX_BYTES = 120_000  # every new picture stays in the repository's history
NODE = "/config/checkout"
INSTANCES = {"/services/checkout/host-1": "10.0.0.11:8080", "/services/checkout/host-2": "10.0.0.12:8080"}


def configure(api: Api, module: str) -> None:
    """Creates configuration that has a validator and a history. Two users change it."""

    def grove(user: str, *arguments: str) -> None:
        subprocess.run(api.command("--auth", f"{user}:secret", *arguments), check=True, stdout=subprocess.DEVNULL)

    def settings(database: str, pool: int) -> str:
        return json.dumps({"database": database, "pool": pool}, indent=2) + "\n"

    grove("alice", "history", "on", "/config")
    grove("alice", "validator", "install", "json", "--module", module, "--path", "/config/*")
    grove("alice", "create", "-p", NODE, settings("db1:5432", 10))
    grove("bob", "set", NODE, settings("db2:5432", 10))
    for name in ("features", "payments", "search"):
        grove("alice", "create", f"/config/{name}", "{}")
    for path in ("/leaders/scheduler", "/locks/backup", "/services/search"):
        grove("alice", "create", "-p", path)


@contextmanager
def instance(api: Api, path: str, address: str) -> Iterator[None]:
    """Keeps an instance of a service registered."""
    service, _, name = path.rpartition("/")
    with subprocess.Popen(api.command("register", service, address, "--id", name), stdout=subprocess.DEVNULL) as process:
        try:
            subprocess.run(api.command("wait", path, "--for", "1m"), check=True)
            yield
        finally:
            process.terminate()


def show(page: Page) -> None:
    """Opens the services in the tree, then the configuration with its last change."""
    page.size(WIDTH, HEIGHT)
    for path in INSTANCES:
        page.open(path)
        page.sees(".row[aria-selected=true]", path.rpartition("/")[2])
    page.open(NODE)
    page.sees(".history", "digest:bob")
    page.click("Compare with now", ".history", -1)
    page.sees(".diff .deleted", "db1")
    page.browser.execute_script("for (const one of document.querySelectorAll('main, main *')) one.scrollTop = 0")
    bottom = page.browser.execute_script("return document.querySelector('.diff .deleted').getBoundingClientRect().bottom")
    assert bottom <= HEIGHT, f"the change is {bottom - HEIGHT} pixels below the picture"


def main() -> None:
    grove, module, pictures = sys.argv[1], sys.argv[2], pathlib.Path(sys.argv[3])
    with ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        api = stack.enter_context(server(grove, folder / "server"))
        configure(api, module)
        for path, address in INSTANCES.items():
            stack.enter_context(instance(api, path, address))
        page = Page(folder, pictures)
        stack.callback(page.browser.quit)
        page.load(api.url)
        show(page)
        page.picture("console")
    size = (pictures / "console.png").stat().st_size
    assert size <= MAX_BYTES, f"the picture has {size} bytes"
    print(f"ok console: picture, {size} bytes")


main()
