"""Lists that kernels can loop over, for `capture.launch_each`. This module is imported with numba, not before.

A kernel is compiled anew for each length of a tuple, but only once for a typed list. numba's own constructor of such a
list is compiled in every process; the kernels here are kept on disk.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from numba.typed import List

from .addresses import run_at
from .kernels import kernel


@kernel
def _start_list(item: Any) -> Any:
    items = List()
    items.append(item)
    return items


@kernel
def _append(items: Any, item: Any) -> None:
    items.append(item)


def typed_list(items: Sequence[Any]) -> Any:
    """Return a list for kernels of one or more items, which must be of one type. Arrays in them are not copied."""
    typed = _start_list(items[0])
    for item in items[1:]:
        _append(typed, item)
    return typed


@kernel
def run_for_each(address: int, items: Any, shared: tuple[Any, ...]) -> None:
    """Call the kernel at an address with each item of a `typed_list`, its position, and the shared arguments."""
    for position in range(len(items)):
        run_at(address, (items[position], position, *shared))
