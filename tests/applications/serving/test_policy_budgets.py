"""Policies that spend a budget, from one day to the next."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Policy, Problem, agent
from bandits.errors import BadParameter, UnsupportedProblem

ADS = Problem(n_arms=3, reward_range=(0.0, 1.0), budgets=np.array([10.0]))  # two ads, and none


def a_day(policy: Policy, visitors: int, seed: int = 0) -> list[int]:
    """Ad 0 sells to 3 of 10 visitors, ad 1 to nearly nobody; each costs half a unit."""
    rng, shown = np.random.default_rng(seed), []
    for _ in range(visitors):
        t, arm = policy.act()
        shown.append(arm)
        policy.update(t, float(rng.random() < [0.3, 0.02, 0.0][arm]), costs=[[0.5], [0.5], [0.0]][arm])
    return shown


def test_nothing_is_shown_that_cannot_be_paid_for(tmp_path):
    """Ten units pay for 19 ads, and leave half a one."""
    policy = Policy(agent("ucb1"), ADS, horizon=100)
    shown = a_day(policy, 60)
    assert shown[-10:] == [2] * 10
    assert sum(arm != 2 for arm in shown) == 19
    assert policy.left.tolist() == [0.5]
    policy.save(tmp_path / "ads.npz")
    assert Policy.load(tmp_path / "ads.npz").left.tolist() == [0.5]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["thompson_lp", "ucb_bwk", "primal_dual_bwk"])
def test_the_next_day_begins_with_what_was_learnt_and_new_money(name, tmp_path):
    policy = Policy(agent(name), ADS, horizon=300)
    for day in range(3):
        a_day(policy, 300, day)
        policy = policy.with_budget([150.0], 300)
        assert policy.left.tolist() == [150.0]
    policy.save(tmp_path / "ads.npz")
    shown = a_day(Policy.load(tmp_path / "ads.npz"), 200, 9)
    assert shown.count(0) > 150  # the money is enough for an ad to each, and by now it is known which


def test_more_visitors_than_expected_get_what_is_left():
    policy = Policy(agent("thompson_lp"), ADS, horizon=30)
    a_day(policy, 100)
    assert policy.left < 1


def test_who_skips_needs_no_costs():
    policy = Policy(agent("thompson_lp"), ADS, horizon=30)
    policy.update(policy.act(arm=2).t)
    assert policy.left == 10


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (
            lambda p: p.update(p.act(arm=0).t, 1.0),
            r"in \[0, 1\] for each of 1 budgets, such as costs=\[0.5\], got None",
        ),
        (lambda p: p.update(p.act(arm=0).t, 1.0, costs=2), r"costs=\[0.5\], got 2"),
        (lambda p: p.update(p.act(arm=0).t, 1.0, costs=[0.5, 0.5]), r"got \[0.5, 0.5\]"),
        (
            lambda p: p.with_budget([0], 100),
            r"at least 1.* got \[0\]",
        ),
        (lambda p: p.with_budget([5, 5], 100), r"the problem's 1 budgets, got \[5, 5\]"),
        (lambda p: p.with_budget([5], 0), "horizon .* 1, got 0"),
        (lambda p: p.with_arms(4), "cannot add arms.*budgets"),
    ],
)
def test_what_costs_and_budgets_cannot_be_is_said(call, message):
    with pytest.raises(BadParameter, match=message):
        call(Policy(agent("thompson_lp"), ADS, horizon=100))


def test_costs_without_a_budget_are_refused():
    policy = Policy(agent("ucb1"), Problem(n_arms=2, reward_range=(0.0, 1.0)))
    with pytest.raises(BadParameter, match=r"costs .* budgets"):
        policy.update(policy.act().t, 1.0, costs=[0.5])


def test_who_learns_only_from_its_own_choices_cannot_run_out_of_money():
    with pytest.raises(UnsupportedProblem, match=r"when a budget is spent\. Use thompson_lp"):
        Policy(agent("exp3_ix"), ADS, horizon=100)
