"""A frontend that creates nodes. A request is "USER PASSWORD PATH MODE ACL", and the reply is the path or the error."""

import importlib
from typing import Any

grove: Any = importlib.import_module("grove_frontend")  # it has no types
ACLS = {"default": None, "inherit": grove.INHERIT, "open": grove.OPEN, "readable": [(1, "world", "anyone")]}


class Creator(grove.Frontend):  # type: ignore[misc]
    name = "creator"

    def serve(self, host: Any, stop: Any) -> None:
        def handle(reader: Any, writer: Any) -> None:
            user, password, path, mode, acl = reader.readline().decode().split()
            session = host.open(address=writer.address)
            try:
                session.log_in(user, password)
                writer.write(session.create(path, b"", getattr(grove, mode), acl=ACLS[acl]).encode())
            except grove.Failed as error:
                writer.write(f"{error.code} {error}".encode())
            finally:
                session.end()

        self.listen_and_serve("127.0.0.1:0", handle, stop)


grove.serve(Creator())
