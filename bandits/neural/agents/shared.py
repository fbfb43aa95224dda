"""Isolation of a shared module from the networks that are built around it.

PEFT and others put their adapters *into* the module that they get. The next replication would then find those of the
last one, and so would the next run, for the module is cached.
"""

from __future__ import annotations

from collections.abc import Callable
from copy import copy, deepcopy
from typing import Any

from torch import nn

_CONTAINERS = (dict, list, set)  # a module keeps its parts, weights and hooks in such


def build_around(shared: nn.Module, build: Callable[[], nn.Module]) -> nn.Module:
    """Return ``build()``, and leave the shared module as it was.

    If ``build`` changes it, the network gets a copy with these changes, in which only the frozen tensors are shared.
    """
    records = [_Record(module) for module in shared.modules()]
    frozen = [weight for weight in shared.parameters() if not weight.requires_grad]
    kept: list[Any] = [*shared.buffers(), *(weight for weight in shared.parameters() if weight.requires_grad)]
    try:
        network = build()
        still_frozen = [weight for weight in frozen if not weight.requires_grad]
        if len(still_frozen) == len(frozen) and not any(record.has_changed() for record in records):
            return network
        kept += still_frozen
        for record in records:
            kept += record.list_helpers()
        return deepcopy(network, {id(part): part for part in kept})
    finally:
        for record in records:
            record.restore()
        for weight in frozen:
            weight.requires_grad_(False)


class _Record:
    """The class and the attributes of one module, without copies of its tensors or its submodules."""

    def __init__(self, module: nn.Module) -> None:
        self._module = module
        self._class = type(module)
        self._attributes = dict(vars(module))
        self._contents = {name: copy(value) for name, value in vars(module).items() if isinstance(value, _CONTAINERS)}

    def has_changed(self) -> bool:
        """Whether an attribute, or an entry of one, is another object now."""
        if type(self._module) is not self._class or _identify(vars(self._module)) != _identify(self._attributes):
            return True
        return any(_identify(self._attributes[name]) != _identify(before) for name, before in self._contents.items())

    def list_helpers(self) -> list[Any]:
        """Return attributes such as a tokeniser, which a copy of the module need not copy."""
        return [value for value in self._attributes.values() if not (isinstance(value, _CONTAINERS) or callable(value))]

    def restore(self) -> None:
        """Undo all changes."""
        self._module.__class__ = self._class
        vars(self._module).clear()
        vars(self._module).update(self._attributes)
        for name, before in self._contents.items():
            container = self._attributes[name]
            container.clear()
            if isinstance(container, list):
                container.extend(before)
            else:
                container.update(before)


def _identify(container: Any) -> object:
    """Return what compares equal for two containers if they hold the same objects."""
    if isinstance(container, dict):
        return {key: id(value) for key, value in container.items()}
    if isinstance(container, list):
        return [id(value) for value in container]
    return container
