"""Wrappers pass on empty positions of a slate, and the costs of a round."""

from types import SimpleNamespace

import numpy as np

from bandits import Feedback, Problem, Streams
from bandits.simulation.delays.agent import DelayedAgent
from bandits.simulation.delays.schedule import Arrivals
from bandits.simulation.wrappers.shuffled_arms import Shuffled


def test_empty_position_stays_empty_when_arms_are_shuffled():
    half_slate = SimpleNamespace(act=lambda t, context: np.array([[0, 1], [-1, -1]]))
    shuffled = Shuffled(half_slate, Problem(n_arms=3, n_places=2), Streams(0, 2))

    assert shuffled.act(1)[1].tolist() == [-1, -1]


def test_delay_wrapper_forwards_costs():
    class Counting:
        def played(self, t, action):
            self.pending = action

        def update(self, t, action, feedback):
            self.costs = feedback.costs

    wrapped = DelayedAgent(Counting(), Problem(n_arms=2, budgets=np.ones(1)), Arrivals(), Streams(0, 2), 5)

    wrapped.update(1, np.zeros(2, dtype=np.int64), Feedback(np.ones(2), np.zeros(2), costs=np.full((1, 2), 0.5)))

    assert wrapped.agent.costs.tolist() == [[0.5, 0.5]]
