"""The list of a batch's adapters of plain classes, however deep they lie in layers and wrappers."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

_adapters: ContextVar[list[Any] | None] = ContextVar("adapters", default=None)


@contextmanager
def collect_adapters() -> Iterator[list[Any]]:
    """Collect the adapters of plain classes that this thread constructs inside a ``with`` block."""
    adapters: list[Any] = []
    token = _adapters.set(adapters)
    try:
        yield adapters
    finally:
        _adapters.reset(token)


def announce_adapter(adapter: object) -> None:
    """Add a newly constructed adapter to the list of `collect_adapters`, if there is one."""
    if (adapters := _adapters.get()) is not None:
        adapters.append(adapter)
