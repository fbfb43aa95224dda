"""Activity of learners: each learner plays in a round with its own probability, from its own first round on."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from bandits import checks
from bandits.io.graphs.names import index_by_label, values_in_order
from bandits.names.matching import make_number_labels
from bandits.numerics.arrays import empty
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, FloatArray, IntArray


class Activity:
    """Draws the learners that play in each round. The draws are the same for all agents.

    Args:
        streams: Random streams of the batch.
        n_learners: Number of learners N.
        activity: The probability that a learner plays in a round: one number, or one for each learner.
        joins: The first round of a learner: one number, or one for each learner.

    Attributes:
        probability, first_round: The values of ``activity`` and ``joins`` for each learner, (N,).
    """

    def __init__(
        self, streams: Streams, n_learners: int, activity: float | Sequence[float], joins: int | Sequence[int]
    ) -> None:
        probabilities = [checks.within(*entry, "[0, 1]") for entry in _name_values("activity", activity, n_learners)]
        rounds = [checks.count(*entry, 1, "rounds count from 1") for entry in _name_values("joins", joins, n_learners)]
        self.probability: FloatArray = np.resize(np.array(probabilities, dtype=np.float64), n_learners)
        self.first_round: IntArray = np.resize(np.array(rounds, dtype=np.int64), n_learners)
        if not self.probability.any():
            raise ValueError("activity is 0 for all learners, so that none plays: give a probability above 0")

        self._stream = streams.network.substream("activity")
        self._round = 0
        self._uniforms = empty((n_learners, streams.size))
        self._is_active = np.zeros((n_learners, streams.size), dtype=np.bool_)

    @property
    def is_constant(self) -> bool:
        """Whether all learners play in every round."""
        return bool(self.probability.min() == 1.0 and self.first_round.max() == 1)

    def mark_active(self, t: int) -> BoolArray:
        """Return whether each learner plays in round t, (N, B)."""
        if t != self._round:
            probability = self.probability * (self.first_round <= t)
            self._is_active = self._stream.uniforms(t, probability.size, self._uniforms) < probability[:, None]
            self._is_active.flags.writeable = False
            self._round = t
        return self._is_active

    def compute_shares(self, horizon: int) -> FloatArray:
        """Return the share of the rounds in which each learner is expected to play, (N,)."""
        shares: FloatArray = self.probability * np.maximum(horizon - self.first_round + 1, 0) / horizon
        return shares

    def bound_lag(self, horizon: int) -> float:
        """Return a bound on the expected number of plays by which one learner lags behind another."""
        return float(np.ptp(self.probability)) * horizon + min(int(np.ptp(self.first_round)), horizon)

    def keeps_pace(self, bandit: IntArray, honest: BoolArray) -> bool:
        """Return whether, from round 1 on, each bandit can expect at least one play a round by its honest learners."""
        plays = np.bincount(bandit, self.probability * (self.first_round == 1) * honest)
        return bool(plays[bandit[honest]].min() >= 1.0 - 1e-9)


def order_by_learner(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parameters with ``activity`` and ``joins`` as lists, where they are given by the learners' names."""
    ordered = dict(parameters)
    for name in ("activity", "joins"):
        if (by_name := index_by_label(parameters.get(name), name)) is not None:
            labels = parameters.get("learner_names") or make_number_labels(parameters.get("n_learners") or len(by_name))
            ordered[name] = values_in_order(by_name, labels, name)
    return ordered


def _name_values(name: str, values: Any, n_learners: int) -> list[tuple[str, Any]]:
    """Return the one value of a parameter, or that of each learner, with its name for messages."""
    if np.ndim(values) == 0:
        return [(name, values)]
    if len(values) != n_learners:
        raise ValueError(
            f"{name} has {len(values)} entries, expected {n_learners}, one for each learner, or one number"
        )
    return [(f"{name}[{learner}]", value) for learner, value in enumerate(values)]
