"""Compares the outcomes of a suite's tests with the list of those that are known to fail.

    compare.py SUITE REPORT LEAST
    compare.py SUITE REPORT repeat

REPORT has a line for each outcome (passed, skipped, timeout or failed) with the name of the test. The first form ends with
status 1 when a test failed that is not on the list, when one on the list did not fail, or when fewer than LEAST tests
passed. So the list can only shrink, and a suite that did not run is noticed.

The second form prints the tests that may run once more: those that ended by nothing but a timeout, if no other test
failed. It names them in the file CI_NOTES. The outcomes of that run go to REPORT.repeated, and only a pass there forgives
a timeout.
"""

import collections
import os
import pathlib
import sys

OUTCOMES = ("skipped", "passed", "timeout", "failed")  # a test that has several outcomes has the last of them in this order


def known_failures(suite: str) -> dict[str, str]:
    """Returns the tests of a suite that are on the list, with their reasons."""
    lines = pathlib.Path(__file__).with_name("known-failures").read_text().splitlines()
    rows = (line.split(maxsplit=2) for line in lines if line and not line.startswith("#"))
    return {test: reason for where, test, reason in rows if where == suite}


def read(report: pathlib.Path) -> dict[str, str]:
    """Returns the worst outcome of each test."""
    worst: dict[str, str] = {}
    for line in report.read_text().splitlines() if report.exists() else []:
        outcome, test = line.split(maxsplit=1)
        worst[test] = max(outcome, worst.get(test, outcome), key=OUTCOMES.index)
    return worst


def to_repeat(outcomes: dict[str, str], known: dict[str, str]) -> list[str]:
    """Returns the tests that may run once more."""
    unexpected = {test: outcome for test, outcome in outcomes.items() if test not in known}
    if "failed" in unexpected.values():
        return []
    return sorted(test for test, outcome in unexpected.items() if outcome == "timeout")


def judge(suite: str, outcomes: dict[str, str], known: dict[str, str], least: int) -> bool:
    """Prints the verdict on a suite, and reports whether it is good."""
    tests = collections.defaultdict(set)
    for test, outcome in outcomes.items():
        tests["failed" if outcome == "timeout" else outcome].add(test)
    wrong = [f"{test} ({outcomes[test]})" for test in sorted(tests["failed"] - known.keys())]
    wrong += [f"{test} does not fail: strike it off the list" for test in sorted(known.keys() - tests["failed"])]
    if len(tests["passed"]) < least:
        wrong.append(f"{len(tests['passed'])} tests passed, fewer than {least}")
    for test in sorted(tests["failed"] & known.keys()):
        print(f"known {suite}: {test}: {known[test]}")
    for test in sorted(tests["skipped"]):
        print(f"skipped {suite}: {test}")
    for line in wrong:
        print(f"FAILED {suite}: {line}")
    counts = ", ".join(f"{len(tests[outcome])} {outcome}" for outcome in ("passed", "failed", "skipped"))
    print(f"{'FAILED' if wrong else 'ok'} {suite}: {counts}")
    return not wrong


def main(suite: str, report: str, least: str) -> int:
    """Does what the arguments ask for, and returns the exit status."""
    known, outcomes = known_failures(suite), read(pathlib.Path(report))
    repeats = to_repeat(outcomes, known)
    if least == "repeat":
        with open(os.environ.get("CI_NOTES", os.devnull), "a", encoding="utf8") as notes:
            for test in repeats:
                print(test)
                for file in notes, sys.stderr:
                    print(f"repeated after a timeout: {suite} {test}", file=file)
        return 0
    repeated = read(pathlib.Path(report + ".repeated"))
    outcomes |= {test: repeated[test] for test in repeats if repeated.get(test) in ("passed", "failed")}
    return 0 if judge(suite, outcomes, known, int(least)) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:4]))
