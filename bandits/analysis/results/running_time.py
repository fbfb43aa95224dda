"""The running time as the column ``seconds``: one number for each cell, without a curve, an interval or a test."""

from __future__ import annotations

from collections.abc import Sequence

from ...errors import BadParameter
from ...text.wording import join_first_names
from .cells import CellInfo
from .records import Records


def select_timed_cells(log: Records, column: str, band: str = "t") -> list[CellInfo]:
    """Return the cells for which a column is the running time. Refuse a band that would show the time's spread."""
    cells = [cell for cell in log.cells if log._is_running_time(cell, column)]
    if cells and band not in ("t", "none"):
        raise BadParameter(f"seconds is measured once for all replications, so it has no band {band}: leave band out")
    return cells


def describe_running_time(log: Records, cells: Sequence[CellInfo]) -> list[str]:
    """Return the sentences that say what the seconds of these cells include; none without cells."""
    if not cells:
        return []
    included = "training and evaluation" if cells[0].is_trial else "the environment"
    line = f"Seconds are the processor time of one replication (wall time on a GPU), including {included}."
    return [line, *list_task_times(log, cells)]


def list_task_times(log: Records, cells: Sequence[CellInfo]) -> list[str]:
    """Return a line that names the agents for which a run has only the time of whole tasks, if there are any."""
    timings = (entry for folder in log.folders for entry in folder.read_record().timing.items())
    keys = {key for key, timing in timings if "play_seconds" not in timing}
    agents = list(dict.fromkeys(cell.agent for cell in cells if keys.intersection(cell.list_logged_keys())))
    if not agents:
        return []
    return [
        f"The seconds of {join_first_names(agents, 'and')} are wall time with checks, loading and waiting, as stored "
        "up to release 0.14.0: play again with --rerun before you publish them."
    ]
