"""GLR-klUCB against a reference that keeps every reward."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, simulate
from bandits.agents import GLRKLUCB
from bandits.agents.stochastic import glr_kl_ucb as module
from bandits.agents.stochastic.kl_ucb import kl_ucb_index
from bandits.errors import UnsupportedProblem

UNIT = (0.0, 1.0)


def kl(p, q):
    return sum(x * math.log(x / y) for x, y in ((p, q), (1 - p, 1 - q)) if x > 0) if p != q else 0.0


def compute_exploration_level(n):
    return max(0.0, math.log(n) + 3 * math.log(math.log(n))) if n > 1 else 0.0


def has_changed(rewards, delta, every):
    """The test of the paper, for splits at multiples of the step."""
    n = len(rewards)
    step = every
    while n > 128 * step:
        step *= 2
    mean = math.fsum(rewards) / n
    ratios = [
        s * kl(math.fsum(rewards[:s]) / s, mean) + (n - s) * kl(math.fsum(rewards[s:]) / (n - s), mean)
        for s in range(step, n, step)
    ]
    return n % every == 0 and max(ratios, default=0.0) >= math.log(3 * n**1.5 / delta)


@pytest.mark.parametrize(
    ("every", "restart"),
    [pytest.param(1, "arm", marks=pytest.mark.slow), pytest.param(1, "all", marks=pytest.mark.slow), (7, "arm")],
)
def test_actions_and_restarts_match_the_reference(every, restart):
    n_arms = 3
    horizon = 500
    size = 3
    delta = 0.2
    exploration = 0.1
    rng = np.random.default_rng(1)
    problem = Problem(n_arms=n_arms, reward_range=UNIT, horizon=horizon)
    choices = {"delta": delta, "exploration": exploration, "every": every, "restart": restart}
    player = GLRKLUCB(problem, Streams(0, size), **choices)
    seen = [[[] for _ in range(n_arms)] for _ in range(size)]
    forgotten = np.zeros((n_arms, size), dtype=int)

    for t in range(1, horizon + 1):
        action = player.act(t).copy()
        for b in range(size):
            index = [
                kl_ucb_index(math.fsum(r) / len(r), float(len(r)), compute_exploration_level(t - forgotten[k, b]))
                if r
                else math.inf
                for k, r in enumerate(seen[b])
            ]
            turn = t % (n_arms / exploration)
            assert action[b] == (turn - 1 if 1 <= turn <= n_arms else int(np.argmax(index)))

        means = np.array([0.2, 0.5, 0.6] if t <= 250 else [0.95, 0.5, 0.1])
        reward = np.round(np.clip(rng.normal(means[action], 0.3), 0, 1), 2)
        player.update(t, action, Feedback(reward, np.zeros(size)))

        for b, a in enumerate(action):
            seen[b][a].append(reward[b])
            if has_changed(seen[b][a], delta, every):
                for k in range(n_arms) if restart == "all" else [a]:
                    seen[b][k] = []
                    forgotten[k, b] = t
        np.testing.assert_array_equal(player.forgotten, forgotten)

    assert (forgotten > 250).any(), "the change was found"


def test_arms_with_the_same_record_share_one_index(monkeypatch):
    """Of 300 arms with one reward each, some were forgotten later: a round computes two indices, not 300."""
    n_arms = 300
    player = GLRKLUCB(Problem(n_arms=n_arms, reward_range=UNIT, horizon=10**6), Streams(0, 1), exploration=0.0)
    for t in range(1, n_arms + 1):
        player.update(t, player.act(t), Feedback(np.zeros(1), np.zeros(1)))
    player.forgotten[:100] = 50
    computed = []

    monkeypatch.setattr(module, "kl_ucb_index", lambda *record: computed.append(record) or kl_ucb_index(*record))
    state = player.mean, player.pulls, player.forgotten, [bounds.T for bounds in player.known]
    with np.errstate(all="ignore"):  # as in compiled code
        module.choose.py_func(*state, 1.0, 3.0, n_arms + 1, np.empty(n_arms), action := np.zeros(1, np.int64))

    assert (action[0], len(computed)) == (100, 2), "the arms that were never forgotten have the larger budget"


@pytest.mark.parametrize(
    ("t", "forgotten", "pulls", "mean", "index"),
    [
        (2, 0, 1, 0.5, 0.5),
        (3, 0, 1, 0.5, 0.9839431339540775),
        (100, 90, 4, 0.25, 0.9014056207607969),
        (1000, 900, 20, 0.5, 0.8876051269136946),
        (10000, 0, 2500, 0.6, 0.6541875383084351),
    ],
)
def test_index_matches_the_paper(t, forgotten, pulls, mean, index):
    """Solved by bisection from the formula in the thesis of its first author, equation UCB of Chapter 6."""
    player = GLRKLUCB(Problem(n_arms=2, reward_range=UNIT, horizon=100), Streams(0, 1))
    out = np.empty((2, 1))
    player.pulls[:] = pulls
    player.mean[:] = mean
    player.forgotten[:] = forgotten
    player.index(t, out)

    np.testing.assert_allclose(out, index, rtol=1e-12)


@pytest.mark.parametrize(("budget", "level"), [("code", math.log(70)), ("thesis", 3 * math.log(70))])
def test_budget_sets_the_exploration_level(budget, level):
    player = GLRKLUCB(Problem(n_arms=2, reward_range=UNIT, horizon=100), Streams(0, 1), budget=budget)
    player.pulls[:] = 20
    player.mean[:] = 0.3
    player.forgotten[:] = 30
    index = np.empty((2, 1))

    player.index(100, index)

    assert 20 * kl(0.3, index[0, 0]) == pytest.approx(level)


def test_published_regret_comes_from_the_budget_of_the_thesis():
    """74, with a standard deviation of 31, on Problem 1 of Besson (2019, Chapter 6)."""
    means = [[0.3, 0.5, 0.9], [0.3, 0.2, 0.9], [0.3, 0.2, 0.1], [0.7, 0.2, 0.1], [0.7, 0.5, 0.1]]
    env = environment("piecewise", means=means, starts=[1, 1001, 2001, 3001, 4001])
    log = simulate(env, agent("glr_kl_ucb", changes=4, budget="thesis"), horizon=5000, replications=200)

    assert log.summary()["regret"][0] == pytest.approx(74, abs=3)


def test_regret_after_a_change_is_below_kl_ucb():
    """Over the rounds after an arm that was the worst has become the best."""
    env = environment("piecewise", means=[[0.5, 0.4, 0.1], [0.5, 0.4, 0.9]], starts=[1, 2001])
    log = simulate(env, [agent("glr_kl_ucb"), agent("kl_ucb")], horizon=4000, replications=50)

    glr_regret, kl_ucb_regret = log.summary()["regret"]

    assert glr_regret < 0.6 * kl_ucb_regret


def test_default_delta_and_exploration_follow_the_horizon():
    """``1 / sqrt(K changes T)`` and ``sqrt(K changes log(T) / T) / 20``."""
    player = GLRKLUCB(Problem(n_arms=2, reward_range=UNIT, horizon=5000), Streams(0, 1), changes=4)

    assert math.exp(player.log_delta) == pytest.approx(1 / 200)
    assert player.period == math.floor(2 / (math.sqrt(8 * math.log(5000) / 5000) / 20))

    busy = GLRKLUCB(Problem(n_arms=2, reward_range=UNIT, horizon=50), Streams(0, 1), changes=5000)
    assert busy.period == 2, "it explores in every round, and no more often"
    assert [busy.act(t)[0] for t in range(1, 6)] == [0, 1, 0, 1, 0]

    with pytest.raises(UnsupportedProblem, match="pass delta= and exploration="):
        GLRKLUCB(Problem(n_arms=2, reward_range=UNIT), Streams(0, 1))


def test_defaults_leave_out_k_if_all_arms_restart():
    player = GLRKLUCB(Problem(n_arms=3, reward_range=UNIT, horizon=5000), Streams(0, 1), changes=4, restart="all")

    assert math.exp(player.log_delta) == pytest.approx(1 / math.sqrt(4 * 5000))
    assert player.period == math.floor(3 / (math.sqrt(4 * math.log(5000) / 5000) / 20))


@pytest.mark.parametrize(("name", "value"), [("changes", 0), ("delta", 0.0), ("exploration", 1.5), ("every", 0)])
def test_invalid_parameters_are_rejected(name, value):
    with pytest.raises(ValueError, match=f"{name} must .*, got {value!r}"):
        GLRKLUCB(Problem(n_arms=2, reward_range=UNIT, horizon=100), Streams(0, 1), **{name: value})
