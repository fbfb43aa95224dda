"""Memory check: reject a table that would not fit, before the system kills the process."""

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
            f"reading it needs about {needed / 1e9:.1f} GB of memory, but {available / 1e9:.1f} GB are available: use "
            "fewer rows, or only the columns that you need"
        )


def out_of_memory() -> str:
    """What to say where memory ran out all the same."""
    return (
        f"ran out of memory, of which this process may use {memory() / 1e9:.1f} GB: use fewer rows, or only the "
        "columns that you need"
    )
