"""Find and end the processes that a user's code has started in a worker, such as a training script.

Workers stay in the terminal's process group, and ``torchrun`` gives each rank a group of its own. So no signal to a
group reaches exactly these processes.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress

import psutil

GRACE_S = 5.0  # enough for a launcher to end its ranks, and less than a job manager waits for the driver
_POLL_S = 0.02  # too short for a user to notice


def map_descendants() -> defaultdict[int, set[psutil.Process]]:
    """Return the descendants of this process and of each process below it, by id. One scan serves all workers."""
    descendants: defaultdict[int, set[psutil.Process]] = defaultdict(set)
    with suppress(psutil.Error, OSError):  # a sandbox may hide the table of processes
        for process in reversed(psutil.Process().children(recursive=True)):  # children before their parents
            with suppress(psutil.Error):
                descendants[process.ppid()] |= {process, *descendants[process.pid]}
    return descendants


def end_processes(processes: Iterable[psutil.Process], grace_s: float) -> None:
    """Send SIGTERM to processes and their descendants, and SIGKILL to all that are left after ``grace_s`` seconds."""
    family = _add_descendants(processes)
    deadline = time.monotonic() + grace_s
    try:
        for process in family:
            with suppress(psutil.Error):
                process.terminate()
        while any(map(is_running, family)) and time.monotonic() < deadline:
            time.sleep(_POLL_S)
    finally:  # also after a second Ctrl-C
        for process in _add_descendants(family):
            with suppress(psutil.Error):
                process.kill()


def is_running(process: psutil.Process) -> bool:
    """Return whether a process still runs. A zombie does not count, nor does another process that has reused the id."""
    with suppress(psutil.Error):
        return bool(process.is_running() and process.status() != psutil.STATUS_ZOMBIE)
    return False


def _add_descendants(processes: Iterable[psutil.Process]) -> set[psutil.Process]:
    family: set[psutil.Process] = set()
    for process in filter(is_running, processes):
        if process not in family:
            with suppress(psutil.Error):
                family |= {process, *process.children(recursive=True)}
    return family
