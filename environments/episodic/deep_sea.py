"""DeepSea: a test of deep exploration, in which one of 2^N action sequences finds the reward (Osband et al., 2019).

A diver starts at the top left of a sea of N x N cells, and sinks one row in each round, to the left or to the right. A
step to the left pays 0.01 / N. Swimming right N times finds a treasure worth 1. So an agent that looks at rewards alone
learns to swim left, and one that plays at random finds the treasure in one of 2^N episodes.

In bsuite, a step to the right costs 0.01 / N, and one to the left nothing. Rewards here cannot be negative, and paying
for the left instead adds 0.01 to every plan, which changes no regret. A reward of 0.01 / N is 1 with that probability.
Which of the two actions leads to the right is drawn for each cell, once for a seed.

References:
    Osband et al., "Behaviour Suite for Reinforcement Learning", arXiv:1908.03568 (2019); ``deep_sea.py`` of bsuite.
"""

from __future__ import annotations

import numpy as np

from bandits import checks
from bandits.numerics.streams import Streams
from bandits.registry import register_environment

from .mdp import MDP

__all__ = ["DeepSea"]


@register_environment("deep_sea", source="Osband et al. (2019)")
class DeepSea(MDP):
    """DeepSea: an episodic MDP for deep exploration, with a large reward at the end of a single path.

    Args:
        size: Rows and columns N, and rounds of an episode.
        shuffled: Draw for each cell which action leads to the right. Else it is always action 1.
    """

    examples = ({"size": 3},)

    def __init__(self, streams: Streams, *, size: int = 10, shuffled: bool = True) -> None:
        checks.whole("size", size, 2, 50)
        cells = size * size
        right = np.ones(cells, dtype=np.int64)
        if shuffled:
            right = (Streams(streams.seed, cells).instance.uniform(1) < 0.5).astype(np.int64)
        transitions = np.zeros((cells, 2, cells))
        rewards = np.zeros((cells, 2))
        for cell in range(cells):
            row, column = divmod(cell, size)
            below = min(row + 1, size - 1) * size
            transitions[cell, right[cell], below + min(column + 1, size - 1)] = 1.0
            transitions[cell, 1 - right[cell], below + max(column - 1, 0)] = 1.0
            rewards[cell, 1 - right[cell]] = 0.01 / size
        rewards[-1, right[-1]] = 1.0
        super().__init__(streams, transitions=transitions.tolist(), rewards=rewards.tolist(), episode=size)
