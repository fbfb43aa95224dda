"""The caveats that commands and reports print under the tables of a run."""

from __future__ import annotations

from ...io.store.run_folder import RunFolder
from ...io.store.run_notes import list_run_notes
from .log import load_quietly
from .stored_warnings import list_warnings
from .trial_log import open_log
from .trials.independence import list_dependence_notes


def read_warnings(place: str) -> list[str]:
    """Return what the cells of a run lack, and their stored warnings."""
    return list_warnings(load_quietly(place, skip_damaged=True))


def list_caveats(folder: RunFolder) -> list[str]:
    """Return the notes on a run's tuning and changed files, and on trials whose replications are not independent."""
    notes = list_run_notes(folder)
    if folder.read_record().is_neural:
        notes += list_dependence_notes(open_log([folder], skip_damaged=True))
    return notes
