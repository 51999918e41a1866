"""Reads JUnit's output with verbose details, and prints a line for each test: its outcome (see compare.py) and its name."""

import re
import sys

import timeouts

NAME = re.compile(r"uniqueId: .*\[class:[\w.]*\.(\w+)\].*\[(?:method|test-template):(\w+)\(")
STATUS = re.compile(r"status: \[(\w+)\]")

outcomes = {"OK": "passed", "S": "skipped", "A": "skipped"}
name = output = ""
for line in sys.stdin:
    output += line
    if found := NAME.search(line):
        name, output = f"{found[1]}.{found[2]}", ""
    elif (found := STATUS.search(line)) and name:
        print(outcomes.get(found[1]) or timeouts.of_junit(output), name)
        name = ""
if name:  # the run was cut short
    print("failed", name)
