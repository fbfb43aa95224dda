"""Arms that are away for one visitor, and arms that come while a policy is live."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Context, Policy, Problem, agent
from bandits.errors import BadParameter, UnsupportedProblem

SHOP = Problem(n_arms=3, reward_range=(0.0, 1.0))


def taught(spec, problem=SHOP, plays=((0, 1), (1, 1), (2, 0), (0, 1), (1, 0))):
    policy = Policy(spec, problem, seed=1)
    for arm, reward in plays:
        policy.update(policy.act(arm=arm).t, reward)
    return policy


@pytest.mark.parametrize("name", ["ucb1", "kl_ucb", "thompson_beta", "ucb_chernoff"])
def test_who_cannot_have_the_best_arm_gets_the_next_and_nobody_else_notices(name, knowledge_of):
    policy, other = taught(agent(name)), taught(agent(name))
    assert [policy.act(absent=[0, 2]).arm for _ in range(3)] == [1, 1, 1]
    for _ in range(3):
        other.act(arm=1)
    np.testing.assert_equal(knowledge_of(policy), knowledge_of(other))
    assert [policy.act() for _ in range(5)] == [other.act() for _ in range(5)]


def test_a_list_has_none_of_the_arms_that_are_away():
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
def test_arms_that_cannot_be_away_are_named(name, absent, error, message):
    with pytest.raises(error, match=message):
        Policy(agent(name), SHOP, horizon=100).act(absent=absent)


@pytest.mark.parametrize("name", ["ucb1", "thompson_beta", "kl_ucb", "ucb_chernoff", "epsilon_greedy"])
def test_a_new_arm_joins_as_if_it_had_been_there_and_was_never_shown(name):
    grown = taught(agent(name)).with_arms(4)
    always = taught(agent(name), Problem(n_arms=4, reward_range=(0.0, 1.0)))
    shown = set()
    for i in range(30):
        (t, arm), other = grown.act(), always.act()
        assert (t, arm) == other
        shown.add(arm)
        for policy in (grown, always):
            policy.update(t, float(arm == 3 or i % 3 == 0))
    assert 3 in shown


def test_a_linear_agent_keeps_what_it_knows_of_each_arm():
    problem = Problem(n_arms=2, reward_range=(0.0, 1.0), context=Context(n_features=2, per_arm=False))
    policy = Policy(agent("linucb_disjoint"), problem)
    for i in range(80):  # arm 1 pleases whoever has the feature, arm 0 nobody
        arm, feature = i % 2, i // 2 % 2
        policy.update(policy.act([1.0, feature], arm=arm).t, float(arm * feature))
    more = policy.with_arms(3)
    t, arm = more.act([1.0, 1.0])
    assert arm == 2, "nobody has seen it yet"
    more.update(t, 0.0)
    for _ in range(40):
        more.update(more.act([1.0, 1.0], arm=2).t, 0.0)
    assert more.act([1.0, 1.0]).arm == 1


def test_a_reward_that_was_late_is_learnt_after_an_arm_has_come(knowledge_of):
    policy = taught(agent("ucb1"))
    t = policy.act(arm=2).t
    more = policy.with_arms(5)
    more.update(t, 1.0)
    assert knowledge_of(more)["pulls"][:, 0].tolist() == [2, 2, 2, 0, 0]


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
def test_what_is_not_known_of_a_new_arm_is_said(problem, n_arms, message):
    with pytest.raises(BadParameter, match=message):
        Policy(agent("ucb1"), problem).with_arms(n_arms)


def test_the_groups_of_the_arms_reach_the_agent_and_the_file(tmp_path):
    """gp_cdpp spreads its choices over the groups, so it chooses otherwise without them."""
    rng = np.random.default_rng(0)
    known = {"n_arms": 40, "reward_range": (0.0, 1.0), "arm_values": rng.normal(size=(40, 2))}
    groups = rng.integers(3, size=40)
    Policy(agent("gp_cdpp"), Problem(**known, arm_groups=groups)).save(tmp_path / "groups.npz")
    policies = Policy.load(tmp_path / "groups.npz"), Policy(agent("gp_cdpp"), Problem(**known))
    assert policies[0].problem.arm_groups.tolist() == groups.tolist()
    shown = [], []
    for policy, arms in zip(policies, shown, strict=True):
        for _ in range(15):
            t, arm = policy.act(absent=arms)
            policy.update(t, float(arm % 2))
            arms.append(arm)
    assert shown[0] != shown[1]
