"""Ray backend: run tasks on a local Ray instance, or on a cluster whose nodes have bandits installed.

A process of its own, the relay, connects to Ray, for Ray ends the process that uses it when it loses its server. Tasks
and results go through a pipe. Log rows travel beside their result, not pickled inside it: a node gets its next task
only when Ray has stored them, and each copy of them before that is time in which it waits.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import socket
import sys
import time
from collections.abc import Callable, Generator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from functools import partial
from importlib import import_module
from pathlib import Path
from pickle import PickleBuffer
from typing import Any, cast

from ..checkout import CHECKOUT
from ..errors import BackendLost, UsageError
from ..io.plugins.user_code import NOTHING, UserCode
from ..version import __version__
from .processes import start_process
from .ray_address import NoRayHere, auto_address, need_ray, use_token, why_unreachable
from .tasks import Result, Task
from .worker import execute_in_time

_ENVIRONMENT = {
    "RAY_ENABLE_AUTO_CONNECT": "0",  # where a cluster has died, Ray would start another on this machine
    "RAY_USAGE_STATS_ENABLED": "0",
    "RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO": "0",
    "RAY_DEDUP_LOGS_SKIP_REGEX": ".",  # remarks on dead workers, which Ray prints among our results
    # By default a worker is given back after half a second, so after each task. It then waits until the other machines
    # have heard that it is free, which they do ten times a second.
    "RAY_worker_lease_timeout_milliseconds": "30000",
}
_LOCAL_ENVIRONMENT = {
    "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0",  # listen to this machine alone, as Ray does on those systems
    "RAY_gcs_rpc_server_reconnect_timeout_s": "5",  # nobody will start its server again
    "RAY_worker_niceness": "0",  # by default its workers give way to all others, with 15
}
_DEAD = "Ray has died, and its running tasks are lost"
_PULSE_S, _PATIENCE_S = 5.0, 30.0  # how often to look whether a silent cluster is there, and how long it may be away


class RayBackend:
    """Runs tasks on Ray.

    Args:
        workers: CPUs for a Ray that is started here.
        address: Address of a running cluster. None is the one that this process uses already, or else a Ray that is
            started for the run, out of reach of other machines.
        code: What each worker must know beyond the package.
        say: Gets the lines that a user should read meanwhile.
    """

    def __init__(
        self,
        workers: int,
        address: str | None = None,
        code: UserCode = NOTHING,
        say: Callable[[str], None] = lambda text: None,
    ) -> None:
        self._workers = workers
        self._address = address
        self._code = code
        self._say = say

    def run(self, next_task: Callable[[], Task | None]) -> Generator[Result]:
        """Run tasks and yield their results.

        Raises:
            NoRayHere: None can be started on this machine.
            UsageError: Ray cannot be reached, or lacks what a task needs.
            BackendLost: Ray has died.
        """
        need_ray()
        address = _resolved(self._address)
        environment = _ENVIRONMENT | ({} if address else _LOCAL_ENVIRONMENT) | os.environ
        process, connection = start_process(_relay, address, self._workers, self._code, **environment)
        capacity = running = 0
        try:
            while True:
                message = _receive(connection, address)
                if isinstance(message, str):
                    self._say(message)
                elif isinstance(message, int):
                    capacity = message
                else:
                    running -= 1
                    yield message
                while running < capacity and (task := next_task()) is not None:
                    with suppress(OSError):  # it is dead, as `_receive` will find
                        connection.send(task)
                    running += 1
                if not running:
                    return
        except BackendLost as error:
            process.kill()  # it would try for long to say goodbye
            if address is None and not capacity:
                raise NoRayHere("Ray exited during start-up") from error
            raise
        finally:
            connection.close()
            process.join(20.0)
            process.kill()


def gpus_of_largest_node(address: str | None) -> int | None:
    """Ask the cluster that `RayBackend` would join how many GPUs one task can have; None if it would start a Ray here.

    Raises:
        UsageError: The cluster cannot be joined.
    """
    if (address := _resolved(address)) is None:
        return None
    process, connection = start_process(_report_gpus, address, **_ENVIRONMENT | os.environ)
    try:
        return cast(int, _receive(connection, address))
    except BackendLost as error:
        raise UsageError(
            f"the Ray cluster at {address} does not answer: see whether it runs, with 'ray status'"
        ) from error
    finally:
        connection.close()
        process.join(5.0)
        process.kill()


def _report_gpus(connection: Any, address: str) -> None:
    os.chdir(CHECKOUT or os.sep)  # as in `_relay`
    ray = import_module("ray")
    try:
        _start(ray, address, 0)
        connection.send(max(int(node["Resources"].get("GPU", 0)) for node in ray.nodes() if node["Alive"]))
    except UsageError as error:
        connection.send(error)
    finally:
        ray.shutdown()


def _resolved(address: str | None) -> str | None:
    """The address of the cluster to join: as given, or that of the Ray that this process uses, if it does."""
    if address is not None:
        return auto_address() if address == "auto" else address
    ray = sys.modules.get("ray")
    return str(ray.get_runtime_context().gcs_address) if ray is not None and ray.is_initialized() else None


def _receive(connection: Any, address: str | None) -> Result | int | str:
    """The next message of the relay: a result, how many tasks Ray can take at once, or a line for the user.

    An error that it sends is raised. It may try for long to reach a cluster that has gone, so we look for ourselves
    whether something listens at its address.
    """
    seen = time.monotonic()
    while not connection.poll(_PULSE_S):
        if address is None or address == "auto" or not why_unreachable(address):
            seen = time.monotonic()
        elif time.monotonic() - seen > _PATIENCE_S:
            raise BackendLost(_DEAD)
    try:
        message: Result | int | str | Exception = connection.recv()
        if isinstance(message, Result) and message.data is not None:
            message = replace(message, data=connection.recv_bytes())
    except (EOFError, OSError) as error:
        raise BackendLost(_DEAD) from error
    if isinstance(message, Exception):
        raise message
    return message


def _relay(connection: Any, address: str | None, workers: int, code: UserCode) -> None:
    """Hand tasks to Ray, and results back: first of all how many tasks it can take at once."""
    ray, sender = import_module("ray"), ThreadPoolExecutor(1)

    def queue(function: Callable[..., None], *arguments: object) -> None:
        """One thread writes to the pipe, and it is not the one with which Ray hands out tasks."""
        with suppress(RuntimeError):  # the relay is ending
            sender.submit(function, *arguments)

    def send(message: object, rows: Any = None) -> None:
        with suppress(OSError):  # the driver may be gone
            connection.send(message)
            if rows is not None:
                connection.send_bytes(rows)

    def send_result(task: Task, since: float, done: Any) -> None:
        if (error := done.exception()) is None:
            send(*done.result())
        else:
            send(_failure(ray, error, task, since))

    os.chdir(CHECKOUT or os.sep)  # Ray looks for modules in this folder, which may be a run from anybody
    own_folder = None
    try:
        own_folder = _start(ray, address, workers)
        signal.signal(signal.SIGTERM, signal.SIG_IGN)  # the driver's business, too: it closes the connection
        # A worker lives on after its task, so that it loads models once. It is not used for other code of a user, of
        # which it would have modules already: each such code has workers of its own.
        own = {"env_vars": {"BANDITS_USER_CODE": code.state}} if code.state else None
        remote = partial(ray.remote, max_retries=0, runtime_env=own)
        in_kept_worker, in_new_worker = remote(max_calls=0)(execute_on_node), remote(max_calls=1)(execute_on_node)
        shared_code = ray.put(code) if code else code  # it may be large, but to fetch it costs each task time
        too_large = set[float]()
        resources, looked = ray.cluster_resources(), time.monotonic()
        queue(send, _capacity(resources, workers))
        while True:
            task, since = connection.recv(), time.monotonic()
            if since - looked > _PULSE_S:  # a cluster may grow
                resources, looked = ray.cluster_resources(), since
                queue(send, _capacity(resources, workers))
            gpus, has = task.job.gpus, resources.get("GPU", 0.0)
            if gpus > has and gpus not in too_large:
                too_large.add(gpus)
                queue(send, _too_few_gpus(task, address is not None))
            # Ray may give a worker another GPU, and CUDA stays on its first. On a cluster, an idle worker would also
            # hold the memory of a share that Ray has given to another run.
            function = in_kept_worker if gpus == 0 or (has == 1 and address is None) else in_new_worker
            reference = function.options(num_cpus=1.0, num_gpus=gpus).remote(task, shared_code, __version__)
            reference.future().add_done_callback(partial(queue, send_result, task, since))
    except UsageError as error:
        queue(send, error)
    except (EOFError, OSError):  # the driver has what it wanted, or is gone
        pass
    finally:
        sender.shutdown()  # it may still read rows in the memory of Ray
        ray.shutdown()
        if own_folder is not None:  # where Ray has died, the relay does not come here, and the logs stay
            _remove_session(Path(own_folder))


def _remove_session(folder: Path) -> None:
    """Remove the logs of a Ray, and the link to them: Ray would not replace one that leads nowhere."""
    with suppress(OSError):
        if (latest := folder.with_name("session_latest")).resolve() == folder.resolve():
            latest.unlink()
    shutil.rmtree(folder, ignore_errors=True)


def execute_on_node(task: Task, code: UserCode, version: str) -> tuple[Result | BackendLost, PickleBuffer | None]:
    """Run a task on a machine of the cluster, if it has the version of the driver: another may play differently.

    Returns:
        The result without its log rows, and these if it has any.
    """
    if version != __version__:
        here = f"{socket.gethostname()} has bandits {__version__}"
        return BackendLost(f"{here}, but the driver has {version}: install the same version on both"), None
    result: Result = execute_in_time(task, code)
    return (result, None) if result.data is None else (replace(result, data=b""), PickleBuffer(result.data))


def leave_out_api_server() -> None:
    """Let a Ray that this process starts do without its API server, for which Ray has no setting.

    Without the dashboard it only gathers usage statistics. Even where those are switched off, it asks the metadata
    addresses of three clouds which one this is.
    """
    with suppress(ImportError, AttributeError):  # private names of Ray's, which may go
        import_module("ray._private.node").Node.start_api_server = lambda *node, **options: None


def _start(ray: Any, address: str | None, workers: int) -> str | None:
    """Join a cluster, or start Ray here and return the temporary folder of its logs."""
    quietly = {"log_to_driver": False, "logging_level": "ERROR"}
    try:
        if address is not None:
            use_token(address)
            ray.init(address=address, **quietly)
            return None
        leave_out_api_server()
        size = {"num_cpus": workers, "object_store_memory": 512 * 2**20}
        return str(ray.init(address="local", include_dashboard=False, **size, **quietly).address_info["session_dir"])
    except (ValueError, RuntimeError, OSError, ImportError) as error:
        why = str(error).splitlines()[0]
        if address is None:
            raise NoRayHere(f"Ray cannot start here ({why})") from error
        where = "start the run on a machine of the cluster, where 'ray start' was called"
        raise UsageError(f"cannot join the Ray cluster at {address} ({why}): {where}") from error


def _capacity(resources: Mapping[str, float], workers: int) -> int:
    """How many tasks Ray can have at once: as many wait as run."""
    return 2 * max(workers, int(resources.get("CPU", 1)))


def _too_few_gpus(task: Task, may_grow: bool) -> str:
    """What to say of a task that needs more GPUs than Ray has.

    Raises:
        UsageError: It never will have them: the task would wait for ever.
    """
    asks = f"{task.job.label} asks for {task.job.gpus:g} GPU(s), and Ray has fewer"
    if not may_grow:
        raise UsageError(f"{asks}: use --device cpu")
    return f"{asks}: waiting for a node that has them; to do without, stop this run and use --device cpu"


def _failure(ray: Any, error: BaseException, task: Task, since: float) -> Result | BackendLost:
    """What it means that Ray has an error in place of the result of a task."""
    if isinstance(error, ray.exceptions.LocalRayletDiedError | ConnectionError):
        return BackendLost(_DEAD)
    died = not isinstance(error, ray.exceptions.RayTaskError)
    lines = str(error).splitlines()
    reason = f"Ray: {lines[0] if died else lines[-1]}"  # the latter ends with the error, as tracebacks do
    if "No module named 'bandits" in reason:
        where = re.search(r"ip=([^),]+)", lines[0])
        return BackendLost(f"{where[1] if where else 'a machine'} lacks this version of bandits: install it there")
    overdue = task.limit is not None and time.monotonic() - since >= task.limit  # or it has waited for a core so long
    if overdue and isinstance(error, ray.exceptions.WorkerCrashedError):
        reason = f"the worker process died, or was ended after {task.limit:,.3g} s: --task-timeout gives more time"
        died = False  # another try would take as long
    return Result(task, None, cause=reason if died else f"{task.what}: {reason}", details=str(error), died=died)
