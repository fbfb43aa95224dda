"""Episodic reinforcement learning agents: plans, counts and regret."""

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


def test_backward_induction_finds_the_optimal_policy():
    """Without a bonus, in processes drawn at random."""
    rng = np.random.default_rng(1)
    transitions = rng.dirichlet(np.ones(4), size=(20, 4, 3))
    rewards = rng.random((20, 4, 3))
    policy = np.empty((5, 4, 20), dtype=np.int64)
    moves = np.ascontiguousarray(np.moveaxis(transitions, 0, -1))
    means = np.ascontiguousarray(np.moveaxis(rewards, 0, -1))
    plan_ahead(means, moves, np.zeros_like(means), policy)

    for b in range(20):
        np.testing.assert_array_equal(policy[..., b], best_values(transitions[b], rewards[b], 5).argmax(axis=2))


def play(player, rounds, size):
    """Play the river, and return what happened: episodes of (state, action, reward) for each replication."""
    river = RIVER.build(Streams(3, size))
    seen = [[] for _ in range(size)]
    for t in range(1, rounds + 1):
        context = river.observe(t)
        action = player.act(t, context).copy()
        feedback = river.step(t, action)
        player.update(t, action, Feedback(feedback.reward, feedback.regret))
        for b in range(size):
            if (t - 1) % 6 == 0:
                seen[b].append([])
            seen[b][-1].append((int(context[:, b].argmax()), int(action[b]), feedback.reward[b]))
    return seen


@pytest.mark.parametrize("cls", [PSRL, UCBVI, PracticalUCBVI])
def test_planner_counts_visits_rewards_and_transitions(cls):
    player = cls(RIVER.build(Streams(3, 3)).problem, Streams(0, 3))

    for b, episodes in enumerate(play(player, 80, 3)):
        visits = np.zeros((4, 2))
        reward_sum = np.zeros((4, 2))
        moves = np.zeros((4, 2, 4))
        for episode in episodes:
            for s, a, reward in episode:
                visits[s, a] += 1
                reward_sum[s, a] += reward
            for (s, a, _), (next_state, _, _) in pairwise(episode):
                moves[s, a, next_state] += 1
        for actual, expected in ((player.visits, visits), (player.reward_sum, reward_sum), (player.moves, moves)):
            np.testing.assert_array_equal(actual[..., b], expected)


def test_q_learning_values_match_the_reference():
    c = 0.3
    episode = 6
    player = QLearning(RIVER.build(Streams(3, 3)).problem, Streams(0, 3), c=c)

    for b, episodes in enumerate(play(player, 60, 3)):
        values = np.full((episode + 1, 4, 2), float(episode))
        plays = np.zeros((episode, 4, 2))
        values[episode] = 0.0
        t = 0
        for played in episodes:
            for h, (s, a, reward) in enumerate(played):
                t += 1
                last = h == episode - 1
                plays[h, s, a] += 1
                n = plays[h, s, a]
                rate = (episode + 1) / (episode + plays[h, s, a])
                next_value = 0.0 if last else min(episode, values[h + 1, played[h + 1][0]].max())
                bonus = c * math.sqrt(episode**3 * math.log(t if last else t + 1) / n)  # learnt when the state is seen
                values[h, s, a] += rate * (reward + next_value + bonus - values[h, s, a])
        np.testing.assert_allclose(player.values[..., b], values[:episode], rtol=1e-12)


def test_ucbvi_values_match_a_worked_example():
    """Worked out from the formulas of Azar et al. (2017), Algorithms 1 to 3, for two states and known rewards."""
    moves = np.array([[[360000, 0], [160000, 480000]], [[90000, 270000], [0, 0]]])
    transitions = np.full((2, 2, 2), 0.5)
    process = environment("mdp", transitions=transitions.tolist(), rewards=[[0.0, 0.25], [1.0, 0.5]], episode=3)
    problem = replace(process.build(Streams(0, 1)).problem, horizon=3_000_000)
    player = UCBVI(problem, Streams(0, 1), delta=0.1)
    player.moves[..., 0] = moves
    player.visits[..., 0] = moves.sum(axis=2)
    player.reward_sum[..., 0] = player.visits[..., 0] * [[0.0, 0.25], [1.0, 0.5]]
    player.values[0, 0, 1] = 1.5  # from an earlier episode
    player.plan(3_000_001)
    expected = [
        [[3.0, 1.5], [3.0, 3.0]],
        [[1.4880119630573008, 3.0], [3.0, 3.0]],
        [[0.7074354074613147, 0.780576555595986], [1.7074354074613147, 3.0]],
    ]

    np.testing.assert_allclose(player.values[..., 0], expected, rtol=1e-12)
    np.testing.assert_array_equal(player.policy[..., 0], [[0, 0], [1, 0], [1, 1]])


def test_ucbvi_learns_the_rewards_of_the_last_step():
    """Both actions lead to the second state, where the last round is played."""
    corridor = environment(
        "mdp", transitions=[[[0.0, 1.0]] * 2, [[0.0, 1.0]] * 2], rewards=[[0.0, 0.0], [0.0, 1.0]], episode=2
    )
    log = simulate(corridor, agent("ucbvi", c=0.01), horizon=400, replications=10)

    assert log.summary()["regret"][0] < 10, "playing at random costs 100"


def test_practical_ucbvi_policy_matches_the_reference():
    c = 0.05
    episode = 6
    player = PracticalUCBVI(RIVER.build(Streams(3, 3)).problem, Streams(0, 3), c=c)
    play(player, 60, 3)
    player.plan(61)

    for b in range(3):
        next_values = [0.0] * 4
        for steps_left in range(1, episode + 1):
            values = np.full((4, 2), float(steps_left))
            for s, a in np.argwhere(player.visits[..., b]):
                n = player.visits[s, a, b]
                transitions = player.moves[s, a, :, b]
                future = transitions @ next_values / transitions.sum() if transitions.any() else steps_left - 1
                mean = player.reward_sum[s, a, b] / n
                bonus = c * steps_left * math.sqrt(math.log(61) / n)
                values[s, a] = min(steps_left, mean + future + bonus)
            np.testing.assert_array_equal(player.policy[episode - steps_left, :, b], values.argmax(axis=1))
            next_values = values.max(axis=1)


@pytest.mark.parametrize("name", ["psrl", "ucbvi_practical", "q_learning"])
def test_agent_learns_the_rewards_of_the_last_step(name):
    """The last step has no next state. The second state is reached only then, and its first action pays less."""
    corridor = environment(
        "mdp", transitions=[[[0.0, 1.0]] * 2, [[0.0, 1.0]] * 2], rewards=[[0.0, 0.0], [0.1, 0.9]], episode=2
    )
    log = simulate(corridor, agent(name), horizon=400, replications=10)

    assert log.summary()["regret"][0] < 10, "playing at random costs 80"


@pytest.mark.slow
def test_planners_beat_a_myopic_agent_on_river_swim():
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
def test_invalid_parameters_are_rejected(cls, name, value):
    with pytest.raises(ValueError, match=f"{name} must .*, got {value}"):
        cls(RIVER.build(Streams(0, 1)).problem, Streams(0, 1), **{name: value})
