"""Run the README's two commands on every Python of this machine, and try the lowest versions that we allow.

Each Python gets a clone of the last commit in a temporary folder. The lowest versions have wheels only for the lowest
Python. They get the short suite, and the tests that depend most on the versions of Numba and Matplotlib.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TESTS_OF_LOWEST_VERSIONS = [
    "tests/platforms",
    "tests/agents/test_formula.py",
    "tests/numerics/test_capture.py",
    "tests/analysis/plots/test_plot_files.py::test_same_log_gives_the_same_bytes",
]


def main() -> int:
    """Exit status: 1 if the package does not install, or tests fail, on any Python."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    lowest = int(project["requires-python"].removeprefix(">=3."))
    results = {}
    for minor in range(lowest, lowest + 9):
        name = f"Python 3.{minor}"
        if python := find(minor):
            print(f"== {name} ==", flush=True)
            results[name] = run_in_clone([["make", "quickstart", "test", f"PYTHON={python}"]])
        elif f"Programming Language :: Python :: 3.{minor}" in project["classifiers"]:
            results[name] = "not found"

    results["lowest versions"] = try_lowest_versions(find(lowest), project["dependencies"])
    for name, result in results.items():
        print(f"{name}: {result}")
    return int("failed" in results.values())


def find(minor: int) -> str | None:
    """An interpreter of that version, on the path or among those of pyenv."""
    name = f"python3.{minor}"
    others = sorted(Path.home().glob(f".pyenv/versions/3.{minor}.*/bin/{name}"))
    return next(map(str, others[::-1]), None) or shutil.which(name)


def floor(requirement: str) -> str:
    """The lowest version that a requirement allows: ``numpy>=2.0,<3`` becomes ``numpy==2.0``."""
    match = re.match(r"([\w.-]+)>=([\w.]+)", requirement)
    if match is None:
        sys.exit(f"pyproject.toml: {requirement} has no lowest version")
    return f"{match[1]}=={match[2]}"


def try_lowest_versions(python: str | None, dependencies: list[str]) -> str:
    """Install the lowest version of each dependency, run their tests, and return the result."""
    if python is None:
        return "not tried"
    print("== lowest versions ==", flush=True)
    pins = [floor(requirement) for requirement in dependencies if "sys_platform == 'darwin'" not in requirement]
    install = [".venv/bin/pip", "install", "-qq", "--prefer-binary", "-e", ".[data]", "pytest", "pyyaml", *pins]
    test = [".venv/bin/pytest", "-q", "-W", "ignore", *TESTS_OF_LOWEST_VERSIONS]  # old packages warn of newer ones
    return run_in_clone([[python, "-m", "venv", ".venv"], install, test])


def run_in_clone(commands: list[list[str]]) -> str:
    """Run commands in a fresh clone with an empty cache, until one fails. Return "passed" or "failed"."""
    with tempfile.TemporaryDirectory() as folder:
        clone = Path(folder, "bandits")
        subprocess.run(["git", "clone", "--quiet", ROOT, clone], check=True)
        environment = os.environ | {"XDG_CACHE_HOME": str(Path(folder, "cache"))}
        for command in commands:
            if subprocess.run(command, cwd=clone, env=environment).returncode:
                return "failed"
    return "passed"


if __name__ == "__main__":
    sys.exit(main())
