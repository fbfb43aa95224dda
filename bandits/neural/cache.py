"""Least-recently-used (LRU) cache of models, so that each is loaded once per process."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterable
from typing import Any, TypeVar

import torch
from torch import Tensor, nn

from .randomness import randomness_kept

__all__ = ["ModelCache", "forget_models", "holds_models", "models_on", "size_of"]

T = TypeVar("T")

_caches: dict[str, ModelCache] = {}  # by type of device


class ModelCache:
    """Models of this process, by key.

    Args:
        limit: Bytes that models may hold together, where tensors that they share count once; a model that is larger on
            its own is kept until the next is loaded.
    """

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self._models: OrderedDict[Hashable, Any] = OrderedDict()

    def get(self, key: Hashable, load: Callable[[], T], device: torch.device) -> T:
        """Return the model of that key on the device, loaded if need be, for use without training.

        Initial weights that ``load`` draws without a generator of its own are the same in every process. Whatever has
        ``to``, ``eval`` and ``requires_grad_``, as a `torch.nn.Module` has, is moved, set to evaluation and frozen.
        """
        full_key = (key, str(device))
        if full_key not in self._models:
            with randomness_kept(device, seed=0):
                self._models[full_key] = _ready(load(), device)
            while len(self._models) > 1 and self.held > self.limit:
                self._models.popitem(last=False)
        self._models.move_to_end(full_key)
        model: T = self._models[full_key]
        return model

    def __len__(self) -> int:
        """Number of models."""
        return len(self._models)

    @property
    def held(self) -> int:
        """Bytes held."""
        return size_of(list(self._models.values()))

    def clear(self) -> None:
        """Forget all models."""
        self._models.clear()


def models_on(device: torch.device, share: float) -> ModelCache:
    """The cache of this process for a device: half of its share of the GPU's memory, or 2 GiB on the CPU."""
    if device.type not in _caches:
        limit = 2 * 2**30
        if device.type == "cuda":
            limit = int(torch.cuda.get_device_properties(device).total_memory * min(share or 1.0, 1.0) / 2)
        _caches[device.type] = ModelCache(limit)
    return _caches[device.type]


def holds_models() -> bool:
    """Whether `forget_models` would free any memory."""
    return any(map(len, _caches.values()))


def forget_models() -> None:
    """Drop all models of this process."""
    while _caches:
        _caches.popitem()[1].clear()  # batches that are done still hold the cache


def size_of(model: Any, _seen: set[int] | None = None) -> int:
    """Bytes of the tensors of a module, or of those that an object holds in its attributes; each counts once."""
    seen = set[int]() if _seen is None else _seen
    if id(model) in seen:
        return 0
    seen.add(id(model))
    if isinstance(model, Tensor):
        return 0 if model.is_meta else model.numel() * model.element_size()
    parts: Iterable[Any] = ()
    if isinstance(model, nn.Module):
        parts = (*model.parameters(), *model.buffers())
    elif isinstance(model, list | tuple):
        parts = model
    elif isinstance(model, dict):
        parts = model.values()
    elif hasattr(model, "__dict__") and not isinstance(model, type):
        parts = vars(model).values()
    return sum(size_of(part, seen) for part in parts)


def _ready(model: Any, device: torch.device) -> Any:
    if hasattr(model, "to"):
        model = model.to(device)
    if callable(getattr(model, "eval", None)):
        model.eval()
    if callable(getattr(model, "requires_grad_", None)) and not isinstance(model, Tensor):
        model.requires_grad_(False)
    return model
