"""Uses the console as people do, checks the effects on the server, and makes pictures of it.

browse.py GROVE DEX FOLDER PICTURES [NAME...]

GROVE and DEX are the programs, FOLDER gets their data, and PICTURES the pictures. Each NAME selects a file, such as
view_lists, or a check, such as ends_sessions. Some checks continue where the check before them has ended.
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
import whole_page
import with_dex
from grove_api import Api, server, wait
from page import PROXY_HOST, Page

Check = Callable[[Page, Any], None]
NAMES = set(sys.argv[5:])
ran: set[str] = set()  # the checks that have run, and their files


def selected(checks: Iterable[Check]) -> list[Check]:
    """Returns the checks that the command line names, or all if it names none."""
    return [check for check in checks if not NAMES or NAMES & {check.__name__, check.__module__}]


def run(checks: Iterable[Check], page: Page, servers: object) -> None:
    for check in selected(checks):
        ran.update((check.__name__, check.__module__))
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
    if checks := selected([*secured_cluster.CHECKS, secured_cluster.shows_failures]):
        with secured_cluster.cluster(grove, folder / "secured") as members:
            secured_cluster.settle(members)
            run(checks, page, members)


def run_single(
    grove: str, folder: pathlib.Path, page: Page, checks: Iterable[Check], fill: Callable[[Api], object], *flags: str
) -> None:
    """Runs checks on a server of their own, which fill prepares."""
    if checks := selected(checks):
        with server(grove, folder, *flags) as api:
            fill(api)
            if NAMES:  # the check that loads the page may be left out
                page.load(api.url)
            run(checks, page, api)


def await_accounts(api: Api) -> None:
    wait(lambda: api.status("POST", "roles", {"name": "first"}) == 200, "the server has the feature level of accounts")


def main() -> None:
    grove, dex, folder, pictures = sys.argv[1], sys.argv[2], pathlib.Path(sys.argv[3]), pathlib.Path(sys.argv[4])
    etcd, nats = "--etcd.listen=127.0.0.1:0", ("--nats.enabled=true", "--nats.listen=127.0.0.1:0")
    page = Page(folder, pictures)
    try:
        run_single(grove, folder / "accounts", page, view_access.CHECKS, await_accounts)
        if selected(with_dex.CHECKS):
            with with_dex.prepared(grove, dex, folder / "provider") as provider:
                run(with_dex.CHECKS, page, provider)
        login = "--zookeeper.require=digest,sasl"
        run_single(grove, folder / "owner", page, as_owner.CHECKS, as_owner.fill, login, etcd, *nats)
        views = view_overview, view_nodes, view_subtrees, view_search, view_validators, view_lists, view_consumers
        checks = [check for view in (*views, view_hosts, behind_proxy) for check in view.CHECKS]
        run_single(grove, folder / "single", page, checks, view_nodes.fill, *nats, f"--http.hosts={PROXY_HOST}")
        run_single(grove, folder / "whole", page, whole_page.CHECKS, whole_page.fill)
        of_holders = view_lists.finds_hidden_holders, view_lists.releases_lock_of_another_user
        run_single(grove, folder / "operator", page, of_holders, await_accounts)
        key, certificate = secured_cluster.certify(folder)
        tls = f"--nats.tls_cert={certificate}", f"--nats.tls_key={key}"
        run_single(grove, folder / "tls", page, [view_overview.shows_nats_with_tls], lambda _: None, *nats, *tls)
        run_single(grove, folder / "keys", page, view_keys.CHECKS, view_keys.fill, etcd)
        run_single(grove, folder / "huge", page, [view_nodes.cuts_huge_data], lambda _: None, "--zookeeper.max_frame=9MiB")
        run_secured(grove, folder, page)
        page.leave()
        assert not (unknown := NAMES - ran), f"there are no such checks: {sorted(unknown)}"
        unused = sorted(page.shown - page.used)
        assert NAMES or not unused, f"no check uses these controls: {unused}"
        print(f"these checks do not use: {unused}" if NAMES else f"ok console: all {len(page.shown)} controls are used")
    finally:
        page.browser.quit()


if __name__ == "__main__":
    main()
