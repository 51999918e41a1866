"""Checks the overview of a single server. secured_cluster.py checks it while members fail."""

from grove_api import Api, wait
from page import Page


def most(page: Page, chart: int) -> float:
    """Returns the highest value of a chart."""
    return float(page.text(f".figure:nth-child({chart}) small").partition("peak:")[2].replace(",", "") or 0)


def shows_health(page: Page, api: Api) -> None:
    """The first page has the members, NATS, the findings of doctor, and charts of what clients do."""
    page.load(api.url)
    page.sees("nav [aria-current=page]", "Overview")
    page.sees(".tile", "1 of 1\nmembers up")
    assert "failure" not in page.text(".tiles"), page.text(".tiles")
    page.has_tabs("Leases", "NATS")  # etcd's port is off, and the caller has no account
    page.sees(".frontends", "etcd\toff")
    page.sees(".members", "up to date")
    page.sees(".members", "iB")
    page.sees(".members", api.send("GET", "members")["members"][0]["version"])
    page.sees(".frontends", "nats://127.0.0.1")
    page.sees(".findings", api.send("GET", "doctor", login="")["findings"][0]["check"])

    def charted() -> bool:
        api.run("set", "/app/sub", "x")
        api.run("get", "/app/sub")
        return all(most(page, chart) > 0 for chart in (1, 2, 3))

    wait(charted, "the charts show the requests")
    page.picture("overview")
    page.click("Members", "nav")
    page.sees(".members", "peer address")
    page.picture("members")
    page.click("Overview", "nav")
    page.sees(".tiles", "sessions")


def shows_nats_with_tls(page: Page, api: Api) -> None:
    """The address of NATS says that its port has TLS."""
    page.load(api.url)
    page.sees(".frontends", "tls://127.0.0.1")


CHECKS = (shows_health,)
