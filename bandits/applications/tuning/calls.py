"""Calls of a search's objective: in threads of this process, or as jobs of the scheduler."""

from __future__ import annotations

import math
import os
import pickle
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import asdict, dataclass, field, replace
from threading import Event
from typing import Any, cast

import pyarrow as pa

from ...errors import BadParameter, in_one_line
from ...io.plugins.files import Plugin, load_plugin, plugins
from ...io.store.run_folder import SCHEMA
from ...neural.global_state import global_state_kept
from ...scheduler.backends import run_tasks
from ...scheduler.gpus import list_gpu_slots, visible_gpus
from ...scheduler.jobs import Estimate, Job, Output, Replayed
from ...scheduler.settings import Settings
from ...scheduler.task_queue import TASK_SECONDS, TaskQueue
from ...scopes import set_environment
from ...text.terminal import remark
from .command import Command
from .objectives import read_values
from .process import end_children_with_worker

Calls = Mapping[int, dict[str, Any]]  # the arguments of the objective, by the number of the try


@dataclass(frozen=True)
class Outcome:
    """The result of one call of the objective.

    Attributes:
        values: The value of each metric; none if the call has failed.
        seconds: Duration of the call.
        error: The reason for a failure; empty on success.
        units: The unit that a command printed after each metric.
    """

    values: list[float]
    seconds: float
    error: str = ""
    units: dict[str, str] = field(default_factory=dict)


Caller = Callable[[Calls], Iterator[tuple[int, Outcome]]]  # yields the outcomes as the calls end


def call_objective(function: Callable[..., Any], metrics: Sequence[str], arguments: Mapping[str, Any]) -> Outcome:
    """Call the objective in this thread, and record any exception as text in the `Outcome`."""
    started = time.monotonic()
    values = []
    error = ""
    try:
        values = list(read_values(function(**arguments), metrics).values())
    except Exception as raised:
        error = in_one_line(raised)
    units = {}
    if isinstance(function, Command):
        units = dict(function.units)
    return Outcome(values, round(time.monotonic() - started, 3), error, units)


def _call_in_isolation(function: Callable[..., Any], metrics: Sequence[str], arguments: Mapping[str, Any]) -> Outcome:
    """Call the objective, and undo its changes to global settings, such as the precision of torch."""
    with global_state_kept():
        return call_objective(function, metrics, arguments)


@contextmanager
def call_in_threads(function: Callable[..., Any], metrics: Sequence[str], n: int) -> Iterator[Caller]:
    """Make calls in n threads. On interruption, set the objective's event ``stop`` if there is one."""
    stop = getattr(function, "stop", None)
    if not isinstance(stop, Event):
        stop = Event()
    stop.clear()
    pool = ThreadPoolExecutor(n)
    call = _call_in_isolation if n == 1 else call_objective  # parallel threads share the global settings

    def make_calls(calls: Calls) -> Iterator[tuple[int, Outcome]]:
        numbers = {pool.submit(call, function, metrics, calls[number]): number for number in calls}
        return ((numbers[future], future.result()) for future in as_completed(numbers))

    try:
        yield make_calls
    except BaseException:
        stop.set()
        raise
    finally:
        pool.shutdown(cancel_futures=True)


@contextmanager
def call_on_scheduler(function: Callable[..., Any], metrics: Sequence[str], settings: Settings) -> Iterator[Caller]:
    """Make each call a job. The worker processes, or the connection to Ray, stay from one batch to the next."""
    gpus = _find_gpu_share(settings)
    if settings.backend == "auto" and settings.ray_address is None:
        settings = replace(settings, backend="pool")  # the work is not known in advance

    objective = _pack(_refer_to_plugin(function))
    queue = TaskQueue([], settings.task_timeout)
    results = run_tasks(queue, settings, gpus, True, remark)

    def make_calls(calls: Calls) -> Iterator[tuple[int, Outcome]]:
        for number, arguments in calls.items():
            queue.add(_TryJob(_TryCell(str(number), f"try {number + 1}"), objective, metrics, _pack(arguments), gpus))
        while queue:
            result = queue.settle(next(results)[1])
            if result is None:  # the worker has died, and the task is retried
                continue
            number = int(result.task.job.key)
            if result.cause is None:
                yield number, Outcome(**result.facts)
            else:
                yield number, Outcome([], math.nan, result.cause.removeprefix(f"{result.task.what}: "))

    with _share_cores(settings.workers_here), closing(results):
        yield make_calls


@dataclass(frozen=True)
class _TryCell:
    """The cell that identifies a try to the scheduler."""

    key: str
    label: str
    replications: int = 1
    replays: bool = False
    names: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class _TryJob(Job):
    """One call in a worker. The objective and its arguments stay pickled until the worker has the user's code."""

    cell: _TryCell
    objective: bytes
    metrics: Sequence[str]
    arguments: bytes
    gpus: float = 0.0
    built_in = False
    kind = "try"

    def prepare(self) -> None:
        """Ensure that a time limit, which ends the worker, also ends the processes that the objective starts."""
        end_children_with_worker()

    def estimate(self) -> Estimate:
        """Return a guess: a measurement would cost a try."""
        return Estimate(TASK_SECONDS, rows=len(self.metrics), measured=False)

    def run(self, first: int, count: int) -> Output:
        """Call the objective, and return the `Outcome` as metadata. The search itself writes the log rows."""
        outcome = _call_in_isolation(_unpack_objective(self.objective), self.metrics, pickle.loads(self.arguments))
        return Output(SCHEMA.empty_table(), facts=asdict(outcome))

    def replay(self, logged: pa.Table, replication: int, beside: int = 0) -> Replayed:
        """Call the objective again, and compare the values with the log."""
        return Replayed(sorted(self.run(0, 1).facts["values"]) == sorted(logged["value"].to_pylist()))


def _find_gpu_share(settings: Settings) -> float:
    """Return the GPUs that a try gets."""
    share = settings.gpus_per_job or 0.0
    if not share or settings.ray_address is not None or list_gpu_slots(share):
        return share
    if n := len(visible_gpus()):
        raise BadParameter(f"a try needs {share:g} GPUs, but this machine has {n}: give --gpus-per-job {n}")
    remark("warning: --gpus-per-job is ignored: no GPU was found. If there are some, list them in CUDA_VISIBLE_DEVICES")
    return 0.0


def _share_cores(workers: int) -> AbstractContextManager[None]:
    """Divide the cores among new workers, instead of one thread each, unless the user has set OMP_NUM_THREADS."""
    threads = os.environ.get("OMP_NUM_THREADS", str(max(1, Settings().worker_count // workers)))
    return set_environment({"OMP_NUM_THREADS": threads})


def _refer_to_plugin(function: Callable[..., Any]) -> Callable[..., Any] | tuple[Plugin, str]:
    """Return the plug-in that defines the objective and the objective's name, or else the objective, to be pickled."""
    for plugin in plugins():
        for name, value in vars(load_plugin(plugin)).items():
            if value is function:
                return plugin, name
    return function


def _pack(value: object) -> bytes:
    import cloudpickle

    try:
        return bytes(cloudpickle.dumps(value))
    except Exception as error:  # pickling a user's object may raise anything
        raise BadParameter(
            f"the objective or a setting cannot be sent to a worker ({in_one_line(error, 120)}): define it in a file "
            "that load_plugin loads, or leave out execution"
        ) from error


def _unpack_objective(packed: bytes) -> Callable[..., Any]:
    objective = pickle.loads(packed)
    if isinstance(objective, tuple):
        plugin, name = objective
        objective = getattr(load_plugin(plugin), name)
    return cast("Callable[..., Any]", objective)
