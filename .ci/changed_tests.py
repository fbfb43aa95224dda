"""Print the test files for `make quick`: the pinned numbers, and the tests nearest to what has changed.

A file has changed if it differs from the commit in the argument (default: HEAD), or is new. Files are named because
pytest takes 20 seconds only to collect all tests.
"""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PINNED = Path("tests/agents/test_pinned_numbers.py")
SOURCES = ("bandits", "agents", "environments", "experiments")
MOST_PER_FILE = 2  # test files for one changed module: dozens import those of the core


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


def main(base: str = "HEAD") -> None:
    """Print the files, and say on stderr which changed modules have no near test."""
    paths = sorted(path for path in ROOT.glob("tests/**/test_*.py") if "pretrained" not in path.parts)
    tests = {path.relative_to(ROOT): path.read_text() for path in paths}
    chosen = [PINNED]
    for changed in list_changed_files(base):
        nearest = find_nearest_tests(changed, tests)
        if not nearest and changed.parts[0] in SOURCES:
            print(f"no test names {changed}: 'make test' covers it", file=sys.stderr)
        chosen += nearest
    print(*dict.fromkeys(chosen))


if __name__ == "__main__":
    main(*sys.argv[1:])
