"""A small part of the stress grid of the recommended agents, benchmarks/regret/stress.py."""

from __future__ import annotations

import runpy
import sys

import numpy as np
import pytest
from snippets import ROOT

from bandits import agent, environment

SEED = 5
WORST_RATIO = 2.0  # a stuck agent has many times the regret of its control


@pytest.fixture
def load_benchmark(monkeypatch):
    """Run a script of benchmarks/regret, and forget the modules beside it afterwards, with what they registered."""
    folder = ROOT / "benchmarks/regret"
    monkeypatch.syspath_prepend(folder)
    yield lambda name: runpy.run_path(str(folder / f"{name}.py"))
    sys.modules.pop("tuned_controls", None)
    sys.modules.pop("horizon_controls", None)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "condition"),
    [("side", "rates near 1"), ("side", "scale 1e-6"), ("multi_agent", "little noise"), ("contextual", "prices")],
)
def test_recommended_agent_stays_near_the_best_default_control(load_benchmark, name, condition):
    stress = load_benchmark("stress")
    setting = stress["SETTINGS"][name](SEED)
    sample = setting.sample._replace(horizon=1000, replications=8)
    conditions = {condition: setting.conditions[condition]}
    small = setting._replace(conditions=conditions, families=(), horizon_control=None, sample=sample)
    cells = list(stress["measure_cells"](small))

    assert {cell.agent for cell in cells} == {player.label for player in setting.recommended}
    assert [cell for cell in cells if cell.ratio.value > WORST_RATIO] == []


@pytest.mark.slow
@pytest.mark.parametrize("family", ["gaussian", "bernoulli"])
def test_horizon_controls_agree_without_side_observations(load_benchmark, family):
    """On a graph with only self-loops, pooling changes nothing but the order of the first plays."""
    stress = load_benchmark("stress")
    arms = environment("graph_feedback", of=environment(family, means=[0.2, 0.7, 0.5]), graph="standard")
    players = [agent(name, factor=0.8) for name in ("horizon_kl_ucb", "horizon_kl_ucb_n")]

    alone, pooled = stress["measure_all"](arms, players, stress["Sample"](300, 400, SEED)).values()

    assert pooled.mean() == pytest.approx(alone.mean(), rel=0.2)


@pytest.mark.parametrize("best_width", [0.088, 0.5, 5.7])
def test_tuning_finds_the_best_width_on_another_seed(load_benchmark, monkeypatch, best_width):
    def measure_regret(instance, player, sample):
        assert sample.seed != SEED
        return np.log([player.given["scale"] / best_width]) ** 2

    stress = load_benchmark("stress")
    monkeypatch.setattr("tuned_controls.measure_regret", measure_regret)
    tuned = stress["tune_width"](None, lambda width: agent("ucb_n", scale=width), 1.0, stress["Sample"](10, 1, SEED))

    assert tuned.given["scale"] == best_width
