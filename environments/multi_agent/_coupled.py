"""Coupled learners inside `multi_agent`: one environment takes the arms of all learners, who so affect each other."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from bandits.interfaces import SupportsBestAction, SupportsLogColumns, supports
from bandits.numerics.streams import Streams
from bandits.protocol import Environment, Feedback, FloatArray, IntArray
from bandits.simulation.recording.identification import find_gap_method
from bandits.simulation.specs import Spec

from ._inner import InnerBandits

_ONE_BANDIT = "there is only one bandit. Let its step treat the learners differently"
_ALL_PLAY = "its step needs an arm of every learner in every round. Let the step ignore learners that do not play"
_WHY_REFUSED = {
    **dict.fromkeys(("n_bandits", "per_bandit", "assignment"), _ONE_BANDIT),
    **dict.fromkeys(("arrival", "activity", "joins"), _ALL_PLAY),
    "own_share": "a learner has no means of its own to mix. Let its step return the regret that you need",
    "malicious": "a learner has no means of its own to lie about. Let its step corrupt the rewards",
}


def refuse_options(of: Spec, **is_set: bool) -> None:
    """Refuse the options of `multi_agent` that need an environment for each learner or bandit."""
    for name, reason in _WHY_REFUSED.items():
        if is_set[name]:
            raise ValueError(f"leave out {name}: the learners of {of.label} share one environment, so {reason}")


class CoupledLearners(InnerBandits):
    """All learners play one environment, whose problem, contexts, feedback and columns pass unchanged."""

    are_coupled = True

    def __init__(self, streams: Streams, environment: Environment, bandit: IntArray) -> None:
        self._environment = environment
        super().__init__(streams, [environment], bandit, bandit)

    def _combine(self, arrays: Sequence[NDArray[Any]]) -> NDArray[Any]:
        return arrays[0]

    def read_problems(self) -> None:
        super().read_problems()
        self.problem = self._environment.problem

    def observe(self, t: int) -> FloatArray | None:
        context: FloatArray | None = self._environment.observe(t)
        return context

    def step(self, t: int, action: IntArray) -> Feedback:
        return self._play(0, t, action)

    def compute_gaps(self, t: int, action: IntArray) -> FloatArray:
        gap_of = find_gap_method(self._environment, self._streams.size)
        return np.full(action.shape, np.nan) if gap_of is None else gap_of(t, action)

    def best_action(self, t: int) -> IntArray:
        assert supports(self._environment, SupportsBestAction)
        return self._environment.best_action(t)

    def mark_best_arms(self, t: int) -> None:
        """Return None: a learner's best arm depends on the arms of the other learners."""

    def compute_bound(self, played: IntArray) -> None:
        """Return None: the environment's own bound may assume that learners cannot communicate."""

    def collect_columns(self, t: int) -> dict[str, NDArray[Any]]:
        return dict(self._environment.log(t)) if supports(self._environment, SupportsLogColumns) else {}
