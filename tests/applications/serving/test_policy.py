"""`Policy`: exact continuation after saving, action probabilities, delayed rewards and invalid input."""

from __future__ import annotations

import re
from pathlib import Path

import numpy as np
import pytest

from bandits import Context, Policy, Problem, agent, environment, simulate
from bandits.errors import BadParameter, UnsupportedProblem, UsageError
from bandits.neural.agents import TorchAgent
from bandits.registry import entries

COINS = Problem(n_arms=3, reward_range=(0.0, 1.0))
SIDE_OBSERVATIONS = Problem(n_arms=2, observation_sd=np.array([[1.0, 2.0], [np.inf, 1.0]]))
LINEAR = Problem(n_arms=2, reward_range=(0.0, 1.0), context=Context(n_features=3, per_arm=False))
LOG = environment("logged", data="news_like")
BERNOULLI = environment("bernoulli", means=[0.5, 0.4, 0.3])
ENVIRONMENTS = [
    BERNOULLI,
    environment("gaussian", means=[0.5, 0.4, 0.3]),
    environment("linear", n_arms=4, n_features=3, link="logistic"),
    environment("linear", features=[[1, 0], [0.6, 0.8], [0, 1]], parameter=[0.3, 0.4]),
    environment("relaxation", points=3, omegas=[1.0, 1.3, 1.7]),
    environment("duels", ratings=[1000, 1100, 1050]),
    environment("bernoulli", means=[0.6, 0.4]),
    environment("several_arms", means=[0.6, 0.5, 0.4], n_places=2),
    environment("assortment", attraction=[0.6, 0.5, 0.4], n_places=2),
    environment("budget", budget=40, means=[0.6, 0.5], costs=[0.9, 0.5]),
    environment("labels", side=8),
    environment("arms", family="poisson", means=[2, 1]),
    environment("graph_feedback", of="linear(n_arms=4, n_features=2)", graph="star"),
    environment("structured", of=BERNOULLI, unimodal=True, lipschitz=0.4),
]
AGENTS = [entry for entry in entries("agent") if entry.built_in and not issubclass(entry.target, TorchAgent)]


def make_example_policies(entry) -> list[tuple[Policy, object]]:
    """Each example of an agent on the first environment that it can play."""
    policies = []
    for parameters in getattr(entry.target, "examples", ({},)):
        for env in ENVIRONMENTS:
            try:
                policies.append((Policy(agent(entry.name, **parameters), env, horizon=60, seed=3), env))
            except UnsupportedProblem:
                continue
            break
    return policies


def get_context_shape(problem: Problem) -> tuple[int, ...]:
    d = problem.context.n_features
    return (d, problem.n_arms) if problem.context.per_arm else (d,)


@pytest.mark.slow
@pytest.mark.parametrize("entry", AGENTS, ids=lambda entry: entry.name)
def test_loaded_policy_continues_bit_for_bit(entry, tmp_path, knowledge_of):
    """Rewards are pending at the save, and only the loaded policy is asked for probabilities."""
    policies = make_example_policies(entry)

    if "episodic" in entry.origin:
        with pytest.raises(UnsupportedProblem, match="does not support episodes"):
            Policy(agent(entry.name), environment("river_swim"), horizon=60)
        return
    if entry.abilities.is_oracle or entry.abilities.plays_population or entry.abilities.chooses_points:
        with pytest.raises(UnsupportedProblem, match=f"agent {entry.name}: (a policy|an oracle) ") as refusal:
            Policy(agent(entry.name), BERNOULLI)
        assert "\n" not in str(refusal.value)
        return
    assert policies
    for original, env in policies:
        original.play(env, 20)
        context = None if original.problem.context is None else np.full(get_context_shape(original.problem), 0.1)
        pending = [original.act(context).t for _ in range(3)]

        original.save(tmp_path / "one.npz")
        loaded = Policy.load(tmp_path / "one.npz")
        loaded.probabilities(context, draws=2)
        low = (original.problem.reward_range or (0.0, 1.0))[0]
        observations = None if original.problem.n_places is None else [low, None]
        if original.problem.has_side_observations:
            observations = [low] * original.problem.n_arms
        costs = None if original.problem.budgets is None else [0.5]
        for policy in (original, loaded):
            policy.update(pending[1], low, observations, costs)
            policy.update(pending[0], low, observations, costs)

        assert (original.play(env, 20) == loaded.play(env, 20)).all()
        assert [original.act(context) for _ in range(3)] == [loaded.act(context) for _ in range(3)]
        np.testing.assert_equal(knowledge_of(original), knowledge_of(loaded))


@pytest.mark.parametrize(
    ("spec", "env"),
    [
        (agent("thompson_beta"), BERNOULLI),
        (agent("exp3"), BERNOULLI),
        (agent("pooled_ucb"), environment("gaussian_side_observations", means=[0.1, 0.9], sigma=[[1, 2], ["inf", 1]])),
        (agent("lin_ts"), environment("linear", n_arms=4, n_features=3)),
        (agent("thompson_lp"), environment("budget", budget=20, means=[0.5, 0.3], costs=[0.9, 0.2])),
        (agent("mnl_ucb"), environment("assortment", attraction=[0.6, 0.5, 0.4], prices=[2, 3, 4], n_places=2)),
    ],
    ids=lambda spec: spec.name,
)
def test_policy_plays_as_the_first_replication_of_a_simulation(spec, env):
    log = simulate(env, spec, horizon=40, replications=3, seed=5, checkpoints=range(1, 41)).to_pandas()

    rewards = Policy(spec, env, horizon=40, seed=5).play(env, 40)

    assert np.allclose(rewards.cumsum(), log["reward"][log["replication"] == 0], rtol=1e-12, atol=0)


# Action probabilities


def train_policy(spec, *plays: tuple[int, float]) -> Policy:
    """Return a policy that has seen the given pairs of arm and reward."""
    policy = Policy(spec, COINS, horizon=100, seed=1)
    for arm, reward in plays:
        policy.update(policy.act(arm=arm).t, reward)
    return policy


def test_thompson_sampling_states_the_probability_that_an_arm_is_the_best():
    """Beta(2, 1) against two uniform variables: the integral of 2 x times x^2 is 1/2."""
    policy = train_policy(agent("thompson_beta"), (1, 1.0))

    assert not policy.exact  # estimated from draws
    assert np.allclose(policy.probabilities(), [0.25, 0.5, 0.25], atol=4 * 0.016)


def test_linear_thompson_sampling_draws_again_for_each_estimate():
    """Two arms that are alike: half and half, though an agent that is asked again in a round chooses the same."""
    policy = Policy(agent("lin_ts"), environment("linear", n_arms=2, n_features=2))

    assert np.allclose(policy.probabilities(np.eye(2), draws=200), 0.5, atol=4 * 0.5 / 200**0.5)


def test_deterministic_agent_has_exact_one_hot_probabilities():
    policy = train_policy(agent("ucb1"), (0, 0.0), (1, 1.0), (2, 0.0))

    assert policy.exact
    assert policy.probabilities().tolist() == [0.0, 1.0, 0.0]
    assert policy.act().arm == 1


@pytest.mark.parametrize("name", ["exp3", "tsallis_inf", "tsallis_inf_binned", "gradient_bandit", "squarecb", "chebcb"])
def test_exact_probabilities_match_sampled_choices(name, monkeypatch):
    entry = next(entry for entry in AGENTS if entry.name == name)
    policy, env = make_example_policies(entry)[-1]

    policy.play(env, 15)

    context = None if policy.problem.context is None else np.full(get_context_shape(policy.problem), 0.1)
    exact = policy.probabilities(context)
    assert policy.exact

    monkeypatch.delattr(next(cls for cls in entry.target.__mro__ if "drawn_from" in vars(cls)), "drawn_from")
    assert not policy.exact
    assert np.allclose(policy.probabilities(context, draws=600), exact, atol=4 * 0.5 / 600**0.5)
    assert exact.max() < 1


def test_guide_lists_the_agents_with_exact_probabilities():
    page = (Path(__file__).parents[3] / "docs/serving.md").read_text()
    named = re.search(r"exact for agents that compute them \((.*?)\)", page, flags=re.DOTALL)[1]

    assert set(re.findall(r"`(\w+)`", named)) == {entry.name for entry in AGENTS if hasattr(entry.target, "drawn_from")}


# Delayed rewards


def test_rewards_are_accepted_in_any_order_but_only_once():
    policy = Policy(agent("ucb1"), COINS)

    visits = [policy.act() for _ in range(4)]

    assert [visit.t for visit in visits] == [1, 2, 3, 4]

    for t in (3, 1):
        policy.update(t, 1.0)
    for t in (3, 9):
        with pytest.raises(BadParameter, match=f"round {t} is not pending"):
            policy.update(t, 1.0)


def test_large_batch_of_old_rewards_does_not_starve_the_best_arm():
    """Arm 0 is better, before and after its rate falls. Rewards that come together count as rounds to come."""
    rng = np.random.default_rng(2)
    policy = Policy(agent("glr_kl_ucb"), Problem(n_arms=2, reward_range=(0.0, 1.0)), horizon=10_000, seed=2)
    visits = [policy.act(arm=i % 2) for i in range(3000)]
    for t, arm in visits:
        policy.update(t, float(rng.random() < (0.5, 0.1)[arm]))
    pulls = np.zeros(2)

    for _ in range(1000):
        t, arm = policy.act()
        pulls[arm] += 1
        policy.update(t, float(rng.random() < (0.2, 0.1)[arm]))

    assert pulls[0] > 900


def test_delayed_reward_is_learnt_with_the_context_of_the_request(knowledge_of):
    problem = Problem(n_arms=2, reward_range=(0.0, 1.0), context=Context(n_features=2, per_arm=True))
    delayed, immediate = (Policy(agent("linucb"), problem) for _ in range(2))
    first = [[1.0, 0.5], [0.0, 1.0]]
    second = [[0.0, 1.0], [0.5, 0.0]]

    visit = delayed.act(first)
    delayed.act(second)
    delayed.update(visit.t, 1.0)
    immediate.update(immediate.act(first).t, 1.0)
    learnt, expected = (knowledge_of(policy)["models/theta"] for policy in (delayed, immediate))

    assert (learnt == expected).all()
    assert expected.any()


def test_sliding_window_counts_requests_without_reward(knowledge_of):
    policy = Policy(agent("sw_ucb", window=100), Problem(n_arms=2, reward_range=(0.0, 1.0)), horizon=1000)

    for i in range(500):
        t, _ = policy.act()
        if i % 10 == 0:
            policy.update(t, 1.0)

    assert knowledge_of(policy)["pulls"][:, 0].sum() == 10


def test_sliding_window_may_exceed_the_horizon(knowledge_of):
    policy = Policy(agent("sw_ucb", window=50), COINS, horizon=10)

    for _ in range(60):
        policy.update(policy.act().t, 1.0)

    assert knowledge_of(policy)["pulls"][:, 0].sum() == 50


def test_oldest_rounds_are_forgotten_when_too_many_wait():
    policy = Policy(agent("ucb1"), COINS, most_waiting=2)
    policy.act_many(2)
    with pytest.warns(UserWarning, match=r"round 1 never got a reward .* call update\(t, 0\)"):
        policy.act()
    policy.update(2, 1.0)

    with pytest.raises(BadParameter, match="round 1 is not pending"):
        policy.update(1, 1.0)


def test_policy_warns_only_once_of_dropped_rounds():
    policy = Policy(agent("linucb_disjoint"), LINEAR, most_waiting=100)

    with pytest.warns(UserWarning, match="never got a reward") as caught:
        for _ in range(4):
            policy.act_many(np.ones((100, 3)))
        policy.act(np.ones(3))

    assert len(caught) == 1
    assert caught[0].filename == __file__


def test_placeholder_for_an_unobserved_arm_is_ignored(knowledge_of):
    """A simulation passes 0; a user passes None or NaN."""
    estimates = []

    for placeholder in (0.0, None, float("nan")):
        policy = Policy(agent("pooled_ucb"), SIDE_OBSERVATIONS)
        policy.update(policy.act(arm=1).t, 0.5, [placeholder, 0.5])
        policy.update(policy.act(arm=0).t, 0.2, [0.2, 0.7])
        estimates.append(knowledge_of(policy)["mean"][:, 0].tolist())

    # Arm 1 was seen with sd 1 and 2: (0.5 + 0.7 / 4) / (1 + 1 / 4).
    assert estimates == [pytest.approx([0.2, 0.54])] * 3


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: Policy(agent("exp3"), COINS), "eta=.* horizon="),
        (lambda: Policy(agent("squarecb"), LINEAR), "pass gamma=, or pass the expected number of rounds"),
        (lambda: Policy(agent("ucb1"), Problem(n_arms=0)), "a problem needs at least 1 arm, got n_arms=0"),
        (lambda: Policy(agent("ucb1"), Problem(n_arms=2, reward_range=(1.0, 0.0))), r"must be \(lowest, highest\)"),
        (lambda: Policy(agent("ucb1"), COINS).probabilities(draws=0), "draws must be at least 1, got 0"),
        (lambda: Policy(agent("linucb"), COINS), "needs a context"),
        (lambda: Policy(agent("ucb1"), COINS).act([1.0]), "the problem has no context"),
        (lambda: Policy(agent("oful"), LINEAR).act([1.0]), r"context must have the shape \(3,\), got \(1,\)"),
        (lambda: Policy(agent("oful"), LINEAR).act(), r"context must have the shape \(3,\), got none"),
        (
            lambda: Policy(agent("oful"), LINEAR).act([1.0, 2.0, 1.7e9]),
            "context holds NaN or a number beyond",
        ),
        (lambda: train_policy(agent("ucb1"), (1, 1.0)).update("2", 1.0), "t must be .* got '2'"),
        (lambda: Policy(agent("exp3"), COINS, horizon=0), "horizon .* 1, got 0"),
        (
            lambda: Policy(agent("ucb1"), Problem(n_arms=3, noise_sd=np.ones(2))),
            r"noise_sd must have the shape \(3,\) for 3 arms, got \(2,\)",
        ),
        (lambda: Policy(agent("ucb1"), COINS).act(arm=3), "arm .* 0 to 2, got 3"),
        (lambda: train_policy(agent("exp3"), (1, 1.0)), "exp3 learns only from arms that it chose"),
        (lambda: train_policy(agent("ucb1"), (1, 2.0)), r"reward must be a number in \[0, 1\], got 2.0"),
        (lambda: train_policy(agent("ucb1"), (1, float("nan"))), r"reward must be a number in \[0, 1\], got nan"),
        (lambda: train_policy(agent("ucb1"), (1, "bought")), "reward must be a number .* got 'bought'"),
        (
            lambda: (p := Policy(agent("ucb1"), COINS)).update(p.act().t, 1.0, [1.0] * 3),
            "observations must be given if the problem has side observations",
        ),
        (
            lambda: (p := Policy(agent("pooled_ucb"), SIDE_OBSERVATIONS)).update(p.act(arm=0).t, 1.0, [1.0, None]),
            "arm 0 observes arm 1.* got nan",
        ),
        (
            lambda: (p := Policy(agent("pooled_ucb"), SIDE_OBSERVATIONS)).update(p.act().t, 1.0, [1.0]),
            r"one entry for each of 2 arms, got shape \(1,\)",
        ),
        (lambda: Policy(3, COINS), r"the first argument must be an agent, declared with agent\(...\), got 3"),
        (lambda: Policy(BERNOULLI, agent("ucb1")), r"the first argument must be an agent"),
        (lambda: Policy(agent("ucb1"), agent("ucb1")), r"the problem must be a Problem .* got ucb1"),
        (lambda: Policy(agent("ucb1"), COINS, seed="x"), "seed must be a whole number .* got 'x'"),
        (lambda: Policy(agent("ucb1"), COINS, most_waiting=0), "most_waiting must be .* at least 1, got 0"),
        (lambda: Policy(agent("oful"), LINEAR).act(["a"] * 3), "context must be an array of numbers, got"),
        (lambda: Policy(agent("ucb1"), BERNOULLI).play(BERNOULLI, -1), "rounds must be .* at least 0, got -1"),
        (
            lambda: Policy(agent("ucb1"), BERNOULLI).play(BERNOULLI.with_parameters(means=[1.0, 1.0]), 9),
            "has 2 arms, and the policy chooses among",
        ),
        (
            lambda: Policy(agent("pooled_ucb"), SIDE_OBSERVATIONS).play(
                environment("gaussian_side_observations", means=[0.5, 0.1], graph="standard"), 9
            ),
            "a different feedback graph from the policy's",
        ),
        (lambda: Policy(agent("ucb1"), 3), "the problem must be a Problem or declared with environment"),
        (lambda: Policy(agent("ucb1"), BERNOULLI).play(BERNOULLI.with_parameters(delay=3), 9), "has delayed feedback"),
        (
            lambda: Policy(agent("linucb_disjoint"), LOG).play(LOG, 9),
            r"one arm .* learn\(contexts, arms, rewards\)",
        ),
        (lambda: Policy(agent("ucb1"), Problem(n_arms=2, absent=lambda t: None)), "Leave absent out of the problem"),
        (
            lambda: Policy(agent("ucb1"), environment("replaced_arms")).play(environment("replaced_arms"), 9),
            r"replaces arms \(mortal arms\), which a policy does not support",
        ),
    ],
)
def test_bad_input_is_refused_in_one_line(call, message):
    with pytest.raises(UsageError, match=message) as refusal:
        call()
    assert "\n" not in str(refusal.value)


def test_regret_minimising_agent_has_no_leading_arm():
    assert Policy(agent("ucb1"), Problem(n_arms=3)).leading() is None
