"""Prints each update of a mirror for `grove soak --mirror`: soak.py ROOT ADDRESS,ADDRESS... CA_FILE [subscribe] <LOGIN

With "subscribe", it prints the nodes after each transaction that a subscription delivers. A lost change shows in their sum.
"""

import asyncio
import base64
import json
import logging
import ssl
import sys
from typing import Any

import grove_nats
import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]

BANK_NODES = 32


def show(fresh: bool, zxid: int, nodes: dict[str, bytes]) -> None:
    encoded = {path: base64.b64encode(data).decode() for path, data in nodes.items()}
    print(json.dumps({"Fresh": fresh, "Zxid": zxid, "Nodes": encoded}), flush=True)


async def subscribe(connection: Any, root: str) -> None:
    """After a gap, it prints nothing until each node has changed again."""
    nodes: dict[str, bytes] = {}
    zxid = 0
    async for changes in grove_nats.subscribe(connection, "python", root, on_gap=nodes.clear, batch=500):
        for change in changes:
            if change.zxid > zxid and len(nodes) == BANK_NODES:
                show(False, zxid, nodes)
            if change.path != root and (change.zxid >= zxid or not nodes):  # a batch can come again
                nodes[change.path], zxid = change.data, change.zxid


async def main(root: str, addresses: str, ca_file: str, mode: str = "") -> None:
    user, _, password = sys.stdin.read().partition(":")
    tls = ssl.create_default_context(cafile=ca_file)

    async def report(error: Exception) -> None:
        logging.getLogger(__name__).warning("%r", error)
        tls.load_verify_locations(ca_file)  # a fault replaces the CA

    connection = await nats.connect(
        [f"tls://{address}" for address in addresses.split(",")],
        tls=tls,
        tls_hostname="localhost",
        user=user,
        password=password,
        ping_interval=1,
        max_outstanding_pings=3,
        max_reconnect_attempts=-1,
        error_cb=report,
    )
    if mode:
        await subscribe(connection, root)
    async for update in grove_nats.mirror(connection, root):
        show(update.fresh, update.zxid, update.nodes)


logging.basicConfig(format="%(asctime)s %(message)s")
asyncio.run(main(*sys.argv[1:]))
