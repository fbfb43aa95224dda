"""CMA-ES, the covariance matrix adaptation evolution strategy, from the package ``cma`` (Hansen, 2016).

It draws a generation of points from a normal distribution, and moves it to the better half. Coordinates count as shares
of their interval, and it begins in the middle. Values may be delayed: the next generation begins once as many are known
as a generation has.

References:
    Hansen, "The CMA Evolution Strategy: A Tutorial", arXiv:1604.00772 (2016).
"""

from __future__ import annotations

import numpy as np

from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, Problem
from bandits.registry import register_agent
from bandits.simulation.wrappers.external_optimiser import OptimiserAgent

from .._checks import check_positive
from ._packages import needed

__all__ = ["CMA"]


class _Generations:
    """Points one by one, where the package has generations of them."""

    def __init__(self, box: FloatArray, seed: int, width: float) -> None:
        draw = np.random.default_rng(seed)
        options = {
            "bounds": [0, 1],
            "verbose": -9,
            "seed": np.nan,  # leaves the global generator alone
            "randn": lambda *shape: draw.standard_normal(shape),
        }
        self._search = needed("cma").CMAEvolutionStrategy([0.5] * len(box), width, options)
        self._low, self._side = box[:, 0], box[:, 1] - box[:, 0]
        self._waiting: list[FloatArray] = []
        self._evaluated: list[tuple[FloatArray, float]] = []

    def ask(self) -> FloatArray:
        if not self._waiting:
            if len(self._evaluated) >= self._search.popsize:
                self._search.tell(*map(list, zip(*self._evaluated, strict=True)))
                self._evaluated = []
            self._waiting = self._search.ask()
        return self._low + self._side * self._waiting.pop()

    def tell(self, point: FloatArray, value: float) -> None:
        self._evaluated.append(((point - self._low) / self._side, value))


@register_agent("cma", source="Hansen (2016); package cma")
class CMA(OptimiserAgent):
    """CMA-ES: covariance matrix adaptation evolution strategy; needs the package cma.

    Args:
        width: Standard deviation at the start, as a share of each interval.
    """

    def __init__(self, problem: Problem, streams: Streams, *, width: float = 0.3) -> None:
        check_positive("width", width)
        super().__init__(problem, streams, width=width)

    make = _Generations
