"""Adversarial rewards: regret against the best fixed arm, by hand."""

from __future__ import annotations

import math

import numpy as np
import pandas as pd
import pytest

from bandits import Streams, agent, environment, register_adversary, simulate
from bandits.errors import BadParameter, PlayError

TABLE = [[1.0, 0.0], [0.0, 0.5], [0.0, 1.0], [0.25, 1.0]]  # the best totals are 1, 1, 1.5 and 2.5


def compute_regrets(spec, *plays: list[int]) -> list[list[float]]:
    """Regret after each round of each sequence of arms."""
    env = spec.build(Streams(0, len(plays)))
    env.begin(len(plays[0]))
    rounds = [env.step(t, np.array(arms)).regret for t, arms in enumerate(zip(*plays, strict=True), 1)]
    return np.cumsum(rounds, axis=0).T.tolist()


@pytest.mark.parametrize("given", [{"rewards": np.array(TABLE)}, {"data": pd.DataFrame(TABLE, columns=["a", "b"])}])
def test_regret_is_against_the_best_fixed_arm_so_far_and_can_be_negative(given: dict):
    spec = environment("reward_sequence", **given)

    assert compute_regrets(spec, [0, 0, 0, 0], [0, 1, 1, 1]) == [[0, 0, 0.5, 1.25], [0, -0.5, -1, -1]]


@pytest.mark.parametrize(("horizon", "reward"), [(2, 1.0), (4, 2.5)])
def test_oracle_plays_the_best_fixed_arm_of_the_horizon(horizon: int, reward: float):
    log = simulate(environment("reward_sequence", rewards=TABLE), agent("oracle"), horizon=horizon, replications=2)

    assert (log.summary().regret[0], log.summary(column="reward").reward[0]) == (0, reward)


def test_horizon_beyond_the_table_is_refused():
    with pytest.raises(BadParameter, match="hold 8 rounds"):
        simulate(environment("reward_sequence", rewards=TABLE, repeat=2), agent("exp3"), horizon=9)


def test_adaptive_adversary_sees_the_history_of_each_replication():
    register_adversary("spoil_the_last", n_arms=2)(lambda t, actions: [t > 1 and actions[-1] != k for k in (0, 1)])

    assert compute_regrets(environment("spoil_the_last"), [0, 0, 0, 0], [0, 1, 0, 1]) == [[0, 1, 2, 3], [0, 0, -1, -1]]


def test_decreasing_regret_is_not_reported_as_a_sign_error():
    """UCB1 alternates here, and wins every round; each fixed arm wins the first, and every second one after it."""
    register_adversary("no_repeats", n_arms=2)(lambda t, actions: [t == 1 or actions[-1] != k for k in (0, 1)])

    assert simulate(environment("no_repeats"), agent("ucb1"), horizon=21, replications=4).summary().regret[0] == -10


def test_adversary_against_ucb1_causes_linear_regret_for_ucb1_but_not_exp3():
    """UCB1 is deterministic: a table that pays all arms but its choice costs it T / 2 or more. Exp3 has its bound."""
    horizon = 2000
    player = agent("ucb1").build(environment("bernoulli", means=[0, 0]).build(Streams()).problem, Streams())
    table = np.ones((horizon, 2))
    for t in range(1, horizon + 1):
        action = player.act(t)
        table[t - 1, action] = 0
        player.learn_each(t, action, np.zeros(1))
    log = simulate(environment("reward_sequence", rewards=table), [agent("ucb1"), agent("exp3")], horizon=horizon)

    regret = log.summary().set_index("agent").regret

    assert regret["ucb1"] >= horizon / 2
    assert regret["exp3"] <= 2 * math.sqrt(2 * horizon * math.log(2))


@pytest.mark.parametrize(("rewards", "message"), [([1], "must return 2 rewards"), ([0, 2], r"2, outside \[0, 1\]")])
def test_invalid_adversary_rewards_are_rejected(rewards: list, message: str):
    register_adversary("wrong_rewards", n_arms=2)(lambda t, actions: rewards)

    with pytest.raises(PlayError, match=message):
        compute_regrets(environment("wrong_rewards"), [0])


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({}, "in one way"),
        ({"rewards": [[0, 1], [1]]}, r"rewards\[1\] has 1 numbers"),
        ({"rewards": lambda t, actions: [0, 1]}, "register_adversary"),
        ({"rewards": [[0, 2]], "bernoulli": True}, "needs probabilities"),
        ({"data": pd.DataFrame({"a": [0.5, None], "b": [0.5, 1.0]})}, "column 'a'"),
    ],
)
def test_invalid_parameters_are_rejected(parameters: dict, message: str):
    with pytest.raises(BadParameter, match=message):
        environment("reward_sequence", **parameters).build(Streams())
