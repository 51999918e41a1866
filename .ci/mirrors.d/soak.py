"""Prints each update of Python's mirror for `grove soak --mirror`: soak.py ROOT ADDRESS,ADDRESS... CA_FILE <LOGIN"""

import asyncio
import base64
import json
import logging
import ssl
import sys

import grove_nats
import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]


async def main(root: str, addresses: str, ca_file: str) -> None:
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
    async for update in grove_nats.mirror(connection, root):
        nodes = {path: base64.b64encode(data).decode() for path, data in update.nodes.items()}
        print(json.dumps({"Fresh": update.fresh, "Zxid": update.zxid, "Nodes": nodes}), flush=True)


logging.basicConfig(format="%(asctime)s %(message)s")
asyncio.run(main(*sys.argv[1:]))
