"""The estimated noise level, where the declared reward range is far wider than the spread of the rewards."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment
from bandits.agents._rewards import NoiseLevel

LOGISTIC = environment("linear", n_arms=4, n_features=3, shared=True, link="logistic", parameter_norm=4.0)
BERNOULLI = environment("bernoulli", means=[0.1, 0.3, 0.5, 0.9])


def measure_regret(name, env_spec, unit=1.0, start=0.0, declared=(0.0, 1.0), horizon=1000, size=8, **parameters):
    """Regret in clicks of an agent that is told ``start + unit click``."""
    env = env_spec.build(Streams(1, size))
    problem = replace(env.problem, reward_range=declared, horizon=horizon)
    if problem.context is not None:  # with a constant, so that a linear model can know the start
        problem = replace(problem, context=replace(problem.context, n_features=4, feature_norm=2.0**0.5))
    player = agent(name, **parameters).build(problem, Streams(1, size))
    total = np.zeros(size)
    for t in range(1, horizon + 1):
        x = env.observe(t) if problem.context else None
        action = player.act(t, None if x is None else np.concatenate([x, np.ones((1, size))]))
        feedback = env.step(t, action)
        total += feedback.regret
        player.update(t, action, Feedback(start + unit * feedback.reward, feedback.regret))
    return total.mean()


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    ["linucb_disjoint", "oful", "lin_ts", "squarecb", "d_linucb", "d_lin_ts", "neural_ucb", "neural_thompson",
     "neural_linear", "gp_ucb", "gp_thompson"],
)  # fmt: skip  # a list of names
def test_agent_learns_despite_a_wide_declared_range(name):
    """Rewards are -100 or -92, and the declared range is 20,000 wide."""
    env = BERNOULLI if name.startswith("gp") else LOGISTIC
    usual = measure_regret(name, env)
    uniform = measure_regret("uniform", env)
    wide = measure_regret(name, env, unit=8.0, start=-100.0, declared=(-10_000.0, 10_000.0))

    assert wide < max(2.0 * usual, 0.1 * uniform)
    assert wide < 0.7 * uniform


def test_closed_radius_of_oful_takes_a_noise_level_that_is_learnt():
    assert measure_regret("oful", LOGISTIC, unit=8.0, declared=(0.0, 10_000.0), radius="closed") < measure_regret(
        "uniform", LOGISTIC
    )


@pytest.mark.slow
@pytest.mark.parametrize("name", ["oful", "lin_ts", "d_linucb", "squarecb", "bootstrapped_linear"])
def test_agent_learns_from_tiny_rewards(name):
    """Clicks that are worth a thousandth, such as 0.1 cent of a euro. Uniform play loses 380."""
    assert measure_regret(name, LOGISTIC, unit=0.001, declared=(0.0, 0.001)) < 1.5 * measure_regret(name, LOGISTIC)


def test_noise_level_is_the_standard_deviation_of_observed_rewards():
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


def test_level_is_never_above_half_the_width():
    """After a first reward of -40, all others are -10: far from the first, but none can vary by more than 20."""
    noise = NoiseLevel(Problem(n_arms=2, reward_range=(-40.0, 0.0)), None, 1)
    seen = np.array([True])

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
def test_given_or_known_noise_level_is_not_estimated(problem, scale, level):
    noise = NoiseLevel(problem, scale, 1)
    noise.see(np.array([7.0]), np.array([True]))

    assert noise.level == level
