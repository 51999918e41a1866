"""Compares rego.wasm with OPA on generated policies: generated_policies.py OPA GROVE MODULE SEED COUNT

A policy combines a way to bind the variable x, a use of x, a negation or none, and a kind of rule. The seed chooses COUNT of
the combinations. Each policy judges a document, and copies in which a field is missing or has another type. It passes if it
installs and gives the same results as in OPA. A policy that OPA does not compile is left out.
"""

import itertools
import json
import random
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from compare_verdicts import judge

# Each binding is the statements before the use of x, and those after it.
BINDINGS = [
    ('some x in ["a", "b"]', ""),
    ("some x in input.keys", ""),
    ("some x in required", ""),
    ("some x, _ in input.flags", ""),
    ("some i, _ in input.keys; x := input.keys[i]", ""),
    ('some {"name": x} in input.items', ""),
    ("some item in input.items; x := item.name", ""),
    ("x := input.key", ""),
    ("x := input.keys[_]", ""),
    ("x = input.keys[_]", ""),
    ("required[x]", ""),
    ("some x; input.flags[x]", ""),
    ("[x, _] := input.keys", ""),
    ("x := chosen", ""),
    ("y := input.key; x := y", ""),
    ("y = input.key; x = y", ""),
    ("y := input.key; ys := [y]; some x in ys", ""),
    ("chosen := input.keys[_]; x := chosen", ""),
    ("lower(input.key, x)", ""),
    ('split(input.key, ",", ys); some x in ys', ""),
    ("walk(input.keys, [[_], x])", ""),
    ("", "x = input.keys[_]"),
    ("x = y", "y = input.key"),
    ("some x in ys", "ys = input.keys"),
]
USES = [
    "input.labels[x]",
    "input.nested[x].on",
    "input.nested[x][x]",
    "input.labels[lower(x)]",
    "input.labels[input.labels[x]]",
    "input.labels[chosen] == x",
    'input.labels[x] == "a"',
    'input.labels[x] = "a"',
    'input.labels[x] != "a"',
    'startswith(input.labels[x], "a")',
    "count(input.nested[x]) + 1 > 2",
    "allowed[x]",
    'pairs[[x, "a"]]',
    'x == "a"',
    "x == chosen",
    "x in input.labels",
    "has(input.labels, x)",
    "is_label(x) with input.labels as input.flags",
    "count([1 | input.labels[x]]) == 1",
    "count([1 | every label in input.labels { label == x }]) == 1",
    "every label in input.labels { label == x }",
]
# Each negation has the keywords that the policy imports for it.
NEGATIONS = [("", []), ("not ", []), ("not ", ["not"])]
# Each rule defines the set or object named found. BODY is the statements with x.
RULES = [
    "found contains x if { BODY }",
    'found contains {"key": x, "label": input.labels[x]} if { BODY }',
    'found contains sprintf("%v", [input.nested[x].on]) if { BODY }',
    "found contains input.nested[x].list[_] if { BODY }",
    "found[x] := input.nested[x].on if { BODY }",
    "found[input.labels[x]] := true if { BODY }",
    "found := {x | BODY}",
    "found := {input.nested[x].list[_] | BODY}",
    "found := {x: input.labels[x] | BODY}",
    "found := {input.key} if { BODY } else := {1, 2}",
    "found contains f(1)\nf(_) := input.key if { BODY } else := 1",
    "found contains 1 if every n in [1, 2] { n > 0; BODY }",
    "found contains input.items[_].name\nfound contains x if { BODY }",
    "found[input.labels[x]] { BODY }",
    "found[input.items[_].name]\nfound[x] { BODY }",
]
HELPERS = """
required := {"a", "b"}
allowed := {"a": true, "b": false}
pairs := {["a", "a"]}
chosen := input.key
has(object, key) := object[key]
is_label(key) := input.labels[key]
"""
DOCUMENT: dict[str, Any] = {
    "key": "a",
    "keys": ["a", "b"],
    "flags": {"a": True, "b": True, "c": False},
    "items": [{"name": "a"}, {}, {"name": "b"}],
    "labels": {"a": "a", "b": "c"},
    "nested": {"a": {"on": True, "a": 1, "list": [1, 2]}, "b": {"on": False, "list": [3]}},
}
DOCUMENTS = [
    DOCUMENT,
    *({other: value for other, value in DOCUMENT.items() if other != key} for key in DOCUMENT),
    DOCUMENT | {"key": "b", "keys": "a", "items": 1},
    DOCUMENT | {"key": "c", "keys": ["c", "a"], "labels": {"a": "a"}},
    DOCUMENT | {"labels": {"b": "b"}, "nested": {"b": {"on": True, "list": [1]}}},
    DOCUMENT | {"labels": {}, "nested": {"a": {"on": True, "list": [1]}, "b": {"list": "a"}}},
]
# The main package turns the result of the policy that a document names into a verdict.
MAIN = """package main
import rego.v1
warn contains "1" if size % 3 == 1
deny contains "2" if size % 3 == 2
"""
# One run holds many policies, because starting Grove takes longer than judging.
BATCH = 50

# Returns the verdicts of a directory about documents, or else no verdicts and the reason.
Engine = Callable[[Path, list[str]], tuple[list[str], str]]


def generate(seed: int, count: int) -> list[str]:
    """Returns the policies that a seed chooses, without their first line."""
    combinations = [
        (rule.replace("BODY", "; ".join(filter(None, [before, negation + use, after]))), keywords)
        for (before, after), use, (negation, keywords), rule in itertools.product(BINDINGS, USES, NEGATIONS, RULES)
        if not (negation and use.startswith("every"))
    ]
    return [
        "".join(f"import future.keywords.{word}\n" for word in ["contains", "every", "if", "in", *keywords]) + HELPERS + rule
        for rule, keywords in random.Random(seed).sample(combinations, min(count, len(combinations)))
    ]


def run(engine: Engine, policies: list[str]) -> dict[str, list[str] | str]:
    """Returns the verdicts of each policy, or the reason why the engine refuses the policy."""
    results: dict[str, list[str] | str] = {}
    while policies := [policy for policy in policies if policy not in results]:
        with tempfile.TemporaryDirectory() as work:
            directory, main = Path(work, "policies"), MAIN
            directory.mkdir()
            for number, policy in enumerate(policies):
                (directory / f"p{number}.rego").write_text(f"package p{number}\n{policy}\n")
                main += f"size := count(json.marshal(data.p{number}.found)) if input.policy == {number}\n"
            (directory / "main.rego").write_text(main)
            documents = [json.dumps(item | {"policy": number}) for number in range(len(policies)) for item in DOCUMENTS]
            verdicts, said = engine(directory, documents)
        if verdicts:
            size = len(DOCUMENTS)
            return results | {policy: verdicts[number * size :][:size] for number, policy in enumerate(policies)}
        refused = re.findall(r"\bp(\d+)\.rego:(.*)", said)
        if not refused:
            sys.exit(f"FAILED: the error names no policy: {said}")
        results |= {policies[int(number)]: reason for number, reason in refused}
    return results


def fault(expected: list[str], verdicts: list[str] | str) -> str | None:
    """Returns the first difference between the verdicts of OPA and Grove."""
    if isinstance(verdicts, str):
        return f"Grove refuses the policy:{verdicts}"
    for document, want, got in zip(DOCUMENTS, expected, verdicts, strict=True):
        if want != ("error" if "the policy failed" in got else got.split()[0]):
            return f"OPA: {want}; Grove: {got}; input: {json.dumps(document)}"
    return None


def main() -> int:
    opa, grove, module, seed, count = sys.argv[1:]

    def ask_opa(directory: Path, documents: list[str]) -> tuple[list[str], str]:
        lines = "\n".join(documents)
        result = subprocess.run([opa, directory], input=lines, capture_output=True, text=True, timeout=600, check=False)
        return result.stdout.split(), result.stderr

    def ask_grove(directory: Path, documents: list[str]) -> tuple[list[str], str]:
        return judge(grove, module, directory, documents, directory.parent)

    def compare(batch: list[str]) -> dict[str, str | None]:
        expected = {policy: result for policy, result in run(ask_opa, batch).items() if isinstance(result, list)}
        return {policy: fault(expected[policy], result) for policy, result in run(ask_grove, list(expected)).items()}

    policies = generate(int(seed), int(count))
    compared = failed = 0
    with ThreadPoolExecutor(4) as pool:
        for faults in pool.map(compare, [policies[start : start + BATCH] for start in range(0, len(policies), BATCH)]):
            compared += len(faults)
            for policy, difference in faults.items():
                if difference:
                    failed += 1
                    print(f"FAILED: {policy.replace(HELPERS, '')}\n  {difference}", flush=True)
    print(f"seed {seed}: {compared - failed} of {compared} generated policies pass; OPA refuses {len(policies) - compared}")
    return 1 if failed or compared <= len(policies) / 2 else 0


if __name__ == "__main__":
    sys.exit(main())
