"""Whether a table fits into the memory: if not, it is refused at once, before the system kills the process."""

from __future__ import annotations

import os
import sys
from pathlib import Path

__all__ = ["MOST_TIMES", "check_size", "memory"]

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


def memory() -> float:
    """Bytes that this process may use: those of the machine, or of its container if that has fewer."""
    limits = [float("inf")]
    if sys.platform != "win32":
        import resource

        limits.append(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE"))
        limits += [most for most in resource.getrlimit(resource.RLIMIT_AS)[:1] if most != resource.RLIM_INFINITY]
    for name in ("memory.max", "memory/memory.limit_in_bytes"):  # of containers, version 2 and 1
        try:
            limits.append(float(Path("/sys/fs/cgroup", name).read_text().replace("max", "inf")))
        except (OSError, ValueError):
            continue
    return min(limits)
