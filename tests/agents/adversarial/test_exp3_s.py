"""EXP3.S, against the weights of the paper, which grow without bound."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams
from bandits.agents import EXP3S
from bandits.errors import UnsupportedProblem

COINS = Problem(n_arms=3, reward_range=(0.0, 1.0), horizon=1000)


def test_probabilities_match_the_paper():
    gamma = 0.2
    alpha = 0.01
    rng = np.random.default_rng(1)
    player = EXP3S(COINS, Streams(0, 2), gamma=gamma, alpha=alpha)
    weight = np.ones((3, 2))

    for t in range(1, 100):
        action = player.act(t).copy()
        reward = rng.random(2)
        p = (1 - gamma) * weight / weight.sum(axis=0) + gamma / 3
        np.testing.assert_allclose(player.p, p, rtol=1e-12)

        player.update(t, action, Feedback(reward, np.zeros(2)))
        gain = np.zeros((3, 2))
        gain[action, [0, 1]] = reward / p[action, [0, 1]]
        weight = weight * np.exp(gamma * gain / 3) + math.e * alpha / 3 * weight.sum(axis=0)


def test_default_alpha_and_gamma_follow_the_horizon():
    player = EXP3S(COINS, Streams(0, 1), changes=4)

    assert player.alpha == 1 / 1000
    assert player.gamma == pytest.approx(math.sqrt(3 * (5 * math.log(3000) + math.e) / ((math.e - 1) * 1000)))

    with pytest.raises(UnsupportedProblem, match="pass gamma= and alpha="):
        EXP3S(Problem(n_arms=2, reward_range=(0.0, 1.0)), Streams(0, 1))


@pytest.mark.parametrize(("name", "value"), [("gamma", 0.0), ("changes", 0), ("alpha", -1.0)])
def test_invalid_parameters_are_rejected(name, value):
    with pytest.raises(ValueError, match=f"{name} must .*, got {value}"):
        EXP3S(COINS, Streams(0, 1), **{name: value})
