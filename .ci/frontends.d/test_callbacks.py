"""Tests the callbacks of a session, with a member that answers each operation and fires each watch at once."""

import logging
import queue
import sys
import threading
import time
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import grove_frontend

grove: Any = grove_frontend  # it has no types
pb = grove.pb
PATIENCE = 20


def play_member(host: Any) -> None:
    while raw := host._queue.get():
        frame = pb.Frame.FromString(raw)
        answer = pb.Frame(id=frame.id)
        if frame.HasField("open"):
            answer.opened.window, answer.opened.timeout_nanos = 1 << 30, 3600 * 10**9
        elif frame.HasField("submit"):
            if frame.submit.op.watch:
                answer.messages.messages.add().event.path = frame.submit.op.path
            answer.messages.messages.add(cookie=frame.submit.cookie)
        host._handle(answer.SerializeToString())


def read(session: Any, path: str, watch: bool = False) -> None:
    session.call(pb.Op(kind=grove.GET, path=path.encode(), watch=watch), PATIENCE)


class CallbackTest(unittest.TestCase):
    def setUp(self) -> None:
        self.seen: queue.SimpleQueue[object] = queue.SimpleQueue()
        self.release = threading.Event()
        self.addCleanup(self.release.set)

    def open(self, on_event: Callable[[Any], object]) -> Any:
        host = grove.Host()
        threading.Thread(target=play_member, args=(host,), daemon=True).start()
        session = host.open(on_event=on_event)
        self.addCleanup(session.close)
        return session

    def test_callbacks_read_again(self) -> None:
        def reread(_: object) -> None:
            read(session, "/a")
            self.seen.put("read")

        session = self.open(reread)
        read(session, "/a", watch=True)
        future = session.submit(pb.Op(kind=grove.GET))
        future.add_done_callback(reread)
        self.assertFalse(future.cancel())
        self.assertEqual([self.seen.get(timeout=PATIENCE) for _ in range(2)], ["read", "read"])

    def test_exception_is_reported_and_later_events_keep_their_order(self) -> None:
        session = self.open(lambda event: sys.exit("gone") if event.path == b"/bad" else self.seen.put(event.path))
        with self.assertLogs(level=logging.ERROR):
            for path in "/bad", "/a", "/b":
                read(session, path, watch=True)
            self.assertEqual([self.seen.get(timeout=PATIENCE) for _ in range(2)], [b"/a", b"/b"])
        self.assertRegex(grove._Callbacks.warning(), r"SystemExit\('gone'\).*test_callbacks.py, line")

    def test_call_returns_after_an_earlier_callback(self) -> None:
        session = self.open(self.seen.put)
        with mock.patch("time.monotonic", side_effect=(-100.0 * n for n in range(1000))):  # so that a second never passes
            for _ in range(100):
                read(session, "/a", watch=True)
                self.seen.get_nowait()

    def test_blocked_callback_is_reported_and_its_events_are_limited(self) -> None:
        def block(event: object) -> None:
            self.seen.put(event)
            self.release.wait()

        session = self.open(block)
        read(session, "/a", watch=True)
        self.seen.get(timeout=PATIENCE)
        with mock.patch("time.monotonic", return_value=time.monotonic() + 11):
            self.assertIn("has not returned", grove._Callbacks.warning())
        with mock.patch.object(grove, "MAX_CALLBACKS", 1), self.assertRaisesRegex(grove.Closed, "events wait"):
            read(session, "/a", watch=True)

    def test_exit_in_serve_ends_the_frontend(self) -> None:
        service = grove._Service(mock.Mock(serve=lambda *_: sys.exit("no port")))
        with self.assertLogs(level=logging.ERROR):
            service._serve()
        self.assertIn("no port", service.error)


if __name__ == "__main__":
    unittest.main()
