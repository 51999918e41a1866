"""Tests Host.mirror with a member that a running server cannot easily play."""

import threading
import unittest
from collections.abc import Iterator, Sequence
from types import SimpleNamespace
from typing import Any

import grove_frontend as grove

LAST = 50


class Stream(grove.Stream):
    """An empty snapshot, or a feed that has one transaction in each frame."""

    def __init__(self, member: "Member", zxids: range, changes: list[Any]) -> None:
        self.member, self.zxids, self.changes, self.zxid = member, zxids, changes, 1

    def _frames(self, stop: object) -> Iterator[list[Any]]:
        for zxid in self.zxids:
            self.member.read += 1
            yield [SimpleNamespace(zxid=zxid, changes=self.changes)]

    def close(self) -> None:
        self.member.feeds.discard(self)


class Member:
    def __init__(self, serving: bool = True, slots: int = 2) -> None:
        self.serving, self.slots, self.read = serving, slots, 0
        self.feeds: set[Stream] = set()

    def status(self) -> SimpleNamespace:
        return SimpleNamespace(serving=self.serving, last=LAST)

    def snapshot(self, root: str, reader: object) -> Stream:
        snapshot = Stream(self, range(0), [])
        snapshot.zxid = LAST if reader is None else 1
        return snapshot

    def follow(self, after: int, paths: object, kinds: Sequence[int] = (), **_: object) -> Stream:
        if len(self.feeds) == self.slots:
            raise grove.Failed("no slot is free", -125)
        changes = [] if kinds else [SimpleNamespace(kind=grove.CHANGED, path=b"/app", data=b"")]
        self.feeds.add(feed := Stream(self, range(after + 1, LAST + 1), changes))
        return feed


class MirrorTest(unittest.TestCase):
    def test_catching_up_searches_once_for_acls(self) -> None:
        for slots in (2, 1):
            member, stop = Member(slots=slots), threading.Event()
            limit = threading.Timer(60, stop.set)
            limit.start()
            self.addCleanup(limit.cancel)
            updates = grove.Host.mirror(member, "/app", stop, reader=[])
            self.assertEqual([next(updates).zxid for _ in range(LAST)], list(range(1, LAST + 1)))
            self.assertLess(member.read, 2 * LAST)

    def test_snapshot_is_confirmed_only_by_a_member_that_serves(self) -> None:
        for serving in (True, False):
            update = next(grove.Host.mirror(Member(serving), "/app", threading.Event()))
            self.assertEqual(update.age() < 600, serving)


if __name__ == "__main__":
    unittest.main()
