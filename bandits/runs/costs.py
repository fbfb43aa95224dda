"""Dry run: estimate the time and disk space of a run by simulating a few rounds of its cells."""

import math
import shutil
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import fmean
from typing import Any

from ..analysis.results.grouping import group_by
from ..errors import UsageError
from ..scheduler.backends import choose_backend
from ..scheduler.declaration import Declaration
from ..scheduler.gpus import list_gpu_slots
from ..scheduler.isolated_call import IsolatedCall
from ..scheduler.jobs import AnyCell, Estimate, Job
from ..scheduler.progress import Progress, SilentProgress
from ..scheduler.settings import Settings
from ..scheduler.task_queue import SHORT_SECONDS, choose_task_seconds, keep_batches_wide, split_into_tasks
from ..simulation.cell import Cell
from ..simulation.cells.first_calls import FirstCalls, list_first_calls, select_cells
from ..text.wording import file_size
from .declarations import plan_experiment
from .gpu_options import warn_of_unused_gpus

MAX_MEASURED_CELLS = 100  # cells; in a larger run, a sample of each agent and environment is measured
MEASURING_BUDGET_S = 30.0  # time for measuring all cells; one cell gets at most a second
START_S = 1.0  # to load the program and its compiled code
TORCH_S = 3.0  # additional start-up time of a neural run
CELL_S = 0.003  # to plan a cell, and to write its file
FILE_BYTES = 1800  # overhead of a log file
ROW_BYTES = 5  # on disk, in a log of regret and reward


@dataclass(frozen=True)
class Costs:
    """Estimated time and disk space of a run.

    Attributes:
        cells: Number of cells.
        measured: Number of cells that were timed.
        replications: Replications of all cells together.
        core_seconds: Time of the whole run on one core, including start-up.
        wall_s: Time on ``workers`` cores.
        workers: Processes that play.
        tasks: Pieces that the work is cut into; each writes a file.
        log_bytes: Size of the log on disk.
    """

    cells: int
    measured: int
    replications: int
    core_seconds: float
    wall_s: float
    workers: int
    tasks: int
    log_bytes: int


def predict(
    experiment: Declaration,
    settings: Settings | None = None,
    progress: Progress | None = None,
    batch: int | None = None,
    missing: Sequence[tuple[AnyCell, int]] | None = None,
    show_calls: Callable[[FirstCalls], object] | None = None,
) -> Costs:
    """Estimate the cost of calling `start` with the same arguments. No run folder is written.

    For a neural experiment, real batches are run. Models that the batches need are trained and stay in the cache, so
    their training is not part of the costs.

    Args:
        experiment: The experiment.
        settings: Backend and workers of the run.
        progress: Gets a message for each measured cell; by default nothing is shown.
        batch: Replications per batch.
        missing: For an update, the planned cells, each with the number of replications that it has to play.
        show_calls: Called with the first calls of each of the user's classes, before the cells are timed.

    Raises:
        UsageError: The experiment or a setting is invalid.
        PlayError: An agent, environment or trial fails during profiling.
    """
    from .trial_costs import measure_trials  # every run imports this file, and few need the neural part

    settings = settings or Settings()
    progress = progress or SilentProgress()
    is_neural = experiment.is_neural
    measure = measure_trials if is_neural else _measure_simulations

    with IsolatedCall.of(settings, progress) as call_isolated:
        cells = plan_experiment(experiment, call_isolated).cells if missing is None else [cell for cell, _ in missing]
        jobs = experiment.jobs(cells, settings, batch)
        warn_of_unused_gpus(experiment, settings)
        if show_calls is not None:
            for cell, specs in select_cells([job.cell for job in jobs if isinstance(job.cell, Cell)]):
                for calls in call_isolated(f"stepping through {cell.label}", list_first_calls, cell, specs):
                    show_calls(calls)
        estimates, measured = measure(jobs, call_isolated, progress)
    estimates = _drop_repeated_profiling(jobs, estimates)

    work = [(job, settings.share_of(job.cell, batch), estimates[i]) for i, job in enumerate(jobs)]
    if missing is not None:
        counts = {cell.key: count for cell, count in missing}
        work = [(job, replications[-counts[job.key] :], estimate) for job, replications, estimate in work]
    seconds = sum(CELL_S + estimate.once + len(replications) * estimate.seconds for _, replications, estimate in work)

    is_serial = choose_backend(settings, seconds) == "serial"
    gpus = len(set(list_gpu_slots(max(job.gpus for job in jobs))))  # processes that share a GPU take turns
    workers = 1
    if not is_serial:
        workers = min(settings.worker_count, gpus or settings.worker_count)
    tasks, longest_task_s = _predict_tasks(work, seconds, workers)
    warm_ups = [estimate.warm_up for estimate in measured]  # in each process that plays the environment or trial
    n_environments = len(getattr(experiment, "environments", jobs[:1]))
    seconds += sum(warm_ups) * min(workers, math.ceil(tasks / n_environments))
    longest_task_s += max(warm_ups)

    start_up_s = START_S + TORCH_S if is_neural else START_S
    playing_s = seconds
    if not is_serial:
        playing_s = _predict_wall_time(seconds, longest_task_s, workers)
    return Costs(
        cells=len(jobs),
        measured=len(measured),
        replications=sum(len(replications) for _, replications, _ in work),
        core_seconds=start_up_s + seconds,
        wall_s=start_up_s + playing_s,
        workers=workers,
        tasks=tasks,
        log_bytes=tasks * FILE_BYTES
        + round(sum(len(replications) * estimate.size for _, replications, estimate in work)),
    )


def _measure_simulations(
    jobs: Sequence[Any], call_isolated: IsolatedCall, progress: Progress
) -> tuple[list[Estimate], list[Estimate]]:
    """Time some rounds of simulations. Return an estimate for each job, and the estimates that were measured."""
    groups = group_by(range(len(jobs)), lambda i: (jobs[i].cell.agent.name, jobs[i].cell.environment.name))
    sampled_indices = _choose_cells_to_measure(groups, len(jobs))
    seconds_per_cell = min(1.0, MEASURING_BUDGET_S / len(sampled_indices))

    estimates = dict[int, Estimate]()
    for i in sampled_indices:
        estimates[i] = call_isolated(f"measuring {jobs[i].label}", jobs[i].estimate, seconds_per_cell)
        progress.say(f"[{len(estimates)}/{len(sampled_indices)}] measured {jobs[i].label}")

    for group in groups.values():
        group_mean = _average_estimates([estimates[i] for i in group if i in estimates])
        estimates |= {i: group_mean for i in group if i not in estimates}
    return [estimates[i] for i in range(len(jobs))], [estimates[i] for i in sampled_indices]


def _drop_repeated_profiling(jobs: Sequence[Job], estimates: Sequence[Estimate]) -> list[Estimate]:
    """Drop the profiling time of each job that follows a short job of the same kind, as `TaskQueue` does."""
    short_kinds: set[str] = set()
    adjusted = []
    for job, estimate in zip(jobs, estimates, strict=True):
        adjusted.append(replace(estimate, once=0.0) if job.kind in short_kinds else estimate)
        if estimate.seconds * job.replications < SHORT_SECONDS:
            short_kinds.add(job.kind)
    return adjusted


def _predict_tasks(work: Sequence[tuple[Job, range, Estimate]], remaining_s: float, workers: int) -> tuple[int, float]:
    """Cut the work as the scheduler would. Return the number of tasks, and the seconds of the longest.

    Args:
        work: Each job, with the replications to play and their estimate.
        remaining_s: Core seconds of all the work.
        workers: Processes that play.
    """
    tasks, longest_task_s = 0, 0.0
    for job, replications, estimate in work:
        seconds = len(replications) * estimate.seconds
        if not estimate.measured:  # the run has only a guess, until it has timed a first batch
            tasks += 1
            longest_task_s = max(longest_task_s, len(replications[: estimate.grain]) * estimate.seconds)
            replications = replications[estimate.grain :]

        target = choose_task_seconds(remaining_s - seconds / 2, workers)
        if replications:
            widened = keep_batches_wide(estimate, workers)
            for task in split_into_tasks(job, replications.start, len(replications), widened, target):
                tasks += 1
                longest_task_s = max(longest_task_s, estimate.once + task.count * estimate.seconds)
        remaining_s -= estimate.once + seconds
    return tasks, longest_task_s


def _predict_wall_time(seconds: float, longest_task_s: float, workers: int) -> float:
    """Predict the wall time on several cores, given that the longest task cannot be split.

    The lower bound is the larger of an even share of the work and the longest task. The upper bound is reached if the
    longest task starts last. The bounds differ by less than a factor of 2, so their geometric mean is right within a
    factor of 1.42.
    """
    return math.sqrt(max(seconds / workers, longest_task_s) * ((seconds - longest_task_s) / workers + longest_task_s))


def _choose_cells_to_measure(groups: Mapping[Any, Sequence[int]], cells: int) -> list[int]:
    """Return the indices of the cells to measure: all cells, or an evenly spaced sample of each group."""
    per_group = cells if cells <= MAX_MEASURED_CELLS else max(1, MAX_MEASURED_CELLS // len(groups))
    return [i for group in groups.values() for i in group[:: math.ceil(len(group) / per_group)]]


def _average_estimates(estimates: Sequence[Estimate]) -> Estimate:
    """Average the measured estimates of a group, for the cells that were not measured."""
    seconds, once, size = (
        fmean(getattr(estimate, name) for estimate in estimates) for name in ("seconds", "once", "size")
    )
    return replace(estimates[0], seconds=seconds, once=once, size=size)


def check_room(cells: Sequence[object], settings: Settings, out: str | Path | None) -> None:
    """Refuse a run whose log would need twice the free space of the local disk.

    Args:
        cells: The cells of the run.
        settings: The part of the replications to play.
        out: Run folder or URI; None for a new folder in ``results``.

    Raises:
        UsageError: The log is too large.
    """
    if "://" in str(out):
        return

    simulations = [cell for cell in cells if isinstance(cell, Cell)]  # neural runs log little
    rows = sum(len(settings.share_of(cell)) // cell.block * len(cell.checkpoints) for cell in simulations)
    path = Path(out or "results").absolute()
    parent = next((folder for folder in (path, *path.parents) if folder.is_dir()), None)
    if parent is None:
        return

    free = shutil.disk_usage(parent).free
    if rows * ROW_BYTES < 2 * free:
        return
    raise UsageError(
        f"the log would take about {file_size(rows * ROW_BYTES)}, and {parent} has room for {file_size(free)}: use "
        "--log summary, or record fewer rounds with --checkpoints (in Python: experiment.summarised(), checkpoints=20)"
    )
