"""Checks the view Search."""

from grove_api import Api
from page import Keys, Page
from view_nodes import MANY


def searches(page: Page, _: Api) -> None:
    """A search finds paths and data, and shows them as text."""
    page.click("Search", "nav")
    page.type("[name=data]", "ONERROR")
    page.replace("[name=path]", "/app/")
    page.click("Search", "form")
    page.sees(".progress", "Done: 1 found")
    page.sees(".progress", "You may not read 1 node")
    page.sees("table", "<img src=x onerror")
    assert page.text("mark") == "onerror" and page.count("main img") == 0
    page.picture("search")
    page.click("/app/evil")
    page.sees(".data", "onerror")
    page.type("#tree", "4")
    page.sees("table", "/app/evil")


def stops(page: Page, _: Api) -> None:
    """A search can be stopped, pauses at its limit, and continues where it was."""
    page.replace("[name=data]")
    page.replace("[name=path]", "/many")
    with page.holding("search"):
        page.type("[name=name]", f"{MANY - 1:06}", Keys.ENTER)
        page.click("Stop")
        page.sees(".progress", "Stopped. 0 found in 0 nodes")
    page.click("Continue")
    page.sees(".progress", "Paused at the limit. 0 found in 50,000 nodes")
    page.click("Continue")
    page.sees(".progress", f"Done: 1 found in {MANY + 2:,} nodes")


CHECKS = (searches, stops)
