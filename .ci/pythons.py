"""Run some tests on every Python of this machine; on the lowest one with the lowest versions that we allow.

Each gets an environment of its own in a temporary folder. There are packages so old for the lowest Python only: the
others get the versions of constraints.txt. A Python that the classifiers do not name yet may lack wheels of those, and
gets the latest, as its users do.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TESTS = [
    "agents/test_formula.py",
    "scheduler/test_task_queue.py",
    "scheduler/test_workers.py",
    "runs/test_bit_identity.py",
    "simulation/playing/test_compiled_loop.py::test_compiled_loop_is_bit_identical_to_the_python_loop"
    "[passing checkpoints-ucb_v-bernoulli]",
    "numerics/test_capture.py",
    "compat/test_former_names.py::test_kernel_can_use_a_former_name",
    "cli/test_command_line.py::test_doctor_passes_all_required_checks",
    "analysis/plots/test_plot_files.py::test_same_log_gives_the_same_bytes",
]


def main() -> int:
    """Exit status: 1 if the package does not install, or tests fail, on any Python."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    lowest = int(project["requires-python"].removeprefix(">=3."))
    failed = False
    for minor in range(lowest, lowest + 9):
        python = find(minor)
        if python is None:
            if minor == lowest:
                print(f"== no Python 3.{minor} here: the lowest versions are not tried ==", flush=True)
            continue
        with tempfile.TemporaryDirectory() as folder:
            floors = Path(folder) / "floors.txt"
            floors.write_text("\n".join(map(floor, project["dependencies"])))
            latest = Path(folder) / "latest.txt"
            latest.touch()
            named = f"Programming Language :: Python :: 3.{minor}" in project["classifiers"]
            constraints = floors if minor == lowest else ROOT / "constraints.txt" if named else latest
            failed |= not passes(python, Path(folder), constraints)
    return int(failed)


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


def passes(python: str, folder: Path, constraints: Path) -> bool:
    """Install what is allowed and run the tests; a failed installation is a failure."""
    print(f"== {python}, {constraints.name} ==", flush=True)
    start, own = time.monotonic(), folder / "venv" / "bin" / "python"
    subprocess.run([python, "-m", "venv", folder / "venv"], check=True)
    install = [own, "-m", "pip", "install", "-qq", "--disable-pip-version-check", "-c", constraints]
    if subprocess.run([*install, "-e", ROOT, "pytest", "pyyaml"]).returncode:
        print("== not installed ==", flush=True)
        return False
    # old packages warn of what newer ones have dropped; compiled kernels of several versions stay apart
    command = [own, "-m", "pytest", "-q", "-W", "ignore", "-p", "no:cacheprovider", "-k", "not ray"]
    environment = os.environ | {"XDG_CACHE_HOME": str(folder / "cache")}
    tests = [ROOT / "tests" / name for name in TESTS]
    done = subprocess.run([*command, *tests], cwd=ROOT, env=environment)
    print(f"== {time.monotonic() - start:.0f} s ==", flush=True)
    return done.returncode == 0


if __name__ == "__main__":
    sys.exit(main())
