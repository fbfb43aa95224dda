"""The regret lower bound of one instance with side observations, and its optimal allocation of plays."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any

from ..errors import BadParameter
from ..text.numbers import number
from ..text.tables import Parts, TextTable
from .information_lp import Kind, lower_bound

KINDS = {"lp": "linear program", "graves_lai": "exact Graves-Lai constant"}


class InstanceBound:
    """The result of ``bandits bound``: the lower bound and the allocation, as a table or as JSON.

    Args:
        means: Mean of each of the K arms.
        sigma: Standard deviation with which the arm of each row shows the arm of each column, shape (K, K).
        kind: One of `KINDS`.
        horizon: Rounds after which regret and plays are wanted, too.

    Raises:
        BadParameter: An entry is wrong.
    """

    def __init__(
        self, means: Sequence[float], sigma: Sequence[Sequence[float]], kind: Kind, horizon: int | None
    ) -> None:
        self.means = means
        self.horizon = horizon
        try:
            self.exact = lower_bound(means, sigma, "graves_lai")
            self.bound = lower_bound(means, sigma) if kind == "lp" else self.exact
        except ValueError as error:
            raise BadParameter(str(error)) from error

    def as_json(self) -> dict[str, Any]:
        """The bound as plain data."""
        bound = self.bound
        fields: dict[str, Any] = {
            "kind": bound.kind,
            "status": bound.status,
            "value": bound.value,
            "graves_lai": self.exact.value,
            "allocation": bound.allocation.tolist(),
            "dual": bound.dual.tolist(),
            "binding": bound.binding,
            "solver": bound.solver,
        }
        if self.horizon:
            fields |= {"horizon": self.horizon, "regret": self._regret()}
        return fields

    def parts(self) -> Parts:
        """The allocation, arm by arm, and below it the bound itself."""
        bound = self.bound
        exact = self.exact.value
        yield self._table()
        yield f"regret per ln T    {number(bound.value, 8)}  ({KINDS[bound.kind]}; solver: {bound.solver})"
        if exact != bound.value:
            yield f"exact constant     {number(exact, 8)}  (Graves-Lai; a best arm does not see itself)"
        if self.horizon:
            yield f"regret by T        {number(self._regret(), 8)}"
        if bound.status == "infinite":
            yield "No policy would notice in time if an arm marked 'not seen' were the best one."
        if bound.status == "free" and min(self.means) == max(self.means):
            yield "No arm is worse than another, so there is no regret."
        elif bound.status == "free" and exact < math.inf:
            yield "Playing the best arm also shows the other arms well enough: regret grows more slowly than ln T."

    def _regret(self) -> float:
        """The bound after the horizon."""
        if self.bound.status == "infinite":
            return math.inf
        return self.bound.value * math.log(self.horizon or 1)

    def _table(self) -> TextTable:
        bound = self.bound
        best = max(self.means)
        scales = {"plays per ln T": 1.0}
        if self.horizon:
            scales[f"plays by T = {self.horizon:,}"] = math.log(self.horizon)
        binding = "not seen" if bound.status == "infinite" else "binding"
        rows = []
        for arm, (mean, plays, price) in enumerate(zip(self.means, bound.allocation, bound.dual, strict=True)):
            if mean == best and plays == 0:
                played = ["free"] * len(scales)
            else:
                played = [number(plays * scale) for scale in scales.values()]
            mark = binding if arm in bound.binding else ""
            rows.append([str(arm), number(mean), number(best - mean), *played, number(price), mark])
        heads = ["arm", "mean", "gap", *scales, "price of information", ""]
        return TextTable("", heads, rows, right=range(1, len(heads) - 1))
