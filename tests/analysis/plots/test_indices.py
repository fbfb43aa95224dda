"""The figure of what an index policy believes."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import agent, environment, register_agent
from bandits.analysis.plots import draw_indices
from bandits.errors import BadParameter, UnsupportedProblem

COINS = environment("bernoulli", means=[0.7, 0.3])


def test_the_bounds_are_those_of_the_formula():
    """UCB1 with c = 2: the index lies sqrt(2 ln t / n) above the mean, for the plays n that its steps show."""
    (panel,) = draw_indices(COINS, agent("ucb1"), horizon=60, seed=1).axes
    index, mean = (panel.lines[i].get_ydata() for i in (0, 1))
    t = np.arange(1, 61)
    plays = 2 * np.log(t[9:]) / (index[9:] - mean[9:]) ** 2
    assert plays == pytest.approx(plays.round(), abs=1e-6)
    assert (np.diff(plays.round()) >= 0).all()
    assert np.isnan(mean[0]), "nobody has played yet"


@pytest.mark.parametrize("name", ["ucb1", "delayed_ucb"])
def test_late_rewards_show_when_they_arrive(name):
    (panel,) = draw_indices(COINS.late(batch_every=10), agent(name), horizon=30).axes
    assert np.isnan(panel.lines[1].get_ydata()).tolist() == [True] * 10 + [False] * 20


@pytest.mark.parametrize(
    ("env", "name", "error", "message"),
    [
        (COINS, "thompson_beta", UnsupportedProblem, "thompson_beta has no index to draw"),
        (environment("bernoulli", prior="uniform", n_arms=13), "ucb1", BadParameter, "has 13 arms, but .* at most 12"),
    ],
)
def test_what_cannot_be_drawn_is_said(env, name, error, message):
    with pytest.raises(error, match=message):
        draw_indices(env, agent(name))


def test_an_index_without_pulls_is_not_drawn():
    class Uncounted:
        def __init__(self, problem, streams):
            self.mean = np.zeros((problem.n_arms, streams.size))

        def index(self, t, out):
            out[:] = self.mean

        act = update = index

    register_agent("uncounted")(Uncounted)
    with pytest.raises(UnsupportedProblem, match="no index to draw"):
        draw_indices(COINS, agent("uncounted"))
