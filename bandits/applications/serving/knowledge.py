"""Agent state: extract it from one agent, and restore it in another that was constructed alike.

It is a dictionary from paths in the agent, such as "models/theta", to what lies there. Arrays, numbers and texts can
be moved. Anything else, such as a generator of random numbers, must be as it is in a new agent. The engine's own random
numbers need not be moved: they are a function of seed, replication and round.

Agents of the package keep what they know in attributes without a leading underscore. These names are a promise, because
saved policies use them. All else is scratch, or can be computed again. A user's code may keep state anywhere:
`ownership` tells the two apart.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from enum import Enum
from typing import Any

import numpy as np

from ...numerics.streams import Stream, Streams
from ...protocol import Agent
from ...registry import lookup
from ...simulation.classes import former_versions
from ...simulation.library_values import is_table
from ...simulation.releases import find_parent, find_version
from ...simulation.specs import Spec
from ...simulation.state import Leaf, leaves
from .ownership import Owner, Ownership, join_path

FORMER_NAMES: dict[str, str] = {}  # of attributes that were renamed, by the new name
FORMER_DEFAULTS: dict[str, dict[str, Any]] = {"glr_kl_ucb": {"budget": "code"}}  # of version 0.1.0, which saved none
FORMER_VERSIONS = {"glr_kl_ucb": 2}  # in files up to 0.3.0, which did not save it; all other agents had version 1


def saved_agent(facts: Mapping[str, Any]) -> Spec:
    """The agent of a policy's file, with the defaults and, if its class still plays it, the version of that time.

    A user's subclass gets the version of its parent that the file's release had.
    """
    name = facts["agent"]["name"]
    declared = {"defaults": FORMER_DEFAULTS.get(name), **facts["agent"]}
    version = facts.get("agent_version", FORMER_VERSIONS.get(name, 1))
    entry = lookup("agent", name)
    if version in former_versions(entry.target):
        declared["version"] = version

    if found := find_parent(entry):
        parent, inherited = found
        if find_version(parent, facts["version"]) < inherited:
            declared.setdefault("release", facts["version"])
    return Spec.from_json("agent", declared)


def take(agent: Agent, *, public: bool = False) -> dict[str, Any]:
    """Return an agent's state, with ``public`` only what a policy saves. Arrays are its own, not copies."""
    known = {path: leaf.value for path, leaf in _leaves(agent).items()}
    if not public:
        return known
    ownership = Ownership(agent)
    return {path: value for path, value in known.items() if ownership.find_owner(path) is not Owner.SCRATCH}


def renamed(saved: Mapping[str, Any], there: Iterable[str]) -> dict[str, Any]:
    """Return the saved state under today's paths, which may have had other names when it was written.

    Version 0.1.0 saved everything, and some names that are public today had an underscore.
    """
    known = {f"/{name}".replace("/_", "/")[1:]: value for name, value in saved.items()}
    known |= saved
    former = {path: "/".join(FORMER_NAMES.get(name, name) for name in path.split("/")) for path in there}
    return {path: known[name] for path, old in former.items() for name in (old, path) if name in known}


def put(known: Mapping[str, Any], agent: Agent) -> None:
    """Restore a state in an agent, as far as it has these paths.

    Paths are looked for among those that `take` finds, and never by a name that a file gives: that could lead out of
    the agent.
    """
    by_path = _leaves(agent)
    holders = {"": agent} | {path.rpartition("/")[0]: leaf.holder for path, leaf in by_path.items()}
    for path, value in known.items():
        leaf = by_path.get(path)
        if leaf is None:
            within, _, name = path.rpartition("/")
            leaf = _free_leaf(holders.get(within), name)
        if leaf is None or not _can_move(value) or not _can_move(leaf.value):
            continue
        is_set = path in by_path or leaf.name in getattr(leaf.holder, "__dict__", ())  # a function is no leaf
        if is_set and _same(leaf.value, value):
            continue
        if isinstance(leaf.value, np.ndarray) and isinstance(value, np.ndarray) and _kind(leaf.value) == _kind(value):
            leaf.value[...] = value  # where it lies: it may be a part of another array
            continue
        value = value.copy() if isinstance(value, np.ndarray) else value
        if isinstance(leaf.holder, dict | list):
            leaf.holder[leaf.name] = value
        else:
            with suppress(AttributeError):  # a tuple, or another object that cannot change
                setattr(leaf.holder, leaf.name, value)


def wipe(agent: Agent, twin: Agent) -> None:
    """Write zeros where a new agent has found leftovers in memory, so that they get into no file.

    Scratch arrays begin with them. Nothing else can differ between two new agents.
    """
    others = take(twin)
    for path, value in take(agent).items():
        other = others.get(path)
        if isinstance(value, np.ndarray) and isinstance(other, np.ndarray) and _kind(value) == _kind(other):
            leftovers = _bits(value) != _bits(other)
            if leftovers.any():
                value[leftovers] = 0


def list_changes(known: Mapping[str, Any], initial: Mapping[str, Any]) -> list[str]:
    """Return the paths of the arrays, numbers and texts that differ from those of a new agent."""
    return [path for path, value in known.items() if _can_move(value) and not _same(value, initial.get(path))]


def difference(known: Mapping[str, Any], other: Mapping[str, Any]) -> str | None:
    """The first path where two agents differ in a single bit; None if there is none."""
    paths = (*known, *(other.keys() - known.keys()))
    return next((p for p in paths if p not in known or p not in other or not _same(known[p], other[p])), None)


def is_array(value: Any) -> bool:
    """Whether a value can be an array of a file."""
    return isinstance(value, np.ndarray | np.generic) and not value.dtype.hasobject


def is_plain(value: Any) -> bool:
    """Whether a value can be written as text, and read back as it was."""
    return isinstance(value, int | float | str | None) and not isinstance(value, np.generic)


def _leaves(agent: Agent) -> dict[str, Leaf]:
    of_agent = (leaf for leaf in leaves(agent) if not isinstance(leaf.value, Stream | Streams))
    return {join_path(leaf.path): leaf for leaf in of_agent}


def _free_leaf(holder: Any, name: str) -> Leaf | None:
    """The leaf for an attribute that an agent gets only as it plays; None if that cannot be one."""
    default = getattr(type(holder), name, None)
    if holder is None or isinstance(holder, dict | list | tuple) or name.startswith("__") or not is_plain(default):
        return None
    return Leaf(holder, name, default, (name,))


def _can_move(value: Any) -> bool:
    return is_array(value) or is_plain(value)


def _same(a: Any, b: Any) -> bool:
    if isinstance(a, np.ndarray) and isinstance(b, np.ndarray):
        if _kind(a) == _kind(b) and a.dtype == np.float64:  # fast in any memory order
            return np.array_equal(_bits(a), _bits(b))
        if a.dtype.hasobject:
            return _kind(a) == _kind(b) and all(map(_same, a.flat, b.flat))
        return _kind(a) == _kind(b) and a.tobytes() == b.tobytes()
    if is_table(a):
        return bool(a.equals(b))
    a, b = (value.value if isinstance(value, Enum) else value for value in (a, b))  # a file has only the value
    return type(a) is type(b) and bool(a == b or (a != a and b != b))


def _kind(array: np.ndarray[Any, Any]) -> tuple[Any, ...]:
    return array.dtype, array.shape


def _bits(array: np.ndarray[Any, Any]) -> np.ndarray[Any, Any]:
    """View floats as unsigned integers, so that NaN equals NaN."""
    return array.view(f"u{array.itemsize}") if array.dtype.kind == "f" else array
