"""Markov decision processes: optimal values, regret, RiverSwim and DeepSea."""

from __future__ import annotations

import itertools

import numpy as np
import pytest

from bandits import Streams, agent, environment, simulate
from bandits.environments import MDP, DeepSea, RiverSwim
from bandits.environments.episodic.mdp import best_values

TOY = MDP.examples[0]


def test_optimal_value_matches_policy_enumeration():
    """Every policy for three rounds, one after the other."""
    transitions = np.array(TOY["transitions"])
    rewards = np.array(TOY["rewards"])

    def value(policy) -> float:
        state = np.array([1.0, 0.0])
        total = 0.0
        for actions in policy:
            total += state @ rewards[[0, 1], actions]
            state = state @ transitions[[0, 1], actions]
        return total

    policies = itertools.product(itertools.product(range(2), repeat=2), repeat=3)

    assert max(map(value, policies)) == pytest.approx(best_values(transitions, rewards, 3)[0, 0].max(), rel=1e-12)


def test_mean_regret_is_the_shortfall_from_the_optimal_value():
    """Within 4.5 standard errors of the paired difference, for an agent that plays at random."""
    episodes = 20
    best = best_values(np.array(TOY["transitions"]), np.array(TOY["rewards"]), 10)[0, 0].max()

    log = simulate(environment("mdp", **TOY), agent("uniform"), horizon=10 * episodes, replications=2000)

    (cell,) = log.cells
    lost = episodes * best - log.values(cell, "reward", 200)[1]
    difference = lost - log.values(cell, "regret", 200)[1]
    assert lost.mean() > 5
    assert abs(difference.mean()) < 4.5 * difference.std() / np.sqrt(2000)


def test_river_swim_transitions_match_the_paper():
    river = RiverSwim(Streams(5, 20_000), episode=100)
    states = []
    moves = np.zeros((6, 6))

    for t in range(1, 101):
        states.append(river.observe(t).argmax(axis=0))
        river.step(t, np.ones(20_000, dtype=np.int64))
    for before, after in itertools.pairwise(states):
        np.add.at(moves, (before, after), 1)
    shares = moves / moves.sum(axis=1, keepdims=True)
    expected = (
        np.diag([0.4, 0.6, 0.6, 0.6, 0.6, 0.6]) + np.diag([0.6] + [0.35] * 4, 1) + np.diag([0.05] * 4 + [0.4], -1)
    )

    np.testing.assert_allclose(shares, expected, atol=0.01)


def test_thirds_in_single_precision_are_probabilities():
    third = np.full((3, 2, 3), 1 / 3, dtype=np.float32)

    assert third.sum(axis=2, dtype=np.float64).max() > 1 + 1e-8
    assert MDP(Streams(0, 1), transitions=third.tolist(), rewards=[[0.5, 0.2]] * 3).problem.n_arms == 2


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"transitions": [[[1.0]]], "rewards": [[0.5, 0.5]]}, r"must have shapes \(S, K\) and \(S, K, S\)"),
        ({"transitions": [[[0.9]]], "rewards": [[0.5]]}, r"transitions\[0\]\[0\] must be probabilities with the sum 1"),
        ({"transitions": [[[1.0]]], "rewards": [[1.5]]}, r"rewards must lie in \[0, 1\]"),
        ({"transitions": [[[1.0]], []], "rewards": [[0.5], [0.5]]}, "must be rectangular arrays"),
        ({"transitions": [[[1.0]]], "rewards": [[0.5]], "episode": 0}, "episode must be at least 1"),
    ],
)
def test_invalid_mdp_is_rejected(parameters, message):
    with pytest.raises(ValueError, match=message):
        MDP(Streams(0, 1), **parameters)


@pytest.mark.parametrize(("seed", "shuffled"), [(1, False), (1, True), (2, True)])
def test_best_plan_of_the_deep_sea_goes_right_in_each_row(seed, shuffled):
    """It earns 1. A first step to the left loses that, and earns 0.01 / 6 in each of six rounds."""
    sea = DeepSea(Streams(seed, 3), size=6, shuffled=shuffled)
    sea.observe(1)

    assert sea.step(1, 1 - sea.best_action(1)).regret == pytest.approx(1 - 0.01, rel=1e-12)
    for t in range(1, 7):
        seen = sea.observe(t).argmax(axis=0)
        assert (seen == 7 * (t - 1)).all(), "down the diagonal"
        feedback = sea.step(t, sea.best_action(t))

    assert (feedback.reward == 1).all()


def play_optimal_episode(sea: DeepSea, size: int) -> np.ndarray:
    """The oracle's actions in one episode, (N, B); they must find the treasure."""
    actions = []
    for t in range(1, size + 1):
        sea.observe(t)
        actions.append(sea.best_action(t))
        feedback = sea.step(t, actions[-1])
        assert not feedback.regret.any()
    assert feedback.reward.all()
    return np.array(actions)


def test_deep_sea_per_replication_is_independent_of_the_batch():
    shared = play_optimal_episode(DeepSea(Streams(1, 400), size=6), 6)

    assert np.unique(shared, axis=1).shape[1] == 1
    assert set(shared[:, 0]) == {0, 1}, "no constant action wins"

    own = play_optimal_episode(DeepSea(Streams(1, 400), size=6, per_replication=True), 6)
    assert np.unique(own, axis=1).shape[1] > 60, "of 64 paths"

    alone = play_optimal_episode(DeepSea(Streams(1, 1, first=7), size=6, per_replication=True), 6)
    assert (alone[:, 0] == own[:, 7]).all()

    with pytest.raises(ValueError, match="leave one out"):
        DeepSea(Streams(1, 1), shuffled=False, per_replication=True)


def test_deep_sea_is_solved_once_the_share_of_bad_episodes_is_below_the_threshold():
    """Four bad episodes in five are not below 80 %. A solved run stays so, and an unsolved one counts on."""
    good = np.array([[0, 0, 0, 0, 1, 1, 0, 0], [1, 0, 0, 0, 0, 0, 0, 0], [0, 0, 0, 0, 1, 0, 0, 0]]).T
    sea = DeepSea(Streams(1, 3), size=3, per_replication=True, solved_below=0.8)

    for t in range(1, 25):
        sea.observe(t)
        episode, row = divmod(t - 1, 3)
        strays = (good[episode] == 0) & (row == episode % 3)
        sea.step(t, sea.best_action(t) ^ strays)

    columns = {name: values.tolist() for name, values in sea.log(24).items()}
    assert columns == {"bad_episodes": [6, 7, 7], "solved": [1, 1, 0], "episodes_to_solve": [6, 1, 8]}
    assert DeepSea(Streams(1, 3), size=3).log(1) == {}
