"""A frontend that logs each state of its copy of /conform, as a stranger sees it, and the count of fresh starts."""

import importlib
import logging
import threading
from typing import Any

grove: Any = importlib.import_module("grove_frontend")  # it has no types


class Mirror(grove.Frontend):  # type: ignore[misc]
    name, where = "mirror", None

    def serve(self, host: Any, stop: threading.Event) -> None:
        starts = 0
        for update in host.mirror("/conform", stop, reader=[]):
            fresh, _, _ = update  # as a program may
            assert update.zxid > 0 and update.age() < 600, (update.zxid, update.age())
            starts += fresh
            nodes = " ".join(f"{path}={data[:8].decode()}" for path, data in sorted(update.nodes.items()))
            logging.getLogger(__name__).info("copy %d: <%s>", starts, nodes)


grove.serve(Mirror())
