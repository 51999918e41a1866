"""A frontend for `grove soak --mirror-frontend`. It answers a login and the request mirror as the soak's own plugin does."""

import base64
import importlib
import json
import threading
from typing import Any

grove: Any = importlib.import_module("grove_frontend")  # it has no types


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


class Mirror(grove.Frontend):  # type: ignore[misc]
    name = "mirror"

    def configure(self, settings: dict[str, str]) -> None:
        self.listen = settings["listen"]

    def serve(self, host: Any, stop: threading.Event) -> None:
        def handle(reader: Any, writer: Any) -> None:
            try:
                login = json.loads(reader.readline())
                identities = host.log_in(login["Path"], base64.b64decode(login["Data"]).decode())
                writer.write(b"{}")
                for update in host.mirror(json.loads(reader.readline())["Path"], stop, reader=identities):
                    nodes = {path: encode(data) for path, data in update.nodes.items()}
                    state = json.dumps({"Fresh": update.fresh, "Zxid": update.zxid, "Nodes": nodes})
                    writer.write(json.dumps({"Data": encode(state.encode())}).encode())
            except (grove.Failed, json.JSONDecodeError) as error:  # the soak connects again
                writer.write(json.dumps({"Error": str(error)}).encode())

        self.listen_and_serve(self.listen, handle, stop)


grove.serve(Mirror())
