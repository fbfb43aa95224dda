"""Sleeping arms of one request, and arms that are added to a live policy."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Context, Policy, Problem, agent
from bandits.errors import BadParameter, UnsupportedProblem

SHOP = Problem(n_arms=3, reward_range=(0.0, 1.0))


def train_policy(spec, problem=SHOP, plays=((0, 1), (1, 1), (2, 0), (0, 1), (1, 0))):
    policy = Policy(spec, problem, seed=1)
    for arm, reward in plays:
        policy.update(policy.act(arm=arm).t, reward)
    return policy


@pytest.mark.parametrize("name", ["ucb1", "kl_ucb", "thompson_beta", "ucb_chernoff"])
def test_absent_arms_affect_only_the_current_request(name, knowledge_of):
    policy = train_policy(agent(name))
    other = train_policy(agent(name))

    assert [policy.act(absent=[0, 2]).arm for _ in range(3)] == [1, 1, 1]

    for _ in range(3):
        other.act(arm=1)
    np.testing.assert_equal(knowledge_of(policy), knowledge_of(other))
    assert [policy.act() for _ in range(5)] == [other.act() for _ in range(5)]


def test_slate_excludes_absent_arms():
    policy = Policy(agent("thompson_beta"), Problem(n_arms=6, n_places=3, reward_range=(0.0, 1.0)))

    assert all({*policy.act(absent=[1, 4]).arm} <= {0, 2, 3, 5} for _ in range(20))


@pytest.mark.parametrize(
    ("name", "absent", "error", "message"),
    [
        ("ucb1", [3], BadParameter, r"absent .* 0 to 2.* got \[3\]"),
        ("ucb1", [0, 1, 2], BadParameter, "but not all"),
        ("exp3_ix", [0], UnsupportedProblem, "does not support sleeping"),
    ],
)
def test_invalid_or_unsupported_absent_arms_are_rejected(name, absent, error, message):
    with pytest.raises(error, match=message):
        Policy(agent(name), SHOP, horizon=100).act(absent=absent)


@pytest.mark.parametrize("name", ["ucb1", "thompson_beta", "kl_ucb", "ucb_chernoff", "epsilon_greedy"])
def test_added_arm_behaves_like_an_unplayed_arm(name):
    grown = train_policy(agent(name)).with_arms(4)
    reference = train_policy(agent(name), Problem(n_arms=4, reward_range=(0.0, 1.0)))
    shown = set()

    for i in range(30):
        t, arm = grown.act()
        expected = reference.act()
        assert (t, arm) == expected
        shown.add(arm)
        for policy in (grown, reference):
            policy.update(t, float(arm == 3 or i % 3 == 0))

    assert 3 in shown


def test_adding_an_arm_keeps_the_linear_models():
    problem = Problem(n_arms=2, reward_range=(0.0, 1.0), context=Context(n_features=2, per_arm=False))
    policy = Policy(agent("linucb_disjoint"), problem)
    for i in range(80):  # arm 1 pays if the feature is 1; arm 0 never pays
        arm = i % 2
        feature = i // 2 % 2
        policy.update(policy.act([1.0, feature], arm=arm).t, float(arm * feature))
    grown = policy.with_arms(3)

    t, arm = grown.act([1.0, 1.0])

    assert arm == 2, "the new arm is unexplored"

    grown.update(t, 0.0)
    for _ in range(40):
        grown.update(grown.act([1.0, 1.0], arm=2).t, 0.0)
    assert grown.act([1.0, 1.0]).arm == 1


def test_pending_reward_is_learnt_after_adding_arms(knowledge_of):
    policy = train_policy(agent("ucb1"))
    t = policy.act(arm=2).t
    grown = policy.with_arms(5)

    grown.update(t, 1.0)

    assert knowledge_of(grown)["pulls"][:, 0].tolist() == [2, 2, 2, 0, 0]


@pytest.mark.parametrize(
    ("problem", "n_arms", "message"),
    [
        (SHOP, 3, "above the current 3 arms, got 3"),
        (Problem(n_arms=2, noise_sd=np.array([1.0, 2.0])), 3, "noise that differs between arms"),
        (
            Problem(n_arms=2, reward_range=(0.0, 1.0), arm_values=np.array([1.0, 2.0])),
            3,
            "arms with numeric values",
        ),
    ],
)
def test_with_arms_rejects_equal_counts_and_per_arm_properties(problem, n_arms, message):
    with pytest.raises(BadParameter, match=message):
        Policy(agent("ucb1"), problem).with_arms(n_arms)


def test_groups_of_the_arms_reach_the_agent_and_the_file(tmp_path):
    """gp_cdpp spreads its choices over the groups, so it chooses otherwise without them."""
    rng = np.random.default_rng(0)
    fields = {"n_arms": 40, "reward_range": (0.0, 1.0), "arm_values": rng.normal(size=(40, 2))}
    groups = rng.integers(3, size=40)
    Policy(agent("gp_cdpp"), Problem(**fields, arm_groups=groups)).save(tmp_path / "groups.npz")

    policies = Policy.load(tmp_path / "groups.npz"), Policy(agent("gp_cdpp"), Problem(**fields))

    assert policies[0].problem.arm_groups.tolist() == groups.tolist()
    shown = [], []
    for policy, arms in zip(policies, shown, strict=True):
        for _ in range(15):
            t, arm = policy.act(absent=arms)
            policy.update(t, float(arm % 2))
            arms.append(arm)
    assert shown[0] != shown[1]


@pytest.mark.parametrize("name", ["ucb1", "thompson_gaussian"])
def test_one_noise_level_serves_like_a_level_for_each_arm(name, tmp_path):
    def serve(noise_sd):
        policy = Policy(name, Problem(n_arms=3, noise_sd=noise_sd), seed=1)
        arms = []
        for _ in range(2):
            for _ in range(15):
                t, arm = policy.act()
                policy.update(t, 0.3 * arm + np.sin(t))
                arms.append(arm)
            policy.save(tmp_path / "policy.npz")
            policy = Policy.load(tmp_path / "policy.npz")
        return arms

    assert serve(0.4) == serve(np.full(3, 0.4)) != serve(4.0)
