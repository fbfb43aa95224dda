"""Dueling bandits: Elo's formula, and the lower bounds on regret and sample complexity."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Streams, agent, environment, simulate
from bandits.environments.dueling.duels import dueling_bound, fewest_duels
from bandits.errors import BadParameter, UnsupportedProblem


def kl(p: float, q: float) -> float:
    return p * math.log(p / q) + (1 - p) * math.log((1 - p) / (1 - q))


def test_win_probabilities_follow_the_elo_formula():
    env = environment("duels", ratings=[1000, 1100, 1400]).build(Streams(1, 20_000))

    assert env.wins[1, 0, 0] == pytest.approx(0.640, abs=5e-4)
    assert env.wins[2, 0, 0] == pytest.approx(10 / 11)

    feedback = env.step(1, np.full(20_000, 2 * 3 + 1))  # the pair (2, 1) of 3 options
    assert feedback.reward.mean() == pytest.approx(env.wins[2, 1, 0], abs=0.015)
    assert feedback.regret[0] == pytest.approx((env.wins[2, 1, 0] - 0.5) / 2)
    assert env.best_action(1)[0] == 2 * 3 + 2


def test_two_option_bounds_match_the_bernoulli_formulas():
    wins = np.array([[0.5, 0.7], [0.3, 0.5]])

    assert dueling_bound(wins, 0) == pytest.approx(0.2 / (2 * kl(0.3, 0.5)))
    assert fewest_duels(wins, 0, 0.6) == 0, "a guess is right as often"
    assert fewest_duels(wins, 0, 0.05) == pytest.approx(kl(0.05, 0.95) / kl(0.3, 0.5))


def test_bounds_use_the_most_informative_opponent():
    """Option 2 loses to the best one by little, and to option 1 by much."""
    wins = np.array([[0.5, 0.6, 0.55], [0.4, 0.5, 0.9], [0.45, 0.1, 0.5]])
    first = 0.1 / (2 * kl(0.4, 0.5))

    assert dueling_bound(wins, 0) == pytest.approx(first + min(0.05 / kl(0.45, 0.5), 0.15 / kl(0.1, 0.5)) / 2)
    inverse_information = 1 / kl(0.4, 0.5) + 1 / kl(0.1, 0.5)
    assert fewest_duels(wins, 0, 0.1) == pytest.approx(kl(0.1, 0.9) * inverse_information)


def test_two_best_options_have_no_bound():
    env = environment("duels", ratings=[1100, 1100, 1000]).build(Streams(1, 2))

    assert env.bound() is None
    assert math.isinf(env.fewest_samples(0.05))


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({}, r"exactly one of ratings=\[1200, 1100\], wins"),
        ({"ratings": [1, 2], "n_options": 2}, "exactly one of"),
        ({"ratings": []}, "ratings.* is (empty|not a finite number)"),
        ({"ratings": [1.0, math.nan]}, "ratings.* is (empty|not a finite number)"),
        ({"n_options": 0}, "n_options must be at least 1, got 0"),
        ({"n_options": 3, "spread": 0}, r"spread \(the standard deviation of Elo ratings\) must lie in"),
        ({"wins": [[0.5, 0.7]]}, r"must be a square matrix|wins\[1\] has 1 numbers"),
        ({"wins": [[0.5, 0.7], [0.3]]}, r"must be a square matrix|wins\[1\] has 1 numbers"),
        ({"wins": [[0.5, 1.7], [-0.7, 0.5]]}, "probabilities, from 0 to 1"),
        ({"wins": [[0.5, 0.7], [0.4, 0.5]]}, r"wins\[0\]\[1\] and wins\[1\]\[0\] must add up to 1, got 0.7 and 0.4"),
        ({"wins": [[0.6, 0.7], [0.3, 0.5]]}, "an option wins half of the comparisons with itself"),
        ({"wins": [[0.5, 0.6, 0.4], [0.4, 0.5, 0.6], [0.6, 0.4, 0.5]]}, "no Condorcet winner"),
    ],
)
def test_invalid_parameters_are_rejected_in_one_line(parameters, message):
    with pytest.raises(BadParameter, match=message) as error:
        environment("duels", **parameters).build(Streams(1, 2))
    assert "\n" not in str(error.value)


def test_reward_based_agent_rejects_preference_feedback():
    with pytest.raises(UnsupportedProblem, match=r"reward.* preference"):
        simulate(environment("duels", ratings=[1, 2]), agent("ucb1"), horizon=10)
