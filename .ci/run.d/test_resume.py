"""Tests the results that .ci/run keeps, in a repository with stand-in parts: python3 -B -m unittest discover .ci/run.d"""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

CI = pathlib.Path(__file__).resolve().parent.parent

# Each part runs the command in the variable of its name, and then passes one test.
PARTS = """
short_tier=(A) mostly_waiting=(C) long_tier=(A B C)
once() { "$@"; }
stand_in() { printf %s "$1" >>../ran; eval "${!1-}"; echo "demo Test$1" >>"$CI_PASSED"; }
part_A() { stand_in A; }
part_B() { stand_in B; }
part_C() { stand_in C; }
"""
HANG = "echo hangs; sleep 600"
# In this stand-in for `go test`, one test fails and the next test hangs.
GO = f"""#!/bin/sh
[ "$1" = test ] || exit 0
echo '{{"Action": "fail", "Package": "demo", "Test": "TestB"}}'
{HANG}
"""


class Resume(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = pathlib.Path(directory.name) / "a clone"
        (self.root / ".ci/run.d").mkdir(parents=True)
        for name in "run", "census", "gotest", "run.d/results.sh", "run.d/goflags.sh":
            shutil.copy(CI / name, self.root / ".ci" / name)
        tests = "".join(f"func Test{part}(t *testing.T) {{}}\n" for part in "ABC")
        files = {".ci/run.d/parts.sh": PARTS, ".ci/packages": "", "../go": GO, "go.mod": "module demo\n", "a_test.go": tests}
        for name, text in files.items():
            (self.root / name).write_text(text)
            (self.root / name).chmod(0o755)
        self.env = {"PATH": f"{directory.name}:{os.environ['PATH']}", "HOME": directory.name, "TMPDIR": directory.name}
        self.git("init", "-q")
        self.first = self.commit()

    def git(self, *args: str) -> str:
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *args]
        return subprocess.check_output(command, cwd=self.root, env=self.env, text=True).strip()

    def commit(self) -> str:
        self.git("add", ".")
        self.git("commit", "-q", "--allow-empty", "-m", "change")
        return self.git("rev-parse", "HEAD")

    def check(self, args: str, status: int, parts: str, **variables: str) -> str:
        """Runs .ci/run, and interrupts it if a part hangs. Compares the status and the parts that ran."""
        ran, output = self.root / "../ran", ""
        ran.write_text("")
        with subprocess.Popen([self.root / ".ci/run", *args.split()], env=self.env | variables, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as run:
            for line in run.stdout or []:
                output += line
                if line.endswith("| hangs\n"):
                    run.terminate()
        self.assertEqual((run.returncode, ran.read_text()), (status, parts), output)
        return output

    def test_an_interrupted_run_continues_on_a_later_commit(self) -> None:
        self.check("all", 130, "AB", B=HANG)
        second = self.commit()
        output = self.check("all --resume", 0, "BC")
        self.assertIn(f"passed on {self.first}: A\npassed on {second}: B\npassed on {second}: C\n", output)
        self.assertIn("all 3 Go tests have run", output)

    def test_a_new_run_discards_the_results(self) -> None:
        self.check("all", 0, "ABC")
        self.check("all", 130, "A", A=HANG)
        self.check("all --resume", 0, "ABC")

    def test_a_failure_stays_until_the_part_passes_on_another_commit(self) -> None:
        self.check("all", 130, "ABC", B="false", C=HANG)
        self.check("all --resume", 1, "C")
        self.check("B", 0, "B")
        self.commit()
        self.assertIn(f"FAILED on {self.first}: B", self.check("all --resume", 1, ""))
        self.check("B", 0, "B")
        self.check("all --resume", 0, "")
        self.check("", 1, "A", A="false")
        self.check("all --resume", 1, "")

    def test_an_interruption_hides_no_failed_test(self) -> None:
        self.check("all", 130, "AB", B=".ci/gotest")
        self.check("all --resume", 1, "C")

    def test_the_census_counts_only_the_last_pass_of_a_part(self) -> None:
        self.check("all", 0, "ABC")
        self.check("B", 0, "B", B="return")
        self.assertIn("no check has run these tests:\ndemo TestB\n", self.check("all --resume", 1, ""))

    def test_a_pass_with_uncommitted_changes_does_not_count(self) -> None:
        (self.root / "new.go").touch()
        self.assertIn(f"passed on {self.first}-dirty: A", self.check("all", 0, "ABC"))
        self.assertIn("uncommitted changes", self.check("all --resume", 2, ""))
        self.commit()
        self.check("all --resume", 0, "ABC", C="echo >>new.go")
        self.commit()
        self.check("all --resume", 0, "C")

    def test_a_pass_on_another_branch_does_not_count(self) -> None:
        self.check("A", 0, "A")
        self.commit()
        self.check("B", 0, "B")
        self.git("checkout", "-q", self.first)
        self.check("all --resume", 0, "BC")

    def test_the_results_of_parallel_jobs_can_be_merged(self) -> None:
        for part in "ABC":
            self.check(part, 0, part, CI_RESULTS=f"../{part}")
            shutil.copytree(self.root.parent / part, self.root.parent / "merged", dirs_exist_ok=True)
        self.assertIn("all 3 Go tests have run", self.check("all --resume", 0, "", CI_RESULTS="../merged"))

    def test_wrong_arguments_discard_nothing(self) -> None:
        self.check("A", 0, "A")
        for args in "--resume", "A --resume", "all --resum":
            self.assertIn("usage:", self.check(args, 2, ""))
        self.check("all --resume", 0, "BC")
