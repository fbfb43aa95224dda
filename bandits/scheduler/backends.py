"""Execution backends: this process, a local process pool, or Ray.

Each backend asks for tasks, keeps a bounded number in flight, and yields their results in any order. A result is
encoded log rows or a failure in words; no exception object crosses a process border.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Generator, Sequence
from contextlib import closing, nullcontext
from dataclasses import replace
from multiprocessing.connection import wait

from ..io.plugins.user_code import UserCode, user_code
from ..text.wording import duration
from .gpus import slots_of
from .ray_address import NoRayHere
from .ray_backend import RayBackend
from .settings import Settings
from .task_queue import TaskQueue
from .tasks import Result, Task
from .worker import IdleWorkers, Worker, WorkerEnded

_log = logging.getLogger(__name__)

POOL_SECONDS = 6.0  # predicted core seconds from which starting a pool pays


def choose_backend(settings: Settings, seconds: float, isolated: bool = False) -> str:
    """Return the name of the backend to use.

    Args:
        settings: The user's choice, which may be "auto".
        seconds: Predicted core seconds of the work.
        isolated: Whether the work must not run in this process.
    """
    if settings.backend != "auto":
        return settings.backend
    if settings.ray_address is not None:
        return "ray"
    if isolated or (settings.worker_count > 1 and seconds > POOL_SECONDS):
        return "pool"
    return "serial"


def run_tasks(
    queue: TaskQueue, settings: Settings, gpu_share: float, isolated: bool, say: Callable[[str], None]
) -> Generator[tuple[str, Result]]:
    """Run the queue, and yield each result with the name of its backend. The caller settles it with the queue.

    A run that begins in this process moves to a pool once the remaining work pays for starting one.

    Args:
        queue: The work.
        settings: Backend and number of workers.
        gpu_share: Share of a GPU that a task takes: on this machine there is at most one process for each share.
        isolated: Whether to run nothing in this process; "serial" then uses one worker.
        say: Gets the lines that a user should read meanwhile.
    """
    gpus: Sequence[str | None] = slots_of(gpu_share) or [None] * settings.worker_count
    if settings.ray_address is None:
        settings = replace(settings, workers=min(settings.worker_count, len(gpus)))

    def next_task(after: Task | None = None) -> Task | None:
        if name == "serial" and choose_backend(settings, queue.seconds, isolated) != "serial":
            return None  # ends the serial backend; the loop below starts the pool
        return queue.next(workers, after)

    while queue:
        name = choose_backend(settings, queue.seconds, isolated)
        workers = 1 if name == "serial" else settings.worker_count
        _log.info("%s backend, workers: %d", name, workers)
        if name != "serial":
            say(_announcement(name, queue, workers))
        if name == "ray":
            results = RayBackend(workers, settings.ray_address, user_code(), say, queue.stalled).run(next_task)
        elif name == "pool" or isolated:
            results = _in_pool(next_task, list(gpus[:workers]), user_code(), settings.crew)
        else:
            results = (task.execute() for task in iter(next_task, None))
        try:
            with closing(results):
                yield from ((name, result) for result in results)
        except NoRayHere as error:
            say(f"{error}: using a process pool instead")
            settings = replace(settings, backend="pool")


def _announcement(backend: str, queue: TaskQueue, workers: int) -> str:
    """Name the backend, with the predicted time on so many workers if the queue has measured its jobs."""
    if queue.guessed or not queue.seconds:
        return f"{backend} backend"
    return f"{backend} backend, about {duration(queue.seconds / workers)}"


def _in_pool(
    next_task: Callable[..., Task | None], vacant: list[str | None], code: UserCode, crew: IdleWorkers | None
) -> Generator[Result]:
    """Run tasks in worker processes. Each starts when there is a task for it, and one that dies is replaced.

    Args:
        next_task: The next task, or None if there is none for the moment. It may get the worker's last task.
        vacant: ``CUDA_VISIBLE_DEVICES`` of each worker that may start; None where it needs no GPU.
        code: User code that each worker must load.
        crew: Idle workers to take from and give back to; None to start and end them here.
    """
    workers: list[Worker] = []
    with IdleWorkers() if crew is None else nullcontext(crew) as reserve:
        try:
            while True:
                idle = [worker for worker in workers if worker.work is None]
                while (idle or vacant) and (task := next_task()) is not None:
                    if not idle:
                        idle = [reserve.take(code, vacant.pop(0))]
                        workers += idle
                    idle.pop().send(task)
                busy = {worker.connection: worker for worker in workers if worker.work is not None}
                if not busy:
                    return
                for connection in wait(list(busy)):
                    worker = busy[connection]
                    result = _result_of(worker)
                    if not worker.alive:
                        workers.remove(worker)
                        vacant.append(worker.gpu)
                    elif result.data is not None and (task := next_task(result.task)) is not None:
                        worker.send(task)  # it goes on while the result is written
                    yield result
        finally:
            for worker in workers:
                reserve.keep(worker)


def _result_of(worker: Worker) -> Result:
    """Receive the result of a worker's task; the death of the process becomes a failed result."""
    task = worker.work
    try:
        result: Result = worker.receive()
    except WorkerEnded as end:
        return Result(task, None, cause=str(end), details=end.traceback or None, died=not end.timed_out)
    return replace(result, task=task)  # the queue's own object, not the copy that came back
