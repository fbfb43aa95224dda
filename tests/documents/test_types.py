"""With a clone installed, editors and mypy know the public names, also in a folder of the user's."""

import dataclasses
import inspect
import re
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest
from make_stubs import format_stub
from snippets import blocks

from bandits import Experiment
from bandits.system.checkout import FOLDERS

ROOT = Path(__file__).parents[2]
CALLS = """\
from bandits import Experiment, index_policy
from bandits.agents import UCB1
from bandits.environments import Bernoulli
Experiment(name="a", environments="linear", agents=["ucb1", UCB1], horizon=9, replications=2, checkpoints=[3, 9])
"""
MISTAKES = """\
from bandits import index_policy, simulat
from bandits.agents import UBC1
from bandits.environments import Bernouli
from bandits.runs import resum
index_policy(sorce="")
"""


@pytest.mark.parametrize("folder", FOLDERS)
def test_stub_has_every_name_that_python_finds(folder):
    stub = (ROOT / f"bandits/{folder}.pyi").read_text()
    modules = re.findall(r"^from (\S+) import \*", stub, flags=re.M)
    names = {name for module in modules for name in import_module(f"bandits.{module}").__all__}

    assert stub == format_stub(folder), "run python docs/_scripts/make_reference.py"
    assert names == set(import_module(f"bandits.{folder}").__all__)


def test_typed_constructor_of_an_experiment_has_every_field():
    constructor = inspect.getsource(Experiment).partition("def __init__(")[2].partition(") -> None")[0]

    assert re.findall(r"(\w+): ", constructor) == [field.name for field in dataclasses.fields(Experiment)]


@pytest.mark.slow
def test_mypy_accepts_the_first_pages_and_finds_misspelt_names(tmp_path):
    programs = {"calls.py": CALLS, "mistakes.py": MISTAKES}
    for page in (ROOT / "README.md", ROOT / "docs/tutorial.md"):
        for block in blocks(page):
            if block.language == "python":
                name = block.file or f"{page.stem}.py"
                programs[name] = programs.get(name, "") + block.text
    for name, text in programs.items():  # the project's settings share the cache of `make types`, but are strict
        (tmp_path / name).write_text(f"{text}# mypy: allow-untyped-defs, allow-incomplete-defs, allow-untyped-calls\n")

    settings = ["--config-file", ROOT / "pyproject.toml", "--cache-dir", ROOT / ".mypy_cache"]
    command = [sys.executable, "-m", "mypy", *settings, *programs]
    output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False).stdout

    errors = set(re.findall(r"(\w+\.py):(\d+): error", output))
    assert errors == {("mistakes.py", str(line)) for line in range(1, 6)}, output
