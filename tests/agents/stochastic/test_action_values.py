"""The action-value and gradient methods of Sutton and Barto's chapter 2, against calculations by hand."""

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, simulate
from bandits.errors import BadParameter


def train_agent(spec, plays):
    """An agent of three arms after these (arm, reward)."""
    player = spec.build(Problem(n_arms=3), Streams(0, 2))
    for t, (arm, reward) in enumerate(plays, 1):
        player.act(t)
        player.update(t, np.full(2, arm), Feedback(np.full(2, reward), np.zeros(2)))
    return player


@pytest.mark.parametrize(
    ("parameters", "estimates", "next_arm"),
    [
        ({}, [3.0, 0.0, 0.0], 1),  # an arm that was never played comes first
        ({"initial": 0.0}, [3.0, 0.0, 0.0], 0),
        ({"initial": 5.0}, [3.0, 5.0, 5.0], 1),  # a sample average forgets its initial value
        ({"initial": 8.0, "step_size": 0.25}, [5.875, 8.0, 8.0], 1),  # 8 -> 6.5 -> 5.875
        ({"step_size": 0.25}, [2.5, 0.0, 0.0], 1),  # the first reward is the first estimate
    ],
)
def test_epsilon_greedy_estimates_match_worked_examples(parameters, estimates, next_arm):
    player = train_agent(agent("epsilon_greedy", epsilon=0.0, **parameters), [(0, 2.0), (0, 4.0)])

    assert player.mean[:, 0].tolist() == estimates
    assert player.act(3).tolist() == [next_arm] * 2


@pytest.mark.parametrize(("baseline", "preferences"), [(True, [0, 0, 0]), (False, [1.0, -0.5, -0.5])])
def test_gradient_bandit_subtracts_the_baseline_only_if_enabled(baseline, preferences):
    player = train_agent(agent("gradient_bandit", rate=0.5, baseline=baseline), [(0, 3.0)])

    assert -player.cost[:, 0] == pytest.approx(preferences)


@pytest.mark.parametrize("parameters", [{"step_size": 0.0}, {"step_size": 1.5}, {"initial": float("inf")}])
def test_invalid_parameters_of_epsilon_greedy_are_named(parameters):
    with pytest.raises(BadParameter, match=f"{next(iter(parameters))} must"):
        train_agent(agent("epsilon_greedy", **parameters), [])


def test_gaussian_means_spread_as_a_random_walk():
    walk = environment("drifting_gaussian", means=[3.0, -1.0], volatility=0.1).build(Streams(1, 4000))
    for t in range(1, 101):
        walk.observe(t)

    assert walk.means.mean(axis=1) == pytest.approx([3.0, -1.0], abs=0.06)
    assert np.cov(walk.means) == pytest.approx(np.eye(2), abs=0.08)  # 100 steps of variance 0.01


def test_constant_step_size_tracks_a_random_walk_better_than_sample_averages():
    agents = [agent("epsilon_greedy", initial=0.0, step_size=step) for step in (None, 0.1)]
    log = simulate(environment("drifting_gaussian", volatility=0.05), agents, horizon=2000, replications=200)

    averages, constant = log.summary().itertuples()

    assert constant.high < averages.low
