"""A proxy in front of the store, which lets a check inject a fault at a chosen request."""

import contextlib
import http.client
import http.server
import threading
from collections.abc import Callable, Iterator

DENIED = b"<Error><Code>AccessDenied</Code><Message>Access Denied.</Message></Error>"


@contextlib.contextmanager
def proxy(fault: Callable[[str, str], str]) -> Iterator[str]:
    """Yields an endpoint. For each method and path, fault returns "refuse", "cut" (half of the response's body) or ""."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self) -> None:
            with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection("127.0.0.1", 8333)) as store:
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                action = fault(self.command, self.path)
                if action == "refuse":
                    self.reply(403, [], DENIED)
                    return
                store.request(self.command, self.path, body, dict(self.headers))
                response = store.getresponse()
                body = response.read()
                self.reply(response.status, response.getheaders(), body[: len(body) // 2] if action == "cut" else body)

        def reply(self, status: int, headers: list[tuple[str, str]], body: bytes) -> None:
            self.send_response_only(status)
            for name, value in headers:
                if name != "Transfer-Encoding":
                    self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
