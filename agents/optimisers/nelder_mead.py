"""The Nelder-Mead simplex method of SciPy: a local search that begins at a random point.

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
    """Nelder-Mead simplex search, through SciPy; it needs each value before it chooses the next point."""

    needs_each_value = True

    def __init__(self, problem: Problem, streams: Streams) -> None:
        super().__init__(problem, streams)

    @staticmethod
    def make(box: FloatArray, seed: int) -> Callable[[Any], FloatArray]:
        """What minimises a function."""
        from scipy.optimize import minimize

        start = np.random.default_rng(seed).uniform(*box.T)
        return lambda function: minimize(function, start, method="Nelder-Mead", bounds=box).x
