"""The common order of each axis, and the entries of one parameter in that order."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..errors import warn_at_caller
from .axes import ARM, ARM_AND_ONE, IGNORED
from .matching import (
    Labels,
    are_whole,
    is_reordering,
    make_number_labels,
    match_labels,
    to_distinct_labels,
    to_names,
    warn_of_leftover_index,
)


@dataclass
class AxisOrder:
    """The order that all parameters get on one axis.

    Attributes:
        labels: The labels in that order; empty until an input has labels on this axis.
        owner: The input that these labels come from, for messages.
        is_fixed: Whether the axis had an order before the first parameter, as the arms of an inner environment have.
    """

    labels: Labels = ()
    owner: str = ""
    is_fixed: bool = False


class Sorter:
    """Puts the entries of one parameter into the common order.

    Attributes:
        name: The name of the parameter.
        orders: The order of each axis, which the sorters of all parameters share.
        recorded: By axis, the labels that an earlier alignment has taken off the parameter.
        labels: By axis, the labels of the sorted entries.
        is_new: Whether the labels come from the user's array, and so have had no warning yet.
        may_be_leftover: Whether whole numbers as labels may be an index that sorting or filtering has left behind.
    """

    def __init__(
        self,
        name: str,
        orders: defaultdict[str, AxisOrder],
        recorded: Mapping[str, Sequence[str]],
        *,
        is_new: bool,
        may_be_leftover: bool,
    ) -> None:
        self.name = name
        self.orders = orders
        self.recorded = {axis: tuple(labels) for axis, labels in recorded.items()}
        self.labels: dict[str, Labels] = {}
        self.is_new = is_new
        self.may_be_leftover = may_be_leftover
        self._matches: dict[tuple[str, Labels], list[int] | None] = {}  # so that rows with equal labels warn once

    def sort(self, axis: str, labels: Labels, entries: Any) -> Any:
        """Return the entries of one axis in the common order. Entries without labels stay as they are."""
        if not labels or axis == IGNORED:
            return entries
        if axis == ARM_AND_ONE:
            return [*self.sort(ARM, labels[:-1], entries[:-1]), entries[-1]]

        if (axis, labels) not in self._matches:
            self._matches[axis, labels] = self._match(axis, labels)
        positions = self._matches[axis, labels]
        if positions is None:  # matched by position
            return entries
        return [entries[k] for k in positions]

    def _match(self, axis: str, labels: Labels) -> list[int] | None:
        """Apply `match_labels`, and note the labels that the axis and the entries have afterwards.

        For example::

            axis      entries    matched       axis afterwards    entries afterwards
            (none)    b a                      b a                b a
            a b       b a        by name       a b                a b
            a b       x y        by position   a b                a b
            a b       0 1        by position   a b                0 1
            0 1       b a        by position   b a                b a
        """
        order = self.orders[axis]
        if not order.labels:
            if order.is_fixed:
                self._warn_of_ignored_index(axis, labels)
            order.labels = labels
            order.owner = self.name

        other = order.owner
        if other == self.name:
            other = "its first row"
        positions = match_labels(labels, order.labels, self.name, other)

        if positions is not None:
            if labels != order.labels:
                self._warn_of_leftover_index(labels, other)
            labels = order.labels
        elif to_names(order.labels) is None:
            order.labels = labels
            order.owner = self.name
        elif to_names(labels):
            labels = order.labels

        if distinct := to_distinct_labels(labels):
            self.labels[axis] = distinct
        return positions

    def _warn_of_ignored_index(self, axis: str, labels: Labels) -> None:
        if self.is_new and is_reordering(labels, make_number_labels(len(labels))):
            warn_at_caller(
                f"{self.name} has the index {', '.join(labels[:3])}, ..., but the {axis}s have none, so its rows are "
                "matched by position. To match them by index, sort them by the index."
            )

    def _warn_of_leftover_index(self, labels: Labels, other: str) -> None:
        if self.is_new and self.may_be_leftover and are_whole(labels):
            self.may_be_leftover = False  # one warning for each parameter
            warn_of_leftover_index(self.name, other, "give both one order, as .reindex() does")
