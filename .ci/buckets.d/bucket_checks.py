"""Runs the backup commands against a store that works, refuses requests, stalls or dies."""

import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

from bucket_proxy import proxy
from bucket_site import connect, follow, grove, kill, serve, start, start_store, wait

UNREADABLE, WRONG_KEY = 5, 7  # exit statuses


def s3(path: str, *flags: str) -> bytes:
    """Sends a request with curl, which shares no code with Grove."""
    return subprocess.check_output([
        "curl", "-fsS", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", "grove:secret",
        "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *flags, f"http://127.0.0.1:8333/backups{path}",
    ])


def keys(prefix: str) -> list[str]:
    return re.findall("<Key>(.*?)</Key>", s3(f"?list-type=2&prefix={prefix}").decode())


def fails(command: str, cause: str, **variables: str) -> None:
    output = grove(command, UNREADABLE, **variables)
    assert cause in output.splitlines()[-1] and "s3://" in output.splitlines()[-1], output
    print(" ", output.strip())


def next_second() -> None:
    """Waits for a new name: 'backup save --keep' names a backup after its second, and refuses a name that exists."""
    second = int(time.time())
    wait(lambda: int(time.time()) > second, "the next second begins")


class Checks:
    def __init__(self) -> None:
        self.store = start_store()
        serve(1, "data")
        self.client = connect(1)
        self.client.create("/color")
        self.large = {f"/large{n}": os.urandom(500_000) for n in range(20)}  # An upload has several parts.
        for path, data in self.large.items():
            self.client.create(path, data)

    def restored_color(self, arguments: str) -> bytes:
        """Restores and starts a server, compares the large nodes, and returns the data of /color."""
        with tempfile.TemporaryDirectory(dir=".") as directory:
            grove(f"backup restore {arguments} --data {directory}")
            server, client = serve(2, directory), connect(2)
            try:
                assert all(client.get(path)[0] == data for path, data in self.large.items())
                return bytes(client.get("/color")[0])
            finally:
                client.stop()
                kill(server)

    def check_encryption(self) -> None:
        grove("key new data.key")
        self.client.set("/color", b"red")
        grove("backup save s3://backups/encrypted/a+ü.grove --key-file data.key")
        assert self.large["/large0"][:32] not in s3("/encrypted/a%2B%C3%BC.grove")
        grove("backup verify s3://backups/encrypted/a+ü.grove", WRONG_KEY)
        assert self.restored_color("s3://backups/encrypted/a+ü.grove --key-file data.key --clear-text") == b"red"

    def check_wrong_settings(self) -> None:
        fails("backup save s3://backups/wrong --keep 1", "SignatureDoesNotMatch", AWS_SECRET_ACCESS_KEY="wrong")
        fails("backup verify s3://missing/wrong", "NoSuchBucket")
        assert not Path("s3:").exists()

    def check_refused_deletes(self) -> None:
        save = "backup save s3://backups/kept --keep 2"
        grove(save)
        next_second()
        grove(save, AWS_REGION="")
        next_second()
        with proxy(lambda method, _: "refuse" if method == "DELETE" else "") as endpoint:
            fails(save, "AccessDenied", AWS_ENDPOINT_URL=endpoint)
        before = set(keys("kept"))
        assert len(before) == 3, before
        next_second()
        grove(save)
        after = set(keys("kept"))
        assert len(after) == 2 and len(after & before) == 1, after

    def check_refused_part(self) -> None:
        save = "backup save s3://backups/refused --keep 1"
        grove(save)
        next_second()
        before, uploads = keys("refused"), s3("?uploads=").count(b"<Upload>")

        def refuse_second_part(_: str, path: str) -> str:
            return "refuse" if "partNumber=2" in path and s3("?uploads=").count(b"<Upload>") > uploads else ""

        with proxy(refuse_second_part) as endpoint:
            fails(save, "AccessDenied", AWS_ENDPOINT_URL=endpoint)
        assert keys("refused") == before and s3("?uploads=").count(b"<Upload>") == uploads

    def check_pages_and_cut_downloads(self) -> None:
        s3("/paged/0-[1-1100]", "-X", "PUT")  # These objects fill the first page of the list.
        follower = follow("s3://backups/paged")
        red = self.client.set("/color", b"red").mzxid
        self.set_and_wait("paged", b"blue")
        kill(follower)
        assert self.restored_color(f"s3://backups/paged --until {red:#x}") == b"red"
        for kind in "base", "changes":  # A broken connection must not pass for damage or for the end of the changes.

            def cut(_: str, path: str, kind: str = kind) -> str:
                return "cut" if kind in path and "?" not in path else ""

            with proxy(cut) as endpoint:
                fails(f"backup restore s3://backups/paged --data cut-{kind}", "incomplete", AWS_ENDPOINT_URL=endpoint)

    def outage(self, name: str, fault: signal.Signals) -> None:
        """The store fails in the middle of a save. The save must fail, and follow must catch up without a gap."""
        follower = follow(f"s3://backups/{name}")
        zxids: list[int] = []

        def fail_at_second_part(_: str, path: str) -> str:
            if "partNumber=2" in path and not zxids:
                self.store.send_signal(fault)
                zxids.append(self.client.set("/color", b"during").mzxid)
            return ""

        try:
            with proxy(fail_at_second_part) as endpoint:
                fails(f"backup save s3://backups/unsaved-{name}.grove", "the store at", AWS_ENDPOINT_URL=endpoint)
            wait(lambda: "127.0.0.1:8333" in Path("follow.log").read_text(), "follow reports the outage")
        finally:
            self.store.send_signal(signal.SIGCONT)
            if self.store.poll() is not None:
                self.store = start_store()
        assert not keys("unsaved")
        assert follower.poll() is None, Path("follow.log").read_text()
        self.set_and_wait(name, b"after")
        kill(follower)
        follower = start(f"backup follow s3://backups/{name}", "follow.log")
        self.set_and_wait(name, b"restarted")
        kill(follower)
        assert self.restored_color(f"s3://backups/{name} --until {zxids[0]:#x}") == b"during"
        grove(f"backup verify s3://backups/{name}")

    def set_and_wait(self, prefix: str, color: bytes) -> None:
        self.client.set("/color", color)
        wait(lambda: self.restored_color(f"s3://backups/{prefix}") == color, "the bucket has the change")

    def check_stall(self) -> None:
        self.outage("stall", signal.SIGSTOP)

    def check_death(self) -> None:
        self.outage("death", signal.SIGKILL)


def main() -> int:
    known = [name.removeprefix("check_") for name in vars(Checks) if name.startswith("check_")]
    if set(sys.argv[1:]) - set(known):
        sys.exit(f"the checks are: {' '.join(known)}")
    checks, status = Checks(), 0
    for name in sys.argv[1:] or known:
        began = time.monotonic()
        try:
            getattr(checks, f"check_{name}")()
            print(f"passed: {name}, {time.monotonic() - began:.0f} s")
        except (AssertionError, subprocess.SubprocessError):
            print(f"FAILED: {name}\n{traceback.format_exc()}")
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
