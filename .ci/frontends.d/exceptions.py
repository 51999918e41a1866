"""Checks that grove_frontend names the author's file and line in the error for an exception."""

import importlib
import json
import logging
import pathlib
import sys
import types
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "sdk" / "plugin" / "python"))
grove: Any = importlib.import_module("grove_frontend")  # it has no types


class Faulty(grove.Frontend):  # type: ignore[misc]
    where = None

    def configure(self, settings: Any) -> None:
        raise NameError("typo")

    def serve(self, host: Any, stop: Any) -> None:
        json.loads("")  # the exception arises in Python's library, which is not the place to show

    def check_health(self) -> None:
        raise NameError("typo")


def check(error: str, method: Any) -> None:
    place = f"({__file__}, line {method.__code__.co_firstlineno + 1}, in {method.__name__})"
    if not error.endswith(place):
        sys.exit(f"FAILED: {error!r} does not end with {place}")


logging.disable()
service = grove._Service(Faulty())
aborted: list[str] = []
service.configure(grove.pb.ConfigureRequest(), types.SimpleNamespace(abort=lambda _, text: aborted.append(text)))
check(aborted[0], Faulty.configure)
check(service._ask().problem, Faulty.check_health)
service._serve()
check(service.error, Faulty.serve)
print("exceptions name their file and line")
