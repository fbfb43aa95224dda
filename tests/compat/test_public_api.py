"""The public API grows only by what the reference lists; all else that is new has a leading underscore."""

from __future__ import annotations

import ast
import re
from collections import defaultdict
from importlib.util import find_spec
from pathlib import Path

import make_reference
import pytest

from bandits._compat import RENAMED
from bandits._compat.moves import current

ROOT = Path(__file__).parents[2]


def released() -> dict[str, set[str]]:
    """Public names of all releases, by today's module and today's name."""
    names = defaultdict(set)
    for release in Path(__file__).parent.glob("names_*.txt"):
        for module, *words in map(str.split, release.read_text().splitlines()):
            names[current(module.removeprefix("bandits").lstrip("."))] |= {word.partition("(")[0] for word in words}
    for table in RENAMED.values():
        for module, _, name in (address.partition(":") for address in table.values()):
            names[module].add(name)
    return names


def offered(text: str) -> set[str]:
    """The ``__all__`` of a file; without one, the public functions and classes that it defines."""
    body = ast.parse(text).body
    for node in body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            return set(ast.literal_eval(node.value)) if isinstance(node.value, ast.List) else set()
    return {node.name for node in body if isinstance(node, ast.FunctionDef | ast.ClassDef) and node.name[0] != "_"}


def test_a_new_public_name_is_in_the_reference():
    """Else: give its file a leading underscore, leave it out of ``__all__``, or add it to `make_reference.MODULES`."""
    known, unlisted = released(), []
    for path in (
        path for top in ("bandits", "agents", "environments", "experiments") for path in (ROOT / top).rglob("*.py")
    ):
        parts = [part for part in path.relative_to(ROOT).with_suffix("").parts if part not in ("bandits", "__init__")]
        text, module = path.read_text(), ".".join(parts)
        is_registered = "bandits" not in path.relative_to(ROOT).parts and re.search(r"\bregister_\w+\(", text)
        listed = make_reference.MODULES.get(".".join(["bandits", *parts]), ())
        if not (any(part.startswith("_") for part in parts) or is_registered or listed is None):
            unlisted += [f"{module}:{name}" for name in offered(text) - known[module] - set(listed)]
    assert not unlisted


@pytest.mark.parametrize("name", ["tests", "docs", "benchmarks", "bandits", "hatch_build"])
def test_other_files_of_the_checkout_are_not_part_of_the_package(name):
    assert (ROOT / name).exists() or (ROOT / f"{name}.py").exists()
    assert find_spec(f"bandits.{name}") is None
