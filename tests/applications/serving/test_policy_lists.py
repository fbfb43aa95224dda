"""Policies that choose a list for each visitor."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Policy, Problem, agent
from bandits.errors import BadParameter
from bandits.registry import entries


def test_a_list_for_each_visitor_learns_from_the_places_that_were_seen(tmp_path):
    """The first place always pleases, whatever stands there; nobody looks at the last one."""
    policy = Policy(agent("thompson_beta"), Problem(n_arms=6, n_places=3, reward_range=(0.0, 1.0)), seed=2)
    for _ in range(60):
        t, listed = policy.act()
        assert len({*listed}) == 3
        policy.update(t, observations=[listed[0] == 4, 0, None])
    assert policy.act().arm[0] == 4
    policy.save(tmp_path / "lists.npz")
    chances = Policy.load(tmp_path / "lists.npz").probabilities(draws=200)
    assert chances.sum() == pytest.approx(3)
    assert chances[4] > 0.95


@pytest.mark.parametrize("name", [entry.name for entry in entries("agent") if "agents.combinatorial" in entry.origin])
def test_who_chooses_lists_can_do_without_some_arms(name):
    """Arm 4 pays most, so it would be in every list."""
    shop = Problem(n_arms=6, n_places=2, reward_range=(0.0, 1.0), prices=np.ones(6))
    policy = Policy(agent(name), shop, horizon=100, seed=2)
    for _ in range(40):
        t, listed = policy.act()
        policy.update(t, observations=[arm == 4 for arm in listed])
    for _ in range(5):
        listed = policy.act(absent=[4, 1]).arm
        assert {*listed} <= {0, 2, 3, 5}
        assert len({*listed}) == 2


@pytest.mark.parametrize("name", ["cts", "cucb", "escb"])
def test_a_closed_road_is_on_no_way(name):
    ways = [[0, 1], [0, 2], [3]]
    policy = Policy(agent(name), Problem(n_arms=4, n_places=2, lists=ways, reward_range=(0.0, 1.0)), seed=2)
    assert {policy.act(absent=[0]).arm for _ in range(5)} == {(3, -1)}
    policy.update(policy.act(arm=[3, -1]).t, observations=[1, 0])  # whatever is said of the empty place
    assert policy.act(absent=[1, 3]).arm == (0, 2)
    with pytest.raises(BadParameter, match=r"absent .*too few arms"):
        policy.act(absent=[0, 3])


@pytest.mark.parametrize(
    ("known", "message"),
    [
        ({"n_places": 5}, "n_places, .* n_arms=3, got 5"),
        ({"n_places": 2, "lists": [[0, 0]]}, r"lists\[0\] must name different arms from 0 to 2, got \[0, 0\]"),
        ({"n_places": 1, "lists": [[0, 1], [2]]}, "lists has slates of up to 2 arms: set n_places=2, got 1"),
        ({"n_places": 2, "looks": [1.0]}, r"looks must have the shape \(2,\)"),
        ({"n_places": 2, "prices": [1.0]}, "prices .* 3 arms, got 1"),
    ],
)
def test_what_lists_of_a_problem_cannot_be_is_said(known, message):
    with pytest.raises(BadParameter, match=message):
        Policy(agent("cucb"), Problem(n_arms=3, reward_range=(0.0, 1.0), **known))


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda p: p.act(arm=[0, 0]), r"2 different arms .* got \[0, 0\]"),
        (lambda p: p.update(p.act().t, 1.0), r"2 positions .*observations="),
        (lambda p: p.update(p.act().t, observations=[1]), "one entry for each of 2 positions"),
        (lambda p: p.update(p.act().t, observations=[2, 0]), r"in \[0, 1\] or None"),
    ],
)
def test_what_a_list_cannot_be_is_said(call, message):
    with pytest.raises(BadParameter, match=message):
        call(Policy(agent("cucb"), Problem(n_arms=3, n_places=2, reward_range=(0.0, 1.0))))
