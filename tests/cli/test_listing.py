"""``bandits list``: the labels built, the modules imported, and the page of one name."""

from __future__ import annotations

import re
import subprocess
import sys
from dataclasses import replace

import pytest

from bandits.cli.catalogue import is_recommended
from bandits.neural.experiment import NeuralExperiment, trial
from bandits.registry import lookup
from bandits.simulation.specs import Spec

HEAVY_PACKAGES = {
    "numba",
    "ray",
    "torch",
    "pandas",
    "matplotlib",
    "pyarrow",
    "cvxpy",
    "sklearn",
    "skimage",
    "diffusers",
    "peft",
}


def test_checking_titles_builds_at_most_two_labels_per_trial(monkeypatch):
    """A pairwise comparison would make ``bandits list`` build 110,000 labels."""
    built = []
    for name in ("label", "full_label"):
        label = getattr(Spec, name)
        monkeypatch.setattr(Spec, name, property(lambda spec, label=label: built.append(spec) or label.fget(spec)))
    trials = [trial("psld", steps=n, options={"a": n}) for n in range(100)]
    NeuralExperiment(name="e", trials=trials, replications=1)

    assert not built, "without a title there is nothing to compare"

    NeuralExperiment(
        name="e", trials=[*trials, *(one.named(f"title {i}") for i, one in enumerate(trials))], replications=1
    )
    assert len(built) <= 2 * 200


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "unneeded"),
    [
        (["list"], HEAVY_PACKAGES | {"bandits.experiments"}),
        (["--help"], {"numpy", "rich.console"}),
        (["show", "nowhere"], {"numba", "torch"}),
    ],
)
def test_command_imports_no_unneeded_package(arguments, unneeded):
    code = f"""
import sys
from bandits.cli import main
try:
    main({arguments})
except SystemExit:
    print(*sys.modules, file=sys.stderr)
"""

    process = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)

    loaded = set(process.stderr.split())
    assert "bandits.cli" in loaded
    assert not loaded & unneeded


def test_listing_one_name_shows_the_formula_and_parameters(bandits):
    explained = bandits("list", "agents", "ucb_v")

    assert "sqrt(2 variance[a] zeta log(t) / pulls[a])" in explained.out
    assert bandits("list", "agents", "ucb_v", "--json").json["parameters"] == {
        "zeta": "1.0",
        "c": "1.0",
        "tie": "'first'",
    }
    assert bandits("list", "experiments", "quickstart").code == 0

    unknown = bandits("list", "agents", "ubc1")
    assert unknown.code == 2
    assert "'ucb1'" in unknown.err


RECOMMENDED = {"horizon_index", "sharing_ucb", "linucb_auto", "stacked_ucb", "hashed_ucb"}


@pytest.mark.parametrize("arguments", [["agents"], ["agents", "recommended"]])
def test_list_marks_exactly_the_recommended_agents(bandits, arguments):
    lines = bandits("list", *arguments).out.splitlines()
    described = bandits("list", *arguments, "--json").json["agents"]

    assert {line.split()[0] for line in lines if "Recommended" in line} == RECOMMENDED
    assert {entry["name"] for entry in described if entry["recommended"]} == RECOMMENDED
    assert not any("Recommended" in entry["summary"] for entry in described)


def test_overview_and_page_of_an_agent_show_the_recommendation(bandits):
    assert "Recommended agents: horizon_index, sharing_ucb" in bandits("list").out
    assert "Recommended for sparse features." in bandits("list", "hashed_ucb").out
    assert "Recommended" not in bandits("list", "linucb").out


def test_plugin_with_the_name_of_a_recommended_agent_is_not_marked():
    assert not is_recommended(replace(lookup("agent", "sharing_ucb"), origin="mine"))


def test_overview_names_the_main_environment_of_each_core_setting_first(bandits):
    first_names = re.findall(r"\d+  +(\w+)", bandits("list").out)

    assert first_names[:4] == ["gaussian_side_observations", "collaborative", "linear", "bernoulli"]


def test_parameters_of_an_agent_come_before_its_derivation(bandits):
    text = bandits("list", "agents", "horizon_index").out

    assert text.index("information_weight:") < text.index("default") < text.index("The horizon index:")
    assert "This file" not in text
