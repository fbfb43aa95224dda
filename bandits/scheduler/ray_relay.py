"""The relay: a process that hands the driver's tasks to Ray, and the code that runs on the nodes.

Log rows are sent beside their result, not pickled inside it: a node gets its next task only when Ray has stored the
rows, so every extra copy keeps the node idle. Input files (`bandits.store.driver_files`) go into Ray's object store,
one object for each content. Each node fetches a file from there once, even a node that joins late. So do large jobs.
"""

import hashlib
import os
import pickle
import re
import shutil
import signal
import socket
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, partial
from importlib import import_module
from multiprocessing.connection import Connection
from pathlib import Path
from pickle import PickleBuffer
from types import ModuleType
from typing import Any, NamedTuple, cast

import numpy as np

from ..errors import BackendLost, UsageError
from ..plugins.secret_digests import use_driver_key
from ..plugins.user_code import UserCode
from ..store.driver_files import DriverFiles, FileNeeded, FileRequest, reading_from
from ..system.checkout import CHECKOUT
from ..system.hash_seed import get_hash_seed
from ..system.version import __version__
from .assigned_gpus import NO_GPU, VISIBLE_DEVICES, keep_visible_gpus
from .gpu_state import get_loading_seconds
from .nodes import DriverSetup, Node
from .ray_address import NoRayHere, RayTimedOut, use_token
from .ray_jobs import JobHandle, PackedJob
from .tasks import Result, Task
from .worker import execute_in_time

RAY_DIED = "Ray has died, and its running tasks are lost"
_POLL_S = 1.0  # between two checks of the size of the cluster
_MAX_MISSES = 10  # missing files that a job may request; reading its own temporary files would never end
_REPLY_S = 1.0  # time for a worker with broken CUDA to send its result before exiting
_INLINE_BYTES = 50_000  # a smaller job is cheaper to send with each task than to fetch from the object store
_HANDOVER_S = 1.0  # that Ray takes to end one worker and lease the next

_import_s = time.process_time()  # in a worker: the cost of starting Python and Ray, and of importing this module
_cuda_broken = threading.Event()  # in a worker: CUDA is broken


@dataclass(frozen=True)
class Unfinished:
    """A task that has stopped for lack of a file from the driver."""

    task: Task
    request: FileRequest


@dataclass(frozen=True)
class Delivery:
    """The driver's answer to the `FileRequest` with this key: the file's content and `Input.state`, or None."""

    key: str
    content: bytes | None
    state: str | None = None


class GpuCount(NamedTuple):
    """The number of GPUs that Ray has now."""

    gpus: float


class LocalSession(NamedTuple):
    """The log folder of a Ray that the relay has started."""

    folder: Path


def relay(
    connection: Connection,
    address: str | None,
    workers: int,
    code: UserCode,
    setup: DriverSetup | None,
    hides_gpus: bool,
) -> None:
    """Connect to Ray, and serve the driver until it closes the connection.

    Args:
        connection: Pipe to the driver.
        address: Address of a cluster; None starts a Ray on this machine.
        workers: CPUs of a local Ray.
        code: User code that each worker must load.
        setup: The driver's setup, with which the nodes of a cluster are compared; None for a local Ray.
        hides_gpus: Whether the workers must see no GPU.
    """
    ray = import_module("ray")
    outbox = _Outbox(connection)
    _leave_current_folder()

    session_folder = None
    older_sessions = _list_sessions()  # a former process may have had the same id
    try:
        session_folder = _connect_to_ray(ray, address, workers)
        signal.signal(signal.SIGTERM, signal.SIG_IGN)  # the driver handles this signal by closing the connection
        if session_folder is not None:
            outbox.send(LocalSession(Path(session_folder)))
        dispatcher = _Dispatcher(ray, outbox, code, setup, hides_gpus)
        while True:
            dispatcher.watch_resources()
            if not connection.poll(_POLL_S):
                continue
            message = connection.recv()
            if isinstance(message, Delivery):
                dispatcher.files.put(message)
            elif isinstance(message, PackedJob):
                dispatcher.store_job(message)
            else:
                dispatcher.submit(message)
    except NoRayHere as error:
        for session_folder in _list_sessions() - older_sessions:
            outbox.send(LocalSession(Path(session_folder)))
        outbox.send(error)
        with suppress(OSError):
            connection.poll(None)  # the driver finds Ray's processes only while their parent lives
    except UsageError as error:
        outbox.send(error)
    except EOFError, OSError:  # the driver has what it wanted, or is gone
        pass
    finally:
        outbox.close()  # the outbox may still be reading rows from Ray's memory
        ray.shutdown()
        if session_folder is not None:  # the driver does the same, but may be gone
            remove_session(Path(session_folder))


def report_gpus(connection: Connection, address: str) -> None:
    """Send the driver the number of GPUs of a cluster's largest node, or the error of connecting."""
    _leave_current_folder()
    ray = import_module("ray")
    try:
        _connect_to_ray(ray, address, 0)
        connection.send(max(int(node["Resources"].get("GPU", 0)) for node in ray.nodes() if node["Alive"]))
    except UsageError as error:
        connection.send(error)
    finally:
        ray.shutdown()


class _Outbox:
    """Messages to the driver, written by a separate thread so that Ray's thread can keep handing out tasks."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._thread = ThreadPoolExecutor(1)

    def send(self, message: object, rows: Any = None) -> None:
        """Send a message, followed by the log rows of a result, without blocking."""
        with suppress(RuntimeError):  # the relay is ending
            self._thread.submit(self._write, message, rows)

    def close(self) -> None:
        """Wait until all is written."""
        self._thread.shutdown()

    def _write(self, message: object, rows: Any) -> None:
        with suppress(OSError):  # the driver may be gone
            self._connection.send(message)
            if rows is not None:
                self._connection.send_bytes(rows)


class _SharedFiles:
    """The driver's files in Ray's object store, and which job reads which.

    Args:
        put: Stores an object in Ray, and returns its reference.

    Attributes:
        states: The `Delivery.state` of each file, by key.
    """

    def __init__(self, put: Callable[[Any], Any]) -> None:
        self.states: dict[str, str | None] = {}
        self._put = put
        self._by_hash: dict[bytes, Any] = {}
        self._by_key: dict[str, Any] = {}  # None for a file that the driver lacks
        self._keys_by_job: dict[str, frozenset[str]] = defaultdict(frozenset)

    def put(self, delivery: Delivery) -> None:
        """Store a file, unless another with the same content is there."""
        self.states[delivery.key] = delivery.state
        if delivery.content is None:
            self._by_key[delivery.key] = None
            return
        digest = hashlib.sha256(delivery.content).digest()
        if digest not in self._by_hash:  # as an array, which the workers of a node read from its shared memory
            self._by_hash[digest] = self._put(np.frombuffer(delivery.content, dtype=np.uint8))
        self._by_key[delivery.key] = self._by_hash[digest]

    def record_request(self, unfinished: Unfinished) -> None:
        """Let all later tasks of a job have the file that this task asks for. Ray's thread calls this."""
        self._keys_by_job[unfinished.task.job.key] |= {unfinished.request.key}

    def get_references(self, task: Task) -> dict[str, Any]:
        """Return the references to the files of a task's job, by key, as far as the driver has answered."""
        keys = sorted(self._keys_by_job.get(task.job.key, ()))
        return {key: self._by_key[key] for key in keys if key in self._by_key}


class _Dispatcher:
    """Submits tasks to Ray, and tells the driver the results and the size of the cluster.

    Args:
        ray: The module, connected.
        outbox: Messages to the driver.
        code: User code that each worker must load.
        setup: The driver's setup if Ray was running before. Nodes may then come and go, and differ from the driver.
        hides_gpus: Whether the workers must see no GPU.
    """

    def __init__(
        self, ray: ModuleType, outbox: _Outbox, code: UserCode, setup: DriverSetup | None, hides_gpus: bool
    ) -> None:
        self._ray = ray
        self._outbox = outbox
        self._on_cluster = setup is not None
        self._context = (code, setup and pickle.dumps(setup))  # a node reads the setup only if it has our version
        if code or setup:  # may be large; nothing is not worth a fetch in each task
            self._context = ray.put(self._context)
        self._jobs: dict[int, Any] = {}  # pickled, or references to such, by number
        self.files = _SharedFiles(ray.put)

        # A worker outlives its task, so that models are loaded once. Each state of the user's code gets separate
        # workers, because a reused worker would keep the modules of the earlier code.
        variables = {"BANDITS_USER_CODE": code.state, **get_hash_seed()} if code.state else {}
        if hides_gpus:
            variables[VISIBLE_DEVICES] = NO_GPU
        runtime = {"env_vars": variables} if variables else None
        remote = partial(ray.remote, max_retries=0, runtime_env=runtime)  # the task queue retries
        self._in_reused_worker = cache(lambda gpus: remote(**_request(gpus), max_calls=0)(execute_on_node))
        self._in_new_worker = cache(lambda gpus: remote(**_request(gpus), max_calls=1)(execute_in_new_worker))

        self._resources: Mapping[str, float] = {}
        self._polled_at = -_POLL_S
        self._lacking_gpus: set[float] = set()  # requests that the user was told about

    def watch_resources(self) -> None:
        """Tell the driver Ray's GPUs after each change, and Ray's cores at each poll.

        After each message, the driver asks its queue for tasks. A task that runs late can release further tasks.
        """
        if time.monotonic() - self._polled_at < _POLL_S:
            return
        earlier_gpus = self._resources.get("GPU", 0.0)
        self._resources = self._ray.cluster_resources()
        self._polled_at = time.monotonic()
        if (gpus := self._resources.get("GPU", 0.0)) != earlier_gpus:
            self._outbox.send(GpuCount(gpus))
        self._outbox.send(int(self._resources.get("CPU", 0)))

    def store_job(self, job: PackedJob) -> None:
        """Keep a job for its tasks, or drop the job."""
        if job.data is None:
            del self._jobs[job.number]
        else:
            self._jobs[job.number] = job.data if len(job.data) < _INLINE_BYTES else self._ray.put(job.data)

    def submit(self, task: Task) -> None:
        """Hand a task with a `JobHandle` to Ray, with its job and the files that its job is known to read.

        Raises:
            UsageError: The task needs more GPUs than this machine has.
        """
        gpus = task.job.gpus
        available = self._resources.get("GPU", 0.0)
        if gpus > available and gpus not in self._lacking_gpus:
            self._lacking_gpus.add(gpus)
            self._outbox.send(_explain_gpu_shortage(task, may_grow=self._on_cluster))

        # Ray may give a worker another GPU, and CUDA stays on the first GPU. On a cluster, an idle worker would also
        # hold the memory of a share that Ray has given to another run.
        keeps_worker = gpus == 0 or (available == 1 and not self._on_cluster)
        function = self._in_reused_worker if keeps_worker else self._in_new_worker

        files = self.files.get_references(task)
        states = {key: self.files.states[key] for key in files}
        job = self._jobs[cast(JobHandle, task.job).number]
        # Each file is a separate argument, so Ray brings the file to the node before the task takes a core.
        reference = function(gpus).remote(task, self._context, __version__, job, states, *files.values())
        reference.future().add_done_callback(partial(self._report, task, time.monotonic()))

    def _report(self, task: Task, submitted_at: float, future: Any) -> None:
        """Send the driver the outcome of a task that was submitted at the time ``submitted_at``."""
        if (error := future.exception()) is not None:
            self._outbox.send(_translate_error(self._ray, error, task, submitted_at))
            return
        reply, rows = future.result()
        if isinstance(reply, Unfinished):
            self.files.record_request(reply)
        self._outbox.send(reply, rows)


def _request(gpus: float) -> dict[str, float]:
    """Return the resources of a task, such that a GPU task never waits for a core.

    Ray has no priorities, and may give every core that becomes free to the next task of a simulation. So a CPU task
    leaves a thousandth of its core, in which GPU tasks fit. A node without cores still gets no task.
    """
    return {"num_gpus": gpus, "num_cpus": 0.0001 if gpus else 0.999}


_Reply = tuple[Result | Unfinished | BackendLost, PickleBuffer | None]


def execute_in_new_worker(*arguments: Any) -> _Reply:
    """Call `execute_on_node` in a worker that ends afterwards, and report what each such task must repeat."""
    start = time.perf_counter()
    loaded_s = get_loading_seconds()
    reply, rows = execute_on_node(*arguments)
    if isinstance(reply, Result):
        seconds = max(reply.seconds - (get_loading_seconds() - loaded_s), 0.0)
        overhead = max(time.perf_counter() - start - seconds - reply.compile_seconds, 0.0)
        reply = replace(reply, seconds=seconds, start_seconds=_HANDOVER_S + _import_s + overhead)
    return reply, rows


def execute_on_node(
    task: Task,
    context: tuple[UserCode, bytes | None],
    version: str,
    packed_job: bytes,
    states: Mapping[str, str | None],
    *contents: Any,
) -> _Reply:
    """Run a task in a worker of Ray.

    Args:
        task: The task, with a `JobHandle`.
        context: User code to load first, and the pickled `DriverSetup`; None if the worker shares the driver's disk.
        version: The driver's version of bandits. A node with another version refuses the task: results could differ.
        packed_job: The `PackedJob.data` of the task's job.
        states: The states of the files that come with the task, by key.
        contents: A buffer for each key; None for a file that the driver lacks.

    Returns:
        The result without its log rows, and the rows, if any.
    """
    if _cuda_broken.is_set():  # the driver expects this death, and sends the task again
        os._exit(1)
    if version != __version__:
        node_version = f"{socket.gethostname()} has bandits {__version__}"
        return BackendLost(f"{node_version}, but the driver has {version}: install the same version on both"), None

    if task.job.gpus or os.environ.get(VISIBLE_DEVICES) == NO_GPU:
        keep_visible_gpus()  # Ray has set them for this task

    code, packed_setup = context
    job, fingerprint = pickle.loads(packed_job)
    files = node = None
    if packed_setup is not None:
        setup = pickle.loads(packed_setup)
        use_driver_key(setup.digest_key)
        misses = sum(content is None for content in contents)
        files = DriverFiles(dict(zip(states, contents, strict=True)), misses < _MAX_MISSES, states)
        node = Node(setup, fingerprint)
    try:
        with reading_from(files):
            result: Result = execute_in_time(replace(task, job=job, node=node), code)
    except FileNeeded as needed:
        return Unfinished(task, needed.request), None

    result = replace(result, task=task)
    if result.cuda_broken:
        _retire_worker()
    elif job.may_share:  # the next task may get the whole GPU, in another worker
        job.free_memory()
    if result.data is not None:
        return replace(result, data=b""), PickleBuffer(result.data)
    if files is not None and "FileNotFoundError" in (result.cause or ""):
        remedy = "files that your own code opens are not sent to a cluster: put it at the same path on every node, "
        remedy += "or read it with bandits.io.tables.files.content_of"
        result = replace(result, cause=f"{result.cause}; {remedy}")
    return result, None


def _retire_worker() -> None:
    """End this worker soon, or at its next task. Ray has no call by which a task returns and ends its worker."""
    _cuda_broken.set()
    timer = threading.Timer(_REPLY_S, os._exit, (1,))
    timer.daemon = True
    timer.start()


def _leave_current_folder() -> None:
    """Change to a trusted folder: Ray imports modules from the current folder, which may be an untrusted run."""
    os.chdir(CHECKOUT or os.sep)
    if "uv_runtime_env_hook" in os.environ.get("RAY_RUNTIME_ENV_HOOK", ""):  # would send this folder to the workers
        del os.environ["RAY_RUNTIME_ENV_HOOK"]


def _list_sessions() -> set[str]:
    """Return Ray's log folders that are named after this process. A start that fails does not return its folder."""
    with suppress(ImportError, AttributeError):  # private names of Ray's, which may go
        root = import_module("ray._common.utils").get_default_ray_temp_dir()
        return set(map(str, Path(root).glob(f"session_*_{os.getpid()}")))
    return set()


def remove_session(folder: Path) -> None:
    """Remove a Ray session's logs and the link to them: Ray would not replace a dangling link."""
    with suppress(OSError):
        if (latest := folder.with_name("session_latest")).resolve() == folder.resolve():
            latest.unlink()
    shutil.rmtree(folder, ignore_errors=True)


def leave_out_api_server() -> None:
    """Disable the API server of any Ray that this process starts. Ray has no setting for this.

    Without the dashboard the server only gathers usage statistics. Even where statistics are switched off, the server
    asks the metadata addresses of three clouds in order to detect the provider.
    """
    with suppress(ImportError, AttributeError):  # private names of Ray's, which may go
        import_module("ray._private.node").Node.start_api_server = lambda *node, **options: None


def _connect_to_ray(ray: ModuleType, address: str | None, workers: int) -> str | None:
    """Join the cluster at an address. Without an address, start a local Ray and return its log folder.

    Raises:
        UsageError: The cluster cannot be joined, or (`NoRayHere`) no Ray can start on this machine.
    """
    log_options = {"log_to_driver": False, "logging_level": "ERROR"}
    try:
        if address is not None:
            use_token(address)
            ray.init(address=address, **log_options)
            return None
        leave_out_api_server()
        size = {"num_cpus": workers, "object_store_memory": 512 * 2**20}
        context = ray.init(address="local", include_dashboard=False, **size, **log_options)
        return str(context.address_info["session_dir"])
    except UsageError:
        raise
    except Exception as error:
        reason = str(error).partition("\n")[0]
        if address is None:
            kind = RayTimedOut if is_timeout(error) else NoRayHere
            raise kind(f"Ray cannot start here ({reason})") from error
        remedy = "start the run on a machine of the cluster, where 'ray start' was called"
        raise UsageError(f"cannot join the Ray cluster at {address} ({reason}): {remedy}") from error


def is_timeout(error: Exception) -> bool:
    """Return whether an error of Ray's start is a time-out. Ray raises a bare `Exception` for some."""
    return bool(re.search("timed ?out|timeouterror|deadline exceeded", repr(error), re.IGNORECASE))


def _explain_gpu_shortage(task: Task, may_grow: bool) -> str:
    """Return the message for a task that needs more GPUs than Ray has.

    Raises:
        UsageError: Ray cannot gain nodes, so the task would wait for ever.
    """
    problem = f"{task.job.label} asks for {task.job.gpus:g} GPU(s), and Ray has fewer"
    if not may_grow:
        raise UsageError(f"{problem}: use --device cpu")
    return f"{problem}: waiting for a node that has them; to do without, stop this run and use --device cpu"


def _translate_error(ray: ModuleType, error: BaseException, task: Task, submitted_at: float) -> Result | BackendLost:
    """Translate an error of Ray into a failed task, or into the end of the run.

    Args:
        ray: The module.
        error: The error that Ray has in place of a result.
        task: The task.
        submitted_at: Monotonic time of the task's submission.
    """
    if isinstance(error, ray.exceptions.LocalRayletDiedError | ConnectionError):
        return BackendLost(RAY_DIED)

    died = not isinstance(error, ray.exceptions.RayTaskError)
    lines = str(error).splitlines()
    summary = lines[0] if died else lines[-1]  # the error of a task comes last, as in a traceback
    reason = f"Ray: {summary}"
    if "No module named 'bandits" in reason:
        ip = re.search(r"ip=([^),]+)", lines[0])
        node = ip[1] if ip else "a machine"
        return BackendLost(f"{node} lacks this version of bandits: install it there")

    overdue = task.limit is not None and time.monotonic() - submitted_at >= task.limit  # may include waiting for a core
    if overdue and isinstance(error, ray.exceptions.WorkerCrashedError):
        reason = f"the worker process died, or was ended after {task.limit:,.3g} s: --task-timeout gives more time"
        died = False  # another try would take as long
    if not died:  # for a death, the queue names the replications once it gives up
        reason = f"{task.what}: {reason}"
    return Result(task, None, cause=reason, details=str(error), died=died)
