"""A frontend that logs the gap with which an anonymous client's feed of /conform ends."""

import importlib
import logging
import threading
from typing import Any

grove: Any = importlib.import_module("grove_frontend")  # it has no types


class Rights(grove.Frontend):  # type: ignore[misc]
    name, where = "rights", None

    def serve(self, host: Any, stop: threading.Event) -> None:
        try:
            list(host.follow(0, ["/conform/**"], reader=[], rights_after=0).until(stop))
        except grove.Compacted as gap:
            logging.getLogger(__name__).info("feed: %s", gap)
        stop.wait()


grove.serve(Rights())
