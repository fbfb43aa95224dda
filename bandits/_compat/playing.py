"""Adapters for the scheduler, and for what it plays."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple, Protocol

from ..errors import PlayError
from ..io.plugins.user_code import NOTHING, UserCode, user_code
from ..numerics.arrays import IntArray
from ..numerics.streams import Streams
from ..scheduler import backends, pool, ray_address
from ..scheduler.gpus import list_gpu_slots
from ..scheduler.ray_backend import RayBackend
from ..scheduler.run_jobs import Outcome, _explain_waits
from ..scheduler.settings import Settings
from ..scheduler.task_queue import TaskQueue
from ..scheduler.tasks import Result, Task
from ..scheduler.worker import IdleWorkers, Worker, WorkerEnded
from ..simulation.playing.compiled_loop import MIN_HORIZON
from ..simulation.wrappers.shuffled_arms import Shuffled

NextTask = Callable[..., Task | None]


class Backend(Protocol):
    name: str

    def run(self, next_task: NextTask) -> Iterator[Result]: ...


class SerialBackend:
    name = "serial"

    def run(self, next_task: NextTask) -> Iterator[Result]:
        return (task.execute() for task in iter(next_task, None))


class PoolBackend:
    def __init__(
        self,
        workers: int,
        code: UserCode = NOTHING,
        gpus: Sequence[str] = (),
        name: str = "pool",
        crew: IdleWorkers | None = None,
    ) -> None:
        self.name = name
        self._code = code
        self._crew = crew
        self._gpus = [gpus[i % len(gpus)] if gpus else None for i in range(workers)]

    def run(self, next_task: NextTask) -> Iterator[Result]:
        return pool.run_in_pool([(gpus, next_task) for gpus in self._gpus], self._code, self._crew)


def choose_backend(
    settings: Settings, seconds: float, share: float = 0.0, *, apart: bool = False, sure: bool = True
) -> Any:
    if (gpus := list_gpu_slots(share)) and settings.ray_address is None:
        settings = replace(settings, workers=min(settings.worker_count, len(gpus)))
    name = backends.choose_backend(settings, seconds, apart)
    if name == "ray":
        return RayBackend(settings.worker_count, settings.ray_address, user_code())
    if name == "pool" or apart:
        return PoolBackend(settings.worker_count if name == "pool" else 1, user_code(), gpus, name, settings.crew)
    return SerialBackend()


def ray_name(self: RayBackend) -> str:
    return "ray"


def reach_ray(address: str) -> None:
    ray_address.check_address(address)
    if {"RAY_AUTH_TOKEN", "RAY_AUTH_TOKEN_PATH"} & set(os.environ) or ray_address._TOKEN.is_file():
        os.environ.setdefault("RAY_AUTH_MODE", "token")


def measured(self: TaskQueue) -> bool:
    return all(backlog.estimate and backlog.estimate.measured for backlog in self._backlogs.values())


def telling(agenda: TaskQueue, progress: Any) -> Any:
    return _explain_waits(agenda, progress)


def busy(self: Worker) -> bool:
    return self.work is not None


def result(self: Worker) -> Callable[[], Result]:
    return partial(pool.receive_result, self)


def answer(self: Worker) -> Callable[[], Any]:
    def receive() -> Any:
        what = self.work.what
        try:
            return self.receive()
        except WorkerEnded as end:
            raise PlayError(str(end) if end.timed_out else f"{what}: the worker process died: {end}") from None

    return receive


def work_done(
    self: Outcome,
    failures: Any = (),
    seconds: Any = (),
    done: Any = (),
    notes: Any = (),
    devices: Any = (),
    waiting: Any = (),
    interrupted: bool = False,
    backend: str = "none",
) -> None:
    seconds, done = dict(seconds), dict(done)
    timing = {key: {"seconds": seconds.get(key, 0.0), "replications": done.get(key, 0)} for key in seconds | done}
    Outcome.__init__(self, list(failures), timing, list(notes), list(devices), list(waiting), interrupted, backend)


def seconds(self: Outcome) -> dict[str, float]:
    return {key: spent["seconds"] for key, spent in self.timing.items()}


def done(self: Outcome) -> dict[str, float]:
    return {key: spent["replications"] for key, spent in self.timing.items()}


class Continued(NamedTuple):
    """`CellSplit` with the former names of its fields."""

    cells: Any
    others: Any
    table: Any
    described: bool


def jobs_of(experiment: Any, cells: Sequence[Any], settings: Settings) -> dict[str, Any]:
    return {job.key: job for job in experiment.jobs(cells, settings, None)}


def plays_alike(folder: Any, job: Any, parts: Sequence[Any], apart: Any) -> bool:
    replay = partial(apart, f"playing {job.label} again", job.replay)
    try:
        return all(replay(folder.read_part(part), part.first, 15).same for part in {parts[0], parts[-1]})
    except PlayError:
        return False


def shuffled(self: Shuffled, agent: Any, problem: Any, order: IntArray, first: int = 0) -> None:
    Shuffled.__init__(self, agent, problem, Streams(0, order.shape[1], first))
    self._order = order
    self._back = order.argsort(axis=0)


def is_worth_compiling(horizon: int, replications: int, size: int) -> bool:
    """Return whether a cell is long enough for the compiled loop."""
    return horizon >= MIN_HORIZON
