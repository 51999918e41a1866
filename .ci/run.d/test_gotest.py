"""Tests that CI notices Go tests that skip or never run: python3 -B -m unittest discover .ci/run.d"""

import os
import pathlib
import subprocess
import tempfile
import unittest

CI = pathlib.Path(__file__).resolve().parent.parent
TESTS = """package p

import ("os"; "testing")

func TestPasses(t *testing.T) { t.Log("a detail") }
func TestSkips(t *testing.T) { t.Run("part", func(t *testing.T) { t.Skip("a program is missing") }) }
func TestFails(t *testing.T) { t.Error("a wrong answer") }
func TestDies(t *testing.T) { println("last words"); os.Exit(3) }
func TestBeside(t *testing.T) {
    println("\\x16--- PASS: TestBeside/parallel (0.00s)\\nlast words") // as if a parallel test had just passed
    os.Exit(3)
}
"""


class GoTests(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        (self.folder / "go.mod").write_text("module example.com/p\n\ngo 1.26\n")
        (self.folder / "p_test.go").write_text(TESTS)

    def command(self, *args):
        env = os.environ | {"CI_PASSED": "passed", "CI_PART_RESULT": os.devnull}  # some of these tests must fail
        done = subprocess.run(args, cwd=self.folder, env=env, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout

    def test_only_tests_that_pass_give_status_0(self):
        for flags, want_status, want_text in [
            ("-run Passes", 0, "ok"),
            ("-run Passes|Skips", 1, "a program is missing"),
            ("-run Passes|Skips -short", 0, "ok"),
            ("-run Passes|Fails", 1, "a wrong answer"),
            ("-run Passes|Dies", 1, "last words"),
            ("-run Beside", 1, "last words"),
            ("-run Renamed", 1, "no test has run"),
            ("-run Passes/renamed", 1, "no test has run"),
        ]:
            with self.subTest(flags):
                status, text = self.command(CI / "gotest", *flags.split())
                self.assertEqual(status, want_status, text)
                self.assertIn(want_text, text)
                self.assertNotIn("a detail", text)

    def test_the_first_error_follows_the_name_of_its_test(self):
        self.assertRegex(self.command(CI / "gotest", "-run", "Fails")[1], "--- FAIL: TestFails.*\n.*a wrong answer")

    def test_the_census_finds_a_test_behind_a_build_tag(self):
        test = 'package p\n\nimport "testing"\n\nfunc Test%s(*testing.T) {}\n'
        (self.folder / "p_test.go").write_text(test % "Plain")
        (self.folder / "sub").mkdir()
        (self.folder / "sub" / "p_test.go").write_text("//go:build rare\n\n" + test % "Rare")
        self.command("sh", "-c", "git init && git add .")
        self.command(CI / "gotest", "./...")
        self.assertEqual(self.command(CI / "census", "passed"),
                         (1, "FAILED: no check has run these tests:\nexample.com/p/sub TestRare\n"))
        self.command(CI / "gotest", "-tags", "rare", "./...")
        self.assertEqual(self.command(CI / "census", "passed"), (0, "all 2 Go tests have run\n"))
