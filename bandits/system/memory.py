"""Memory available to this process. Linux overcommits memory, and kills a process that uses too much."""

import sys

from .quotas import memory_quota


def memory() -> float:
    """Return the bytes that this process may use: the machine's memory, or a lower container or SLURM limit."""
    import psutil

    limits: list[float] = [psutil.virtual_memory().total, memory_quota()]
    if hasattr(psutil, "RLIMIT_AS"):  # ulimit -v
        address_space, _ = psutil.Process().rlimit(psutil.RLIMIT_AS)
        if address_space != psutil.RLIM_INFINITY:
            limits.append(address_space)
    return min(limits)


def read_peak_memory() -> int:
    """Return the most bytes that this process has held in main memory."""
    if sys.platform == "win32":
        import psutil

        return int(psutil.Process().memory_info().peak_wset)
    import resource

    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)


def memory_left() -> float:
    """Return `memory` minus this process's current use."""
    import psutil

    use = psutil.Process().memory_info()
    file_backed = getattr(use, "shared", 0)  # the system can drop these pages; only Linux reports them
    return memory() - int(use.rss - file_backed)
