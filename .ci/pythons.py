"""Run the README's two commands on every Python of this machine, and try the lowest versions that we allow.

Each Python gets a clone of the last commit in a temporary folder. The lowest versions have wheels only for the lowest
Python. They get the short suite, and the tests that depend most on the versions of Numba and Matplotlib.

If uv is on the path, it runs the tour from a clone, and the README's Ray command from a wheel. With the argument "uv",
the script does only that.
"""

from __future__ import annotations

import os
import re
import runpy
import shlex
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
UV_MINOR = 14  # the newest Python with Ray


def main(arguments: list[str]) -> int:
    """Exit status: 1 if the package does not install, or tests fail, on any Python."""
    if arguments not in ([], ["uv"]):
        sys.exit(f"expected no argument or 'uv', got {shlex.join(arguments)}")

    results = {} if arguments else try_pythons()
    results[f"uv on Python 3.{UV_MINOR}"] = try_uv(find(UV_MINOR))
    for name, result in results.items():
        print(f"{name}: {result}")
    return int("failed" in results.values())


def try_pythons() -> dict[str, str]:
    """Return the result of each Python, and of the lowest versions."""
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
    return results


def find(minor: int) -> str | None:
    """An interpreter of that version, on the path or among those of pyenv."""
    name = f"python3.{minor}"
    others = sorted(Path.home().glob(f".pyenv/versions/3.{minor}.*/bin/{name}"))
    return next(map(str, others[::-1]), None) or shutil.which(name)


def floor(requirement: str) -> str:
    """The lowest version that a requirement allows: ``numpy>=2.0,<3`` becomes ``numpy==2.0``. A marker stays."""
    match = re.match(r"([\w.-]+)>=([\w.]+)", requirement)
    if match is None:
        sys.exit(f"pyproject.toml: {requirement} has no lowest version")
    _, semicolon, marker = requirement.partition(";")
    return f"{match[1]}=={match[2]}{semicolon}{marker}"


def try_lowest_versions(python: str | None, dependencies: list[str]) -> str:
    """Install the lowest version of each dependency, run their tests, and return the result."""
    if python is None:
        return "not tried"
    print("== lowest versions ==", flush=True)
    pins = [floor(requirement) for requirement in dependencies]
    install = [".venv/bin/pip", "install", "-qq", "--prefer-binary", "-e", ".[data]", "pytest", "pyyaml", *pins]
    test = [".venv/bin/pytest", "-q", "-W", "ignore", *TESTS_OF_LOWEST_VERSIONS]  # old packages warn of newer ones
    return run_in_clone([[python, "-m", "venv", ".venv"], install, test])


def try_uv(python: str | None) -> str:
    """Use the package as uv's users do: in a clone, and in a project that depends on the wheel. Return the result."""
    if python is None or shutil.which("uv") is None:
        return f"not tried, for it needs uv and python3.{UV_MINOR} on the path"
    print("== uv ==", flush=True)
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    (on_ray,) = re.findall(r"^ +(bandits run .*--backend ray)$", readme, flags=re.MULTILINE)

    version = runpy.run_path(str(ROOT / "bandits/system/version.py"))["__version__"]
    in_project = ["uv", "--directory", "../study"]
    check_backend = "import json, sys; sys.exit(json.load(open('run/run.json'))['backend'] != 'ray')"
    return run_in_clone(
        [
            ["uv", "run", "--python", python, "bandits", "run", "tour", "--report"],
            ["uv", "build", "--python", python, "--wheel"],
            ["uv", "init", "--bare", "--python", python, "../study"],
            [*in_project, "add", "--python", python, f"../bandits/dist/bandits_engine-{version}-py3-none-any.whl"],
            [*in_project, "run", *shlex.split(on_ray), "--out", "run"],
            [*in_project, "run", "python", "-c", check_backend],  # where Ray cannot start, a pool takes its place
        ]
    )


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
    sys.exit(main(sys.argv[1:]))
