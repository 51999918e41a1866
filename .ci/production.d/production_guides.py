"""Reads commands and listings from the manual."""

import importlib.machinery
import re
import types
from pathlib import Path

manual = types.ModuleType("manual")
manual.__file__ = str(Path(__file__).resolve().parent.parent / "manual")
importlib.machinery.SourceFileLoader("manual", manual.__file__).exec_module(manual)


def listings(page: str, heading: str, language: str) -> list[str]:
    """Returns the blocks of a language between a heading and the next heading."""
    text = (manual.ROOT / manual.PAGES / f"{page}.md").read_text(encoding="utf8")
    section = re.search(rf"^##+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", text, re.MULTILINE | re.DOTALL)
    assert section, f"{page}.md has no heading {heading!r}"
    return re.findall(rf"^```{language}\n(.*?)^```$", section[1], re.MULTILINE | re.DOTALL)


def guide(page: str, heading: str) -> list[str]:
    """Returns a script for each ```sh block of a section. Callers unpack the list, so that a new block fails the check."""
    return [manual.script_of(f"```sh\n{block}```") for block in listings(page, heading, "sh")]


def quoted(page: str, beginning: str) -> str:
    """Returns the only text in backticks that has this beginning."""
    text = (manual.ROOT / manual.PAGES / f"{page}.md").read_text(encoding="utf8")
    found, = re.findall(rf"`({re.escape(beginning)}[^`]*)`", text)
    return str(found)


def renamed(text: str, names: dict[str, str]) -> str:
    """Replaces the names of an example, each of which must occur."""
    for name in names:
        assert name in text, f"the example no longer has {name!r}:\n{text}"
    return re.sub("|".join(rf"\b{re.escape(name)}\b" for name in names), lambda found: names[found[0]], text)
