"""Print the test files for `make quick`: the pinned numbers, and the tests nearest to what has changed.

A file has changed if it differs from the commit in the argument (default: HEAD), or is new. Files are named because
pytest takes 20 seconds only to collect all tests.
"""

from __future__ import annotations

import ast
import re
import subprocess
import sys
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PINNED = Path("tests/agents/test_pinned_numbers.py")
SOURCES = ("bandits", "agents", "environments", "experiments")
MOST_PER_FILE = 2  # test files for one changed module: dozens import those of the core
MOST_PER_PACKAGE = 12
MOST_IMPORTERS = 4  # modules whose tests stand in for those of a module that they import


def list_changed_files(base: str) -> list[Path]:
    """Return the Python files that differ from a commit or are untracked; none outside a git clone."""
    names = []
    for arguments in (["diff", "--name-only", "--diff-filter=d", base], ["ls-files", "--others", "--exclude-standard"]):
        names += subprocess.run(["git", *arguments], cwd=ROOT, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    return [Path(name) for name in names if name.endswith(".py")]


def find_nearest_tests(changed: Path, tests: dict[Path, str]) -> list[Path]:
    """Return a changed test file itself, or a module's namesake, or else the tests that mention the module most."""
    if changed in tests:
        return [changed]
    if changed.parts[0] not in SOURCES:
        return []
    parts = changed.with_suffix("").parts
    area = Path("tests", parts[1] if parts[0] == "bandits" else parts[0])
    namesakes = [test for test in tests if test.stem == f"test_{changed.stem.lstrip('_')}" and area in test.parents]
    if namesakes:
        return namesakes
    registered = re.findall(r'register_\w+\(\s*("\w+")', (ROOT / changed).read_text())
    mention = re.compile("|".join([re.escape(".".join(parts)) + r"\b", *registered]))
    counts = {test: len(mention.findall(text)) for test, text in tests.items()}
    mentioning = [test for test in tests if counts[test]]
    return sorted(mentioning, key=lambda test: (area not in test.parents, -counts[test]))[:MOST_PER_FILE]


def find_package_tests(changed: Path, tests: dict[Path, str]) -> list[Path]:
    """Return the tests that are named after a subpackage of bandits/ that holds a file, unless these are many."""
    for package in changed.parts[2:-1][::-1] if changed.parts[0] == "bandits" else ():
        named = [test for test in tests if package in test.stem.split("_") or package == test.parent.name]
        if 0 < len(named) <= MOST_PER_PACKAGE:
            return named
    return []


@cache
def read_sources() -> dict[Path, str]:
    """Return the text of every source file."""
    paths = sorted(path for folder in SOURCES for path in (ROOT / folder).rglob("*.py"))
    return {path.relative_to(ROOT): path.read_text() for path in paths}


def name_module(path: Path) -> list[str]:
    """Return the parts of the name under which a source file is imported."""
    return ["bandits", *(part for part in path.with_suffix("").parts if part not in ("bandits", "__init__"))]


def imports(importer: Path, imported: Path) -> bool:
    """Return whether a source file imports another."""
    target = name_module(imported)
    text = read_sources()[importer]
    if target[-1] not in text:  # saves parsing most files
        return False

    package = name_module(importer.with_name("__init__.py"))
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.ImportFrom):
            above = package[: len(package) - node.level + 1] if node.level else []
            source = [*above, *filter(None, (node.module or "").split("."))]
            if target in (source, *([*source, alias.name] for alias in node.names)):
                return True
    return False


def select_tests(changed: Path, tests: dict[Path, str]) -> list[Path]:
    """Return the nearest tests of a file and of its importers, going up the imports until there are some.

    The importers count even for a module with tests of its own, if that is a helper: its users' tests run its code.
    """
    chosen = find_nearest_tests(changed, tests) or find_package_tests(changed, tests)
    level = [changed] if changed in read_sources() else []
    seen = set(level)
    while level and (not chosen or (level == [changed] and changed.name.startswith("_"))):
        level = [path for path in read_sources() if path not in seen and any(imports(path, old) for old in level)]
        seen.update(level)
        level.sort(key=lambda path: path.parent != changed.parent)
        chosen += [test for path in level[:MOST_IMPORTERS] for test in find_nearest_tests(path, tests)]
    return list(dict.fromkeys(chosen))


def main(base: str = "HEAD") -> None:
    """Print the files, and say on stderr which changed modules have no near test."""
    paths = sorted(path for path in ROOT.glob("tests/**/test_*.py") if "pretrained" not in path.parts)
    tests = {path.relative_to(ROOT): path.read_text() for path in paths}
    chosen = [PINNED]
    for changed in list_changed_files(base):
        nearest = select_tests(changed, tests)
        if not nearest and changed.parts[0] in SOURCES:
            print(f"no test names {changed}: 'make unit' covers it", file=sys.stderr)
        chosen += nearest
    print(*dict.fromkeys(chosen))


if __name__ == "__main__":
    main(*sys.argv[1:])
