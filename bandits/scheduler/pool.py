"""Pool backend: worker processes on this machine, each of which sees only the GPUs of its job."""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from multiprocessing.connection import wait

from ..io.plugins.user_code import UserCode
from .gpus import visible_to
from .tasks import Result, Task
from .worker import IdleWorkers, Worker, WorkerEnded

NO_GPU = ""  # as ``CUDA_VISIBLE_DEVICES``, it hides all

NextTask = Callable[..., Task | None]  # None if there is no task for the moment; it may get the worker's last one


@dataclass
class _Slot:
    """The room for one worker process.

    Attributes:
        gpus: The GPUs that its jobs may have, as in ``CUDA_VISIBLE_DEVICES``; None leaves that as it is.
        next_task: The source of its tasks.
        worker: Its process, once there has been a task for it.
    """

    gpus: str | None
    next_task: NextTask
    worker: Worker | None = None

    @property
    def is_busy(self) -> bool:
        """Whether it has a task."""
        return self.worker is not None and self.worker.work is not None

    def send(self, task: Task, code: UserCode, reserve: IdleWorkers) -> None:
        """Start a task. A process cannot change its GPUs, so one that sees others than the job's is replaced."""
        gpus = self.gpus and visible_to(task.job.gpus, self.gpus)
        if self.worker is not None and self.worker.gpu != gpus:
            self.worker.end()
            self.worker = None
        if self.worker is None:
            self.worker = reserve.take(code, gpus)
        self.worker.send(task)

    def receive(self) -> Result:
        """Receive the result of its task, and give up a worker that has died or is spoiled."""
        assert self.worker is not None
        result = result_of(self.worker)
        if result.spoiled:
            self.worker.end()
        if not self.worker.alive:
            self.worker = None
        return result


def run_in_pool(
    sources: Sequence[tuple[str | None, NextTask]], code: UserCode, crew: IdleWorkers | None
) -> Generator[Result]:
    """Run tasks in worker processes. Each starts when there is a task for it; one that dies or is spoiled is replaced.

    Args:
        sources: For each worker that may run, its GPUs and the source of its tasks.
        code: User code that each worker must load.
        crew: Idle workers to take from and give back to; None to start and end them here.
    """
    slots = [_Slot(gpus, next_task) for gpus, next_task in sources]
    with IdleWorkers() if crew is None else nullcontext(crew) as reserve:
        try:
            while True:
                _fill(slots, code, reserve)
                busy = {slot.worker.connection: slot for slot in slots if slot.worker is not None and slot.is_busy}
                if not busy:
                    return
                for connection in wait(list(busy)):
                    slot = busy[connection]
                    result = slot.receive()
                    if result.data is not None and (task := slot.next_task(result.task)) is not None:
                        slot.send(task, code, reserve)  # it goes on while the result is written
                    yield result
        finally:
            for slot in slots:
                if slot.worker is not None:
                    reserve.keep(slot.worker)


def _fill(slots: Sequence[_Slot], code: UserCode, reserve: IdleWorkers) -> None:
    """Give tasks to the slots without one, first to those whose process runs already."""
    exhausted: list[NextTask] = []
    for slot in sorted(slots, key=lambda slot: slot.worker is None):
        if slot.is_busy or slot.next_task in exhausted:
            continue
        if (task := slot.next_task()) is None:
            exhausted.append(slot.next_task)
        else:
            slot.send(task, code, reserve)


def result_of(worker: Worker) -> Result:
    """Receive the result of a worker's task; the death of the process becomes a failed result."""
    task = worker.work
    try:
        result: Result = worker.receive()
    except WorkerEnded as end:
        return Result(task, None, cause=str(end), details=end.traceback or None, died=not end.timed_out)
    return replace(result, task=task)  # the queue's own object, not the copy that came back
