"""The check of other Python versions, and dependency markers."""

import re
import runpy
import subprocess
import sys
import tomllib
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml
from packaging.requirements import Requirement

ROOT = Path(__file__).parents[2]


def test_failed_installation_fails_the_check(monkeypatch):
    try_lowest_versions = runpy.run_path(str(ROOT / ".ci/pythons.py"))["try_lowest_versions"]
    monkeypatch.setattr("subprocess.run", lambda words, **_: SimpleNamespace(returncode=int("numpy==2.0" in words)))

    assert try_lowest_versions("python3.14", ["numpy>=2.0,<3"]) == "failed"
    assert try_lowest_versions("python3.14", ["numpy>=2.1,<3"]) == "passed"


def test_lowest_versions_keep_their_markers():
    floor = runpy.run_path(str(ROOT / ".ci/pythons.py"))["floor"]

    assert floor("numba>=0.63,<1; python_version >= '3.14'") == "numba==0.63; python_version >= '3.14'"


@pytest.mark.parametrize(("failing", "status"), [("nothing", 0), ("tour", 1), ("add", 1), ("ray", 1)])
def test_uv_runs_the_tour_and_the_ray_command_of_the_readme(monkeypatch, failing, status):
    main = runpy.run_path(str(ROOT / ".ci/pythons.py"))["main"]
    monkeypatch.setattr("shutil.which", lambda name: name)
    monkeypatch.setattr("subprocess.run", lambda words, **_: SimpleNamespace(returncode=int(failing in words)))

    assert main(["uv"]) == status


def make_test(folder, minor, pip_status=0):
    """Run `make test` with a Python that claims a version, and prints its commands instead of running them."""
    python = folder / "bin" / "python"
    python.parent.mkdir()
    python.write_text(f"""#!/bin/sh
        [ "$1" = -c ] && exec "{sys.executable}" -c "import sys; sys.version_info = 3, {minor}; $2"
        echo "$@"
        [ "$2" != pip ] || exit {pip_status}
    """)
    python.chmod(0o755)
    (folder / "pyvenv.cfg").touch()
    return subprocess.run(["make", "-s", "test", f"VENV={folder}"], cwd=ROOT, capture_output=True, text=True)


@pytest.mark.parametrize(("minor", "is_pinned"), [(14, True), (15, False), (16, False)])
def test_python_beyond_the_pins_gets_newer_wheels_and_the_short_suite(tmp_path, minor, is_pinned):
    printed = make_test(tmp_path, minor).stdout

    assert printed.count("pip install") == printed.count("--only-binary :all:") == 2
    assert ("-c constraints.txt" in printed) == ("test_end_to_end" in printed) == is_pinned
    assert ("newer packages" in printed) == ("Left out" in printed) != is_pinned


def test_missing_wheel_stops_at_once_and_names_another_python(tmp_path):
    process = make_test(tmp_path, 16, pip_status=1)

    assert process.returncode
    assert "pytest" not in process.stdout
    assert "'make test PYTHON=python3.14'" in process.stderr


def test_workflow_runs_both_commands_on_the_pythons_of_the_classifiers():
    job = yaml.safe_load((ROOT / ".github/workflows/tests.yml").read_text())["jobs"]["pythons"]
    named = re.findall(r"Python :: (3\.\d+)", (ROOT / "pyproject.toml").read_text())

    assert job["strategy"]["matrix"]["python"] == named
    assert [step["run"] for step in job["steps"] if "run" in step] == ["make quickstart PYTHON=python", "make test"]


@pytest.mark.parametrize(("python", "needed"), [("3.14", True), ("3.15", False)])
def test_ray_is_required_only_on_pythons_with_wheels(python, needed):
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    (ray,) = (requirement for requirement in map(Requirement, dependencies) if requirement.name == "ray")

    assert ray.marker.evaluate({"python_version": python, "sys_platform": "linux"}) == needed


@pytest.mark.parametrize(("status", "chosen"), [(0, "python3.14"), (127, "python3")])
def test_make_prefers_the_python_with_all_wheels_if_it_starts(tmp_path, monkeypatch, status, chosen):
    (tmp_path / "python3.14").write_text(f"#!/bin/sh\nexit {status}\n")
    (tmp_path / "python3.14").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    for name in ("PYTHON", "MAKEFLAGS"):
        monkeypatch.delenv(name, raising=False)

    printed = subprocess.check_output(["make", "-n", "quickstart", f"VENV={tmp_path / 'new'}"], cwd=ROOT, text=True)

    assert f"\n{chosen} -m venv" in printed
