"""`linucb_auto` where rewards are either nothing or an amount."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pandas as pd
import pytest
from agent_rules import cell_of, same_in_two_batches

from bandits import Context, Policy, Problem, agent, environment, simulate

ONE_NUMBER = Problem(n_arms=2, context=Context(n_features=1, per_arm=False))


def market(**options):
    """Customers pay one of three prices if the article is worth that much to them."""
    x = np.random.default_rng(0).standard_normal(500)
    sales = {f"at_{price}": price * (30 * np.exp(x) >= price) for price in (10, 40, 160)}
    return environment("scored", data=pd.DataFrame({"x": x, **sales}), scores=list(sales), features=["x"], **options)


@pytest.mark.parametrize(
    ("rewards", "expected"),
    [
        ([0, 1, 0, 1], False),
        ([0.3, 0.1, 0.2, 0.4], False),
        ([5, 0, 0, 9], True),
        ([5, 0, 9, 0], False),
        ([0, 0, 5, -1], False),
    ],
)
@pytest.mark.parametrize("padding", [0, 30], ids=["one by one", "in bulk"])
def test_amounts_have_three_values_and_a_lowest_one_that_two_arms_share(rewards, expected, padding):
    rewards = rewards + [max(rewards)] * padding
    policy = Policy(agent("linucb_auto"), ONE_NUMBER)
    policy.learn(np.arange(len(rewards), dtype=float)[:, None], np.arange(len(rewards)) % 2, rewards)
    assert policy._agent.has_amounts[0] == expected


def test_an_arm_that_failed_in_poor_contexts_is_tried_in_a_rich_one():
    x = np.tile([0.0, 0.0, 0.0, 0.0, 1.0], 200)
    arms = (np.arange(1000) % 5 < 2).astype(int)  # arm 1 has many rewards, but none where x is 1
    rewards = np.where(arms == 1, 0.0, 1.0 + 9.0 * x)
    rewards[2] = 0.0  # arm 0 can fail, too
    shares = []
    for spec in (replace(agent("linucb_auto"), version=2), agent("linucb_auto")):
        policy = Policy(spec, ONE_NUMBER)
        policy.learn(x[:, None], arms, rewards)
        shares.append(policy.act_many(np.ones((400, 1))).arm.mean())
    assert shares == pytest.approx([0.0, 0.5], abs=0.08)


@pytest.mark.parametrize("late", [{}, {"delay": [1, 4]}])
def test_bits_do_not_depend_on_the_batch(late):
    same_in_two_batches(cell_of(market(**late), agent("linucb_auto")))


def test_rewards_with_a_density_are_played_as_by_version_2():
    agents = [agent("linucb_auto"), replace(agent("linucb_auto"), version=2).named("former")]
    regrets = simulate(environment("wheel"), agents, horizon=200, replications=4).summary()["regret"]
    assert regrets.iloc[0] == regrets.iloc[1]
