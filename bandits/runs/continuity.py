"""Compatibility checks for resuming a run: find the cells that this version and this code still reproduce."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import pyarrow as pa

from ..errors import PlayError, RunFolderError
from ..io.store.parts import Part, missing_ranges
from ..io.store.run_folder import RunFolder
from ..scheduler.isolated_call import IsolatedCall
from ..scheduler.jobs import AnyCell, Job
from ..scheduler.progress import Progress
from ..scheduler.run_jobs import Failure
from ..scheduler.settings import Settings
from ..simulation.specs import Spec
from ..version import __version__
from .declarations import Planned, begun_by
from .provenance import plays_on


class Continued(NamedTuple):
    """The cells of a stored run, split into those that can be resumed and those that have changed.

    Attributes:
        cells: Cells that this version declares as they were recorded.
        others: Label of each cell that has changed, and the reason, by key.
        table: The new cells.parquet; rows of changed cells stay as they were.
        described: Whether cells.parquet was there and whole.
    """

    cells: Sequence[AnyCell]
    others: Mapping[str, tuple[str, str]]
    table: pa.Table
    described: bool


def continued(folder: RunFolder, facts: Mapping[str, Any], plan: Planned) -> Continued:
    """Compare the cells of a run with those that its declaration comes to here.

    Args:
        folder: The run folder.
        facts: The entries of its run.json.
        plan: The plan of its declaration, made by this version.

    Raises:
        RunFolderError: They differ, and cells.parquet, which would say in what, is lost. Or nothing can be played.
    """
    if not plan.cells and plan.left_out:
        raise RunFolderError(f"{folder.place} cannot be resumed: {plan.left_out[0].reason}")
    now = {cell.key for cell in plan.cells}
    if facts.get("cells_outdated"):  # an update was killed between run.json and cells.parquet
        return Continued(plan.cells, {}, plan.table, described=False)
    try:
        recorded = folder.cells()
    except RunFolderError as error:
        if folder.logged_cells() - now:
            raise RunFolderError(f"{error}, but only with {begun_by(facts)}, which started the run") from error
        return Continued(plan.cells, {}, plan.table, described=False)
    rows = {row["cell"]: row for row in recorded.to_pylist()}
    reasons = {(pair.environment, pair.agent): pair.reason for pair in plan.left_out}
    by_default = (
        f"it has changed since {begun_by(facts)}, which started the run: resume with that version, or start a new run"
    )
    others = {}
    for key, row in rows.items():
        if key not in now and row.get("kind") != "training":
            names = [row[kind] for kind in ("agent", "trial", "environment") if kind in row]
            others[key] = " on ".join(names), reasons.get((row.get("environment", ""), names[0]), by_default)
    unchanged = plan.table.filter(pa.array([key in rows for key in plan.table["cell"].to_pylist()], pa.bool_()))
    rest = recorded.filter(pa.array([key not in now for key in rows], pa.bool_()))
    table = pa.concat_tables([unchanged, rest], promote_options="default")
    return Continued([cell for cell in plan.cells if cell.key in rows], others, table, described=True)


def changed(
    folder: RunFolder, facts: Mapping[str, Any], jobs: Sequence[Job], progress: Progress, apart: IsolatedCall
) -> dict[str, tuple[str, str]]:
    """Find the half-finished cells that no longer reproduce their finished replications, by replaying some.

    Where the code is the same, code that is not the package's may still read a file that has changed. To see that, one
    cell of each such agent, environment or trial plays two replications.

    Args:
        folder: The run folder.
        facts: The entries of its run.json.
        jobs: The jobs of its cells.
        progress: Is told of a longer replay.
        apart: Runs user code in another process.

    Returns:
        Label and reason of each such cell, by key, like `Continued.others`.

    Raises:
        DamagedPart: A part that is needed to tell is damaged.
    """
    parts = {job.key: folder.parts(job.key) for job in jobs}
    begun = [job for job in jobs if parts[job.key] and missing_ranges(job.replications, parts[job.key])]
    if plays_on(facts):
        first = {label: job for job in reversed(begun) for label in user_parts(job.cell)}
        samples = {job.key: job for job in first.values()}
        if all(plays_alike(folder, job, parts[key][-1:], apart, beside=1) for key, job in samples.items()):
            return {}
    if begun:
        progress.say("replaying some finished replications to check that the code gives the same results")
    remedy = "start a new run"
    if facts["versions"].get("bandits") != __version__:
        remedy = f"resume it with {begun_by(facts)}, or {remedy}"
    why = (
        "it does not reproduce its finished replications, because its code, or a file that it reads, has changed since "
        f"{folder.place} was written: {remedy}"
    )
    return {job.key: (job.label, why) for job in begun if not plays_alike(folder, job, parts[job.key], apart)}


def check_sample(
    folder: RunFolder, facts: Mapping[str, Any], jobs: Sequence[Job], settings: Settings, progress: Progress
) -> None:
    """If the code may have changed, replay some finished cells that stand for all, as the trials of a search do.

    Args:
        folder: The run folder.
        facts: The entries of its run.json.
        jobs: The jobs of the cells to replay.
        settings: The time limit of a replay.
        progress: Is told of each replay.

    Raises:
        RunFolderError: One gives other results.
    """
    if plays_on(facts):
        return
    with IsolatedCall.of(settings, progress) as apart:
        for job in jobs:
            progress.say(f"replaying {job.label} to check that the code gives the same results")
            if not plays_alike(folder, job, folder.parts(job.key), apart, beside=0):
                raise RunFolderError(
                    f"{folder.place} cannot be resumed: {job.label} does not reproduce its results, because its code, "
                    "or a file that it reads, has changed. Undo the change, or choose another --out"
                )


def user_parts(cell: AnyCell) -> list[str]:
    """Labels of its agent, environment or trial, where they do not come with the package."""
    return [part.full_label for part in vars(cell).values() if isinstance(part, Spec) and not part.built_in]


def plays_alike(folder: RunFolder, job: Job, parts: Sequence[Part], apart: IsolatedCall, beside: int = 15) -> bool:
    """Whether a job repeats the first ``1 + beside`` replications of its first part, and of its last one.

    One version of the code wrote a whole part, so its beginning stands for all of it.
    """
    what = f"playing {job.label} again"
    try:
        return all(
            apart(what, job.replay, folder.read_part(part), part.first, beside).same for part in {parts[0], parts[-1]}
        )
    except PlayError:
        return False


def lacking(folder: RunFolder, others: Mapping[str, tuple[str, str]], replications: int) -> list[Failure]:
    """A failure for each cell that cannot go on and is not complete.

    Args:
        folder: The run folder.
        others: Label and reason of the cells that cannot go on, by key.
        replications: Replications of a complete cell.
    """
    failures = []
    for key, (label, why) in others.items():
        if missing := missing_ranges(replications, folder.unopened_parts(key)):
            first = missing[0][0]
            last = sum(missing[-1]) - 1
            failures.append(Failure(key, label, first, last - first + 1, f"replications {first}-{last}: {why}"))
    return failures
