"""The tree-structured Parzen estimator of the package ``optuna`` (Bergstra et al., 2011).

It estimates the density of the points with good values and that of the others, and tries a point at which their ratio
is large.

References:
    Bergstra, Bardenet, Bengio and Kegl, "Algorithms for Hyper-Parameter Optimization", NeurIPS 2011.
"""

from __future__ import annotations

import warnings
from typing import Any

import numpy as np

from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, Problem
from bandits.registry import register_agent
from bandits.simulation.wrappers.external_optimiser import OptimiserAgent

from ._packages import needed

__all__ = ["TPE"]

RANDOM_POINTS = 10  # before the densities are estimated
CANDIDATES = 24  # drawn from the density of the good points; the one with the largest ratio is tried


def _quiet_study(**options: Any) -> Any:
    """Create an Optuna study without its announcement, and leave Optuna's verbosity as the program has set it."""
    optuna = needed("optuna")
    verbosity = optuna.logging.get_verbosity()
    optuna.logging.set_verbosity(optuna.logging.ERROR)
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", optuna.exceptions.ExperimentalWarning)  # of both options, in Optuna 4
            return optuna.create_study(direction="minimize", sampler=optuna.samplers.TPESampler(**options))
    finally:
        optuna.logging.set_verbosity(verbosity)


class _Study:
    """Ask and tell on an Optuna study. Options are spelt out, because their defaults change between its releases."""

    def __init__(self, box: FloatArray, seed: int, multivariate: bool = True, constant_liar: bool = True) -> None:
        self._box = box
        self._trials: dict[bytes, Any] = {}
        self._study = _quiet_study(
            seed=seed,
            multivariate=multivariate,
            constant_liar=constant_liar,
            n_startup_trials=RANDOM_POINTS,
            n_ei_candidates=CANDIDATES,
        )

    def ask(self) -> FloatArray:
        trial = self._study.ask()
        point = np.array([trial.suggest_float(f"x{i}", *side) for i, side in enumerate(self._box.tolist())])
        self._trials[point.tobytes()] = trial
        return point

    def tell(self, point: FloatArray, value: float) -> None:
        self._study.tell(self._trials.pop(point.tobytes()), value)


@register_agent("tpe", source="Bergstra et al. (2011); package optuna")
class TPE(OptimiserAgent):
    """Tree-structured Parzen estimator (TPE) for hyperparameter search; needs the package optuna.

    Args:
        multivariate: Estimate joint densities, and not one for each coordinate.
        constant_liar: Count a point that waits for its value as a bad one, so that parallel evaluations spread out.
    """

    later_parameters = ("multivariate", "constant_liar")

    def __init__(
        self, problem: Problem, streams: Streams, *, multivariate: bool = True, constant_liar: bool = True
    ) -> None:
        super().__init__(problem, streams, multivariate=multivariate, constant_liar=constant_liar)

    make = _Study
