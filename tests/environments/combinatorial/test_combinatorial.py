"""Combinatorial bandits: semi-bandits, click models and assortments against enumerated values."""

from __future__ import annotations

from itertools import combinations, permutations

import numpy as np
import pytest

from bandits import Streams, agent, environment, simulate
from bandits.errors import BadParameter
from bandits.theory.assortment import best_assortment

ARTICLES = {"attraction": [0.3, 0.2, 0.1, 0.1], "n_places": 2}
SEVERAL = {**ARTICLES, "clicks": "several", "stays": [0.5, 0.7]}
ANYWHERE = {**ARTICLES, "clicks": "anywhere", "looks": [1.0, 0.5]}
SHOP = {"attraction": [0.9, 0.8, 0.3, 0.1], "prices": [0.5, 0.6, 0.9, 1.0], "n_places": 2}


def compute_regret(env, *slate):
    played = env.build(Streams(0, 2))
    played.observe(1)
    return played.step(1, np.repeat(np.array(slate)[:, None], 2, axis=1)).regret[0]


@pytest.mark.parametrize(
    ("env", "expected"),
    [
        (
            environment("several_arms", means=[0.7, 0.6, 0.5, 0.4, 0.3], n_places=2),
            {(0, 1): 0.0, (0, 2): 0.1, (1, 2): 0.2, (2, 3): 0.4, (4, 3): 0.6},
        ),
        (environment("ranking", **ARTICLES), {(0, 1): 0.0, (1, 0): 0.0, (0, 2): 0.07, (2, 3): 0.25}),
        (environment("ranking", **SEVERAL), {(0, 1): 0.0, (1, 0): 0.02, (0, 2): 0.0255, (2, 3): 0.1225}),
        (environment("ranking", **ANYWHERE), {(0, 1): 0.0, (1, 0): 0.05, (0, 2): 0.05, (2, 0): 0.15}),
        (  # (0.8 0.6 + 0.3 0.9) / 2.1 = 5 / 14, against 0.93 / 2.7, 0.37 / 1.4 and 0.27 / 1.3
            environment("assortment", **SHOP),
            {(1, 2): 0.0, (0, 1): 5 / 14 - 0.93 / 2.7, (2, 3): 5 / 14 - 0.37 / 1.4, (2, -1): 5 / 14 - 0.27 / 1.3},
        ),
    ],
    ids=lambda one: getattr(one, "name", ""),
)
def test_slate_regret_is_the_gap_to_the_best_slate(env, expected):
    assert {slate: compute_regret(env, *slate) for slate in expected} == pytest.approx(expected, abs=1e-12)


@pytest.mark.parametrize(
    ("env", "constant"),
    [
        (environment("several_arms", means=[0.7, 0.6, 0.5, 0.4, 0.3], n_places=2), 8.99795),
        (environment("ranking", **ARTICLES), 3.81575),
        (environment("ranking", **ANYWHERE), 5.98569),
    ],
    ids=lambda one: getattr(one, "name", ""),
)
def test_lower_bounds_match_the_linear_programs(env, constant):
    assert env.build(Streams(0, 2)).bound().constant == pytest.approx(constant, rel=1e-5)


@pytest.mark.parametrize(
    ("name", "parameters"),
    [("ranking", ARTICLES), ("ranking", SEVERAL), ("ranking", ANYWHERE), ("assortment", SHOP)],
    ids=["first", "several", "anywhere", "assortment"],
)
def test_mean_reward_plus_regret_is_equal_for_all_slates(name, parameters):
    env = environment(name, **parameters).build(Streams(1, 40_000))
    means = []

    for t, slate in enumerate(permutations(range(3), 2), start=1):
        feedback = env.step(t, np.repeat(np.array(slate)[:, None], 40_000, axis=1))
        means.append(feedback.reward.mean() + feedback.regret.mean())

    assert np.ptp(means) < 0.02


@pytest.mark.parametrize("parameters", [ARTICLES, SEVERAL, ANYWHERE], ids=["first", "several", "anywhere"])
def test_empty_position_has_no_observation(parameters):
    """The second article alone, on top: 0.2, times 0.5 for those who read on."""
    env = environment("ranking", **parameters).build(Streams(0, 2))

    alone = env.step(1, np.array([[1, 1], [-1, -1]]))

    assert np.isnan(alone.observations[1]).all()

    both = env.step(1, np.array([[1, 1], [0, 0]]))
    assert (alone.regret > both.regret).all()


def test_best_assortment_matches_enumeration():
    rng = np.random.default_rng(3)
    attraction = rng.random((6, 40))
    prices = rng.random(6)
    best = best_assortment(attraction, prices, 3)

    for b in range(40):

        def compute_revenue(articles, v=attraction[:, b]):
            return sum(v[k] * prices[k] for k in articles) / (1 + sum(v[k] for k in articles))

        assortments = [subset for n in (1, 2, 3) for subset in combinations(range(6), n)]
        assert compute_revenue(best[best[:, b] >= 0, b]) == pytest.approx(max(map(compute_revenue, assortments)))


def test_single_item_assortment_is_a_bernoulli_bandit():
    """It is bought by v / (1 + v) of the visitors."""
    means = [0.5 / 1.5, 0.25 / 1.25]
    shop = environment("assortment", attraction=[0.5, 0.25], n_places=1)
    logs = [simulate(env, agent("ucb1"), horizon=200) for env in (shop, environment("bernoulli", means=means))]

    assert logs[0].to_pandas().reward.equals(logs[1].to_pandas().reward)


def test_cascade_hides_positions_below_the_first_click():
    env = environment("ranking", attraction=[1.0, 0.0, 1.0], n_places=3).build(Streams(0, 2))

    shown = env.step(1, np.array([[1, 1], [0, 0], [2, 2]])).observations[:, 0]

    assert shown.tolist()[:2] == [0, 1]
    assert np.isnan(shown[2])


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("ranking", {**ARTICLES, "n_places": 5}, "n_places .*4, got 5"),
        ("ranking", {**ARTICLES, "looks": [1, 0.5]}, "looks applies only to clicks='anywhere', got clicks='first'"),
        ("ranking", {**ANYWHERE, "looks": [0.5, 1]}, "looks must be 2 probabilities above 0, .* non-increasing"),
        ("assortment", {**SHOP, "n_places": 5}, "n_places .*4, got 5"),
        (
            "assortment",
            {**SHOP, "prices": [1]},
            r"prices must be 4 positive .* got \[1.0\]",
        ),
        ("several_arms", {"means": [0.1, 0.2], "lists": [[0, 0]]}, r"lists\[0\] must name different arms from 0 to 1"),
        ("several_arms", {"means": [0.1, 0.2]}, "exactly one of n_places .* and lists"),
    ],
)
def test_invalid_slate_parameters_are_rejected(name, parameters, message):
    with pytest.raises(BadParameter, match=message):
        environment(name, **parameters).build(Streams(0, 2))


@pytest.mark.parametrize(
    ("name", "parameter"), [("assortment", "attraction"), ("ranking", "attraction"), ("channels", "means")]
)
def test_missing_instance_error_names_the_parameters(name, parameter):
    with pytest.raises(BadParameter, match=rf"in one way: {parameter}=\[\.\.\.\], or prior= and n_arms=\. For example"):
        environment(name).build(Streams(0, 2))
