"""The tree-structured Parzen estimator of the package ``optuna`` (Bergstra et al., 2011).

It compares where good values lie with where the others do, coordinate by coordinate, and tries what is far more likely
among the good ones.

References:
    Bergstra, Bardenet, Bengio and Kegl, "Algorithms for Hyper-Parameter Optimization", NeurIPS 2011.
"""

from __future__ import annotations

from typing import Any

import numpy as np

from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, Problem
from bandits.registry import register_agent
from bandits.simulation.wrappers.external_optimiser import OptimiserAgent

from ._packages import needed

__all__ = ["TPE"]


class _Study:
    """A study of Optuna."""

    def __init__(self, box: FloatArray, seed: int) -> None:
        optuna = needed("optuna")
        optuna.logging.set_verbosity(optuna.logging.ERROR)
        self._box = box
        self._trials: dict[bytes, Any] = {}
        self._study = optuna.create_study(sampler=optuna.samplers.TPESampler(seed=seed))

    def ask(self) -> FloatArray:
        trial = self._study.ask()
        point = np.array([trial.suggest_float(f"x{i}", *side) for i, side in enumerate(self._box.tolist())])
        self._trials[point.tobytes()] = trial
        return point

    def tell(self, point: FloatArray, value: float) -> None:
        self._study.tell(self._trials.pop(point.tobytes()), value)


@register_agent("tpe", source="Bergstra et al. (2011); package optuna")
class TPE(OptimiserAgent):
    """Tree-structured Parzen estimator (TPE) for hyperparameter search; needs the package optuna."""

    def __init__(self, problem: Problem, streams: Streams) -> None:
        super().__init__(problem, streams)

    make = _Study
