"""Tests which failures CI repeats: python3 -B -m unittest discover .ci/run.d"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

CI = pathlib.Path(__file__).resolve().parent.parent
HANG = "sleep 600"


class InFolder(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.notes = self.folder / "notes"
        self.notes.touch()

    def program(self, name: str, *args: str, text: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run([sys.executable, "-B", CI / name, *args], input=text, capture_output=True, text=True,
                              cwd=self.folder, env=os.environ | {"CI_NOTES": str(self.notes)}, check=False)


class Steps(InFolder):
    def step(self, first: str, second: str = "true", repeat: bool = True) -> tuple[int, int]:
        """Runs a step that does one thing at first and another later. Returns its status and the number of attempts."""
        attempts = self.folder / "attempts"
        attempts.write_text("")
        script = f"if [ -s attempts ]; then echo >>attempts; {second}; else echo >>attempts; {first}; fi"
        limit = "2" if HANG in first else "600"
        done = self.program("step", *["--repeat"] * repeat, limit, "sh", "-c", script)
        return done.returncode, len(attempts.read_text())

    def test_a_step_that_passes_runs_once(self) -> None:
        self.assertEqual(self.step("true"), (0, 1))
        self.assertEqual(self.notes.read_text(), "")

    def test_a_failure_is_final(self) -> None:
        for failure in "exit 1", "echo timed out; exit 1", "timeout 0.01 sleep 9", "kill -KILL $$":
            with self.subTest(failure):
                self.assertEqual(self.step(failure), (1, 1))
        self.assertEqual(self.notes.read_text().count("FAILED with status"), 4)

    def test_the_notes_have_the_cause_of_a_failure(self) -> None:
        self.step("seq 100; echo got 7; echo --- FAIL: TestSet; seq 100; exit 1")
        self.step("seq 100; echo no such file; exit 1")
        self.assertIn("  | got 7\n  | --- FAIL: TestSet\n", self.notes.read_text())
        self.assertIn("  | no such file\n", self.notes.read_text())
        self.assertNotIn("  | 50\n", self.notes.read_text())

    def test_a_step_that_reaches_its_limit_runs_once_more_and_is_named(self) -> None:
        self.assertEqual(self.step(f"echo 25 passed, 0 failed; {HANG}"), (0, 2))
        self.assertRegex(self.notes.read_text(), "^repeated after a timeout of 2 s: sh -c")

    def test_there_is_no_third_attempt(self) -> None:
        self.assertEqual(self.step(HANG, HANG), (1, 2))

    def test_only_a_marked_step_is_repeated(self) -> None:
        self.assertEqual(self.step(HANG, repeat=False), (1, 1))

    def test_a_step_that_ends_well_when_it_is_stopped_has_not_passed(self) -> None:
        self.assertEqual(self.step(f"trap 'exit 0' TERM; {HANG} & wait", repeat=False), (1, 1))

    def test_a_timeout_does_not_hide_a_failure(self) -> None:
        for line in "WARNING: DATA RACE", "--- FAIL: TestSet", "FAILED set", "AssertionError", "invariant broken", "lost 3":
            with self.subTest(line):
                self.assertEqual(self.step(f"echo '{line}' >&2; {HANG}"), (1, 1))

    def test_a_failure_that_is_printed_at_the_end_counts(self) -> None:
        self.assertEqual(self.step(f"trap 'echo panic: at the end; exit' TERM; {HANG} & wait"), (1, 1))


class Verdicts(InFolder):
    def suite(self, first: str, repeated: str) -> tuple[list[str], int]:
        """Returns the tests that may run again after the first outcomes, and the status after the repeated ones."""
        (self.folder / "report").write_text(first)
        again = self.program("suites.d/compare.py", "demo", "report", "repeat").stdout.split()
        (self.folder / "report.repeated").write_text(repeated)
        return again, self.program("suites.d/compare.py", "demo", "report", "1").returncode

    def test_a_timeout_is_repeated_and_named(self) -> None:
        self.assertEqual(self.suite("passed a\ntimeout b\n", "passed b\n"), (["b"], 0))
        self.assertEqual(self.notes.read_text(), "repeated after a timeout: demo b\n")

    def test_the_repeated_test_must_pass(self) -> None:
        for repeated in "timeout b\n", "failed b\n", "skipped b\n", "passed b\ntimeout b\n", "":
            with self.subTest(repeated):
                self.assertEqual(self.suite("passed a\ntimeout b\n", repeated), (["b"], 1))

    def test_a_later_pass_forgives_no_failure(self) -> None:
        for first in "failed b\n", "failed b\npassed b\n", "failed b\ntimeout b\n", "failed b\ntimeout c\n":
            with self.subTest(first):
                self.assertEqual(self.suite("passed a\n" + first, "passed b\npassed c\n"), ([], 1))


class Reports(InFolder):
    def test_go(self) -> None:
        server, timeout = "cluster_test.go:15: [ZKERR] slow disk", "zk_test.go:7: Child watcher timed out"
        for want, lines in [
            ("timeout", [server, timeout]),
            ("failed", ["zk_test.go:5: Get returned wrong data", timeout]),
            ("failed", ["flw_test.go:5: Timeout value mismatch (1/2)"]),
            ("failed", ["cluster_test.go:15: [ZKERR] panic: nil map", timeout]),
            ("failed", [server]),
        ]:
            output = [{"Action": "output", "Output": f"    {line}\n"} for line in lines]
            events = [{"Action": "run"}, *output, {"Action": "fail"}]
            text = "".join(json.dumps(event | {"Test": "TestA"}) + "\n" for event in events)
            with self.subTest(lines):
                self.assertEqual(self.program("suites.d/go_report.py", text=text).stdout, f"{want} TestA\n")

    def test_junit(self) -> None:
        timeout = "java.util.concurrent.TimeoutException: after 60 s"
        addresses = ("org.opentest4j.AssertionFailedError: expected: <0.0.0.0:1,127.0.0.1:2> but was: <127.0.0.1:2>\n"
                     "| at org.junit.jupiter.api.Assertions.assertEquals(Assertions.java:1124)\n"
                     "| at org.apache.curator.framework.imps.TestReconfiguration.")
        for want, caught in [
            ("timeout", timeout),
            ("failed", "org.opentest4j.AssertionFailedError: timed out"),
            ("failed", f"{timeout}\n| Suppressed: java.lang.IllegalStateException"),
            ("failed", "java.lang.InterruptedException"),
            ("failed", addresses + "assertConfig(TestReconfiguration.java:698)"),
            ("skipped", addresses + "testAdd(TestReconfiguration.java:372)"),
        ]:
            text = f"| uniqueId: [class:org.TestA]/[method:testB()]\n| caught: {caught}\n| status: [X] FAILED\n"
            with self.subTest(caught):
                self.assertEqual(self.program("suites.d/junit_report.py", text=text).stdout, f"{want} TestA.testB\n")

    def test_pytest(self) -> None:
        (self.folder / "test_demo.py").write_text("""
import time
from kazoo.handlers.threading import KazooTimeoutError
def test_hangs(): time.sleep(600)
def test_no_connection(): raise KazooTimeoutError("Connection time-out")
def test_wrong(): assert "Failed: Timeout >1.0s" == ""
def test_wrong_then_hangs():
    try: assert 1 == 2
    finally: time.sleep(600)
def _request_queuing_common(ev_connected):
    assert ev_connected.is_set()
def test_slow_restart(): _request_queuing_common(__import__("threading").Event())
""")
        report = self.folder / "report"
        done = subprocess.run([sys.executable, "-B", "-m", "pytest", "-p", "kazoo_report", "--timeout=2", "--tb=short"],
                              env=os.environ | {"PYTHONPATH": str(CI / "suites.d"), "SUITE_REPORT": str(report)},
                              cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertTrue(report.exists(), done)
        self.assertEqual(report.read_text().replace("test_demo.py::test_", "").splitlines(),
                         ["timeout hangs", "timeout no_connection", "failed wrong", "failed wrong_then_hangs",
                          "timeout slow_restart"])
