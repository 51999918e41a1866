"""Checks that Python's mirror and the manual's subscriber soon leave a TLS server that hangs: hang.py CERTIFICATE KEY"""

import asyncio
import logging
import pathlib
import re
import socket
import ssl
import sys
import threading
from typing import Any

import grove_nats
import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]

LIMIT = 25  # seconds; asyncio would wait 30


def serve(listener: socket.socket, returned: threading.Event) -> None:
    """Accept a login, read nothing more, and report the client's next connection."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*sys.argv[1:])
    plain, _ = listener.accept()
    plain.sendall(b'INFO {"tls_required": true, "max_payload": 1024}\r\n')
    with context.wrap_socket(plain, server_side=True) as secured:
        while b"PING" not in secured.recv(4096):
            pass
        secured.sendall(b"PONG\r\n")
        listener.accept()[0].close()
        returned.set()


async def leaves(name: str, with_library: bool) -> bool:
    listener, returned = socket.create_server(("127.0.0.1", 0)), threading.Event()
    threading.Thread(target=serve, args=(listener, returned), daemon=True).start()
    tls = ssl.create_default_context(cafile=sys.argv[1])
    if not with_library:
        listing = re.search(r"class QuickClose.*\n(?: .*\n)+", pathlib.Path("cmd/grove/manual/nats.md").read_text())
        assert listing
        names: dict[str, Any] = {"ssl": ssl}
        exec(listing.group(), names)  # noqa: S102
        tls.sslobject_class = names["QuickClose"]
    url = f"tls://127.0.0.1:{listener.getsockname()[1]}"
    connection = await nats.connect(url, tls=tls, ping_interval=0.5, connect_timeout=LIMIT, reconnect_time_wait=0.1)
    waiting = [asyncio.ensure_future(anext(grove_nats.mirror(connection, "/app")))] if with_library else []
    left = await asyncio.to_thread(returned.wait, LIMIT)
    for task in waiting:
        task.cancel()
    print(f"{name} leaves a server that hangs" if left else f"FAILED: {name} stays with a server that hangs")
    return left


logging.disable()
sys.exit(0 if all([asyncio.run(leaves("Python's mirror", True)), asyncio.run(leaves("the subscriber", False))]) else 1)
