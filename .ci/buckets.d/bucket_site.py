"""Starts Grove and the store in the current directory. The PID namespace of .ci/buckets ends all processes."""

import logging
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from kazoo.client import KazooClient  # type: ignore[import-not-found]
from kazoo.security import make_digest_acl_credential  # type: ignore[import-not-found]

Process = subprocess.Popen[bytes]
SUPERUSER = make_digest_acl_credential(*os.environ["GROVE_AUTH"].split(":"))
logging.getLogger("kazoo").setLevel(logging.CRITICAL)


def wait(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + 180
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.2)


def start(command: str, log: str) -> Process:
    with open(log, "wb") as output:
        return subprocess.Popen([os.environ["GROVE"], *command.split()], stdout=output, stderr=output)


def kill(*processes: Process) -> None:
    for process in processes:
        process.kill()
    for process in processes:
        process.wait()


def grove(command: str, status: int = 0, **variables: str) -> str:
    """Runs a command, checks its exit status, and returns all its output."""
    done = subprocess.run(
        [os.environ["GROVE"], *command.split()], env=os.environ | variables,
        check=False, capture_output=True, text=True, timeout=300,
    )
    assert done.returncode == status, f"{command}: status {done.returncode}, want {status}: {done.stdout}{done.stderr}"
    return done.stdout + done.stderr


def serve(number: int, directory: str, flags: str = "") -> Process:
    return start(
        f"serve --data.dir {directory} --listen.zookeeper 127.0.0.1:218{number} --listen.peer 127.0.0.1:288{number} "
        f"--listen.admin 127.0.0.1:919{number} --listen.http off --nats.enabled=false "
        f"--auth.super digest:{SUPERUSER} {flags}",
        f"{directory}.log",
    )


def connect(number: int) -> Any:
    client = KazooClient(f"127.0.0.1:218{number}", timeout=30, connection_retry={"max_tries": -1, "max_delay": 0.2})
    client.start(180)
    return client


def follow(arguments: str) -> Process:
    """Starts `backup follow`, and waits for its base backup."""
    process, log = start(f"backup follow {arguments}", "follow.log"), Path("follow.log")
    wait(lambda: "is complete" in log.read_text() or process.poll() is not None, "the base backup is complete")
    assert process.poll() is None, log.read_text()
    return process


def start_store() -> Process:
    ready = Path("store/ready")
    ready.unlink(missing_ok=True)
    process = subprocess.Popen([Path(__file__).with_name("store"), "store"])
    wait(lambda: ready.exists() or process.poll() is not None, "the store is ready")
    assert process.poll() is None, Path("store/output").read_text()
    return process
