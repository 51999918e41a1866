"""Checks the console behind a reverse proxy that serves it below a path, and replaces the header Host as nginx does."""

import contextlib
import http.client
import http.server
import threading

from grove_api import Api
from page import PROXY_HOST, Page

PREFIX = "/tools/grove"


def works_behind_proxy(page: Page, api: Api) -> None:
    """The page loads, writes and follows changes."""
    upstream = api.url.removeprefix("http://")

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self) -> None:
            if not self.path.startswith(PREFIX + "/"):
                self.send_error(404)
                return
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            server = http.client.HTTPConnection(upstream)
            with contextlib.closing(server), contextlib.suppress(OSError, http.client.HTTPException):
                server.request(self.command, self.path.removeprefix(PREFIX), body, {**dict(self.headers), "Host": upstream})
                answer = server.getresponse()
                self.send_response_only(answer.status)
                for name in ("Content-Type", "Content-Security-Policy"):
                    self.send_header(name, answer.getheader(name, ""))
                self.end_headers()
                while part := answer.read1():
                    self.wfile.write(part)

        do_GET = do_POST = do_PUT = do_DELETE = forward

    class Proxy(http.server.ThreadingHTTPServer):
        request_queue_size = 64

    with Proxy(("127.0.0.1", 0), Handler) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        api.create("/proxied", "blue")
        page.load(f"http://{PROXY_HOST}:{proxy.server_port}{PREFIX}", "/proxied")
        page.click("Edit")
        page.replace(".editor textarea", "green")
        page.click("Save")
        page.sees(".data", "green")
        assert api.data("/proxied") == "green"
        api.set("/proxied", "red")
        page.sees(".data", "red")
        page.leave()
        proxy.shutdown()


CHECKS = (works_behind_proxy,)
