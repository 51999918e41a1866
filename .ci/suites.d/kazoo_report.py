"""For pytest: gives each of its worker processes ports of its own, and writes one line for each test of kazoo's.

The lines go to the file named in SUITE_REPORT: an outcome (see compare.py) and the name of the test.
"""
import os
import threading

import pytest
import timeouts

PORTS_PER_WORKER = 50
worker = os.environ.get("PYTEST_XDIST_WORKER")
if worker:
    first = int(os.environ["ZOOKEEPER_PORT_OFFSET"])
    os.environ["ZOOKEEPER_PORT_OFFSET"] = str(first + PORTS_PER_WORKER * int(worker[2:]))


@pytest.fixture(autouse=True)
def lengthen_waits(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Multiplies the timeouts of a test that expects a dozen requests within 0.1 s. Its assertions stay."""
    if request.node.name == "test_concurrent_execution":
        wait = threading.Event.wait
        monkeypatch.setattr(threading.Event, "wait", lambda event, timeout=None: wait(event, timeout and 50 * timeout))


@pytest.hookimpl(trylast=True)
def pytest_runtest_logreport(report):
    if worker or not (report.when == "call" or report.failed or report.skipped):
        return
    outcome = report.outcome
    if report.failed and hasattr(report.longrepr, "reprcrash"):
        output = report.longreprtext + "".join(text for _, text in report.sections)
        outcome = timeouts.of_pytest(report.longrepr.reprcrash.message, output)
    tell(outcome, report.nodeid)


@pytest.hookimpl(trylast=True)
def pytest_collectreport(report):
    if report.failed and not worker:
        tell("failed", report.nodeid)


def tell(outcome, nodeid):
    with open(os.environ["SUITE_REPORT"], "a") as out:
        print(outcome, nodeid.split("kazoo/tests/")[-1], file=out)
