"""Checks that Python's mirror soon leaves a TLS server that hangs: hang.py CERTIFICATE KEY"""

import asyncio
import logging
import socket
import ssl
import sys
import threading

import grove_nats
import nats  # type: ignore[import-not-found,import-untyped,unused-ignore]

LIMIT = 25  # seconds; asyncio would wait 30, or for ever with unsent data


def serve(listener: socket.socket, returned: threading.Event) -> None:
    """Accept a login, read nothing more, and report the client's next connection."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*sys.argv[1:])
    plain, _ = listener.accept()
    plain.sendall(b'INFO {"tls_required": true, "max_payload": 67108864}\r\n')
    with context.wrap_socket(plain, server_side=True) as secured:
        while b"PING" not in secured.recv(4096):
            pass
        secured.sendall(b"PONG\r\n")
        listener.accept()[0].close()
        returned.set()


async def leaves(name: str, ping_interval: float, unsent: int) -> bool:
    listener, returned = socket.create_server(("127.0.0.1", 0)), threading.Event()
    threading.Thread(target=serve, args=(listener, returned), daemon=True).start()
    tls = ssl.create_default_context(cafile=sys.argv[1])
    url = f"tls://127.0.0.1:{listener.getsockname()[1]}"
    options = {"ping_interval": ping_interval, "connect_timeout": LIMIT, "reconnect_time_wait": 0.1, "pending_size": 2**27}
    connection = await nats.connect(url, tls=tls, **options)
    waiting = asyncio.ensure_future(anext(grove_nats.mirror(connection, "/app")))
    await connection.publish("telemetry", bytes(unsent))
    left = await asyncio.to_thread(returned.wait, LIMIT)
    waiting.cancel()
    print(f"{name} leaves a server that hangs" if left else f"FAILED: {name} stays with a server that hangs")
    return left


logging.disable()
cases = [("Python's mirror", 0.5, 0), ("a mirror with unsent data", 0.5, 2**25), ("a mirror without pings", 120, 2**25)]
results = [asyncio.run(leaves(*case)) for case in cases]
sys.exit(0 if all(results) else 1)
