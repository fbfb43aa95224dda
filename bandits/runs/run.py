"""A run from declaration to folder: start it, continue it.

Both leave a run folder whose status is "complete", "failed" (some cells), or "interrupted".
"""

from __future__ import annotations

import dataclasses
import signal
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from ..errors import (
    BanditsError,
    RunFolderError,
    StoreError,
)
from ..scheduler.apart import Apart
from ..scheduler.declaration import Declaration
from ..scheduler.jobs import AnyCell, Job
from ..scheduler.processes import held_back, stop_workers_here
from ..scheduler.progress import Progress, bars_on_terminal
from ..scheduler.run_jobs import Failure, WorkDone, run_jobs, terminate_as_interrupt, total_timing
from ..scheduler.settings import Settings
from ..simulation.cell import left_out_lines
from ..simulation.specs import alike
from ..store.run_folder import SCHEMA_VERSION, RunFolder, missing_ranges, warn_of_failures
from ..version import __version__
from .continuity import changed, continued, lacking
from .declarations import jobs_of, planned, reopen
from .provenance import code_states, commit, machine, plugin_facts, versions
from .room import check_room

__all__ = ["Run", "extend", "resume", "start"]


@dataclass(frozen=True)
class Run:
    """What `start` and `resume` return.

    Attributes:
        place: Run folder.
        cells: Cells of the run.
        failures: Tasks that failed.
        interrupted: True if the run was stopped early.
        wall_s: Duration of this call in seconds.
        waiting: Keys of cells that did not run, because a cell that they need failed.
    """

    place: str
    cells: Sequence[AnyCell]
    failures: list[Failure]
    interrupted: bool
    wall_s: float
    waiting: Sequence[str] = ()


def start(
    experiment: Declaration,
    out: str | Path | None = None,
    settings: Settings | None = None,
    progress: Progress | None = None,
    batch: int | None = None,
) -> Run:
    """Run an experiment and write its log to a new folder.

    Args:
        experiment: What to run.
        out: Run folder or URI; by default ``results/<name>-<UTC time>``.
        settings: Backend and workers.
        progress: Shows progress; by default, bars on a terminal and nothing elsewhere.
        batch: Replications per batch. This does not change results.

    Raises:
        UsageError: The experiment or a setting is invalid; nothing was run.
    """
    stop_workers_here()
    settings, progress = settings or Settings(), progress or bars_on_terminal(experiment.horizon)
    with Apart(settings.task_timeout, progress) as apart:
        plan = planned(experiment, apart)
    check_room(plan.cells, settings, out)
    facts = {
        "schema": SCHEMA_VERSION,
        "sealed": True,
        "streams": experiment.stream_version,
        "status": "running",
        "experiment": experiment.as_json(),
        "left_out": [asdict(pair) for pair in plan.left_out],
        "failures": [],
        "timing": {},
        "started": _utc(),
        "plugins": plugin_facts(),
        "code": code_states(),
        "versions": versions(),
        "commit": commit(),
        "machine": machine(),
    }
    if settings.part is not None:
        facts["part"] = list(settings.part)
    for line in left_out_lines(plan.left_out):
        progress.say(line)
    folder = RunFolder.create(out, experiment.name, facts, plan.table)
    with folder.locked():
        run = _run(folder, facts, experiment, plan.cells, settings, progress, batch)
    warn_of_failures([folder], stacklevel=2)
    return run


def resume(
    place: str | Path,
    settings: Settings | None = None,
    progress: Progress | None = None,
    batch: int | None = None,
    replications: int | None = None,
    **moved: str,
) -> Run:
    """Continue a run: play the missing replications. Finished ones do not change.

    One part of a run (see `Settings`) goes on with its own share of them.

    Args:
        place: Run folder.
        settings: Backend and workers; they may differ from before.
        progress: As for `start`.
        batch: Replications per batch.
        replications: New total number of replications, if you want to add some.
        moved: New places of a neural run's pre-trained ``model``, ``images`` or ``text``, if they have moved.

    Raises:
        UsageError: The folder cannot be continued; nothing was run.
    """
    stop_workers_here()
    progress = progress or bars_on_terminal()
    folder, facts, experiment = reopen(place, progress)
    if moved:
        experiment = experiment.moved(**moved)
        facts["experiment"] = experiment.as_json()
    if replications is not None:
        if replications < experiment.replications:
            raise RunFolderError(
                f"{place} has {experiment.replications} replications: a run can be continued, not shortened"
            )
        experiment = experiment.replace(replications=replications)
        facts["experiment"] = experiment.as_json()
    settings = settings or Settings()
    if "part" in facts:
        settings = dataclasses.replace(settings, part=tuple(facts["part"]))
    with Apart(settings.task_timeout, progress) as apart:
        run = _resume(folder, facts, experiment, settings, progress, batch, apart)
    warn_of_failures([folder], stacklevel=2)
    return run


def extend(
    run: Run,
    replications: Mapping[str, int],
    settings: Settings | None = None,
    progress: Progress | None = None,
    batch: int | None = None,
) -> Run:
    """Go on with a run of this process: play more replications of some of its cells.

    What failed before still counts as failed, and the time as spent.

    Args:
        run: What `start` returned.
        replications: How many each of these cells has then, by key.
        settings: As for `start`.
        progress: As for `start`.
        batch: As for `start`.
    """
    settings, progress = settings or Settings(), progress or bars_on_terminal()
    folder, facts, experiment = reopen(run.place, progress)
    some: Any = [cell for cell in run.cells if cell.key in replications]
    more = [dataclasses.replace(cell, replications=replications[cell.key]) for cell in some]
    with folder.locked():
        longer = _run(folder, facts, experiment, more, settings, progress, batch, run)
    warn_of_failures([folder], stacklevel=2)
    return dataclasses.replace(longer, cells=run.cells, waiting=run.waiting)


def _resume(
    folder: RunFolder,
    facts: dict[str, Any],
    experiment: Declaration,
    settings: Settings,
    progress: Progress,
    batch: int | None,
    apart: Apart,
) -> Run:
    plan = planned(experiment, apart, lenient=True)
    cells, others, table, described = continued(folder, facts, plan)
    stuck = lacking(folder, others, experiment.replications)
    unfit = [found for cell in cells for found in folder.unfit(cell.key)]

    def lacks(cell: AnyCell) -> bool:
        first, end = settings.replications_of(cell.replications, getattr(cell, "block", 1))
        return bool(missing_ranges(end, folder.unopened_parts(cell.key), first))

    finished = described and facts["status"] == ("complete" if settings.part is None else "part")
    if finished and not (stuck or unfit or any(map(lacks, cells))):
        if not alike(facts, folder.facts()):  # but something new was said of the experiment
            with folder.locked():
                folder.write_cells(table)
                folder.write_facts(facts)
        return Run(folder.place, cells, [], False, 0.0)
    with folder.locked():
        for part, why in unfit:
            progress.say(f"{part.path} {why}: set aside as {folder.set_aside(part)}, and played again")
        jobs = jobs_of(experiment, cells, settings)
        others = changed(folder, facts, jobs, cells, progress, apart)
        stuck += lacking(folder, others, experiment.replications)
        apart.end()
        cells = [cell for cell in cells if cell.key not in {failure.cell for failure in stuck}]
        if stuck and not any(map(lacks, cells)):
            raise RunFolderError(f"{folder.place} cannot go on: {stuck[0]}")
        if not stuck and all(map(lacks, cells)):  # each was looked at: they are what the code of today plays
            facts["code"] = []
        facts["code"] = code_states(facts)
        call = {"at": _utc(), "plugins": plugin_facts(), "commit": commit(), "version": __version__}
        facts.setdefault("resumed", []).append(call)
        folder.write_facts(facts | {"status": "running"})
        folder.write_cells(table)
        return _run(
            folder, facts, experiment, cells, settings, progress, batch, Run(folder.place, cells, stuck, False, 0.0)
        )


def _run(
    folder: RunFolder,
    facts: dict[str, Any],
    experiment: Declaration,
    cells: Sequence[AnyCell],
    settings: Settings,
    progress: Progress,
    batch: int | None,
    earlier: Run | None = None,
) -> Run:
    begun = time.monotonic() - (earlier.wall_s if earlier else 0.0)
    facts.update(status="running", failures=[])
    before = facts["timing"]
    last_written = [begun]

    def note(outcome: WorkDone, *, now: bool = False) -> None:
        """Keep the timing in run.json fresh, but not for every small part."""
        if now or time.monotonic() - last_written[0] > 5.0:
            facts["timing"] = total_timing([*before.items(), *outcome.timing.items()])
            folder.write_facts(facts)
            last_written[0] = time.monotonic()

    outcome = WorkDone()
    with terminate_as_interrupt():
        try:
            jobs = experiment.jobs(cells, settings, batch)
            outcome = run_jobs(jobs, folder, settings, progress, note)
            if not outcome.interrupted:
                _check_all_there(folder, jobs, settings, {one.cell for one in outcome.failures} | {*outcome.waiting})
        except KeyboardInterrupt:  # before the first task, or after the last one
            outcome.interrupted = True
        except BaseException:
            with suppress(BanditsError):
                folder.write_facts(facts | {"status": "failed"})
            raise
        finally:
            progress.close()
        outcome.failures[:0] = earlier.failures if earlier else ()
        with held_back(signal.SIGINT, signal.SIGTERM):  # whoever is in a hurry is told how to go on
            facts |= _findings(facts, outcome)
            if facts["status"] == "complete" and settings.part is not None:
                facts["status"] = "part"
            facts.update(finished=_utc(), wall_s=time.monotonic() - begun, workers=settings.worker_count)
            note(outcome, now=True)
    return Run(folder.place, cells, outcome.failures, outcome.interrupted, facts["wall_s"], outcome.waiting)


def _findings(facts: Mapping[str, Any], outcome: WorkDone) -> dict[str, Any]:
    """What run.json says of a call that has ended."""
    found: dict[str, Any] = {
        "status": "interrupted" if outcome.interrupted else "failed" if outcome.failures else "complete",
        "failures": [asdict(failure) for failure in outcome.failures],
        "backend": outcome.backend,
        "code": code_states(facts),  # a worker that began late plays what somebody has edited meanwhile
    }
    for name, new in (("notes", outcome.notes), ("devices", outcome.devices)):
        if new:
            found[name] = list(dict.fromkeys([*facts.get(name, ()), *new]))
    return found


def _check_all_there(folder: RunFolder, jobs: Sequence[Job], settings: Settings, undone: set[str]) -> None:
    """A run is complete by what lies on the disk, not by what was written to it."""
    for job in jobs:
        first, end = settings.replications_of(job.replications, job.block)
        if job.key not in undone and missing_ranges(end, folder.unopened_parts(job.key), first):
            raise StoreError(
                f"finished replications of {job.label} were removed while the run went on: 'bandits resume "
                f"{folder.place}' plays them again"
            )


def _utc() -> str:
    return datetime.now(UTC).isoformat(timespec="seconds")
