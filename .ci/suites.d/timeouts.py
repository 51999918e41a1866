"""Tells a foreign test that only timed out from one that failed. A failure that no rule here recognizes is not a timeout."""

import re

# A crash or a failed assertion anywhere in the output of the test.
WORSE = re.compile(r"DATA RACE|\bpanic:|fatal error:|AssertionError|AssertionFailedError|^E +assert\b", re.MULTILINE)

# The messages of pytest-timeout, and kazoo's exceptions for a connection or a result that does not come.
PYTHON_TIMEOUT = re.compile(r"Failed: Timeout >[\d.]+s|(\w+\.)*(KazooTimeoutError|OperationTimeoutError)\b")

# Kazoo's tests of request queuing wait five seconds for a restart, and then assert that the wait has not timed out.
RESTART_TIMEOUT = re.compile(
    r"in _request_queuing_common\n +assert ev_connected\.is_set\(\)\nE +(AssertionError: )?assert False")

# What the tests of go-zookeeper say themselves, without the output of servers.
GO_MESSAGE = re.compile(r"^ *\w+_test\.go:\d+: (?!\[ZK(?:OUT|ERR)\])(.*)$", re.MULTILINE)
GO_TIMEOUT = re.compile(r"Timeout|\w+ watcher timed out|.*: i/o timeout|.*context deadline exceeded")

JAVA_EXCEPTION = re.compile(r"(?:caught|Suppressed|Caused by): ([\w.$]+)")
JAVA_TIMEOUT = {"java.util.concurrent.TimeoutException", "java.net.SocketTimeoutException", "java.lang.InterruptedException"}


def of_pytest(exception: str, output: str) -> str:
    """Returns the outcome of a failed test of pytest, which ended with the exception."""
    rest, restarts = RESTART_TIMEOUT.subn("", output)
    return outcome(restarts > 0 or bool(PYTHON_TIMEOUT.match(exception)), rest)


def of_go(output: str) -> str:
    """Returns the outcome of a failed test in Go. Go prints errors like other messages, so all messages must be timeouts."""
    messages = GO_MESSAGE.findall(output)
    return outcome(bool(messages) and all(GO_TIMEOUT.fullmatch(message) for message in messages), output)


def of_junit(output: str) -> str:
    """Returns the outcome of a failed test of JUnit. At its limit JUnit interrupts a test, and throws a TimeoutException."""
    thrown = JAVA_EXCEPTION.findall(output)
    return outcome(bool(thrown) and thrown[0].endswith("TimeoutException") and set(thrown) <= JAVA_TIMEOUT, output)


def outcome(timed_out: bool, output: str) -> str:
    """Returns "timeout" if the test timed out and its output shows nothing worse, and "failed" otherwise."""
    return "timeout" if timed_out and not WORSE.search(output) else "failed"
