"""Reads the output of `go test -json`, and prints a line for each test: its outcome (see compare.py) and its name."""

import json
import sys

import timeouts

running: dict[str, str] = {}  # the output of each test so far
for line in sys.stdin:
    try:
        event = json.loads(line)
    except ValueError:
        continue
    test, action = event.get("Test"), event["Action"]
    if not test:
        continue
    if action == "run":
        running[test] = ""
    elif action == "output" and test in running:
        running[test] += event["Output"]
    elif action in ("pass", "skip", "fail"):
        output = running.pop(test, "")
        print({"pass": "passed", "skip": "skipped"}.get(action) or timeouts.of_go(output), test)
for test in sorted(running):  # the run was cut short
    print("failed", test)
