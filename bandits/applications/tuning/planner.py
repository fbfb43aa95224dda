"""Plan the batches of a search: which proposals are evaluated, and which are answered from earlier values."""

from __future__ import annotations

import math
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from typing import Any

from ...registry import lookup
from ...simulation.specs import Spec
from .proposers import LOST, ArmProposer, PointProposer, Proposal, Ranges, key_of, size_of

PATIENCE = 20  # proposals in a row that bring nothing new, after which an optimiser starts anew
WIDTH = 0.3  # of an optimiser's first steps, as a share of each range, where it has no default of its own


class Planner:
    """Asks an agent for settings, and tells it their costs. Equal costs give equal plans, whatever the budget.

    Without a seed, a setting has one value: an optimiser that proposes it again is given that, and nothing runs.

    Args:
        spec: An optimiser or a bandit agent.
        ranges: The search space.
        seed: Seed of the search.
        tries: The budget; only bandits that plan for a horizon depend on it.
        at_once: Size of a batch.
        seeded: Whether each evaluation has a seed of its own.
        first_format: Whether version 0.2.0 began the search, so that its proposals must come again.
    """

    def __init__(
        self, spec: Spec, ranges: Ranges, seed: int, tries: int, at_once: int, *, seeded: bool, first_format: bool
    ) -> None:
        self._proposer: PointProposer | ArmProposer
        if lookup("agent", spec.name).abilities.chooses_points:
            has_steps = any(values.size < math.inf for values in ranges.values())
            if has_steps and not first_format and spec.built_in and spec.takes("width"):
                spec = spec.with_parameters(width=spec.parameters.get("width", WIDTH))
            self._proposer = PointProposer(spec, ranges, seed, at_once)
        else:
            self._proposer = ArmProposer(spec, ranges, seed, tries)
        self._repeats = seeded or isinstance(self._proposer, ArmProposer)
        self._ranges = ranges
        self._first_format = first_format
        self._costs: dict[Hashable, float | None] = {}  # None while it is being evaluated
        self._pending: list[tuple[Proposal, Hashable, bool]] = []  # with whether it is evaluated
        self._worst = -math.inf
        self._stale = 0
        self._last: Hashable = None

    @property
    def exhausted(self) -> bool:
        """Whether nothing is left to evaluate."""
        return not self._repeats and len(self._costs) >= size_of(self._ranges)

    def batch(self, n: int, is_stored: Callable[[Mapping[str, Any]], bool]) -> Iterator[dict[str, Any]]:
        """At most n settings to evaluate; none if there are no more.

        Args:
            n: Size of the batch.
            is_stored: Whether settings are those of the next stored try: version 0.2.0 evaluated repetitions, too.
        """
        while n and (proposal := self._ask()) is not None:
            key = key_of(self._ranges, proposal.settings)
            if self._repeats:
                stale = key == self._last and not self._first_format
                evaluate = True
            else:
                stale = key in self._costs and not is_stored(proposal.settings)
                evaluate = not stale
            if not evaluate and self.exhausted:
                return
            self._stale = self._stale + 1 if stale else 0
            self._last = key
            if not evaluate and (cost := self._costs[key]) is not None:
                self._tell(proposal, cost)
                continue
            self._pending.append((proposal, key, evaluate))
            if evaluate:
                self._costs[key] = None
                n = n - 1
                yield proposal.settings

    def _ask(self) -> Proposal | None:
        if isinstance(self._proposer, ArmProposer):
            return None if self._proposer.waits else self._proposer.ask()
        if self._stale < PATIENCE:
            return self._proposer.ask()
        self._stale = 0
        untried = self._proposer.restart(self._costs, len(self._costs))
        return untried or (self._proposer.ask() if self._repeats else None)

    def learn(self, costs: Sequence[float]) -> None:
        """Take the costs of the last batch; less is better."""
        self._worst = max([self._worst, *filter(math.isfinite, costs)])
        new = iter(costs)
        for proposal, key, evaluated in self._pending:
            if evaluated:
                self._costs[key] = next(new)
            self._tell(proposal, self._costs[key])
        self._pending = []

    def _tell(self, proposal: Proposal, cost: float | None) -> None:
        """A failure counts as the worst so far."""
        proposal.learn(next(value for value in (cost, self._worst, LOST) if value is not None and math.isfinite(value)))
