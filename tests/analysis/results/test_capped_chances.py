"""A leader that is not separated has "at least 90 %", and its rivals have their own chances of the best mean."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest
from scipy import stats

from bandits import Experiment, agent, environment, load, run, simulate
from bandits.analysis.report import write_report
from bandits.cli.tables import print_comparisons
from bandits.scheduler import Settings

REPLICATIONS = 200


class Tolls:
    """Road 0 costs 10, and each other road costs ``extra`` more, plus a random amount."""

    n_arms = 5

    def __init__(self, rng, *, extra):
        self.cost = 10 + np.r_[0.0, np.array(extra) + rng.normal(size=4)]

    def step(self, arm):
        return -self.cost[arm], self.cost[arm]


class Commuter:
    def __init__(self, n_arms, *, road):
        self.road = road

    def select_arm(self):
        return self.road

    def update(self, arm, reward):
        pass


def play_roads(extra):
    """Return the log, and the cost of each road in each replication."""
    agents = [agent(Commuter, road=k).named(f"road {k}") for k in range(5)]
    log = simulate(environment(Tolls, extra=extra), agents, horizon=1, replications=REPLICATIONS)
    return log, log.to_pandas(at=1).pivot(index="replication", columns="agent", values="regret").to_numpy()


def test_rivals_of_a_capped_leader_have_the_chances_of_a_bootstrap():
    noise = play_roads([0.0] * 4)[1][:, 1:] - 10
    wanted_t = stats.t.isf([0.03, 0.01, 1e-4, 1e-4], REPLICATIONS - 1)  # from one-sided p-values against road 0
    log, costs = play_roads((wanted_t * stats.sem(noise) - noise.mean(axis=0)).tolist())
    counts = np.random.default_rng(1).multinomial(REPLICATIONS, np.full(REPLICATIONS, 1 / REPLICATIONS), size=10_000)
    expected = np.bincount((counts @ costs).argmin(axis=1), minlength=5) / len(counts)

    leader, *rivals = log.best()["chance_best_mean"]

    assert leader == 0.9 < expected[0]
    assert rivals == pytest.approx(expected[1:], abs=0.008)


@pytest.mark.parametrize(("widths", "is_capped"), [((0.2, 0.35, 0.4, 0.5), True), ((0.2, 50), False)])
def test_compare_and_the_report_mark_a_capped_chance(widths, is_capped, capsys, tmp_path):
    arms = environment("bernoulli", means=[0.3, 0.5, 0.6])
    agents = [agent("ucb1", c=c) for c in widths]
    study = Experiment(name="widths", environments=[arms], agents=agents, horizon=60, replications=100, seed=9)
    run(study, tmp_path / "run", settings=Settings(backend="serial"))
    log = load(tmp_path / "run")

    print_comparisons(log.comparisons(), log.best())
    printed = capsys.readouterr().out
    page = Path(write_report(tmp_path / "run")).read_text(encoding="utf-8")

    assert ("at least 90 %" in printed) == ("ucb1(c=0.2) leads, but is not separated" in printed) == is_capped
    assert ("<td>at least 90 %</td>" in page) == ("ucb1(c=0.2) is not separated from all" in page) == is_capped
    assert ("No agent won clearly" in page) == is_capped
