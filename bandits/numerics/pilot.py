"""Pilot plays: narrow batches that warm up and time a cell, with the kernels of its full batch.

Some computations have one kernel for few lanes and one for many, which give the same bits. A pilot that chose by its
own size would compile a kernel that the run never calls.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_full_size = ContextVar("full_size", default=0)


@contextmanager
def use_kernels_for(size: int) -> Iterator[None]:
    """Let the batches inside the block choose their kernels as a batch of this size does."""
    token = _full_size.set(size)
    try:
        yield
    finally:
        _full_size.reset(token)


def get_nominal_size(size: int) -> int:
    """Return the number of lanes by which a batch of this size chooses between kernels with the same bits."""
    return max(size, _full_size.get())
