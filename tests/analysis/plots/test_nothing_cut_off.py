"""Figures and tables show all of their bars, bands, bounds and trials, or name what they leave out."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest
from small_study import SERIAL

from bandits import Experiment, NeuralExperiment, agent, environment, load, register_trial, run, simulate, trial

COINS = environment("bernoulli", means=[0.4, 0.5, 0.7])


def find_ends(panel):
    heights = np.concatenate([path.vertices[:, 1] for band in panel.collections for path in band.get_paths()])
    return heights.min(), heights.max()


@pytest.mark.parametrize("options", [{"against": "epsilon"}, {}, {"kind": "ratio"}, {"kind": "difference"}])
def test_bars_and_bands_end_inside_the_panel(options):
    agents = [agent("epsilon_greedy", epsilon=epsilon) for epsilon in (0.01, 0.03, 0.1)]
    log = simulate(COINS, agents, horizon=200, replications=4)

    (panel,) = log.plot(**options).axes

    low, high = find_ends(panel)
    assert high <= panel.get_ylim()[1]
    if "against" in options:
        assert panel.get_ylim()[0] <= low < 0


@pytest.fixture(scope="module")
def horizons(tmp_path_factory):
    folder = tmp_path_factory.mktemp("horizons")
    for horizon in (20, 80):
        study = Experiment(name="s", environments=[COINS], agents=["ucb1", "uniform"], horizon=horizon, replications=4)
        run(study.replace(seed=horizon), folder / f"T{horizon}", settings=SERIAL)
    return [folder / "T20", folder / "T80"]


def test_bound_of_a_joint_figure_reaches_the_longest_horizon(horizons):
    log = load(horizons)

    (bound,) = (line for line in log.plot().axes[0].lines if "bound" in line.get_label())

    assert bound.get_xydata()[-1] == pytest.approx([80, log.cells[-1].bound_at(80)])


def test_commands_take_a_run_for_each_horizon(bandits, horizons):
    figure = Path(bandits("plot", *horizons, "--against", "T").out.strip())
    compared = bandits("compare", *horizons, "--json").json

    assert figure == horizons[0] / "together" / "figures" / "regret-against-T.png"
    assert figure.is_file()
    assert [(pair["t"], {pair["agent"], pair["other"]}) for pair in compared["pairs"]] == [
        (horizon, {"ucb1", "uniform"}) for horizon in (20, 80)
    ]
    assert [row["t"] for row in compared["best"]] == [20, 20, 80, 80]


def test_reward_of_a_team_is_called_a_sum():
    teams = [environment("multi_agent", of=COINS, n_learners=n) for n in (2, 5)]
    log = simulate(teams, "uniform", horizon=10, replications=3)
    name = "average reward summed over all learners"

    assert name in log.table(column="average_reward").caption
    assert log.plot(column="average_reward").axes[0].get_ylabel() == name
    assert log.plot(column="average_reward", against="N").axes[0].get_ylabel().startswith(name)


@pytest.fixture
def solvers(tmp_path):
    @register_trial("stepping_solver")
    class Solver:
        smaller_is_better = ("loss",)

        def __init__(self, *, cost: int = 10):
            self.cost = cost

        def run(self, batch):
            (replication,) = batch.replications
            for k in range(1, 21):
                if (k, replication) != (4, 0):
                    batch.log(k * self.cost, "loss", (0.3 + 0.2 * replication) ** k)

    trials = [trial("stepping_solver", cost=cost).named(name) for name, cost in (("cheap", 10), ("costly", 7))]
    return run(NeuralExperiment(name="s", trials=trials, replications=3), tmp_path / "run", settings=SERIAL)


def test_table_at_a_step_names_what_it_leaves_out(solvers):
    expected = r"step 40: cheap \(loss, 1 of 3 replications\); costly \(loss, 3 of 3 replications\)"

    for read in (solvers.summary, solvers.table, lambda at: solvers.best("loss", at=at)):
        with pytest.warns(UserWarning, match=expected):
            read(at=40)
    assert len(solvers.summary(at=70)) == 2


def test_band_below_zero_fills_a_logarithmic_panel_down_to_the_frame(solvers):
    (panel,) = solvers.plot(log="y", agents=["cheap"]).axes
    (band,) = panel.collections
    assert find_ends(panel)[0] < 0

    outline = band.get_transform().transform_path(band.get_paths()[0])

    assert outline.contains_points(panel.transData.transform(panel.lines[0].get_xydata()[1:-1])).all()
    assert np.isfinite(outline.vertices).all()
