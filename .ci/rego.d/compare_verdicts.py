"""Compares the verdicts of rego.wasm with those of OPA: compare.py OPA GROVE MODULE [NAME...]

The policies are the sections of forms.txt, and the directories pack, imports and limits. Each policy judges document.json,
and copies in which a field that the policy names is missing, null, or has another value or type. The rule belongs to a
space, and has the default fuel.

A policy passes if all verdicts are equal, and the engine fails only where OPA does. A line that ends in "# warns" must
instead get a warning that names the line and says what to write. No other line may get a warning.

A line "# texts: LIST" adds a document {"text": ITEM} for each item of a JSON list. So does a line "# fails: LIST", but the
engine must fail on those documents, which refuses the write.
"""

import json
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent
OTHERS: list[Any] = [None, True, False, 0, 7, -2.5, "", "other", "12", [], ["a", 1], {}, {"a": "b"}]


def variants(value: Any, names: set[str]) -> Iterator[Any]:
    """Yields the copies of a value in which one named field, or one item of a list, is missing or different."""
    if isinstance(value, dict):
        for key in sorted(names & value.keys()):
            yield {other: item for other, item in value.items() if other != key}
            for changed in [*OTHERS, *variants(value[key], names)]:
                yield value | {key: changed}
    elif isinstance(value, list) and value:
        for changed in [*OTHERS, *variants(value[0], names)]:
            yield [changed, *value[1:]]


def policies(work: Path) -> Iterator[Path]:
    """Yields a file for each section of forms.txt, and the directories."""
    for section in (HERE / "forms.txt").read_text().split("\n== ")[1:]:
        name, text = section.split("\n", 1)
        policy = work / f"{name}.rego"
        policy.write_text(f"package main\n{text}")
        yield policy
    yield from (HERE / "pack", HERE / "imports", HERE / "limits")


def listed(text: str, label: str) -> list[str]:
    """Returns the documents that a policy's comments with a label add."""
    lists = re.findall(rf"^# {label}: (.*)", text, re.MULTILINE)
    return [json.dumps({"text": item}) for items in lists for item in json.loads(items)]


def judge(grove: str, module: str, policy: Path, documents: list[str], work: Path) -> tuple[list[str], str]:
    """Returns Grove's verdicts, each followed by its reason, and what Grove has printed as warnings or errors."""
    cases = [{"create": "/team/a", "data": document, "expect": "admit"} for document in documents]
    file = work / f"{policy.stem}.yaml"
    file.write_text(json.dumps({"rule": {"space": "/team", "paths": ["/team/*"]}, "cases": cases}))
    command = [grove, "validator", "test", module, "--settings", str(policy), str(file)]
    result = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    if "as expected" not in result.stdout + result.stderr:
        return [], result.stderr
    others = dict(re.findall(r"^case (\d+): got (.*), expected admit", result.stdout, re.MULTILINE))
    return [others.get(str(index + 1), "admit") for index in range(len(documents))], result.stderr


def compare(opa: str, grove: str, module: str, policy: Path, work: Path) -> list[str]:
    """Returns what is wrong with Grove's treatment of a policy."""
    text = "".join(file.read_text() for file in (policy.rglob("*.rego") if policy.is_dir() else [policy]))
    original = json.loads((HERE / "document.json").read_text())
    documents = [json.dumps(document) for document in [original, *variants(original, set(re.findall(r"\w+", text)))]]
    failing = listed(text, "fails")
    documents += listed(text, "texts") + failing
    lines = "\n".join(documents)
    result = subprocess.run([opa, str(policy)], input=lines, capture_output=True, text=True, timeout=600, check=False)
    if result.returncode != 0:
        return [f"OPA refuses the policy: {result.stderr}"]
    expected = result.stdout.split()
    verdicts, said = judge(grove, module, policy, documents, work)
    if not verdicts:
        return [f"Grove refuses the policy: {said}"]
    print(f"{policy.stem}: {len(documents)} documents, {expected.count('admit')} admitted", flush=True)

    marked = [str(number) for number, line in enumerate(text.splitlines(), 1) if line.endswith("# warns")]
    if re.findall(r"^warning: .*?line (\d+): .*\bwrite ", said, re.MULTILINE) != marked:
        return [f"expected warnings for the lines {marked}, got: {said}"]
    if marked:
        return []
    if len(set(expected)) == 1:
        return [f"OPA's verdict is always {expected[0]}, so the policy tests nothing"]
    faults = []
    for document, want, got in zip(documents, expected, verdicts, strict=True):
        if ("error" if document in failing else want) != ("error" if "the policy failed" in got else got.split()[0]):
            faults.append(f"{difference(original, json.loads(document), 'input')}: OPA: {want}; Grove: {got}")
    return faults


def difference(original: Any, changed: Any, path: str) -> str:
    """Names the field in which a variant differs from the original."""
    if original == changed and type(original) is type(changed):
        return "the original"
    if isinstance(original, dict) and isinstance(changed, dict) and changed and changed.keys() <= original.keys():
        key = next(key for key in original if key not in changed or json.dumps(changed[key]) != json.dumps(original[key]))
        return difference(original[key], changed[key], f"{path}.{key}") if key in changed else f"{path}.{key} is missing"
    if isinstance(original, list) and isinstance(changed, list) and changed and changed[1:] == original[1:]:
        return difference(original[0], changed[0], f"{path}[0]")
    return f"{path} is {json.dumps(changed)}"


def main() -> int:
    opa, grove, module, *names = sys.argv[1:]
    failed = []
    with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor(4) as pool:
        chosen = [policy for policy in policies(Path(directory)) if not names or policy.stem in names]
        results = pool.map(lambda policy: compare(opa, grove, module, policy, Path(directory)), chosen)
        for policy, faults in zip(chosen, results, strict=True):
            for fault in faults[:5]:
                print(f"FAILED: {policy.stem}: {fault.strip()}", flush=True)
            if faults:
                failed.append(policy.stem)
    print(f"{len(chosen) - len(failed)} of {len(chosen)} policies pass", *failed, sep="\n  failed: ")
    return 1 if failed or not chosen else 0


if __name__ == "__main__":
    sys.exit(main())
