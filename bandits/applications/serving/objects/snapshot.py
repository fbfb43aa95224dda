"""Snapshots of objects with all that they hold. A restored object has the same values, and the same aliases."""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np
from numpy.lib.array_utils import byte_bounds

from .kinds import HASHED_KINDS, Parts, create, fill, is_tensor, take_apart, write_attributes

EXTERNAL = "external"  # the kind of a node whose data are the value itself

_NUMBER_TYPES = frozenset({type(None), bool, int, float})


class Reference(int):
    """The position of a node in a snapshot. All other parts of a node are immutable values."""


class Snapshot(NamedTuple):
    """The state of some values at one moment.

    Attributes:
        nodes: The parts of each value. The values themselves come first.
        paths: For each node, the attributes and keys that lead to its value, such as "arms/0/mean".
        texts: All texts and bytes, by their paths.
        overlap: The paths of two arrays or tensors whose shared memory a restored object would lack; else None.
    """

    nodes: Sequence[Parts]
    paths: Sequence[str] = ()
    texts: Mapping[str, str | bytes] = {}
    overlap: tuple[str, str] | None = None

    def list_externals(self) -> dict[int, Any]:
        """Return the values to which the snapshot only refers, by their positions."""
        return {position: node.data for position, node in enumerate(self.nodes) if node.kind == EXTERNAL}


def take_snapshot(roots: Mapping[str, Any]) -> Snapshot:
    """Return the snapshot of distinct, mutable values, which are given by their paths. One path may be empty."""
    values = [*roots.values()]  # this list also keeps the values alive, so that their ids stay distinct
    paths = [*roots]
    references = {id(value): Reference(position) for position, value in enumerate(values)}
    texts: dict[str, str | bytes] = {}

    def refer(value: Any, parent: str, name: object) -> Any:
        if type(value) in _NUMBER_TYPES:
            return value
        path = f"{parent}/{name}" if parent else str(name)
        if _collect_immutable(value, path, texts):
            return value
        if id(value) not in references:
            references[id(value)] = Reference(len(values))
            values.append(value)
            paths.append(path)
        return references[id(value)]

    nodes = []
    for value, path in zip(values, paths, strict=True):  # breadth first, so both lists grow
        parts = take_apart(value) or Parts(EXTERNAL, value)
        attributes = {name: refer(part, path, name) for name, part in parts.attributes.items()}
        arguments = {name: refer(part, path, name) for name, part in parts.arguments.items()}
        items = [refer(part, path, name) for name, part in zip(_name_items(parts), parts.items, strict=True)]
        nodes.append(Parts(parts.kind, parts.data, arguments, items, attributes))
    return Snapshot(nodes, paths, texts, _find_overlap(nodes, values, paths))


def restore_snapshot(snapshot: Snapshot, objects: Sequence[Any], kept: Mapping[int, Any] = {}) -> list[Any]:
    """Make the values of a snapshot again, and return them by their positions.

    Args:
        snapshot: The snapshot, which can be restored any number of times.
        objects: Existing objects that become the first values. They lose their present state.
        kept: Values that are used as they are, by their positions.
    """
    nodes = snapshot.nodes
    kept = {**snapshot.list_externals(), **kept}
    made = dict(enumerate(objects)) | kept

    def resolve(part: Any) -> Any:
        if type(part) is not Reference:
            return part
        if part not in made:
            node = nodes[part]
            made[part] = create(node.kind, node.data, {name: resolve(each) for name, each in node.arguments.items()})
        return made[part]

    values = [resolve(Reference(position)) for position in reversed(range(len(nodes)))][::-1]
    unfilled = [(values[position], node) for position, node in enumerate(nodes) if position not in kept]
    for position, (value, node) in enumerate(unfilled):
        if node.attributes or position < len(objects):
            write_attributes(value, {name: resolve(part) for name, part in node.attributes.items()})
    for value, node in sorted(unfilled, key=lambda pair: pair[1].kind in HASHED_KINDS):
        fill(value, node.kind, node.data, [values[part] if type(part) is Reference else part for part in node.items])
    return values


def _collect_immutable(value: Any, path: str, texts: dict[str, str | bytes]) -> bool:
    """Return whether a value is a number, a text, or a tuple of such values. Add its texts to ``texts``."""
    cls = type(value)
    if cls is str or cls is bytes:
        while texts.setdefault(path, value) != value:  # keys such as 1 and "1" have one path
            path += "'"
        return True
    if cls is tuple:
        return all(
            type(part) in _NUMBER_TYPES or _collect_immutable(part, f"{path}/{position}", texts)
            for position, part in enumerate(value)
        )
    return cls in _NUMBER_TYPES or (isinstance(value, np.generic) and not isinstance(value, np.void))


def _name_items(parts: Parts) -> Sequence[object]:
    """Return the name of each item in a path: its position, or for a value of a dict its key."""
    if parts.kind not in HASHED_KINDS or parts.kind == "set":
        return range(len(parts.items))
    keys = (key if isinstance(key, str | int) else position for position, key in enumerate(parts.items[::2]))
    return [name for position, key in enumerate(keys) for name in (f"({position})", key)]


def _find_overlap(nodes: Sequence[Parts], values: Sequence[Any], paths: Sequence[str]) -> tuple[str, str] | None:
    """Return the paths of two values that share memory, though each has a copy of its own in the snapshot."""
    spans = []
    for node, value, path in zip(nodes, values, paths, strict=True):
        if node.kind in ("array", "object array", "tensor"):
            array = value.detach().numpy() if is_tensor(value) else value
            if array.size:
                spans.append((*byte_bounds(array), path))
    spans.sort()
    return next(((first[2], second[2]) for first, second in pairwise(spans) if second[0] < first[1]), None)
