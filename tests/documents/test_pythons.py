"""The check of other Python versions, and what the package asks of them."""

import runpy
import tomllib
from pathlib import Path
from types import SimpleNamespace

import pytest
from packaging.requirements import Requirement

ROOT = Path(__file__).parents[2]


def test_a_failed_installation_is_no_pass(tmp_path, monkeypatch):
    passes = runpy.run_path(str(ROOT / ".ci/pythons.py"))["passes"]
    monkeypatch.setattr("subprocess.run", lambda words, **how: SimpleNamespace(returncode=int("pip" in words)))
    assert not passes("python3.15", tmp_path, ROOT / "constraints.txt")


@pytest.mark.parametrize(("python", "needed"), [("3.11", True), ("3.14", True), ("3.15", False)])
def test_ray_is_asked_for_only_where_it_has_wheels(python, needed):
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    (ray,) = (each for each in map(Requirement, dependencies) if each.name == "ray")
    assert ray.marker.evaluate({"python_version": python, "sys_platform": "linux"}) == needed
