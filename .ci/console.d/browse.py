"""Uses the console as people do, checks the effects on the server, and makes pictures of it.

browse.py GROVE DEX FOLDER PICTURES: the programs of the server and of Dex, a folder for their data, and one for the pictures
"""

import pathlib
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any

import as_owner
import behind_proxy
import secured_cluster
import view_access
import view_consumers
import view_hosts
import view_keys
import view_lists
import view_nodes
import view_overview
import view_search
import view_subtrees
import view_validators
import with_dex
from grove_api import server, wait
from page import PROXY_HOST, Page


def run(checks: Iterable[Callable[[Page, Any], None]], page: Page, servers: object) -> None:
    for check in checks:
        began = time.monotonic()
        try:
            check(page, servers)
        except BaseException:
            print(f"FAILED console: {check.__name__} {page.complaints()}", flush=True)
            page.picture("failed")
            raise
        assert not (complaints := page.complaints()), f"{check.__name__}: the browser complains: {complaints}"
        print(f"ok console: {check.__name__}, {time.monotonic() - began:.1f} s", flush=True)


def run_secured(grove: str, folder: pathlib.Path, page: Page) -> None:
    """Checks a secured cluster."""
    with secured_cluster.cluster(grove, folder / "secured") as members:
        secured_cluster.settle(members)
        run([*secured_cluster.CHECKS, secured_cluster.shows_failures], page, members)


def run_accounts(grove: str, dex: str, folder: pathlib.Path, page: Page) -> None:
    """Checks a server with accounts, and one with a provider."""
    with server(grove, folder / "accounts") as api:
        wait(lambda: api.status("POST", "roles", {"name": "first"}) == 200, "the server has the feature level of accounts")
        run(view_access.CHECKS, page, api)
    with with_dex.prepared(grove, dex, folder / "provider") as provider:
        run(with_dex.CHECKS, page, provider)


def run_owner(grove: str, folder: pathlib.Path, page: Page) -> None:
    """Checks a server that requires a login, as the owner of a space."""
    flags = "--etcd.listen=127.0.0.1:0", "--nats.enabled=true", "--nats.listen=127.0.0.1:0"
    with server(grove, folder / "owner", "--zookeeper.require=digest,sasl", *flags) as api:
        as_owner.fill(api)
        run(as_owner.CHECKS, page, api)


def main() -> None:
    grove, dex, folder, pictures = sys.argv[1], sys.argv[2], pathlib.Path(sys.argv[3]), pathlib.Path(sys.argv[4])
    page = Page(folder, pictures)
    try:
        run_accounts(grove, dex, folder, page)
        run_owner(grove, folder, page)
        flags = "--nats.enabled=true", "--nats.listen=127.0.0.1:0", f"--http.hosts={PROXY_HOST}"
        with server(grove, folder / "single", *flags) as api:
            view_nodes.fill(api)
            views = view_overview, view_nodes, view_subtrees, view_search, view_validators, view_lists, view_consumers
            for view in (*views, view_hosts, behind_proxy):
                run(view.CHECKS, page, api)
        with server(grove, folder / "keys", "--etcd.listen=127.0.0.1:0") as api:
            view_keys.fill(api)
            run(view_keys.CHECKS, page, api)
        with server(grove, folder / "huge", "--zookeeper.max_frame=9MiB") as api:
            run([view_nodes.cuts_huge_data], page, api)
        run_secured(grove, folder, page)
        page.leave()
        assert not (unused := page.shown - page.used), f"no check uses these controls: {sorted(unused)}"
        print(f"ok console: all {len(page.shown)} controls are used")
    finally:
        page.browser.quit()


if __name__ == "__main__":
    main()
