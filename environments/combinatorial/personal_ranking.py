"""Rankings for visitors who differ: what pleases one does not please the next, and features say how much.

For each visitor, article k has d features x[k], which are positive and sum to 1, such as the reasons for which it could
please. Its attraction is linear in them: ``x[k] . theta``, where theta is the same for all visitors, and nobody knows
it. How a visitor then looks through the list and clicks is described in ``ranking.py``.

References:
    [1] Zong, Ni, Sung, Ke, Wen and Kveton, "Cascading Bandits for Large-Scale Recommendation Problems", UAI 2016.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Literal

import numpy as np

from bandits.numerics.kernels import best_arms
from bandits.numerics.streams import Streams
from bandits.protocol import Context, FloatArray
from bandits.registry import register_environment

from .._checks import at_least
from .ranking import Ranking

__all__ = ["PersonalRanking"]


@register_environment("personal_ranking", source="Zong et al. (2016)")
class PersonalRanking(Ranking):
    """A list for each visitor, whose taste is linear in features.

    Args:
        n_arms: Number of articles K.
        n_places: Length M of the list.
        n_features: Number of features d of each article.
        most: The largest attraction that an article can have.
        clicks: How visitors look through the list, as in `ranking`.
        looks: As in `ranking`.
        stays: As in `ranking`.
    """

    examples = ({"n_arms": 5, "n_places": 2},)

    def __init__(
        self,
        streams: Streams,
        *,
        n_arms: int = 20,
        n_places: int = 3,
        n_features: int = 5,
        most: float = 0.5,
        clicks: Literal["first", "several", "anywhere"] = "first",
        looks: Sequence[float] | None = None,
        stays: Sequence[float] | None = None,
    ) -> None:
        at_least("n_features", n_features, 1)
        if not 0 < most <= 1:
            raise ValueError(f"most must be a probability above 0, got {most}")
        unknown = [0.0] * at_least("n_arms", n_arms, 1)  # until the first visitor comes
        super().__init__(streams, clicks=clicks, n_places=n_places, attraction=unknown, looks=looks, stays=stays)
        self._parameter = most * streams.instance.uniforms(0, n_features)
        self._visitors, self._shape = streams.context, (n_features, n_arms, streams.size)
        norm = float(most * np.sqrt(n_features))
        context = Context(
            n_features=n_features, per_arm=True, feature_norm=1.0, feature_range=(0.0, 1.0), parameter_norm=norm
        )
        self.problem = replace(self.problem, context=context)

    def observe(self, t: int) -> FloatArray:
        """Features of the articles for the next visitor, (d, K, B)."""
        drawn = self._visitors.exponentials(t, self._shape[0] * self._shape[1]).reshape(self._shape)
        context: FloatArray = drawn / drawn.sum(axis=0)
        self.means = np.einsum("dkb,db->kb", context, self._parameter)
        self._best = best_arms(self.means, len(self._best))
        self._most = self._value(self._best)
        return context

    def bound(self) -> None:
        """None is known: it is another list for each visitor."""
