"""Drives the console in headless Chromium."""

import json
import os
import pathlib
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from grove_api import wait
from selenium import webdriver  # type: ignore[import-not-found,import-untyped,unused-ignore]
from selenium.common import exceptions  # type: ignore[import-not-found,import-untyped,unused-ignore]
from selenium.webdriver.chrome.service import Service  # type: ignore[import-not-found,import-untyped,unused-ignore]
from selenium.webdriver.common import keys  # type: ignore[import-not-found,import-untyped,unused-ignore]

Keys = keys.Keys
PROXY_HOST = "grove.test"  # the browser takes it for 127.0.0.1, but not for a secure address

# This script runs in every page. It notes the controls that the page has shown, and those that were used.
CONTROLS = r"""
window.controls = { shown: new Set(), used: new Set() };
const all = "button, nav a, summary, input, select, textarea";
const nameOf = (one) => (one.id === "login" ? "account" : one.name || one.ariaLabel || one.textContent);
const keyOf = (one) => (one.closest("dialog") ? "dialog: " : "") + nameOf(one).replace(/ \d.*/, " N");
new MutationObserver(() => {
  if (document.readyState === "loading") return; // the parser may have paused between a link and its text
  document.querySelectorAll(all).forEach((one) => controls.shown.add(keyOf(one)));
}).observe(document, { childList: true, subtree: true });
for (const kind of ["click", "input"]) {
  addEventListener(kind, (event) => event.target.closest(all) && controls.used.add(keyOf(event.target.closest(all))), true);
}
"""

# The driver finds the place of an element and then clicks there. If an answer moves or replaces the element in between, the
# click goes elsewhere without an error. This script, which runs in every page, stops such a click, and aim then stays set.
AIM = r"""
window.aim = null;
addEventListener("click", (event) => {
  if (!aim || aim.contains(event.target)) return void (aim = null);
  event.preventDefault();
  event.stopImmediatePropagation();
}, true);
"""


class Page:
    """Holds the browser, and the address of the console that it shows."""

    def __init__(self, folder: pathlib.Path, pictures: pathlib.Path) -> None:
        self.url, self.folder, self.pictures = "", folder, pictures
        self.shown: set[str] = set()
        self.used: set[str] = set()
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in (
            "headless=new", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking",
            "disable-component-update", "disable-sync", f"user-data-dir={folder / 'profile'}", "window-size=1300,850",
            "no-proxy-server", f"host-resolver-rules=MAP {PROXY_HOST} 127.0.0.1",
        ):  # fmt: skip
            options.add_argument("--" + flag)
        if os.geteuid() == 0:
            options.add_argument("--no-sandbox")  # Chromium does not start as root otherwise
        options.accept_insecure_certs = True  # the tests make their own certificate
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        options.set_capability("unhandledPromptBehavior", "ignore")
        self.browser = webdriver.Chrome(options=options, service=Service(shutil.which("chromedriver")))
        self.browser.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": AIM + CONTROLS})
        self.browser.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(folder)})
        self.size(1300, 850)

    def run(self, script: str, *arguments: object) -> Any:
        return self.browser.execute_script(script, *arguments)

    def leave(self) -> None:
        """Closes the console, and makes the tab forget its login."""
        if self.url:
            self.note_controls()
            self.run("sessionStorage.clear()")
            self.url = ""
            self.browser.get("about:blank")

    def note_controls(self) -> None:
        """Keeps the record of the controls, which ends with the page."""
        shown, used = self.run("return [[...controls.shown], [...controls.used]]")
        self.shown, self.used = self.shown | set(shown), self.used | set(used)

    def reload(self) -> None:
        self.note_controls()
        self.browser.refresh()

    def stored(self) -> str:
        """Returns all that the page has in the browser's storage and cookies, or "" if it has nothing."""
        return str(self.run("return [localStorage, sessionStorage].flatMap(Object.values).join() + document.cookie"))

    def load(self, url: str, place: str = "") -> None:
        """Loads a console anew, without a login."""
        self.leave()
        self.url = url
        self.browser.get(f"{url}/#{place}" if place else f"{url}/")

    def open(self, place: str) -> None:
        """Goes to a view or to a node, and waits until the page has left the last one."""
        script = """const [place, done] = arguments;
            if (decodeURIComponent(location.hash) === '#' + place) return done();
            addEventListener('hashchange', () => done(), { once: true });
            location.hash = place;"""
        self.browser.execute_async_script(script, place)

    def text(self, selector: str) -> str:
        """Returns the text or the value of the first element that fits, or "" if there is none."""
        script = "const one = document.querySelector(arguments[0]); return one?.value || one?.innerText || ''"
        return str(self.run(script, selector))

    def find(self, selector: str) -> Any:
        return self.run("return document.querySelector(arguments[0])", selector)

    def count(self, selector: str) -> int:
        return int(self.run("return document.querySelectorAll(arguments[0]).length", selector))

    def has_tabs(self, *more: str) -> None:
        """Waits until the side bar has the links that every caller gets, and besides them exactly these."""
        wanted = {"Overview", "Nodes", "Search", "Validators", "Locks", "Sessions", "Watches", "Members", *more}
        script = "return [...document.querySelectorAll('#views a:not([hidden])')].map(one => one.textContent)"
        wait(lambda: set(self.run(script)) == wanted, lambda: f"the tabs are {wanted}, not {self.run(script)}")

    def sees(self, selector: str, text: str) -> None:
        """Waits until an element has a text."""
        wait(lambda: text in self.text(selector), lambda: f"{selector} shows {text!r}, not {self.text(selector)[:600]!r}")

    def lacks(self, selector: str) -> None:
        """Waits until no element fits."""
        wait(lambda: not self.count(selector), lambda: f"{selector} goes away: {self.text(selector)[:600]!r}")

    def click(self, label: str, inside: str = "body", index: int = 0) -> None:
        """Clicks a button, a link or a label by its text."""
        script = """return [...document.querySelectorAll(`:is(${arguments[1]}) :is(button, a, summary, label)`)]
            .filter(one => one.innerText.trim() === arguments[0] && one.offsetParent && !one.disabled && !one.ariaDisabled)
            .at(arguments[2])"""
        self.use(lambda: self.run(script, label, inside, index), self.hit, f"{label!r} in {inside}")

    def press(self, selector: str) -> None:
        """Clicks the first element that fits."""
        self.use(lambda: self.find(selector), self.hit, selector)

    def hit(self, element: Any) -> None:
        """Clicks an element, and raises an exception if the click has missed it."""
        self.run("aim = arguments[0]", element)
        try:
            element.click()
        finally:
            try:
                missed = self.run("const missed = aim !== null; aim = null; return missed")
            except exceptions.UnexpectedAlertPresentException:  # the click has raised a question
                missed = False
        if missed:
            raise exceptions.ElementClickInterceptedException

    def finish(self, label: str) -> None:
        """Clicks a button of the dialog, and waits until the dialog has closed."""
        self.click(label, "dialog")
        self.lacks("dialog")

    def use(self, find: Callable[[], Any], action: Callable[[Any], object], what: str) -> None:
        """Finds an element and does something with it; again if the page has replaced the element in between."""

        def done() -> bool:
            try:
                if element := find():
                    action(element)
                return bool(element)
            except (
                exceptions.StaleElementReferenceException,
                exceptions.ElementNotInteractableException,
                exceptions.ElementClickInterceptedException,
            ):
                return False

        wait(done, f"there is {what}")

    def type(self, selector: str, *typed: str) -> None:
        self.use(lambda: self.find(selector), lambda one: one.send_keys(*typed), selector)

    def replace(self, selector: str, *typed: str) -> None:
        """Types over all that a field contains."""
        self.type(selector, Keys.CONTROL, "a", Keys.NULL, Keys.DELETE, *typed)

    def append(self, selector: str, *typed: str) -> None:
        self.type(selector, Keys.CONTROL, Keys.END, Keys.NULL, *typed)

    def answer(self, question: str, yes: bool) -> None:
        """Waits for a question of the browser, and answers it."""

        def asked() -> Any:
            try:
                return self.browser.switch_to.alert
            except exceptions.NoAlertPresentException:
                return None

        alert = wait(asked, f"the page asks {question!r}")
        assert question in alert.text, alert.text
        (alert.accept if yes else alert.dismiss)()

    def log_in(self, user: str, password: str) -> None:
        """Fills the dialog for the login, and sends it."""
        self.replace("dialog [name=user]", user)
        self.replace("dialog [name=password]", password)
        self.click("Log in", "dialog")

    @contextmanager
    def holding(self, route: str) -> Iterator[None]:
        """Lets the requests of a route hang until the block ends."""
        self.browser.execute_cdp_cmd("Fetch.enable", {"patterns": [{"urlPattern": f"*/v1/{route}*"}]})
        yield
        self.browser.execute_cdp_cmd("Fetch.disable", {})

    @contextmanager
    def blocking(self, route: str) -> Iterator[None]:
        """Lets the requests of a route fail until the block ends."""
        self.browser.execute_cdp_cmd("Network.enable", {})
        self.browser.execute_cdp_cmd("Network.setBlockedURLs", {"urls": [f"*/v1/{route}*"]})
        yield
        self.browser.execute_cdp_cmd("Network.setBlockedURLs", {"urls": []})

    def picture(self, name: str) -> None:
        self.browser.save_screenshot(str(self.pictures / f"{name}.png"))

    def size(self, width: int, height: int, scheme: str = "light") -> None:
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
            {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600})  # fmt: skip
        self.browser.execute_cdp_cmd("Emulation.setEmulatedMedia",
            {"features": [{"name": "prefers-color-scheme", "value": scheme}]})  # fmt: skip

    def complaints(self) -> str:
        """Returns the errors of scripts and of the content security policy."""
        faults = [entry for entry in self.browser.get_log("browser") if entry["source"] != "network"]
        faults = [entry for entry in faults if entry["level"] == "SEVERE"]
        faults = [entry for entry in faults if not entry["message"].startswith("chrome://")]  # the browser's start page
        return json.dumps(faults) if faults else ""
