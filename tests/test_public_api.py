"""The public API is what the reference lists: only those modules have an ``__all__``."""

from __future__ import annotations

import re
from importlib.util import find_spec
from pathlib import Path

import make_reference
import pytest

ROOT = Path(__file__).parents[1]


# Their whole text is hashed into the names of trained weights, so not a line of them changes.
HASHED = [
    f"bandits.neural.methods.diffusion.models.{name}"
    for name in ["augmentation", "codecs", "data", "networks", "prompted"]
]
MODULES = {
    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
    for path in (ROOT / "bandits").rglob("*.py")
}


def test_only_modules_of_the_reference_define_all():
    exporting = {name for name, path in MODULES.items() if re.search(r"^__all__\b", path.read_text(), re.MULTILINE)}

    assert exporting == {*make_reference.MODULES, *HASHED} - set(make_reference.NEURAL_MODULES)


def test_reference_lists_every_neural_name_that_a_guide_imports():
    guides = "\n".join(page.read_text(encoding="utf-8") for page in (ROOT / "docs").glob("*.md"))
    reference = (ROOT / "docs/reference/python.md").read_text(encoding="utf-8")
    listed = dict(re.findall(r"^- \[`([\w.]+)`\](.*)", reference, re.MULTILINE))
    imports = re.findall(r"^from (bandits\.neural\S*) import (\w+(?:, \w+)*)", guides, re.MULTILINE)

    assert imports
    for module, names in imports:
        for name in names.split(", "):
            assert f"{module}.{name}" in listed or f"`{name}`" in listed[module]


def test_engine_modules_have_no_leading_underscore():
    assert {part for name in MODULES for part in name.split(".") if part[0] == "_"} == {"__main__"}


@pytest.mark.parametrize("folder", ["agents", "environments"])
def test_underscore_marks_the_helpers_that_register_nothing(folder):
    for path in (ROOT / folder).rglob("*.py"):
        registers = re.search(r"^@?register_(agent|environment)\(", path.read_text(), re.MULTILINE)
        parts = path.relative_to(ROOT).parts
        assert bool(registers) != any(part.startswith("_") for part in parts), path


@pytest.mark.parametrize("name", ["tests", "docs", "benchmarks", "bandits", "hatch_build"])
def test_other_files_of_the_checkout_are_not_part_of_the_package(name):
    assert (ROOT / name).exists() or (ROOT / f"{name}.py").exists()
    assert find_spec(f"bandits.{name}") is None
