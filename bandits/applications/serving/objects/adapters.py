"""Access to the object that an agent's adapter holds, for a plain class. Other agents are left as they are."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

import numpy as np

from ....numerics.global_generators import GeneratorSwitch, GlobalGenerators
from ....simulation.delays.round_state import find_user_agent
from ....simulation.plain.agent import PlainAgent


def find_adapter(agent: object) -> PlainAgent | None:
    """Return the adapter of a plain class, also inside a wrapper; None for any other agent."""
    adapter = find_user_agent(agent)
    return adapter if isinstance(adapter, PlainAgent) else None


def get_global_generators(adapter: PlainAgent) -> list[GlobalGenerators]:
    """Return the object's own global generators in a list, which is empty if the class needs none."""
    return [*adapter._switch._generators]


def set_global_generators(adapter: PlainAgent, generators: list[GlobalGenerators]) -> None:
    """Let the object draw from other global generators."""
    adapter._switch = GeneratorSwitch(generators)


def forget_choice(adapter: PlainAgent) -> None:
    """Ask the object again, even if the latest round is repeated."""
    adapter._asked = 0


def set_objects_aside(agent: object) -> AbstractContextManager[None]:
    """Hide the object inside a ``with`` block, so that the agent's state is only that of the package."""
    return _replace_attributes(find_adapter(agent), _policies=[], _switch=GeneratorSwitch([]))


def lend_objects(agent: object, borrower: object) -> AbstractContextManager[None]:
    """Let another agent of the same class ask this agent's object inside a ``with`` block."""
    adapter = find_adapter(agent)
    lent = {} if adapter is None else {"_policies": adapter._policies, "_switch": adapter._switch}
    return _replace_attributes(find_adapter(borrower), **lent)


def pause_objects(agent: object) -> AbstractContextManager[None]:
    """Let the agent begin a round inside a ``with`` block without asking its object."""
    adapter = find_adapter(agent)
    paused = {} if adapter is None else {"_is_playing": np.zeros_like(adapter._is_playing)}
    return _replace_attributes(adapter, **paused)


@contextmanager
def _replace_attributes(adapter: PlainAgent | None, **values: Any) -> Iterator[None]:
    attributes = {} if adapter is None else vars(adapter)
    former = {name: attributes.get(name) for name in values}
    attributes.update(values)
    try:
        yield
    finally:
        attributes.update(former)
