"""UCB1 against worked examples, the regret bound and a reference simulation."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, simulate
from bandits.agents import UCB1, UCB1NumPy

PLAYERS = [UCB1, UCB1NumPy]


def feed_plays(player, rounds):
    """Feed (action, reward) pairs from round 1 on to an agent of two lanes that see the same."""
    for t, (action, reward) in enumerate(rounds, start=1):
        player.update(t, np.full(2, action), Feedback(np.full(2, float(reward)), np.zeros(2)))
    return player


def test_index_is_the_published_value():
    """Ten plays, three successes, t = 100: 0.3 + sqrt(2 ln(100) / 10)."""
    player = feed_plays(UCB1(Problem(n_arms=1), Streams(size=2)), [(0, r) for r in [1, 1, 1, 0, 0, 0, 0, 0, 0, 0]])
    index = np.empty((1, 2))
    player.index(100, index)

    assert index[0] == pytest.approx([1.25970518, 1.25970518], abs=1e-8)


@pytest.mark.parametrize("cls", PLAYERS)
def test_actions_match_a_worked_example(cls):
    """Means 1/2 and 0 after three plays, t = 4: 0.5 + sqrt(ln 4) = 1.677 against sqrt(2 ln 4) = 1.665."""
    player = feed_plays(cls(Problem(n_arms=2), Streams(size=2)), [(0, 1.0), (1, 0.0), (0, 0.0)])

    assert player.act(4).tolist() == [0, 0]

    # one more failure of arm 0: 1/3 + sqrt(2 ln(5) / 3) = 1.369 against sqrt(2 ln 5) = 1.794
    player.update(4, np.zeros(2, dtype=np.int64), Feedback(np.zeros(2), np.zeros(2)))
    assert player.act(5).tolist() == [1, 1]


@pytest.mark.parametrize("cls", PLAYERS)
@pytest.mark.parametrize(("lead", "arm"), [(0.89, 1), (0.90, 0)])
def test_leader_is_played_once_the_lead_exceeds_the_difference_of_the_bonuses(cls, lead, arm):
    """After 4 pulls and 1 pull, the bonuses differ by 1.6 sqrt(0.7 ln 6) (1 - 1/2) = 0.896."""
    player = cls(Problem(n_arms=2), Streams(size=2), c=0.7, scale=1.6)

    feed_plays(player, [(0, lead)] * 4 + [(1, 0.0)])

    assert player.act(6).tolist() == [arm, arm]


@pytest.mark.parametrize("cls", PLAYERS)
def test_every_arm_is_tried_in_order_first(cls):
    problem = Problem(n_arms=3, noise_sd=np.array([0.0, 5.0, 1.0]))
    player = cls(problem, Streams(size=2))

    for t in (1, 2, 3):
        action = player.act(t).copy()
        assert action.tolist() == [t - 1, t - 1]
        player.update(t, action, Feedback(np.full(2, -100.0), np.zeros(2)))


def simulate_reference_regrets(means, horizon, replications, seed):
    """One replication at a time, as the paper writes it, with NumPy's own random numbers."""
    rng = np.random.default_rng(seed)
    final = []
    for _ in range(replications):
        pulls = np.zeros(len(means))
        total = np.zeros(len(means))
        regret = 0.0
        for t in range(1, horizon + 1):
            arm = t - 1
            if t > len(means):
                arm = int(np.argmax(total / pulls + np.sqrt(2 * math.log(t) / pulls)))
            pulls[arm] += 1
            total[arm] += rng.random() < means[arm]
            regret += max(means) - means[arm]
        final.append(regret)
    return np.array(final)


@pytest.mark.slow
def test_mean_regret_matches_the_reference():
    means = [0.9, 0.6, 0.5]
    horizon = 500
    reference = simulate_reference_regrets(means, horizon, 300, seed=1)
    log = simulate(environment("bernoulli", means=means), agent("ucb1"), horizon=horizon, replications=3000)

    regrets = log.to_pandas(at=horizon)["regret"].to_numpy()

    error = math.hypot(reference.std(ddof=1) / math.sqrt(300), regrets.std(ddof=1) / math.sqrt(3000))
    assert abs(reference.mean() - regrets.mean()) < 4 * error
    assert error < 0.02 * reference.mean(), "vacuous: the standard error must be small beside the regret"


@pytest.mark.parametrize("gap", [0.4, 0.6])
def test_regret_stays_below_the_proved_bound(gap):
    """Auer et al. (2002), Theorem 1: 8 ln T / gap + (1 + pi^2 / 3) gap."""
    horizon = 2000
    bound = 8 * math.log(horizon) / gap + (1 + math.pi**2 / 3) * gap

    assert bound < 0.5 * gap * horizon, "vacuous: uniform play would pass"
    env_spec = environment("bernoulli", means=[0.8, 0.8 - gap])
    (row,) = simulate(env_spec, agent("ucb1"), horizon=horizon, replications=200).summary().to_dict("records")
    assert row["high"] < bound

    (row,) = simulate(env_spec, agent("uniform"), horizon=horizon, replications=200).summary().to_dict("records")
    assert row["low"] > bound
