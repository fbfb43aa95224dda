"""The lists of neural methods that releases up to 0.8.0 had, as views of the registry."""

from __future__ import annotations

from collections.abc import Callable, Iterator, MutableMapping
from functools import partial
from typing import Any

from .. import registry
from ..neural.methods.diffusion import restorers
from ..neural.methods.diffusion.noise_search.rewards import register_reward
from ..neural.methods.peft.retrainers import ADAPTER, LAST_LAYER, list_built_in
from ..neural.methods.unlearning import methods as unlearners


class _UserFunctions(MutableMapping[str, Any]):
    def __init__(self, kind: registry.MethodKind, register: Callable[[Any], Any]) -> None:
        self._kind: registry.MethodKind = kind
        self._register = register

    def _read(self) -> dict[str, Any]:
        return {entry.name: entry.target.function for entry in registry.entries(self._kind) if not entry.built_in}

    def __getitem__(self, name: str) -> Any:
        return self._read()[name]

    def __setitem__(self, name: str, function: Any) -> None:
        named: Any = partial(function)
        named.__name__ = name
        self._register(named)

    def __delitem__(self, name: str) -> None:
        del registry._entries[self._kind][name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._read())

    def __len__(self) -> int:
        return len(self._read())


def _describe_unlearner(unlearner: Any) -> tuple[str, tuple[str, ...]]:
    return "" if unlearner.control else unlearner.function.address.partition(":")[2], unlearner.options


OWN = _UserFunctions("restorer", restorers.register_restorer)
OWN_OPERATORS = _UserFunctions("operator", restorers.register_operator)
OWN_REWARDS = _UserFunctions("reward", register_reward)
TAKES = {name: restorer.options for name, restorer in restorers.BUILT_IN.items()}
PIXEL = ("dps", "mcg", "ddrm")
CLASSICAL = ("zero_fill", "tikhonov")
OPERATORS = ("random", "box", "pool", "gaussian_blur", "motion_blur")
METHODS = {name: _describe_unlearner(unlearner) for name, unlearner in unlearners.BUILT_IN.items()}
_RETRAINED_PARTS = {
    "lora_ml": ADAPTER,
    "standard_retraining": (),
    "last_layer_ml": LAST_LAYER,
    "last_layer_first": LAST_LAYER,
}
TEXT_METHODS = {name: (_RETRAINED_PARTS.get(name), method.fine_tuned) for name, method in list_built_in("text").items()}
