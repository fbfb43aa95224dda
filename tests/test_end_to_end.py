"""Each main use of the engine, from the command line to the Parquet log. runs/test_bit_identity.py adds Ray."""

import pandas as pd
import pytest

from bandits import load

IN_THIS_PROCESS = ("--backend", "serial", "--out", "run")
LORA_STUDY = """
from bandits import NeuralExperiment, trial

trials = [
    trial("meta_lora_linear", method=method, outer=20, steps=300).named(method)
    for method in ("standard_retraining", "lora_ml")
]
EXPERIMENT = NeuralExperiment(name="lora", trials=trials, replications=2)
"""


@pytest.mark.parametrize(
    ("instance", "player"),
    [
        ("gaussian_side_observations(means=[0.2, 0.1, 1.0, 0.4, 0.3], graph='cycle', sigma=0.3)", "lp_tracking"),
        ("collaborative(means=[[0.2, 0.1, 0.9, 0.1, 0.3, 0.2]], n_learners=3)", "chawla_context_unaware"),
        ("linear(n_arms=5, n_features=3, sd=0.1)", "linucb"),
    ],
)
def test_agent_of_each_core_setting_beats_uniform_play(bandits, instance, player):
    sizes = ("--horizon", 2000, "--replications", 4)

    result = bandits("run", "--environment", instance, "--agents", f"{player},uniform", *sizes, *IN_THIS_PROCESS)

    assert result.code == 0, result.err
    names = pd.read_parquet("run/cells.parquet", columns=["cell", "agent"])
    regret = pd.read_parquet("run/log").query("t == 2000").merge(names).groupby("agent")["regret"].mean()
    assert regret[player] < regret["uniform"] / 2


def test_diffusion_solver_restores_better_than_zero_filling(bandits):
    trials = ",".join(f"restore_mixture(method='{method}', operator='box')" for method in ("zero_fill", "ddrm"))

    result = bandits("run", "inverse_problems", "--smoke", "--agents", trials, "--replications", 4, *IN_THIS_PROCESS)

    assert result.code == 0, result.err
    control, solver = load("run").summary(metric="energy_distance")["mean"]
    assert solver < control


def test_bandit_spends_its_budget_on_lora_trials(bandits, plugin):
    search = ("--by", "sequential_halving", "--metric", "test_error", "--budget", 6)

    result = bandits("tune", plugin(LORA_STUDY), *search, *IN_THIS_PROCESS)

    assert result.code == 0, result.err
    summary = load("run").summary(metric="test_error")
    standard, lora_ml = summary["mean"]
    assert summary["replications"].sum() == 6
    assert lora_ml < standard
