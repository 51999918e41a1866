"""Tests Host.mirror with a member that a running server cannot easily play."""

import threading
import unittest
from collections.abc import Iterator
from types import SimpleNamespace

import grove_frontend as grove


class Stream(grove.Stream):
    """An empty snapshot, or a feed that has one transaction."""

    def __init__(self, transactions: list[SimpleNamespace]) -> None:
        self.transactions, self.zxid = transactions, 1

    def until(self, stop: object) -> Iterator[SimpleNamespace]:
        return iter(self.transactions)

    def close(self) -> None:
        pass


class Member:
    """A member at which a later ACL hides one of the two changes of a transaction."""

    def __init__(self, serving: bool = True) -> None:
        self.serving = serving

    def status(self) -> SimpleNamespace:
        return SimpleNamespace(serving=self.serving, last=1)

    def snapshot(self, root: str, reader: object) -> Stream:
        return Stream([])

    def follow(self, after: int, paths: object, whole_below: str = "", **_: object) -> Stream:
        if whole_below == "/app":
            raise grove.Compacted("a later ACL hides a change", 2)
        return Stream([SimpleNamespace(zxid=2, changes=[SimpleNamespace(kind=grove.CHANGED, path=b"/app", data=b"")])])


class MirrorTest(unittest.TestCase):
    def test_copy_starts_again_instead_of_showing_half_a_transaction(self) -> None:
        updates = grove.Host.mirror(Member(), "/app", threading.Event(), reader=[])
        self.assertEqual([next(updates).fresh for _ in range(2)], [True, True])

    def test_snapshot_is_confirmed_only_by_a_member_that_serves(self) -> None:
        for serving in (True, False):
            update = next(grove.Host.mirror(Member(serving), "/app", threading.Event()))
            self.assertEqual(update.age() < 600, serving)


if __name__ == "__main__":
    unittest.main()
