"""Memory available to this process. Linux overcommits memory, and kills a process that uses too much."""

from __future__ import annotations

import mmap
import os
import sys
from pathlib import Path

from .quotas import memory_quota


def memory() -> float:
    """Bytes that this process may use: those of the machine, or of its container or SLURM job if that has fewer."""
    limits = [memory_quota()]
    if sys.platform != "win32":
        import resource

        limits.append(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE"))
        limits += [most for most in resource.getrlimit(resource.RLIMIT_AS)[:1] if most != resource.RLIM_INFINITY]
    return min(limits)


def memory_left() -> float:
    """`memory` without what this process holds already, where the system tells that."""
    try:
        resident, of_files = map(int, Path("/proc/self/statm").read_text().split()[1:3])
    except OSError:
        return memory()
    return memory() - (resident - of_files) * mmap.PAGESIZE
