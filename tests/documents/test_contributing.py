"""The tools that CONTRIBUTING.md names: the choice of tests for `make quick`, and the index of benchmarks."""

from __future__ import annotations

import runpy
from pathlib import Path

import pytest
from snippets import ROOT

TESTS = {
    Path("tests/agents/test_moss.py"): "",
    Path("tests/cli/test_moss.py"): "",
    Path("tests/agents/best_arm/test_best_arm.py"): 'agent("kl_lucb")',
    Path("tests/runs/test_merge.py"): "from bandits.store.parts import Part",
}


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ("agents/stochastic/moss.py", ["tests/agents/test_moss.py"]),
        ("agents/best_arm/lucb.py", ["tests/agents/best_arm/test_best_arm.py"]),
        ("bandits/store/parts.py", ["tests/runs/test_merge.py"]),
        ("tests/cli/test_moss.py", ["tests/cli/test_moss.py"]),
        ("docs/_scripts/make_site.py", []),
    ],
)
def test_changed_file_selects_the_nearest_tests(changed, expected):
    find = runpy.run_path(str(ROOT / ".ci/changed_tests.py"))["find_nearest_tests"]

    assert find(Path(changed), TESTS) == list(map(Path, expected))


@pytest.mark.parametrize("changed", ["agents/best_arm/_identify.py", "bandits/store/outline.py"])
def test_module_without_tests_selects_those_of_its_importers(changed):
    select = runpy.run_path(str(ROOT / ".ci/changed_tests.py"))["select_tests"]
    tests = {Path("tests/agents/best_arm/test_best_arm.py"): 'agent("sequential_halving") agent("kl_lucb")'}
    tests[Path("tests/runs/test_merge.py")] = "from bandits.store.parts import Part"

    expected = "tests/agents/best_arm/test_best_arm.py" if changed.startswith("agents") else "tests/runs/test_merge.py"
    assert select(Path(changed), tests) == [Path(expected)]


def test_module_without_tests_selects_those_of_its_package():
    select = runpy.run_path(str(ROOT / ".ci/changed_tests.py"))["select_tests"]
    near = Path("tests/theory/test_structured_bound.py")

    assert select(Path("bandits/theory/structured/cutting_planes.py"), TESTS | {near: ""}) == [near]


def test_index_of_benchmarks_names_every_script():
    index = (ROOT / "benchmarks/README.md").read_text()
    scripts = [
        path for kind in ("speed", "regret", "calibration", "neural") for path in ROOT.glob(f"benchmarks/{kind}/*.py")
    ]

    assert [path.name for path in scripts if f"`{path.name}`" not in index and not path.name.startswith("_")] == []


def test_manual_links_to_every_output_of_a_benchmark():
    manual = "".join(page.read_text(encoding="utf-8") for page in ROOT.glob("docs/**/*.md"))
    outputs = [path.relative_to(ROOT).as_posix() for path in ROOT.glob("benchmarks/*/**/*.md")]

    assert outputs
    assert [output for output in outputs if f"../{output}" not in manual] == []


@pytest.mark.parametrize("name", ["first_tests.txt", "core_tests.txt"])
def test_every_pattern_of_a_test_list_matches_a_file(name):
    """The Makefile drops a pattern without a match, so a moved file would leave its list unnoticed."""
    patterns = [line for line in (ROOT / ".ci" / name).read_text().splitlines() if line.startswith("tests/")]

    assert patterns
    assert [pattern for pattern in patterns if not any(ROOT.glob(pattern))] == []


def test_tests_of_the_lowest_versions_exist():
    for test in runpy.run_path(str(ROOT / ".ci/pythons.py"))["TESTS_OF_LOWEST_VERSIONS"]:
        path, _, function = test.partition("::")

        assert (ROOT / path).exists()
        assert not function or f"def {function}" in (ROOT / path).read_text(encoding="utf-8"), test
