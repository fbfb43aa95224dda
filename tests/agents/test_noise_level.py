"""Agents where the declared interval of the rewards is far wider than the rewards differ."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment
from bandits.agents.stochastic._rewards import NoiseLevel

SHOP = environment("linear", n_arms=4, n_features=3, shared=True, link="logistic", parameter_norm=4.0)
TABLE = environment("bernoulli", means=[0.1, 0.3, 0.5, 0.9])


def regret(name, env, unit=1.0, start=0.0, declared=(0.0, 1.0), horizon=1000, size=8, **parameters):
    """Regret in clicks of an agent that is told ``start + unit click``."""
    game = env.build(Streams(1, size))
    problem = replace(game.problem, reward_range=declared, horizon=horizon)
    if problem.context is not None:  # with a constant, so that a linear model can know the start
        problem = replace(problem, context=replace(problem.context, n_features=4, feature_norm=2.0**0.5))
    player, total = agent(name, **parameters).build(problem, Streams(1, size)), np.zeros(size)
    for t in range(1, horizon + 1):
        x = game.observe(t) if problem.context else None
        action = player.act(t, None if x is None else np.concatenate([x, np.ones((1, size))]))
        seen = game.step(t, action)
        total += seen.regret
        player.update(t, action, Feedback(start + unit * seen.reward, seen.regret))
    return total.mean()


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    ["linucb_disjoint", "oful", "lin_ts", "squarecb", "d_linucb", "d_lin_ts", "neural_ucb", "neural_thompson",
     "neural_linear", "gp_ucb", "gp_thompson"],
)  # fmt: skip  # a list of names
def test_it_learns_however_wide_the_declared_interval_is(name):
    """Clicks are worth 8 here, and may be worth 10,000. At first, 100 are lost with every visitor."""
    env = TABLE if name.startswith("gp") else SHOP
    usual, uniform = regret(name, env), regret("uniform", env)
    wide = regret(name, env, unit=8.0, start=-100.0, declared=(-10_000.0, 10_000.0))
    assert wide < max(2.0 * usual, 0.1 * uniform)
    assert wide < 0.7 * uniform


def test_the_closed_radius_of_oful_takes_a_noise_level_that_is_learnt():
    assert regret("oful", SHOP, unit=8.0, declared=(0.0, 10_000.0), radius="closed") < regret("uniform", SHOP)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["oful", "lin_ts", "d_linucb", "squarecb", "bootstrapped_linear"])
def test_it_learns_in_any_unit(name):
    """Clicks that are worth a thousandth, such as 0.1 cent of a euro. Uniform play loses 380."""
    assert regret(name, SHOP, unit=0.001, declared=(0.0, 0.001)) < 1.5 * regret(name, SHOP)


def test_the_level_is_the_standard_deviation_of_what_was_seen():
    noise = NoiseLevel(Problem(n_arms=2, reward_range=(-50.0, 150.0)), None, 2)
    noise.ridge = 0.01
    rewards = np.random.default_rng(1).normal([20.0, -3.0], [2.0, 0.5], (30, 2))
    seen = np.random.default_rng(2).random((30, 2)) < 0.7
    assert noise.level.tolist() == [100.0, 100.0]  # half the width
    for reward, arrived in zip(rewards, seen, strict=True):
        noise.see(reward, arrived)
    for b in range(2):
        known = rewards[seen[:, b], b]
        assert noise.level[b] == pytest.approx(np.sqrt(known.var() + 0.01 * known.mean() ** 2))


def test_the_level_is_never_above_half_the_width():
    """After a first reward of -40, all others are -10: far from the first, but none can vary by more than 20."""
    noise, seen = NoiseLevel(Problem(n_arms=2, reward_range=(-40.0, 0.0)), None, 1), np.array([True])
    for reward in (-40.0, *[-10.0] * 50):
        noise.see(noise.centred(np.array([reward]), seen), seen)
        assert noise.level <= 20.0


@pytest.mark.parametrize(
    ("problem", "scale", "level"),
    [
        (Problem(n_arms=2, reward_range=(0.0, 1.0)), None, 0.5),
        (Problem(n_arms=2, reward_range=(-0.5, 1.0)), None, 0.75),
        (Problem(n_arms=2, reward_range=(-9.0, 9.0)), 3.0, 3.0),
        (Problem(n_arms=2, noise_sd=np.array([1.0, 2.0]), reward_range=(-9.0, 9.0)), None, 2.0),
    ],
)
def test_a_level_that_is_given_or_known_stays(problem, scale, level):
    noise = NoiseLevel(problem, scale, 1)
    noise.see(np.array([7.0]), np.array([True]))
    assert noise.level == level
