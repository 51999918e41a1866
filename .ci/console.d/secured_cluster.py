"""Checks the console of three members with TLS, a required login and a closed root, and then lets the members fail."""

import http.client
import pathlib
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager

from grove_api import Api, acl, running, server, wait
from page import Page
from view_overview import most


def certify(folder: pathlib.Path) -> tuple[str, str]:
    """Returns the files of a new key and its certificate."""
    key, certificate = str(folder / "key.pem"), str(folder / "certificate.pem")
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "365",
         "-subj", "/CN=grove", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
        check=True, capture_output=True,
    )  # fmt: skip
    return key, certificate


@contextmanager
def cluster(grove: str, folder: pathlib.Path) -> Iterator[list[Api]]:
    """Runs the members."""
    folder.mkdir()
    key, certificate = certify(folder)
    ports = subprocess.check_output([pathlib.Path(__file__).parent.parent / "ports", "6"], text=True).split()
    peers = {f"n{i + 1}": f"127.0.0.1:{port}" for i, port in enumerate(ports[:3])}
    flags = [
        "--cluster.members=" + ",".join(f"{name}={peer}" for name, peer in peers.items()), "--listen.http=off",
        f"--tls.certificate={certificate}", f"--tls.key={key}",
        "--zookeeper.require=digest,sasl", "--sasl.users=bob:right",
    ]  # fmt: skip
    tls = ssl.create_default_context(cafile=certificate)
    with ExitStack() as stack:
        yield [
            stack.enter_context(server(grove, folder / name, f"--node.id={name}", f"--listen.peer={peer}",
                f"--listen.http_tls=127.0.0.1:{port}", *flags, tls=tls))
            for (name, peer), port in zip(peers.items(), ports[3:], strict=True)
        ]  # fmt: skip


def settle(members: list[Api]) -> None:
    """Waits until all members serve."""
    wait(lambda: all(one.status("POST", "lease", {"ttl": 1000}) == 200 for one in members), "all serve at feature level 3")


def tells_logins_apart(page: Page, members: list[Api]) -> None:
    """A wrong password does not look like a login, and a right one says what it opens."""
    api = members[0]
    api.create("/payroll", '{"sum": 1}', "ann:secret", acl=acl("cdrwa auth:"))
    api.send("PUT", "acl", {"path": "/", "acl": acl("cdrwa sasl:bob")})
    page.load(api.url, "/payroll")
    page.sees("dialog", "requires a login")
    page.log_in("ann", "wrong")
    page.sees("dialog .result", "The password may be wrong")
    page.picture("login")
    page.finish("Continue anyway")
    page.sees("#login", "digest:ann (unconfirmed)")
    page.sees(".node", "You may not read this node")
    page.press("#login")
    page.log_in("ann", "secret")
    page.sees("#notice", "matches the ACL of /payroll")
    assert page.text("#login") == "digest:ann"
    page.click("Edit")
    page.replace(".editor textarea", '{"sum": 2}')
    page.click("Save")
    page.sees(".data", "2")
    assert api.data("/payroll") == '{"sum": 2}'


def keeps_private(page: Page, members: list[Api]) -> None:
    """A new child and its copy are as private as their originals, and the next user sees nothing of them."""
    api = members[0]
    page.click("New child")
    page.type("dialog [name=name]", "may")
    page.finish("Create")
    page.sees(".heading", "may")
    page.click("Copy")
    page.click("Preview", "dialog")
    page.finish("Copy")
    page.sees(".heading", "may-copy")
    assert api.entries("/payroll/may") == api.entries("/payroll/may-copy") == api.entries("/payroll")
    page.click("Log out")
    page.sees("dialog .why", "You are logged out.")
    page.lacks(".row[title='/payroll/may'], .node .summary")
    page.log_in("bob", "right")
    page.sees("#notice", "You are sasl:bob")
    assert "payroll" not in page.browser.current_url + page.browser.title
    page.open("/payroll/may-copy")
    page.sees(".node", "You may not read this node")
    page.sees(".row[title='/payroll'] .tag", "private")
    page.lacks(".row[title='/payroll/may']")


def collects_denials(page: Page, members: list[Api]) -> None:
    """A rule belongs to the user who installs it, and the page lists the denials of other members."""
    page.open("validators")
    page.click("New rule")
    page.type("dialog [name=name]", "small")
    page.type("dialog [name=paths]", "/sized/*")
    page.type("dialog [name=schema]", '{"maximum": 5}')
    page.finish("Install in audit mode")
    assert "cdrwa sasl:bob" in members[0].entries("/grove/validators/small")
    members[0].create("/sized")
    for i, member in enumerate(members):
        member.read("node", "/sized")
        member.create(f"/sized/{i}", "9")
    for i in range(len(members)):
        page.sees(".denials", f"n{i + 1}\tsmall")
    page.sees(".rules", "/sized/*\t3\t0\t3\t0")  # the counters of all members


def sends_clients_away(member: Api) -> bool:
    with closing(http.client.HTTPSConnection(member.url.removeprefix("https://"), context=member.tls)) as connection:
        connection.request("GET", "/v1/status")
        return connection.getresponse().getheader("Connection") == "close"


def works_without_quorum(page: Page, members: list[Api]) -> None:
    """With two dead members the page loads over HTTP/2, an administrator logs in and finds them, and the views recover."""
    own, *others = members
    own.send("POST", "users", {"name": "root", "password": "root's", "roles": ["admin"]})
    own.create("/outage", "survives")
    for member in others:
        member.process.kill()
    wait(lambda: not own.send("GET", "status")["serving"], "the last member stops serving")
    wait(lambda: sends_clients_away(own), "the member asks its clients to go elsewhere")
    for _ in range(8):
        page.load(own.url)
        page.sees("dialog .why", "requires a login")
    assert page.run("return performance.getEntriesByType('navigation')[0].nextHopProtocol") == "h2"
    page.log_in("root", "wrong")
    page.sees("dialog .error", "cannot confirm your login now: this member has no leader")
    page.log_in("root", "root's")
    page.sees("#login", "root (administrator)")
    page.sees(".health", "Not serving\nn2, n3 are unavailable")
    page.sees(".tiles", "1 of 3\nmembers up, no quorum")
    page.has_tabs("Access", "Keys", "Leases", "NATS")  # the member cannot tell which ports are off
    page.picture("overview-outage")
    page.click("Members", "nav")
    wait(lambda: page.count(".members .badge.error") == 2, "the view names the dead members")
    page.picture("members-outage")
    page.open("/outage")
    page.sees(".node .error", "leader")
    for member in others:
        member.restart()
    page.sees(".data", "survives")
    page.sees("#tree", "outage")
    page.lacks("#notice.failed:not([hidden])")
    settle(members)


def starts_without_quorum(page: Page, members: list[Api]) -> None:
    """A member that restarts alone checks no login. It still names the dead members, and says once why it does not serve."""
    own, *others = members
    url = own.url  # a member prints its addresses only when it serves
    for member in members:
        member.process.kill()
    own.restart()
    page.load(url)
    page.sees(".health", "Not serving\nn2, n3 are unavailable")
    wait(lambda: page.count(".members .badge.error") == 2, "the table marks the dead members")
    assert page.text("main").count("server is not serving") == 0, page.text("main")
    page.picture("overview-starting")
    page.press("#login")
    page.log_in("root", "root's")
    page.sees("dialog .error", "cannot confirm your login now: n2, n3 are unavailable")
    assert "wrong" not in page.text("dialog")
    for member in others:
        member.restart()
    settle(members)
    page.finish("Log in")
    page.sees("#login", "root (administrator)")


def tells_unknown_watches(page: Page, members: list[Api]) -> None:
    """A member does not know the watches of another member's client, and does not show them as none."""
    members[1].create("/watched", "", acl=acl("r world:anyone"))
    with running(members[1].command("--auth", "walt:secret", "watch", "/watched")):
        wait(lambda: members[1].send("GET", "watches")["total"], "the client watches")
        page.open("sessions")
        page.type("main [name=filter]", "walt")
        page.sees(".sessions", "walt")
        page.sees(".sessions [data-head=watches]", "unknown")


def next_sample(page: Page) -> None:
    """Waits until the first chart has another sample."""
    curve = "return document.querySelector('.curve').getAttribute('d')"
    before = page.run(curve)
    wait(lambda: page.run(curve) != before, "the chart gets a sample")


def shows_failures(page: Page, members: list[Api]) -> None:
    """The open overview shows a dead leader, counts no writes for the election, and tells of no quorum or stale figures."""
    leader = int(wait(lambda: members[0].send("GET", "status")["leader"], "there is a leader")[1:]) - 1
    own = members[(leader + 1) % len(members)]
    page.load(own.url)
    page.log_in("super", "admin")
    wait(lambda: page.count(".members .good") == 3, "all members are well")
    page.sees(".tiles", "3 of 3\nmembers up, tolerates 1 failure")
    page.sees(".figure small", "peak:")
    members[leader].process.kill()
    page.sees(f".members tr:nth-child({leader + 1}) .badge", "unavailable")
    page.sees(".health", "Degraded")
    wait(lambda: page.count(".findings :is(.warning, .error)"), "doctor has a finding")
    page.sees(".tiles", "2 of 3\nmembers up, tolerates no failure")
    wait(lambda: own.status("PUT", "node", {"path": "/sized"}) == 200, "the others elect a leader")
    next_sample(page)
    next_sample(page)  # the page has asked for this one after the write
    assert most(page, 1) < 1000, page.text(".figure")
    page.picture("overview-degraded")
    members[(leader + 2) % len(members)].process.kill()
    page.sees(".doubt", "knows no leader")
    assert not page.count(".members .good") and "\tleader\t" not in page.text(".members"), page.text(".members")
    page.picture("overview-no-quorum")
    own.process.kill()
    page.sees(".health", "Unknown")
    wait(lambda: page.count(".stale .members") and page.count(".stale .figures"), "the figures are marked as stale")
    page.sees(".health", "The figures are stale")
    page.picture("overview-stale")


CHECKS = (
    tells_logins_apart, keeps_private, collects_denials, works_without_quorum, starts_without_quorum, tells_unknown_watches,
)  # fmt: skip
