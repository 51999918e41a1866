"""Keeps a copy of a subtree through NATS alone, and prints it as one line of JSON whenever it has changed.

nats_copy.py PATH [URL,URL...]
"""

import asyncio
import contextlib
import json
import logging
import pathlib
import sys
from typing import Any
from urllib.parse import unquote, urlsplit

import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent.parent / "sdk" / "mirror" / "python"))
import grove_nats


async def connect(urls: list[str]) -> Any:
    """Connect with the login in the first URL, which nats-py would not use for the members that it discovers."""
    first, connection = urlsplit(urls[0]), None
    user, password = unquote(first.username or ""), unquote(first.password or "")
    login: dict[str, Any] = {"user": user, "password": password} if password else {"token": user or None}
    said: set[str] = set()  # the causes since the last connection

    async def report(error: Exception) -> None:
        cause = "refused" if "Authorization" in str(error) else str(error) or repr(error)
        if cause == "refused" and connection is None:  # nats-py would try again forever
            raise grove_nats.Refused(f"the login is wrong or revoked: {error}")
        if cause != "refused" and not said & {cause, "refused"}:  # grove_nats.mirror reports a refusal
            print(f"connection failed, trying again: {cause}", file=sys.stderr)
        said.add(cause)

    async def forget() -> None:
        said.clear()

    # With these times the client soon leaves a member that has died or hangs.
    times: dict[str, Any] = {"connect_timeout": 2, "reconnect_time_wait": 0.5}
    times |= {"ping_interval": 1, "max_outstanding_pings": 3}
    logging.getLogger("asyncio").setLevel(logging.ERROR)  # it warns about nats-py whenever a server ends TLS
    callbacks: dict[str, Any] = {"error_cb": report, "reconnected_cb": forget}
    connection = await nats.connect(urls, max_reconnect_attempts=-1, **callbacks, **login, **times)
    said.clear()
    return connection


async def main(root: str, urls: str = "nats://127.0.0.1:4222") -> None:
    connection = await connect(urls.split(","))
    try:
        async for update in grove_nats.mirror(connection, root):
            print(json.dumps({path: data.decode(errors="replace") for path, data in update.nodes.items()}), flush=True)
    finally:
        with contextlib.suppress(OSError):  # also a timeout: nats-py can hang if it closes a connection during a reconnect
            await asyncio.wait_for(connection.close(), 2)


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3) or not sys.argv[1].startswith("/"):
        sys.exit("usage: nats_copy.py PATH [URL,URL...]")
    try:
        asyncio.run(main(*sys.argv[1:]))
    except grove_nats.Refused as refusal:
        sys.exit(str(refusal))
