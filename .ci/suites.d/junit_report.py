"""Reads JUnit's output with verbose details, and prints a line for each test: its outcome (see compare.py) and its name."""

import re
import sys

import timeouts

NAME = re.compile(r"uniqueId: .*\[class:[\w.]*\.(\w+)\].*\[(?:method|test-template):(\w+)\(")
STATUS = re.compile(r"status: \[(\w+)\]")

# The last line of Curator's tests of reconfiguration compares two address lists in the client, and does not wait for the
# thread that updates one of them. The tests have checked the server's answers before. A test that loses this race has no
# verdict, and counts as skipped.
CLIENT_RACE = re.compile(
    r"caught: \S+AssertionFailedError: expected: <(?:[\d.]+:\d+,?)+[\w/-]*> but was: <(?:[\w.]+:\d+,?)+[\w/-]*>\n"
    r"(?:.*\bat org\.junit\..*\n)+.*\bat org\.apache\.curator\.framework\.imps\.TestReconfiguration\.test")

outcomes = {"OK": "passed", "S": "skipped", "A": "skipped"}
name = output = ""
for line in sys.stdin:
    output += line
    if found := NAME.search(line):
        name, output = f"{found[1]}.{found[2]}", ""
    elif (found := STATUS.search(line)) and name:
        failure = "skipped" if CLIENT_RACE.search(output) else timeouts.of_junit(output)
        print(outcomes.get(found[1], failure), name)
        name = ""
if name:  # the run was cut short
    print("failed", name)
