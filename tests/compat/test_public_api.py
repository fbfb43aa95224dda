"""The public API is what the reference lists: only those modules have an ``__all__``."""

from __future__ import annotations

import re
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

import make_reference
import pytest

ROOT = Path(__file__).parents[2]


# Their whole text is hashed into the names of trained weights, so not a line of them changes.
HASHED = [
    f"bandits.neural.methods.diffusion.models.{name}"
    for name in ["augmentation", "codecs", "data", "networks", "prompted"]
]
MODULES = {
    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
    for path in (ROOT / "bandits").rglob("*.py")
}


def test_only_the_modules_of_the_reference_offer_names():
    offering = {name for name, path in MODULES.items() if re.search(r"^__all__\b", path.read_text(), re.MULTILINE)}
    assert offering == {*make_reference.MODULES, *HASHED}


def test_modules_of_the_engine_have_plain_names():
    assert {part for name in MODULES for part in name.split(".") if part[0] == "_"} == {"__main__", "_compat"}


@pytest.mark.parametrize("folder", ["agents", "environments"])
def test_an_underscore_marks_the_helpers_that_register_nothing(folder):
    for path in (ROOT / folder).rglob("*.py"):
        registers = re.search(r"^@?register_(agent|environment)\(", path.read_text(), re.MULTILINE)
        parts = path.relative_to(ROOT).parts
        assert bool(registers) != any(part.startswith("_") for part in parts), path


def test_a_star_import_of_an_internal_module_gives_its_names_of_today_and_its_former_ones():
    names = {}
    exec("from bandits.scheduler.agenda import *", names)
    assert names["Agenda"] is names["TaskQueue"]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("io.tables._encoders", "io.tables.encoders"),
        ("_text._csv_cells", "text.csv_cells"),
        ("io.tables._json", "io.tables.json_files"),
    ],
)
def test_a_module_is_found_under_its_name_with_an_underscore(old, new):
    assert import_module(f"bandits.{old}") is import_module(f"bandits.{new}")


@pytest.mark.parametrize("name", ["tests", "docs", "benchmarks", "bandits", "hatch_build"])
def test_other_files_of_the_checkout_are_not_part_of_the_package(name):
    assert (ROOT / name).exists() or (ROOT / f"{name}.py").exists()
    assert find_spec(f"bandits.{name}") is None
