"""From jobs to finished log parts: what is missing, where it runs, and what went wrong.

The scheduler knows jobs only by `bandits.scheduler.jobs.Job`: a simulated cell is one kind. Code that does not come
with the package runs in worker processes, whatever the backend: what it does to its process costs its own cell only.
"""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace

from ..errors import BackendLost
from ..plugins.user_code import user_code
from ..store.run_folder import RunFolder, missing_ranges
from ..text.wording import duration
from .agenda import Agenda
from .backends import Backend, PoolBackend, RayBackend, Result, SerialBackend, Task
from .gpus import slots_of
from .jobs import Job
from .news import telling
from .processes import prepare_processes
from .progress import Progress
from .ray_backend import NoRayHere
from .settings import Settings

__all__ = ["Failure", "WorkDone", "choose_backend", "run_jobs", "terminate_as_interrupt", "total_timing"]


POOL_SECONDS = 6.0  # predicted wall seconds from which starting a pool pays


@dataclass(frozen=True)
class Failure:
    """A task that failed: which cell, which replications, and why (the cause names replications and round)."""

    cell: str
    label: str
    first: int
    count: int
    cause: str
    details: str | None = None

    def __str__(self) -> str:
        return f"cell {self.cell} ({self.label}) failed in {self.cause}"


@dataclass
class WorkDone:
    """What a call of `run_jobs` did.

    Attributes:
        failures: Tasks that failed.
        timing: Worker ``seconds`` and finished ``replications`` of each job, by key.
        notes: Lines that jobs wanted to be read.
        devices: Devices and versions of torch that were used, as words.
        waiting: Keys of jobs that did not run, because one that they need failed.
        interrupted: Whether Ctrl-C (or a termination signal) ended it early.
        backend: Backend that ran the tasks.
    """

    failures: list[Failure] = field(default_factory=list)
    timing: dict[str, dict[str, float]] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)
    devices: list[str] = field(default_factory=list)
    waiting: list[str] = field(default_factory=list)
    interrupted: bool = False
    backend: str = "none"


def total_timing(entries: Iterable[tuple[str, Mapping[str, float]]]) -> dict[str, dict[str, float]]:
    """Add up entries of `WorkDone.timing`, by key."""
    total: dict[str, dict[str, float]] = {}
    for key, spent in entries:
        total[key] = {name: total.get(key, {}).get(name, 0) + value for name, value in spent.items()}
    return total


def run_jobs(
    jobs: Sequence[Job],
    folder: RunFolder,
    settings: Settings,
    progress: Progress,
    on_part: Callable[[WorkDone], None] = lambda outcome: None,
) -> WorkDone:
    """Run what the folder still lacks of the jobs, and write each finished part at once.

    Args:
        jobs: The jobs.
        folder: Where finished parts are, and go.
        settings: Where to run.
        progress: What to tell the user meanwhile.
        on_part: Called after every part that was written.
    """
    outcome = WorkDone()
    asked = {job.key: settings.replications_of(job.replications, job.block) for job in jobs}
    missing = {key: missing_ranges(end, folder.parts(key), first) for key, (first, end) in asked.items()}
    todo = [job for job in jobs if missing[job.key]]
    for job in jobs:
        left = sum(count for _, count in missing[job.key])
        first, end = asked[job.key]
        progress.add(job.key, job.label, end - first, end - first - left)
    if not todo:
        return outcome
    if settings.backend in ("auto", "pool") and settings.worker_count > 1:
        prepare_processes({job.imports for job in todo} - {""})
    agenda = Agenda(((job, missing[job.key]) for job in todo), settings.task_timeout)
    share = max(job.gpus for job in todo)
    apart = settings.task_timeout is not None or not all(job.built_in for job in todo)
    apart = apart and user_code().travels

    try:
        results = _results(agenda, settings, share, apart, outcome, progress)
        with telling(agenda, progress), closing(results):
            for result in results:
                if (news := agenda.settle(result)) is not None:
                    _settle(news, folder, outcome, progress)
                    on_part(outcome)
    except BackendLost as error:
        progress.say(str(error))
        outcome.interrupted = True
    except KeyboardInterrupt:
        outcome.interrupted = True
    outcome.waiting = agenda.waiting
    return outcome


def _results(
    agenda: Agenda, settings: Settings, share: float, apart: bool, outcome: WorkDone, progress: Progress
) -> Generator[Result]:
    """Run everything: what begins in this process goes on in a pool once that pays for what is left."""
    workers = _worker_count(settings, slots_of(share))
    while agenda:
        backend = choose_backend(settings, agenda.seconds, share, apart=apart, say=progress.say)
        hands = 1 if backend.name == "serial" else workers
        outcome.backend = backend.name
        if backend.name != "serial":
            predicted = "" if agenda.guessed or not agenda.seconds else f", about {duration(agenda.seconds / hands)}"
            progress.say(f"{backend.name} backend{predicted}")

        def next_task(after: Task | None = None, name: str = backend.name, hands: int = hands) -> Task | None:
            fits = name != "serial" or _fitting(settings, agenda.seconds, workers, apart) == "serial"
            return agenda.next(hands, after) if fits else None

        try:
            yield from backend.run(next_task)
        except NoRayHere as error:
            progress.say(f"{error}: a pool of processes takes its place")
            yield from _results(agenda, replace(settings, backend="pool"), share, apart, outcome, progress)


def choose_backend(
    settings: Settings,
    seconds: float,
    share: float = 0.0,
    *,
    apart: bool = False,
    say: Callable[[str], None] = lambda text: None,
) -> Backend:
    """Pick the backend for work of so many predicted core seconds.

    Args:
        settings: What was asked for.
        seconds: Core seconds.
        share: Share of a GPU that each job takes: in a pool there is at most one process for each share.
        apart: Whether to run nothing in this process.
        say: Told what a user should know meanwhile.
    """
    slots = slots_of(share)
    workers = _worker_count(settings, slots)
    name = _fitting(settings, seconds, workers, apart)
    if name == "ray":
        return RayBackend(workers, settings.ray_address, user_code(), say)
    if name == "pool":
        return PoolBackend(workers, user_code(), slots, crew=settings.crew)
    return PoolBackend(1, user_code(), slots, "serial", settings.crew) if apart else SerialBackend()


def _fitting(settings: Settings, seconds: float, workers: int, apart: bool) -> str:
    if settings.backend != "auto":
        return settings.backend
    if settings.ray_address is not None:
        return "ray"
    return "pool" if apart or (workers > 1 and seconds > POOL_SECONDS) else "serial"


def _worker_count(settings: Settings, slots: Sequence[str]) -> int:
    """Processes to use: of a cluster we know no limit, on this machine one for each share of a GPU."""
    limited = bool(slots) and settings.ray_address is None
    return min(settings.worker_count, len(slots)) if limited else settings.worker_count


def _settle(result: Result, folder: RunFolder, outcome: WorkDone, progress: Progress) -> None:
    task, key = result.task, result.task.job.key
    if result.data is None:
        failure = Failure(key, task.job.label, task.first, task.count, result.cause or "unknown", result.details)
        outcome.failures.append(failure)
        progress.fail(key, str(failure))
        return
    for note in result.facts.get("notes", ()):
        if note not in outcome.notes:  # several workers may find out the same
            progress.say(note)
            outcome.notes.append(note)
    if "device" in result.facts and (used := f"{result.facts['device']}, torch {result.facts['torch']}"):
        outcome.devices = sorted({*outcome.devices, used})
    if result.tensors is not None:
        folder.write_tensors(key, task.first, task.count, result.tensors)
    folder.write_part(key, task.first, task.count, result.data)
    spent = outcome.timing.setdefault(key, {"seconds": 0.0, "replications": 0})
    spent["seconds"] += result.seconds
    spent["replications"] += task.count
    progress.advance(key, task.count, result.seconds)


@contextmanager
def terminate_as_interrupt() -> Iterator[None]:
    """Treat a termination signal like Ctrl-C, so that a job manager's stop leaves a run that can be resumed."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return

    def interrupt(number: int, frame: object) -> None:
        raise KeyboardInterrupt

    before = signal.signal(signal.SIGTERM, interrupt)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_DFL if before is None else before)  # None: not of Python
