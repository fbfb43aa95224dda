"""The simplex search of Nelder and Mead, as SciPy has it. It begins at a random point, and finds the nearest valley.

References:
    Nelder and Mead, "A Simplex Method for Function Minimization", The Computer Journal 7 (1965).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np

from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, Problem
from bandits.registry import register_agent
from bandits.simulation.wrappers.external_optimiser import OptimiserAgent

__all__ = ["NelderMead"]


@register_agent("nelder_mead", source="Nelder and Mead (1965); package scipy")
class NelderMead(OptimiserAgent):
    """Moves a simplex downhill. It needs each value before it chooses the next point, so values cannot be late."""

    needs_each_value = True

    def __init__(self, problem: Problem, streams: Streams) -> None:
        super().__init__(problem, streams)

    @staticmethod
    def make(box: FloatArray, seed: int) -> Callable[[Any], FloatArray]:
        """What minimises a function."""
        from scipy.optimize import minimize

        start = np.random.default_rng(seed).uniform(*box.T)
        return lambda function: minimize(function, start, method="Nelder-Mead", bounds=box).x
