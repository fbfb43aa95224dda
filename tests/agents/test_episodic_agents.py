"""Agents that plan ahead: their plans and counts against slow loops, and what planning is worth."""

from __future__ import annotations

import math
from dataclasses import replace
from itertools import pairwise

import numpy as np
import pytest

from bandits import Feedback, Streams, agent, environment, simulate
from bandits.agents import PSRL, UCBVI, PracticalUCBVI, QLearning
from bandits.agents.episodic._tabular import plan_ahead
from bandits.environments.episodic.mdp import best_values

RIVER = environment("river_swim", n_states=4, episode=6)


def test_a_plan_is_the_best_policy():
    """Without a bonus, in processes drawn at random."""
    rng = np.random.default_rng(1)
    transitions, rewards = rng.dirichlet(np.ones(4), size=(20, 4, 3)), rng.random((20, 4, 3))
    policy = np.empty((5, 4, 20), dtype=np.int64)
    moves, means = (
        np.ascontiguousarray(np.moveaxis(transitions, 0, -1)),
        np.ascontiguousarray(np.moveaxis(rewards, 0, -1)),
    )
    plan_ahead(means, moves, np.zeros_like(means), policy)
    for b in range(20):
        np.testing.assert_array_equal(policy[..., b], best_values(transitions[b], rewards[b], 5).argmax(axis=2))


def play(it, rounds, size):
    """Play the river, and return what happened: episodes of (state, action, reward) for each replication."""
    river, seen = RIVER.build(Streams(3, size)), [[] for _ in range(size)]
    for t in range(1, rounds + 1):
        context = river.observe(t)
        action = it.act(t, context).copy()
        feedback = river.step(t, action)
        it.update(t, action, Feedback(feedback.reward, feedback.regret))
        for b in range(size):
            if (t - 1) % 6 == 0:
                seen[b].append([])
            seen[b][-1].append((int(context[:, b].argmax()), int(action[b]), feedback.reward[b]))
    return seen


@pytest.mark.parametrize("cls", [PSRL, UCBVI, PracticalUCBVI])
def test_a_planner_counts_what_happened(cls):
    it = cls(RIVER.build(Streams(3, 3)).problem, Streams(0, 3))
    for b, episodes in enumerate(play(it, 80, 3)):
        visits, reward_sum, moves = np.zeros((4, 2)), np.zeros((4, 2)), np.zeros((4, 2, 4))
        for episode in episodes:
            for s, a, reward in episode:
                visits[s, a] += 1
                reward_sum[s, a] += reward
            for (s, a, _), (other, _, _) in pairwise(episode):
                moves[s, a, other] += 1
        for ours, theirs in ((it.visits, visits), (it.reward_sum, reward_sum), (it.moves, moves)):
            np.testing.assert_array_equal(ours[..., b], theirs)


def test_q_learning_has_the_values_of_a_slow_loop():
    c, episode = 0.3, 6
    it = QLearning(RIVER.build(Streams(3, 3)).problem, Streams(0, 3), c=c)
    for b, episodes in enumerate(play(it, 60, 3)):
        values, plays = np.full((episode + 1, 4, 2), float(episode)), np.zeros((episode, 4, 2))
        values[episode] = 0.0
        t = 0
        for played in episodes:
            for h, (s, a, reward) in enumerate(played):
                t += 1
                last = h == episode - 1
                plays[h, s, a] += 1
                n, rate = plays[h, s, a], (episode + 1) / (episode + plays[h, s, a])
                following = 0.0 if last else min(episode, values[h + 1, played[h + 1][0]].max())
                bonus = c * math.sqrt(episode**3 * math.log(t if last else t + 1) / n)  # learnt when the state is seen
                values[h, s, a] += rate * (reward + following + bonus - values[h, s, a])
        np.testing.assert_allclose(it.values[..., b], values[:episode], rtol=1e-12)


def test_ucbvi_plans_as_its_paper_says():
    """Worked out from the formulas of Azar et al. (2017), Algorithms 1 to 3, for two states and known rewards."""
    moves = np.array([[[360000, 0], [160000, 480000]], [[90000, 270000], [0, 0]]])
    transitions = np.full((2, 2, 2), 0.5)
    process = environment("mdp", transitions=transitions.tolist(), rewards=[[0.0, 0.25], [1.0, 0.5]], episode=3)
    problem = replace(process.build(Streams(0, 1)).problem, horizon=3_000_000)
    it = UCBVI(problem, Streams(0, 1), delta=0.1)
    it.moves[..., 0], it.visits[..., 0] = moves, moves.sum(axis=2)
    it.reward_sum[..., 0] = it.visits[..., 0] * [[0.0, 0.25], [1.0, 0.5]]
    it.values[0, 0, 1] = 1.5  # from an earlier episode
    it.plan(3_000_001)
    expected = [
        [[3.0, 1.5], [3.0, 3.0]],
        [[1.4880119630573008, 3.0], [3.0, 3.0]],
        [[0.7074354074613147, 0.780576555595986], [1.7074354074613147, 3.0]],
    ]
    np.testing.assert_allclose(it.values[..., 0], expected, rtol=1e-12)
    np.testing.assert_array_equal(it.policy[..., 0], [[0, 0], [1, 0], [1, 1]])


def test_ucbvi_learns_what_the_last_round_pays_in_that_round_only():
    """Both actions lead to the second state, where the last round is played."""
    corridor = environment(
        "mdp", transitions=[[[0.0, 1.0]] * 2, [[0.0, 1.0]] * 2], rewards=[[0.0, 0.0], [0.0, 1.0]], episode=2
    )
    log = simulate(corridor, agent("ucbvi", c=0.01), horizon=400, replications=10)
    assert log.summary()["regret"][0] < 10, "playing at random costs 100"


def test_the_practical_ucbvi_plans_as_a_slow_loop_does():
    c, episode = 0.05, 6
    it = PracticalUCBVI(RIVER.build(Streams(3, 3)).problem, Streams(0, 3), c=c)
    play(it, 60, 3)
    it.plan(61)
    for b in range(3):
        later = [0.0] * 4
        for left in range(1, episode + 1):
            values = np.full((4, 2), float(left))
            for s, a in np.argwhere(it.visits[..., b]):
                n, followed = it.visits[s, a, b], it.moves[s, a, :, b]
                future = followed @ later / followed.sum() if followed.any() else left - 1
                mean = it.reward_sum[s, a, b] / n
                values[s, a] = min(left, mean + future + c * left * math.sqrt(math.log(61) / n))
            np.testing.assert_array_equal(it.policy[episode - left, :, b], values.argmax(axis=1))
            later = values.max(axis=1)


@pytest.mark.parametrize("name", ["psrl", "ucbvi_practical", "q_learning"])
def test_they_learn_what_the_last_round_of_an_episode_pays(name):
    """Nobody sees what follows it. Here the last state is reached only then, and its first action pays less."""
    corridor = environment(
        "mdp", transitions=[[[0.0, 1.0]] * 2, [[0.0, 1.0]] * 2], rewards=[[0.0, 0.0], [0.1, 0.9]], episode=2
    )
    log = simulate(corridor, agent(name), horizon=400, replications=10)
    assert log.summary()["regret"][0] < 10, "playing at random costs 80"


@pytest.mark.slow
def test_planning_is_worth_it_where_the_next_reward_misleads():
    players = [agent("psrl"), agent("ucbvi_practical"), agent("linucb_disjoint")]
    log = simulate(environment("river_swim"), players, horizon=4000, replications=20)
    psrl, ucbvi, greedy = log.summary()["regret"]
    assert max(psrl, ucbvi) < 0.25 * greedy


@pytest.mark.parametrize(
    ("cls", "name", "value"),
    [
        (PSRL, "prior", 0.0),
        (UCBVI, "c", -1.0),
        (UCBVI, "delta", 0.0),
        (QLearning, "c", -1.0),
        (QLearning, "epsilon", 2.0),
    ],
)
def test_wrong_parameters_are_refused(cls, name, value):
    with pytest.raises(ValueError, match=f"{name} must .*, got {value}"):
        cls(RIVER.build(Streams(0, 1)).problem, Streams(0, 1), **{name: value})
