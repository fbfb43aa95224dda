"""Whether a table fits into the memory: if not, it is refused at once, before the system kills the process."""

from __future__ import annotations

from ...numerics.memory import memory

__all__ = ["MOST_TIMES", "check_size"]

MOST_TIMES = 6  # memory that text takes while it is read, in sizes of the unpacked file


def check_size(size: int) -> None:
    """Refuse a file of so many bytes, unpacked, that would not fit.

    Raises:
        ValueError: It says how much memory is needed, and how much there is.
    """
    needed, available = MOST_TIMES * size, memory()
    if needed > available:
        raise ValueError(
            f"reading it takes some {needed / 1e9:.1f} GB of memory, and there are {available / 1e9:.1f} GB: take a "
            "part of its rows, or only the columns that you need"
        )
