"""The release that has played a user's cell, in a folder that several releases have written.

No key shows the versions of the built-in classes that a user's class constructs. Up to 0.16.0, `resume` played the
newest versions, and a merged run does not say which release has played a part. So a replay decides.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import chain

from ..errors import PlayError
from ..scheduler.isolated_call import IsolatedCall
from ..scheduler.jobs import AnyCell, Job
from ..scheduler.settings import Settings
from ..simulation.cell import Cell
from ..simulation.constructed import record_versions
from ..simulation.declaring.classes import get_former_versions
from ..simulation.job import make_job
from ..version import RELEASES, __version__
from .staleness import StalenessCheck


def iter_other_releases(cell: AnyCell, settings: Settings, call_isolated: IsolatedCall) -> Iterator[Cell]:
    """Yield a user's cell with each other release in which its classes may construct other versions, newest first."""
    if not isinstance(cell, Cell) or (job := make_job(cell, settings)).built_in:
        return

    specs = cell.environment, cell.agent
    with suppress(PlayError):  # the caller reports a cell that cannot play
        for release in call_isolated(f"playing {job.label} again", _list_releases, job):
            if any(spec._constructed_release != release for spec in specs):
                environment, agent = (replace(spec, constructs=release) for spec in specs)
                yield replace(cell, environment=environment, agent=agent)


def _list_releases(job: Job) -> list[str]:
    """In the worker, return the last release of each version of the classes that a job constructs, newest first."""
    with record_versions() as constructed, suppress(PlayError):
        job.run(0, job.block)
    former_classes = [former for cls in constructed for former in get_former_versions(cls).values()]
    last_releases = {__version__, *(vars(former).get("last_release") for former in former_classes)}
    return [release for release in reversed(RELEASES) if release in last_releases]


def restore_played_release(
    cell: AnyCell, check: StalenessCheck, settings: Settings, call_isolated: IsolatedCall
) -> AnyCell:
    """Return a cell with the first release that reproduces its log; if no release does, as the cell is declared."""
    if not isinstance(cell, Cell) or (cell.agent.built_in and cell.environment.built_in):
        return cell
    candidates = chain([cell], iter_other_releases(cell, settings, call_isolated))
    return next((other for other in candidates if check.continues_log(make_job(other, settings))), cell)
