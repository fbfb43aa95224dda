"""Memory check: reject a table that would not fit, before the system kills the process."""

from __future__ import annotations

from ...numerics.memory import memory

# Measured by benchmarks/speed/table_memory.py
MOST_TIMES = 6  # memory that a usual table takes while it is read, in sizes of the unpacked file
PER_CELL = 36  # bytes, which count where cells are short
LOG_TIMES = 3  # a log of another program takes so many times as much as a table of its size


def check_size(size: int, cells: int = 0) -> None:
    """Refuse a file of so many bytes, unpacked, and so many cells, that would not fit.

    Raises:
        ValueError: It says how much memory is needed, and how much there is.
    """
    needed = max(MOST_TIMES * size, PER_CELL * cells)
    available = memory()
    if needed > available:
        raise ValueError(
            f"reading it needs about {needed / 1e9:.1f} GB of memory, but {available / 1e9:.1f} GB are available: use "
            "fewer rows, or only the columns that you need"
        )


def out_of_memory() -> str:
    """Return the message for a `MemoryError` that the check did not foresee."""
    return (
        f"ran out of memory, of which this process may use {memory() / 1e9:.1f} GB: use fewer rows, or only the "
        "columns that you need"
    )
