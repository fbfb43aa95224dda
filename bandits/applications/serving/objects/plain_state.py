"""The state of a served plain class: its object, its global generators, and the attributes of its pending choices."""

import io
import random
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ....errors import PolicyFileError, in_one_line
from ....numerics.global_generators import GlobalGenerators
from ....plugins.sources import is_installed
from ....simulation.plain.agent import PlainAgent
from .adapters import find_adapter, forget_choice, get_global_generators, set_global_generators
from .catalogue import Catalogue
from .encoding import decode_snapshot, encode_snapshot, name_externals
from .generators import GENERATOR_TYPES, make_independent, read_generator
from .kinds import Parts
from .outside_state import OutsideState
from .snapshot import EXTERNAL, Snapshot, restore_snapshot, take_snapshot

_GENERATORS = 1  # the positions of two roots in a snapshot, after the object
_CHOICES = 2


class PlainState:
    """Saves, loads and copies the state of a plain class. Each method takes a new agent of that class, ``new``.

    Args:
        label: The agent's label, for messages.
        agent: The served agent, before its first round.
    """

    def __init__(self, label: str, agent: object) -> None:
        self._label = label
        self._adapter = _get_adapter(agent)
        code = self._adapter.binding.make, type(_get_object(self._adapter))
        self._outside = OutsideState(Catalogue(Snapshot([Parts(EXTERNAL, each) for each in code], ["make", "class"])))

    def export(self, new: object, choices: dict[int, Any]) -> tuple[dict[str, Any], NDArray[np.uint8]]:
        """Return the state as JSON data, and the bytes of its arrays.

        Raises:
            PolicyFileError: A part of the state cannot be restored in a new agent.
        """
        adapter = _get_adapter(new)
        initial = _take_snapshot(adapter, {})
        pool = io.BytesIO()
        with self._explain_refusals():
            nodes = encode_snapshot(_take_snapshot(self._adapter, choices), Catalogue(initial), pool)
            saved = {"constructed": _list_constructed_attributes(initial), "nodes": nodes}
            data = np.frombuffer(pool.getvalue(), dtype=np.uint8)
            restore_objects(new, saved, data)  # a file that cannot be loaded must not replace one that can
        return saved, data

    @contextmanager
    def rehearse(self, new: object, seeds: np.random.Generator) -> Iterator[Rehearsal]:
        """Yield the means to let a new agent choose in place of the served agent, with other random numbers."""
        adapter = _get_adapter(new)
        with self._explain_refusals():
            yield Rehearsal(_take_snapshot(self._adapter, {}), adapter, seeds)

    @contextmanager
    def _explain_refusals(self) -> Iterator[None]:
        try:
            yield
            self._outside.check()
        except PolicyFileError as error:
            raise PolicyFileError(f"agent {self._label} cannot be saved or copied: {error}") from error


class Rehearsal:
    """Repeats a choice from one state, which a choice may change. Only the generators run on, from new seeds.

    Args:
        snapshot: The state.
        adapter: The adapter of a new agent, whose object is to choose.
        seeds: The source of the new seeds.
    """

    def __init__(self, snapshot: Snapshot, adapter: PlainAgent, seeds: np.random.Generator) -> None:
        self._adapter = adapter
        catalogue = Catalogue(_take_snapshot(adapter, {}))
        self._kept = {
            position: catalogue.values[name] for position, name in name_externals(snapshot, catalogue).items()
        }
        self._uses_entropy = any(isinstance(value, random.SystemRandom) for value in self._kept.values())

        positions = [position for position, node in enumerate(snapshot.nodes) if node.kind == "generator"]
        self._kept |= {position: make_independent(snapshot.nodes[position].data, seeds) for position in positions}
        global_generators = GlobalGenerators(int(seeds.integers(2**63)))
        set_global_generators(adapter, [global_generators])
        self._generators = [global_generators, *(self._kept[position] for position in positions)]

        nodes = [node._replace(data=(0, 0.0)) if node.kind == "RandomState" else node for node in snapshot.nodes]
        self._snapshot = snapshot._replace(nodes=nodes)  # without the spare normal number of a `RandomState`

    def rewind(self) -> None:
        """Put the object back into the state, ready to choose."""
        restore_snapshot(self._snapshot, [_get_object(self._adapter)], self._kept)
        forget_choice(self._adapter)

    def read_positions(self) -> list[object]:
        """Return a value that changes whenever the object draws a random number."""
        if self._uses_entropy:
            return [object()]
        return [
            each.position() if isinstance(each, GlobalGenerators) else read_generator(each) for each in self._generators
        ]


def holds_generator(agent: object) -> bool:
    """Return whether the object of a plain class can reach a generator, also through a method or an inner function."""
    adapter = find_adapter(agent)
    nodes = () if adapter is None else _take_snapshot(adapter, {}).nodes
    return any(node.kind == "generator" or isinstance(node.data, GENERATOR_TYPES) for node in nodes)


def restore_objects(new: object, saved: Mapping[str, Any], data: NDArray[np.uint8]) -> dict[int, Any]:
    """Put a result of `PlainState.export` into a new agent, and return the attributes of the pending choices.

    Raises:
        PolicyFileError: The class has changed, or the state does not fit it.
    """
    adapter = find_adapter(new)
    if adapter is None:
        raise PolicyFileError("it was a plain class, and is none now. Load it with the class as it was")
    initial = _take_snapshot(adapter, {})
    if changed := {*saved["constructed"]} ^ {*_list_constructed_attributes(initial)}:
        raise PolicyFileError(f"it has a different '{min(changed)}'. Load it with the class as it was")

    try:
        snapshot = decode_snapshot(saved["nodes"], data, initial, Catalogue(initial))
        values = restore_snapshot(snapshot, [_get_object(adapter)])
    except (LookupError, TypeError, ValueError, AttributeError, RecursionError) as error:
        raise PolicyFileError(
            f"its state cannot be restored in a new agent ({in_one_line(error)}). Keep it in numbers, arrays and "
            "containers"
        ) from error
    set_global_generators(adapter, values[_GENERATORS])
    choices: dict[int, Any] = values[_CHOICES]
    return choices


def _get_adapter(agent: object) -> PlainAgent:
    adapter = find_adapter(agent)
    assert adapter is not None
    return adapter


def _get_object(adapter: PlainAgent) -> Any:
    return adapter.objects_of(0)[0]


def _take_snapshot(adapter: PlainAgent, choices: dict[int, Any]) -> Snapshot:
    return take_snapshot(
        {"": _get_object(adapter), "(global generators)": get_global_generators(adapter), "(pending choices)": choices}
    )


def _list_constructed_attributes(initial: Snapshot) -> list[str]:
    """Return the attributes that the constructor gives the object and its helpers, apart from those of libraries."""
    names: set[str] = set()
    for position, node in enumerate(initial.nodes):
        if "__class__" in node.arguments:
            cls = initial.nodes[node.arguments["__class__"]].data
            if position == 0:
                names |= node.attributes.keys()
            elif not is_installed(cls.__module__):
                names |= {f"{cls.__name__}.{name}" for name in node.attributes}
    return sorted(names)
