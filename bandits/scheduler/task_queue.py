"""Task queue of a run: profile each job, split it into tasks, and retry tasks whose worker died.

Profiling is itself a task, so it runs where simulation does: on all workers in parallel, alongside jobs that are ready,
and outside the process that writes the log. A job that cannot be split is profiled only to decide whether more workers
are worthwhile. Short jobs are profiled once for their kind. A job waits for its dependencies, which are scheduled
first. Results never depend on how work is split, where it runs, or in which order.
"""

from __future__ import annotations

import logging
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import chain, islice, pairwise
from threading import Event

from .jobs import Estimate, Job
from .tasks import Result, Task

_log = logging.getLogger(__name__)

TASK_SECONDS = 2.0  # how long a task should take: see benchmarks/speed/cluster_overhead.py
MAX_ROWS = 2_000_000  # log rows per task: bounds the memory of a worker
SHORT_SECONDS = 0.25  # no task is cut shorter, so a job that takes less needs no measurement
NEAR = 200  # jobs that are looked at for the next task, so that thousands of others cost nothing
MAX_ATTEMPTS = 3  # a task that ends its worker so often is to blame
PATIENCE_S, PATIENCE = 3600.0, 100.0  # a task may take an hour, or so many times what was predicted

Ranges = list[tuple[int, int]]  # of replications, as (first, count)
JobFilter = Callable[[Job], bool]


@dataclass
class _Backlog:
    """The remaining work of a job.

    Attributes:
        job: The job.
        ranges: Replications that were not handed out yet.
        estimate: Their predicted cost; None until the job is profiled.
        running: How many of its tasks were handed out and are not done.
        proven: Whether a task of it has come back.
    """

    job: Job
    ranges: Ranges
    estimate: Estimate | None = None
    running: int = 0
    proven: bool = False

    @property
    def seconds(self) -> float:
        """Predicted core seconds of what was not handed out yet."""
        return sum(count for _, count in self.ranges) * self.estimate.seconds if self.estimate else 0.0


class TaskQueue:
    """Queue that splits the jobs of a run into tasks and hands them to workers.

    Args:
        missing: Jobs, each with the ranges of replications that it lacks.
        time_limit: Seconds that a task may take; None for an hour, or 100 times the prediction if that is more.

    Attributes:
        running: Tasks that were handed out, each with its start time.
        waiting: Keys of the jobs that were skipped because a dependency failed.
        stalled: An event that the backend sets while it has no cores for the tasks that were handed out.
    """

    def __init__(self, missing: Iterable[tuple[Job, Ranges]], time_limit: float | None = None) -> None:
        backlogs = [_Backlog(job, list(ranges)) for job, ranges in missing]
        self._required = {key for backlog in backlogs for key in backlog.job.requires}
        backlogs.sort(key=lambda backlog: backlog.job.key not in self._required)
        self._backlogs = {backlog.job.key: backlog for backlog in backlogs}
        self._time_limit = time_limit
        self._deaths: Counter[object] = Counter()  # of workers, by the task that they ran
        self._again: list[Task] = []  # to be tried again at once
        self._alone: list[Task] = []  # to be tried a last time, with the machine's memory to itself
        self._measuring_s: list[float] = []
        self._whole_s: list[float] = []  # of tasks that were played without being measured
        self._short_s: dict[str, float] = {}  # of the latest job of each kind, while that is short
        self.running: dict[object, tuple[Task, float]] = {}
        self.waiting: list[str] = []
        self.stalled = Event()

    def add(self, job: Job) -> None:
        """Add a job that is not in the queue. It is not profiled: all its replications are one task."""
        whole = Estimate(seconds=TASK_SECONDS, rows=1, grain=job.replications, measured=False)
        self._required.update(job.requires)
        self._backlogs[job.key] = _Backlog(job, [(0, job.replications)], whole)

    def __bool__(self) -> bool:
        """Whether anything is left to do."""
        return bool(self._backlogs)

    @property
    def has_cpu_jobs(self) -> bool:
        """Whether some job takes no GPU."""
        return any(not backlog.job.gpus for backlog in self._backlogs.values())

    @property
    def guessed(self) -> bool:
        """Whether the estimate of some job is a guess."""
        return any(backlog.estimate and not backlog.estimate.measured for backlog in self._backlogs.values())

    @property
    def seconds(self) -> float:
        """Predicted core seconds of what was not handed out yet.

        A job that was not measured will take as long as the latest of its kind, if that was short. Else it will take
        what the others took on average, to measure (which compiles) and to play. Those beyond the first `NEAR` are
        taken to be like these.
        """
        near = self._near()
        known = [backlog.seconds for backlog in near if backlog.estimate is not None]
        usual = _mean(self._measuring_s) + _mean(known + self._whole_s)
        kinds = [backlog.job.kind for backlog in near if backlog.estimate is None and backlog.ranges]
        unknown = [self._short_s.get(kind, usual) for kind in kinds]
        far = len(self._backlogs) - len(near)
        return sum(known) + sum(unknown) + far * _mean(unknown or [usual])

    def next(self, workers: int, after: Task | None = None, accepts: JobFilter = lambda job: True) -> Task | None:
        """Hand out the next task; None if there is none until others are done.

        Args:
            workers: Number of workers that share the work.
            after: The last task of the worker that asks, whose models it may still have in memory.
            accepts: Says of a job whether that worker takes it.
        """
        task = self._choose(workers, after, accepts)
        if task is not None:
            self.running[task.key] = task, time.monotonic()
        return task

    def _choose(self, workers: int, after: Task | None, accepts: JobFilter) -> Task | None:
        """Choose by priority: retries, a short job, jobs that others wait for, all other jobs, and last attempts."""
        if (retry := _pop_first(self._again, accepts)) is not None:
            return retry
        if (short := self._take_short(accepts)) is not None:
            return short
        free = self._free(self._near(), accepts) or self._free(self._backlogs.values(), accepts)
        others_wait = [backlog for backlog in free if backlog.job.key in self._required]
        nobody_waits = [backlog for backlog in free if backlog.job.key not in self._required]
        task = self._choose_of(others_wait, workers, after) or self._choose_of(nobody_waits, workers, after)
        if task is None and not self.running:
            return _pop_first(self._alone, accepts)
        return task

    def _take_short(self, accepts: JobFilter) -> Task | None:
        """Return the first job that was not begun as one task, if its kind is short: measuring would take as long."""
        near = islice(self._backlogs.values(), NEAR)
        first = next((backlog for backlog in near if backlog.estimate is None and not backlog.running), None)
        if first is None or first.job.kind not in self._short_s or not self._free([first], accepts):
            return None
        first.running += 1
        return Task(first.job, *first.ranges.pop(0), limit=self._limit(SHORT_SECONDS))

    def _near(self) -> list[_Backlog]:
        """Return the first `NEAR` unfinished jobs."""
        return list(islice(self._backlogs.values(), NEAR))

    def _free(self, backlogs: Iterable[_Backlog], accepts: JobFilter) -> list[_Backlog]:
        """Return the accepted jobs with unassigned replications whose dependencies are finished."""
        held = {task.job.key for task in self._alone}  # their last attempt decides whether they go on
        return [
            backlog
            for backlog in backlogs
            if backlog.ranges
            and backlog.job.key not in held
            and self._backlogs.keys().isdisjoint(backlog.job.requires)
            and accepts(backlog.job)
        ]

    def _choose_of(self, free: list[_Backlog], workers: int, after: Task | None) -> Task | None:
        """Make a task of one of these jobs: a measurement, an unsplittable job, or a piece of a measured one.

        Args:
            free: Jobs that have work to hand out.
            workers: Number of workers that share the work.
            after: The last task of the worker that asks.
        """
        new = [backlog for backlog in free if backlog.estimate is None and not backlog.running]
        whole = [backlog for backlog in new if backlog.job.one_batch and workers > 1]
        unknown = [backlog for backlog in new if not (backlog.job.one_batch and workers > 1)]
        ready = [backlog for backlog in free if backlog.estimate is not None]
        measuring = sum(task.measure for task, _ in self.running.values())
        if unknown and (not (ready or whole) or measuring < max(1, workers - 1)):  # one worker plays meanwhile
            unknown[0].running += 1
            return Task(unknown[0].job, *unknown[0].ranges[0], measure=True, limit=self._limit(0.0))
        if whole:  # prefer the family whose models this worker has loaded, then one that no other worker is loading
            elsewhere = {task.job.family for task, _ in self.running.values() if task is not after}
            same = after.job.family if after else None
            backlog = min(whole, key=lambda backlog: (backlog.job.family != same, backlog.job.family in elsewhere))
            backlog.running += 1
            return Task(backlog.job, *backlog.ranges.pop(0), limit=self._time_limit)
        if ready:
            # a job that may yet end or hang its workers gets one of them, as long as there is other work
            return self._cut_off(min(ready, key=lambda backlog: backlog.running > 0 and not backlog.proven), workers)
        return None

    def _cut_off(self, backlog: _Backlog, workers: int) -> Task:
        """Cut the next task off the remaining replications of a measured job."""
        assert backlog.estimate is not None
        target = task_seconds(self.seconds, workers)
        first, count = backlog.ranges.pop(0)
        task = next(cut(backlog.job, first, count, backlog.estimate, target))
        if task.count < count:
            backlog.ranges.insert(0, (first + task.count, count - task.count))
        backlog.running += 1
        if not backlog.estimate.measured:  # a guess is no ground for ending a task
            return replace(task, limit=self._time_limit)
        return replace(task, limit=self._limit(backlog.estimate.seconds * task.count))

    def _limit(self, seconds: float) -> float:
        """Return the time limit of a task that is predicted to take so many seconds."""
        if self._time_limit is not None:
            return self._time_limit
        return max(PATIENCE_S, PATIENCE * seconds)

    def settle(self, result: Result) -> Result | None:
        """Learn from a result. Return it if it is to be recorded: log rows, or the first failure of a job."""
        task, since = self.running.pop(result.task.key)
        backlog = self._backlogs.get(task.job.key)
        if backlog is None:  # the job has failed meanwhile
            return result if result.data is not None else None
        if result.died:
            _log.info("%s: the worker of %s died: %s", task.job.label, task.what, result.cause)
            if self._try_again(task):
                return None
            cause = f"{task.what}: the worker process died {MAX_ATTEMPTS} times: {result.cause}"
            result = replace(result, cause=cause)
        backlog.running -= 1
        if result.estimate is not None:
            backlog.estimate = result.estimate
            _log.debug("%s: estimated %.3g s for each replication", task.job.label, result.estimate.seconds)
            self._measuring_s.append(time.monotonic() - since)
            if result.estimate.measured:
                self._note_pace(task.job, result.estimate.seconds)
            return None
        if result.data is None:
            self._give_up(task.job.key)
        else:
            self._learn(backlog, result)
        return result

    def _try_again(self, task: Task) -> bool:
        """Queue a task again whose worker died; return False if it has no attempt left."""
        self._deaths[task.key] += 1
        left = MAX_ATTEMPTS - self._deaths[task.key]
        if left == 1:  # the others may have taken its memory
            self._alone.append(task)
        elif left > 1:
            self._again.append(task)
        return left > 0

    def _learn(self, backlog: _Backlog, result: Result) -> None:
        """Update a job's estimate from a finished task, and remove the job if that was its last."""
        backlog.proven = True
        self._note_pace(backlog.job, result.seconds / result.task.count)
        if backlog.estimate is None:
            self._whole_s.append(result.seconds)
        elif result.task.count >= backlog.estimate.least:  # a smaller task is mostly overhead
            seconds = max(result.seconds, 1e-9) / result.task.count
            backlog.estimate = replace(backlog.estimate, seconds=seconds, measured=True)
        if not backlog.ranges and not backlog.running:
            self._forget(backlog.job.key)

    def _note_pace(self, job: Job, seconds: float) -> None:
        """Note whether jobs of this kind are short, from the seconds of one replication."""
        if (whole := seconds * job.replications) < SHORT_SECONDS:
            self._short_s[job.kind] = whole
        else:
            self._short_s.pop(job.kind, None)

    def _give_up(self, key: str) -> None:
        """Remove a failed job, and all jobs that depend on it."""
        self._forget(key)
        for other in [backlog.job.key for backlog in self._backlogs.values() if key in backlog.job.requires]:
            if other in self._backlogs:
                self.waiting.append(other)
                self._give_up(other)

    def _forget(self, key: str) -> None:
        """Remove a job and its pending retries."""
        del self._backlogs[key]
        for tasks in (self._again, self._alone):
            tasks[:] = [task for task in tasks if task.job.key != key]


def _pop_first(tasks: list[Task], accepts: JobFilter) -> Task | None:
    """Remove and return the first task of an accepted job."""
    for i, task in enumerate(tasks):
        if accepts(task.job):
            return tasks.pop(i)
    return None


def _mean(seconds: list[float]) -> float:
    return sum(seconds) / max(len(seconds), 1)


def task_seconds(left: float, workers: int) -> float:
    """Return the target duration of a task, where ``left`` core seconds of work remain."""
    if workers <= 1:
        return TASK_SECONDS
    return min(TASK_SECONDS, max(SHORT_SECONDS, left / (4 * workers)))  # shorter at the end: no worker idles for long


def cut(job: Job, first: int, count: int, estimate: Estimate, target: float) -> Iterator[Task]:
    """Cut a range of replications into tasks of about ``target`` seconds and at most `MAX_ROWS` rows.

    Tasks are not cut finer than ``estimate.least``: for a long horizon they may take longer than the target. Nor do
    they cut into what ``estimate.grain`` keeps together.

    Args:
        job: The job.
        first: First replication of the range.
        count: Number of replications.
        estimate: Predicted cost of one replication.
        target: Seconds that a task should take.
    """
    stop = first + count
    in_time = int(target / estimate.seconds)
    in_memory = MAX_ROWS // max(estimate.rows, 1)
    if estimate.grain > 1:
        step = estimate.grain * max(1, min(in_time, in_memory) // estimate.grain)
        cuts: Iterable[int] = range(first - first % estimate.grain + step, stop, step)
    else:
        most = max(1, min(in_memory, count))
        each = min(max(1, in_time, estimate.least), most)
        if each > estimate.chunk:  # whole batches
            each -= each % estimate.chunk
        pieces = -(-count // each)
        # Rather fewer, longer tasks than wastefully small ones, as far as the memory allows.
        while pieces > 1 and count // pieces < estimate.least and -(-count // (pieces - 1)) <= most:
            pieces -= 1
        cuts = (first + i * count // pieces for i in range(1, pieces))  # even, so that none is a small remainder
    return (Task(job, start, end - start) for start, end in pairwise(chain([first], cuts, [stop])) if end > start)
