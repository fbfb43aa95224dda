"""Compatibility checks for resuming a run: find the cells that this version and this code still reproduce."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import pyarrow as pa

from ..errors import RunFolderError
from ..io.plugins.inputs import find_change
from ..io.store.parts import missing_ranges
from ..io.store.run_folder import RunFolder
from ..io.store.run_record import RecordLike, RunRecord
from ..scheduler.isolated_call import IsolatedCall
from ..scheduler.jobs import AnyCell, Job
from ..scheduler.progress import Progress
from ..scheduler.run_jobs import Failure
from ..scheduler.settings import Settings
from ..shell import shell_quote
from ..version import __version__
from .code_record import PresentCode
from .declarations import ExperimentPlan, describe_first_version, read_declaration
from .staleness import StalenessCheck, list_run_inputs


class CellSplit(NamedTuple):
    """The cells of a stored run, split into resumable cells and changed cells.

    Attributes:
        cells: Cells that this version declares as they were recorded.
        others: Label of each cell that has changed, and the reason, by key.
        table: The new cells.parquet; rows of changed cells stay as they were.
        described: Whether cells.parquet exists and is undamaged.
    """

    cells: Sequence[AnyCell]
    others: Mapping[str, tuple[str, str]]
    table: pa.Table
    described: bool


def split_resumable_cells(folder: RunFolder, facts: RecordLike, plan: ExperimentPlan) -> CellSplit:
    """Split the cells of a stored run by whether this version still plans them as recorded.

    Args:
        folder: The run folder.
        facts: The entries of run.json.
        plan: The plan of the run's declaration, made by this version.

    Raises:
        RunFolderError: No cell can be played, or some cells have changed and cells.parquet is lost.
    """
    if not plan.cells and plan.left_out:
        raise RunFolderError(f"{folder.place} cannot be resumed: {plan.left_out[0].reason}")

    planned_keys = {cell.key for cell in plan.cells}
    if RunRecord.of(facts).cells_outdated:  # an update was killed between run.json and cells.parquet
        return CellSplit(plan.cells, {}, plan.table, described=False)
    try:
        recorded = folder.cells()
    except RunFolderError as error:
        if folder.logged_cells() - planned_keys:
            raise RunFolderError(
                f"{error}, but only with {describe_first_version(facts)}, which started the run"
            ) from error
        return CellSplit(plan.cells, {}, plan.table, described=False)

    rows = {row["cell"]: row for row in recorded.to_pylist()}
    reasons = {(pair.environment, pair.agent): pair.reason for pair in plan.left_out}
    first_version = describe_first_version(facts)
    default_reason = (
        f"it has changed since {first_version}, which started the run: resume with that version, or start a new run"
    )
    changed_cells = {}
    for key, row in rows.items():
        if key not in planned_keys and row.get("kind") != "training":
            names = [row[kind] for kind in ("agent", "trial", "environment") if kind in row]
            changed_cells[key] = " on ".join(names), reasons.get((row.get("environment", ""), names[0]), default_reason)

    unchanged = plan.table.filter(pa.array([key in rows for key in plan.table["cell"].to_pylist()], pa.bool_()))
    changed_rows = recorded.filter(pa.array([key not in planned_keys for key in rows], pa.bool_()))
    table = pa.concat_tables([unchanged, changed_rows], promote_options="default")
    return CellSplit([cell for cell in plan.cells if cell.key in rows], changed_cells, table, described=True)


def find_irreproducible_cells(
    folder: RunFolder,
    facts: RecordLike,
    jobs: Sequence[Job],
    progress: Progress,
    apart: IsolatedCall,
    code: PresentCode | None = None,
) -> dict[str, tuple[str, str]]:
    """Find the half-finished cells whose new replications would be inconsistent with their stored replications.

    A cell whose code and inputs are as recorded can be resumed, and a cell with new data cannot. After any other
    change, such as the repair of a failure, a replay decides.

    Args:
        folder: The run folder.
        facts: The entries of run.json.
        jobs: The jobs of the run's cells.
        progress: Gets a message before a replay.
        apart: Runs user code in another process.
        code: The user's code as it is now, if that is known already.

    Returns:
        Label and reason of each such cell, by key, like `CellSplit.others`.
    """
    record = RunRecord.of(facts)
    code = code or PresentCode.of(read_declaration(record.declaration), apart)
    check = StalenessCheck(folder, record, code, apart)
    parts = {job.key: folder.parts(job.key) for job in jobs}
    partial_jobs = [job for job in jobs if parts[job.key] and missing_ranges(job.replications, parts[job.key])]

    remedy = "start a new run"
    if record.can_be_updated:
        remedy = f"run the study again with --out {shell_quote(folder.place)}"
    if record.first_release != __version__:
        remedy = f"resume it with {describe_first_version(record)}, or {remedy}"
    return {
        job.key: (job.label, f"it does not reproduce its finished replications ({reason}): {remedy}")
        for job, reason in check.find_discontinued(partial_jobs, progress)
    }


def check_search_resumable(
    folder: RunFolder, record: RunRecord, jobs: Sequence[Job], settings: Settings, progress: Progress
) -> PresentCode:
    """Refuse to resume a search whose new trials would not be comparable with its finished trials.

    Args:
        folder: The run folder.
        record: The entries of run.json.
        jobs: A sample of the finished jobs, replayed under the same conditions as in `find_irreproducible_cells`.
        settings: The time limit of a replay.
        progress: Gets a message before a replay.

    Returns:
        The user's code, as it was checked.

    Raises:
        RunFolderError: The data of any trial have changed, or a replay gives other results.
    """
    change = find_change(list_run_inputs(folder))
    reason = change.reason if change and change.is_new_data else None
    if reason is None:
        with IsolatedCall.of(settings, progress) as call_isolated:
            code = PresentCode.of(read_declaration(record.declaration), call_isolated)
            check = StalenessCheck(folder, record, code, call_isolated)
            reason = next((why for _, why in check.find_discontinued(jobs, progress)), None)
    if reason is not None:
        raise RunFolderError(
            f"{folder.place} cannot be resumed: the search does not reproduce its results ({reason}). Undo the change, "
            "or choose another --out"
        )
    return code


def list_resume_failures(folder: RunFolder, others: Mapping[str, tuple[str, str]], replications: int) -> list[Failure]:
    """Return a failure for each incomplete cell that cannot be resumed.

    Args:
        folder: The run folder.
        others: Label and reason of the cells that cannot be resumed, by key.
        replications: Replications of a complete cell.
    """
    failures = []
    for key, (label, reason) in others.items():
        if missing := missing_ranges(replications, folder.unopened_parts(key)):
            first = missing[0][0]
            last = sum(missing[-1]) - 1
            failures.append(Failure(key, label, first, last - first + 1, f"replications {first}-{last}: {reason}"))
    return failures
