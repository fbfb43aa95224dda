"""`Policy.estimates`: estimated means in the units of the rewards, for every agent that has estimates."""

from __future__ import annotations

import warnings

import numpy as np
import pytest

from bandits import Context, Policy, Problem, agent
from bandits.errors import UnsupportedProblem
from bandits.interfaces import SupportsRewardEstimates, supports
from bandits.registry import entries
from bandits.structure import Structure

ROUNDS = 300
RELATIVE_MEANS = np.array([0.2, 0.7])  # of the two arms, within the reward range
CONTEXT = Context(n_features=2, per_arm=False, feature_norm=1.5)
PROBLEM_KINDS = (
    {},
    {"context": CONTEXT},
    {"context": Context(n_features=2, per_arm=True, features=np.eye(2)[..., None]), "noise_sd": np.ones(2)},
    {"observation_sd": np.array([[0.5, np.inf], [np.inf, 0.5]])},
    {"n_places": 1},
    {"budgets": np.array([1000.0])},
    {"structure": Structure(2, unimodal=True, lipschitz=20.0)},
)
EXCLUDED_AGENTS = {"thompson_jeffreys", "lora_linucb", "net_elimination"}  # these play none of the kinds above
ESTIMATING_AGENTS = [
    entry.name
    for entry in entries("agent")
    if entry.built_in and supports(entry.target, SupportsRewardEstimates) and not hasattr(entry.target, "gpus")
    if not entry.abilities.plays_population and entry.name not in EXCLUDED_AGENTS
    if not entry.abilities.learns_own_choices  # the test chooses the arms
]


def make_policy(name, low, high):
    """A policy for rewards in this interval, on the first kind of problem that the agent plays; or None."""
    horizon = 20 if name == "bayes_optimal" else 10**4
    spec = agent(name, d=0.1) if name == "epsilon_greedy_lp" else agent(name)
    for kind in PROBLEM_KINDS:
        try:
            with warnings.catch_warnings(action="ignore"):
                return Policy(spec, Problem(n_arms=2, reward_range=(low, high), **kind), horizon=horizon)
        except UnsupportedProblem:
            continue
    return None


@pytest.mark.slow
@pytest.mark.parametrize("name", ESTIMATING_AGENTS)
def test_estimates_are_near_the_means_in_the_units_of_the_rewards(name):
    policy = make_policy(name, 100.0, 120.0) or make_policy(name, 0.0, 1.0)
    problem = policy.problem
    low, high = problem.reward_range
    means = low + RELATIVE_MEANS * (high - low)
    context = [1.0, 0.5] if problem.context and not problem.context.per_arm else None
    for i in range(ROUNDS):
        arm = i % 2
        reward = means[arm] + 0.1 * (high - low) * (-1) ** (i // 2)
        if problem.n_places:
            policy.update(policy.act(context, arm=[arm]).t, observations=[reward])
        else:
            observations = [reward, reward] if problem.has_side_observations else None
            policy.update(
                policy.act(context, arm=arm).t, reward, observations, None if problem.budgets is None else [0.0]
            )

    assert policy.estimates(context) == pytest.approx(means, abs=0.12 * (high - low))


@pytest.mark.parametrize("name", ["kl_ucb", "imed", "dmed", "thompson_jeffreys"])
def test_estimate_of_pareto_rewards_is_no_logarithm(name):
    policy = Policy(agent(name), Problem(n_arms=3, family="pareto", family_parameter=2.0))
    policy.learn(None, [0, 1], 2.0 * np.exp([0.25, 1.5]))  # the shapes 4 and 2 / 3

    # the mean is scale * shape / (shape - 1), or infinite for a shape below 1
    assert policy.estimates() == pytest.approx([2.0 * 4 / 3, np.inf, np.nan], nan_ok=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    "spec",
    [
        agent("linucb_auto"),
        agent("lin_ts"),
        agent("stacked_ucb"),
        agent("squarecb", oracle="Ridge(alpha=0.01)"),
        agent("bootstrapped_linear", oracle="Ridge(alpha=0.01)", replicates=2),
    ],
    ids=lambda spec: spec.name,
)
def test_estimates_follow_the_context(spec):
    x = np.random.default_rng(0).uniform(-1, 1, (100, 2))
    x[:, 1] = 1.0
    means = 50.0 + 10.0 * x[:, :1] * [1.0, -1.0]
    arms = np.arange(100) % 2
    policy = Policy(spec, Problem(n_arms=2, context=CONTEXT, reward_range=(0, 60)), horizon=100)
    policy.learn(x, arms, means[np.arange(100), arms])

    assert policy.estimates_many(x[:10]) == pytest.approx(means[:10], abs=1.0)


@pytest.mark.parametrize("name", ["lin_ts_auto", "stacked_ucb", "hashed_ucb"])
def test_estimates_between_act_and_update_change_no_state(name):
    x = np.random.default_rng(0).uniform(-1, 1, (40, 2))
    queried, other = (Policy(agent(name), Problem(n_arms=2, context=CONTEXT)) for _ in range(2))

    for row in x:
        t, arm = queried.act(row)
        assert other.act(row).arm == arm
        queried.estimates(-row)
        queried.update(t, row[arm])
        other.update(t, row[arm])

    assert np.array_equal(queried.estimates_many(x), other.estimates_many(x))


def test_arm_outside_the_pool_has_no_estimate():
    problem = Problem(n_arms=3, context=Context(n_features=2**32, per_arm=True, sparse=True))
    policy = Policy(agent("hashed_ucb"), problem)
    request = ({"hour": 1.0}, [{"topic": "food"}, {"topic": "arts"}])
    policy.learn([request] * 60, np.arange(60) % 2, 5.0 + np.arange(60) % 2)

    assert policy.estimates(request) == pytest.approx([5.0, 6.0, np.nan], abs=0.1, nan_ok=True)


def test_single_arm_agent_on_slates_has_estimates():
    policy = Policy(agent("ucb1"), Problem(n_arms=3, n_places=2, reward_range=(0.0, 1.0)))
    policy.learn(None, [[2, 0]], observations=[[1.0, 0.0]])

    assert policy.estimates() == pytest.approx([0.0, np.nan, 1.0], nan_ok=True)


def test_agent_without_estimates_is_rejected():
    policy = Policy(agent("exp3_ix"), Problem(n_arms=2, reward_range=(0.0, 1.0)), horizon=10)

    with pytest.raises(UnsupportedProblem, match="keeps no estimate"):
        policy.estimates()
