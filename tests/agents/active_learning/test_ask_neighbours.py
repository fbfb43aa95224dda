"""`ask_neighbours`: active search among the nearest neighbours of rewarding arms."""

from __future__ import annotations

import numpy as np

from bandits import Feedback, Problem, Streams, agent


def test_reward_changes_the_scores_of_the_nearest_arms_only():
    """Arms at 0, 1, 3, 7, 15: the two nearest of 7 are 3 and 1."""
    problem = Problem(n_arms=5, reward_range=(0.0, 1.0), arm_values=np.array([0.0, 1.0, 3.0, 7.0, 15.0]))
    player = agent("ask_neighbours", neighbours=2, against=0.25).build(problem, Streams(0, 2))

    player.update(1, np.array([3, 0]), Feedback(np.array([1.0, 0.0]), np.zeros(2)))

    assert player.heat.T.tolist() == [[0, 1, 1, 0, 0], [0, -0.25, -0.25, 0, 0]]

    player.update(2, np.array([0, 0]), Feedback(np.array([1.0, 1.0]), np.zeros(2)))
    assert player.heat.T.tolist() == [[0, 2, 2, 0, 0], [0, 0.75, 0.75, 0, 0]]
    assert set(player.act(3)) <= {1, 2}


def test_neighbours_are_found_in_several_dimensions():
    corners = np.array([[0.0, 0.0], [0.0, 1.0], [5.0, 0.0], [5.0, 1.0]])
    player = agent("ask_neighbours", neighbours=1).build(
        Problem(n_arms=4, reward_range=(0.0, 1.0), arm_values=corners), Streams(0, 2)
    )
    player.update(1, np.array([0, 3]), Feedback(np.ones(2), np.zeros(2)))

    assert player.act(2).tolist() == [1, 2]
