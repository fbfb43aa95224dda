"""Alignment of labelled input: Series, dicts, data frames and trees over the same arms are put into one order.

Each parameter has named axes, as in ``{"means": "arm", "costs": "arm | resource arm"}``, where "|" separates the
shapes that a parameter may have. "-" is an axis whose labels do not count, and "arm+" has one more entry behind the
arms, such as the limit of a constraint. The first input with labels on an axis fixes the order of that axis, and
`match_labels` matches all later input with that order. Input without labels stays as it is.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import chain
from numbers import Real
from typing import Any, NamedTuple

import numpy as np

from ..active_pin import applies, rely_on
from ..behaviour import Behaviour
from ..errors import BadParameter, warn_at_caller
from .frames import Columns, index_by_names, is_data_frame
from .matching import (
    Labels,
    are_whole,
    is_reordering,
    make_number_labels,
    match_labels,
    quote_labels,
    sort_labels,
    to_distinct_labels,
    to_label,
    to_names,
    warn_of_leftover_index,
    warn_of_numbered_names,
)

ARM = "arm"
TREE = "tree"  # in place of axes: the parameter holds edges that reach every arm
# A specification passes its `Record` to the ``resolve`` of its class, and takes the record back, under this key.
LABELS = "labels of the parameters"

Record = Mapping[str, Mapping[str, Sequence[str]]]  # by parameter and axis: the labels of values that are lists now


class Aligned(NamedTuple):
    """The result of `align`.

    Attributes:
        values: The parameters, with labelled values as lists in the common order.
        record: The labels of these lists, with which a later call aligns the lists again.
    """

    values: dict[str, Any]
    record: dict[str, dict[str, Sequence[str]]]


def align(
    values: Mapping[str, Any],
    axes: Mapping[str, str],
    fixed: Mapping[str, Labels | None] | None = None,
    record: Record | None = None,
) -> Aligned:
    """Put all labelled values into one order, and convert them to lists.

    Args:
        values: Parameters by name.
        axes: The axes of the parameters that may have labels, first those that should fix the order.
        fixed: The labels of each axis whose order is fixed already; None for an axis that has an order, but no labels.
        record: The labels of values that an earlier call has converted.

    Raises:
        BadParameter: Two sets of labels overlap in part.

    Example:
        >>> values = {"means": {"a": 0.1, "b": 0.9}, "sd": {"b": 2.0, "a": 1.0}}
        >>> align(values, {"means": "arm", "sd": "arm"}).values
        {'means': [0.1, 0.9], 'sd': [1.0, 2.0]}
    """
    aligner = _Aligner(fixed or {}, record or {})
    aligned = dict(values)
    if any(_has_only_names(values.get(name), shapes) for name, shapes in axes.items()):
        rely_on(Behaviour.labels_match_by_name)
    elif any(has_labels(values.get(name)) for name in axes) and not applies(Behaviour.labels_match_by_name):
        return Aligned(aligned, aligner.record)

    for name, shapes in axes.items():
        value = values.get(name)
        if shapes == TREE:
            if name in values:
                aligned[name] = aligner.convert_tree(name, value)
        elif has_labels(value) or aligner.record.get(name):
            aligned[name] = aligner.convert_array(name, value, shapes)
    return Aligned(aligned, aligner.record)


def has_labels(value: object) -> bool:
    """Return whether a value is a Series, a dict or a data frame, or a list with such a row."""
    if isinstance(value, list | tuple):
        return any(map(_is_labelled, value))
    return _is_labelled(value)


def has_dicts(value: object) -> bool:
    """Return whether a value is a dict, or a list with one."""
    rows = value if isinstance(value, list | tuple) else [value]
    return any(isinstance(row, Mapping) for row in rows)


def get_arm_labels(record: Record) -> Labels | None:
    """Return the recorded labels of the arms: names if there are any, else the plain numbering; None without labels."""
    recorded = [tuple(labels[ARM]) for labels in record.values() if ARM in labels]
    return next(filter(to_names, recorded), recorded[0] if recorded else None)


def is_graph_object(graph: Any) -> bool:
    """Return whether an object has the interface of a networkx graph."""
    return all(hasattr(graph, name) for name in ("nodes", "edges", "is_directed"))


class _Aligner:
    """Holds the order of each axis while `align` goes through the parameters."""

    def __init__(self, fixed: Mapping[str, Labels | None], record: Record) -> None:
        self.record = {name: dict(labels) for name, labels in record.items()}
        # By axis: the labels in the common order, and their owner for messages
        self._references = {axis: (labels, f"the {axis}s") for axis, labels in fixed.items() if labels}
        self._unlabelled = {axis for axis, labels in fixed.items() if not labels}
        self._orders: dict[tuple[str, str, Labels], list[int] | None] = {}  # so that all rows together warn once
        self._warned: set[str] = set()  # the parameters that need no further warning of an index

    def convert_array(self, name: str, value: Any, shapes: str) -> Any:
        """Return a vector or matrix as lists in the common order. A value of another shape is left to type checks."""
        by_ndim = {len(shape.split()): shape.split() for shape in shapes.split("|")}
        axes = by_ndim.get(_count_dimensions(value))
        if axes is None or (isinstance(value, Mapping) and len(axes) > 1 and axes[0] != ARM):
            return value

        if has_dicts(value):  # its keys are no leftover
            self._warned.add(name)
        recorded = self.record.pop(name, {})
        if ARM in recorded:  # the entry behind the arms has no label
            recorded[f"{ARM}+"] = (*recorded[ARM], "")
        labels = [tuple(recorded[axis]) if axis in recorded else None for axis in axes]
        converted = self._convert_axes(name, value, axes, labels, is_new=not recorded)
        _warn_of_undone_permutation(name, value, converted)
        return converted

    def _convert_axes(
        self, name: str, value: Any, axes: Sequence[str], defaults: Sequence[Labels | None], *, is_new: bool
    ) -> Any:
        """Order the first axis of a value, and then the others. ``defaults`` are the labels of plain lists, by axis."""
        default, *later_labels = defaults
        if is_data_frame(value) and later_labels:
            frame = index_by_names(value, name, _name_columns(axes))
            labels, later_labels[0] = self._read_frame_labels(frame, axes)
            entries = frame.to_numpy().tolist()
        else:
            labels, entries = _split_labels_off(value, default)

        entries = self._reorder(name, axes[0], labels, entries, is_new=is_new)
        if not later_labels or not isinstance(entries, list | tuple):
            return entries
        return [self._convert_axes(name, entry, axes[1:], later_labels, is_new=is_new) for entry in entries]

    def _read_frame_labels(self, frame: Any, axes: Sequence[str]) -> tuple[Labels | None, Labels]:
        """Return the labels of rows and columns. If both are one axis, and only one has its names, it lends them."""
        rows = tuple(map(to_label, frame.index))
        columns = tuple(map(to_label, frame.columns))
        if axes[0] != axes[1] or len(rows) != len(columns) or set(rows) == set(columns):
            return rows, columns

        reference = self._references.get(axes[0], ((), ""))[0]
        if to_names(rows) is None or set(columns) == set(reference):
            return columns, columns
        if to_names(columns) is None or set(rows).isdisjoint(columns):
            return rows, rows
        return rows, columns

    def convert_tree(self, name: str, tree: Any) -> Any:
        """Return a networkx graph, or pairs of names, as pairs of positions. Pairs of positions stay as they are."""
        recorded = self.record.pop(name, {}).get(ARM)
        pairs = _list_pairs(tree, name)
        if pairs is None:
            return tree

        if recorded is not None:
            labels = tuple(recorded)
            edges = [[labels[end] for end in pair] for pair in pairs]
        else:
            edges = [[to_label(end) for end in pair] for pair in pairs]
            nodes = map(to_label, tree.nodes) if is_graph_object(tree) else chain.from_iterable(edges)
            labels = sort_labels(dict.fromkeys(nodes))
            if not is_graph_object(tree) and self._are_positions(name, pairs, labels):
                return pairs

        ordered = self._reorder(name, ARM, labels, labels, is_new=False)
        position = {label: k for k, label in enumerate(ordered)}
        return [[position[end] for end in edge] for edge in edges]

    def _are_positions(self, name: str, pairs: Sequence[Sequence[Any]], nodes: Labels) -> bool:
        """Return whether listed edges join positions, and not names. Numbers are positions wherever they can be.

        Raises:
            BadParameter: The edges join names, which give the arms no order, and the arms have other names or none.
        """
        arms = self._references.get(ARM, ((), ""))[0]
        if not all(isinstance(end, Real) for pair in pairs for end in pair):
            if not are_whole(nodes) and set(nodes).isdisjoint(arms):
                raise BadParameter(
                    f"{name} has edges between names ({quote_labels(nodes)}) that the arms do not have: give the "
                    "means by these names"
                )
            return False

        if to_names(nodes) is not None:
            return set(nodes) != set(arms)
        if is_reordering(arms, nodes):
            warn_of_numbered_names(arms, name)
            self.record[name] = {ARM: arms}
        return True

    def _reorder(self, name: str, axis: str, labels: Labels | None, entries: Any, *, is_new: bool) -> Any:
        """Return the entries of one axis in the common order. ``is_new`` is false for labels from a record."""
        if labels is None or axis == "-":
            return entries
        if axis.endswith("+"):
            return [*self._reorder(name, axis[:-1], labels[:-1], entries[:-1], is_new=is_new), entries[-1]]
        if (name, axis, labels) not in self._orders:
            self._orders[name, axis, labels] = self._find_order(name, axis, labels, is_new)
        order = self._orders[name, axis, labels]
        return entries if order is None else [entries[k] for k in order]

    def _find_order(self, name: str, axis: str, labels: Labels, is_new: bool) -> list[int] | None:
        """Match labels with the order of their axis, and record the labels that the entries have afterwards."""
        is_first = axis in self._unlabelled and axis not in self._references
        if is_new and is_first and is_reordering(labels, make_number_labels(len(labels))):
            warn_at_caller(
                f"{name} has the index {', '.join(labels[:3])}, ..., but the {axis}s have none, so its rows are "
                "matched by position. To match them by index, sort them by the index."
            )

        reference, owner = self._references.setdefault(axis, (labels, name))
        other = "its first row" if owner == name else owner
        order = match_labels(labels, reference, name, other)
        is_reordered = order is not None and labels != reference
        if is_new and is_reordered and are_whole(labels) and name not in self._warned:
            self._warned.add(name)
            warn_of_leftover_index(name, other, "give both one order, as .reindex() does")

        if order is None and to_names(reference) is None:  # these are the first names of the axis
            self._references[axis] = (labels, name)
        is_renamed = order is not None or (to_names(labels) and to_names(reference))
        if names := to_distinct_labels(reference if is_renamed else labels):
            self.record.setdefault(name, {})[axis] = names
        return order


def _has_only_names(value: Any, shapes: str) -> bool:
    """Return whether a value cannot be read by position: a dict, a graph, edges between names, a frame with words."""
    if is_data_frame(value):
        return not hasattr(value, "to_numpy") or any(isinstance(cell, str) for cell in value.to_numpy()[:1].flat)
    if shapes == TREE:
        return is_graph_object(value) or any(isinstance(pair[0], str) for pair in _list_pairs(value, TREE) or ())
    return has_dicts(value)


def _is_labelled(value: object) -> bool:
    if isinstance(value, int | float | str | list):  # a short cut for long lists
        return False
    return isinstance(value, Mapping) or hasattr(value, "iloc") or is_data_frame(value)


def _warn_of_undone_permutation(name: str, rows: Any, converted: Any) -> None:
    """Warn if named rows such as ``[rates, rates[::-1]]``, which were meant to differ, have become equal."""
    if not isinstance(rows, list | tuple) or not all(hasattr(row, "iloc") and row.ndim == 1 for row in rows):
        return
    for k in range(1, len(rows)):
        is_undone = converted[k] == converted[k - 1] and rows[k].tolist() != rows[k - 1].tolist()
        if is_undone and not are_whole(map(to_label, rows[k].index)):  # whole numbers have had their warning
            warn_at_caller(
                f"{name}[{k}] is {name}[{k - 1}] in another order, and both are matched by name unless pinned to "
                "0.7.0, so they are equal. To confirm that, give both one order; to permute the values, drop the "
                "index with .to_numpy()."
            )
            return


def _split_labels_off(value: Any, default: Labels | None) -> tuple[Labels | None, Any]:
    """Return the labels and the entries of a Series or dict; for a list, the ``default`` labels if they fit."""
    if isinstance(value, Mapping):
        entries = {to_label(key): entry for key, entry in value.items()}
        if len(entries) < len(value):
            raise BadParameter("a dict has the same name twice, such as 1 and '1': give its keys one type")
        labels = sort_labels(entries)
        return labels, [entries[label] for label in labels]
    if hasattr(value, "iloc") and value.ndim == 1:
        return tuple(map(to_label, value.index)), value.to_numpy().tolist()
    if isinstance(value, np.ndarray):
        value = value.tolist()
    fits = isinstance(value, list | tuple) and default is not None and len(value) == len(default)
    return (default if fits else None), value


def _name_columns(axes: Sequence[str]) -> Columns:
    """Return what the columns of a table with these axes are."""
    if axes[1] == "feature" or axes[:2] == [ARM, "-"]:
        return "features"
    return "arms" if axes[0] != ARM and axes[1] == ARM else None


def _count_dimensions(value: Any) -> int:
    """Count the axes of a value by its first entries."""
    if is_data_frame(value):
        return 2
    if isinstance(value, Mapping):
        value = list(value.values())
    elif hasattr(value, "iloc"):
        value = value.to_numpy()
    if isinstance(value, list | tuple) or (isinstance(value, np.ndarray) and value.ndim):
        return 1 + (_count_dimensions(value[0]) if len(value) else 0)
    return 0


def _list_pairs(tree: Any, name: str) -> Sequence[Sequence[Any]] | None:
    """Return the ends of each edge of a graph, a frame or a list; None for anything else, such as True."""
    if is_graph_object(tree):
        if to_distinct_labels(tree.nodes) is None:
            raise BadParameter(f"two nodes of {name} have the same name, such as 1 and '1': give them one type")
        return list(tree.edges())
    rows = tree.to_numpy() if is_data_frame(tree) and hasattr(tree, "to_numpy") else tree
    if isinstance(rows, np.ndarray):
        rows = rows.tolist()
    elif isinstance(rows, Mapping):  # the edges of a networkx graph
        rows = list(rows)
    if isinstance(rows, list | tuple) and all(isinstance(row, list | tuple) and len(row) == 2 for row in rows):
        return rows or None
    return None
