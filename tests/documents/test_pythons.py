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

    assert try_lowest_versions("python3.11", ["numpy>=2.0,<3"]) == "failed"
    assert try_lowest_versions("python3.11", ["numpy>=2.1,<3"]) == "passed"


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
    assert "'make test PYTHON=python3.13'" in process.stderr


def test_workflow_runs_both_commands_on_the_pythons_of_the_classifiers():
    job = yaml.safe_load((ROOT / ".github/workflows/tests.yml").read_text())["jobs"]["pythons"]
    named = re.findall(r"Python :: (3\.\d+)", (ROOT / "pyproject.toml").read_text())

    assert job["strategy"]["matrix"]["python"] == named
    assert [step["run"] for step in job["steps"] if "run" in step] == ["make quickstart", "make test"]


@pytest.mark.parametrize(("python", "needed"), [("3.11", True), ("3.14", True), ("3.15", False)])
def test_ray_is_required_only_on_pythons_with_wheels(python, needed):
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    (ray,) = (requirement for requirement in map(Requirement, dependencies) if requirement.name == "ray")

    assert ray.marker.evaluate({"python_version": python, "sys_platform": "linux"}) == needed


@pytest.mark.parametrize(
    ("name", "with_wheel", "without_wheel"), [("numba", "0.62.1", "0.63.1"), ("scs", "3.2.8", "3.3.1")]
)
def test_intel_macs_get_only_releases_with_wheels(name, with_wheel, without_wheel):
    lines = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    lines += [line for line in (ROOT / "constraints.txt").read_text().splitlines() if not line.startswith("#")]
    intel_mac = {"sys_platform": "darwin", "platform_machine": "x86_64"}

    allowed = [with_wheel, without_wheel]
    for requirement in map(Requirement, lines):
        if requirement.name == name and (requirement.marker is None or requirement.marker.evaluate(intel_mac)):
            allowed = list(requirement.specifier.filter(allowed))

    assert allowed == [with_wheel]


@pytest.mark.parametrize("python", ["3.11", "3.13", "3.14", "3.15"])
@pytest.mark.parametrize("system", ["linux x86_64", "linux aarch64", "darwin arm64", "win32 AMD64"])
def test_lock_for_all_systems_gives_the_numba_of_intel_macs_only_to_pythons_with_its_wheels(python, system):
    """uv locks one version for all systems, unless a requirement rules that version out."""
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    platform, machine = system.split()
    here = {"python_version": python, "sys_platform": platform, "platform_machine": machine}

    numbas = [each for each in map(Requirement, dependencies) if each.name == "numba"]
    is_allowed = all("0.62.1" in each.specifier for each in numbas if not each.marker or each.marker.evaluate(here))

    assert is_allowed == (python in ("3.11", "3.13"))
