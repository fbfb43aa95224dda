"""Memory available to this process. Linux overcommits memory, and kills a process that uses too much."""

from __future__ import annotations

import mmap
import os
import sys
from pathlib import Path

from .quotas import memory_quota


def memory() -> float:
    """Return the bytes that this process may use: the machine's memory, or a lower container or SLURM limit."""
    limits = [memory_quota()]
    if sys.platform != "win32":
        import resource

        limits.append(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE"))
        limits += [limit for limit in resource.getrlimit(resource.RLIMIT_AS)[:1] if limit != resource.RLIM_INFINITY]
    return min(limits)


def memory_left() -> float:
    """Return `memory` minus this process's current use, if the system reports that."""
    try:
        resident, file_backed = map(int, Path("/proc/self/statm").read_text().split()[1:3])
    except OSError:
        return memory()
    return memory() - (resident - file_backed) * mmap.PAGESIZE
