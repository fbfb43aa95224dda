"""The Ray backend when Ray is missing, cannot start, or is lost. test_bit_identity.py uses a real Ray runtime."""

from __future__ import annotations

import inspect
import os
import socket
import subprocess
import sys
import time
from contextlib import suppress
from multiprocessing import Pipe
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from unittest.mock import Mock

import psutil
import pytest
from small_study import STUDY

from bandits.errors import BackendLost, FailureWarning, UsageError
from bandits.runs import resume, start
from bandits.scheduler import ray_address, ray_backend, ray_relay, run_jobs
from bandits.scheduler.backends import RayBackend, choose_backend
from bandits.scheduler.processes import start_process
from bandits.scheduler.progress import SilentProgress
from bandits.scheduler.settings import Settings
from bandits.scheduler.task_queue import TaskQueue
from bandits.scheduler.tasks import Task
from bandits.simulation.job import SimulationJob
from bandits.store.run_folder import RunFolder
from bandits.system.version import __version__


class MessageRecorder(SilentProgress):
    """Keeps the lines for the user."""

    def __init__(self) -> None:
        self.lines: list[str] = []

    def say(self, text: str) -> None:
        self.lines.append(text)


@pytest.fixture
def port():
    """A port of our own on loopback. It refuses connections until a test calls `listen`."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield SimpleNamespace(address=f"127.0.0.1:{bound.getsockname()[1]}", listen=bound.listen)


def test_ray_address_selects_ray_and_excludes_other_backends(port):
    port.listen()

    assert choose_backend(Settings(ray_address=port.address), 1.0) == "ray"

    with pytest.raises(UsageError, match=r"--ray-address .* pool"):
        Settings("pool", ray_address=port.address)


def test_unreachable_auto_address_is_refused_before_the_run(bandits, port, monkeypatch, tmp_path):
    """Ray itself would try for minutes to reach the cluster that is gone."""
    monkeypatch.setenv("RAY_ADDRESS", port.address)

    refused = bandits("run", "quickstart", "--smoke", "--ray-address", "auto", "--out", tmp_path / "run")

    assert (refused.code, refused.err.count("\n")) == (2, 1)
    assert port.address in refused.err
    assert "ray start --head" in refused.err
    assert not (tmp_path / "run").exists()


@pytest.mark.parametrize("is_auto", [False, True])
def test_ray_client_is_refused_before_the_run(bandits, port, monkeypatch, tmp_path, is_auto):
    port.listen()
    monkeypatch.setenv("RAY_ADDRESS", address := f"ray://{port.address}")

    refused = bandits("run", "quickstart", "--ray-address", "auto" if is_auto else address, "--out", "run")

    assert (refused.code, refused.err.count("\n")) == (2, 1)
    assert "Ray Client is not supported" in refused.err
    assert not (tmp_path / "run").exists()


def test_auto_address_is_read_from_the_file_of_ray_start(port, monkeypatch, tmp_path):
    monkeypatch.delenv("RAY_ADDRESS", raising=False)
    monkeypatch.setenv("RAY_TMPDIR", str(tmp_path))
    monkeypatch.setattr("ray._private.services.find_gcs_addresses", frozenset)  # another test may run one
    monkeypatch.setattr("ray._private.ray_constants.ENABLE_RAY_CLUSTER", False)  # so that Ray stays on loopback

    with pytest.raises(UsageError, match="no Ray cluster runs"):
        Settings(ray_address="auto")

    (tmp_path / "ray").mkdir()
    (tmp_path / "ray" / "ray_current_cluster").write_text(port.address)
    with pytest.raises(UsageError, match=f"'{port.address}' .*'auto'"):
        Settings(ray_address="auto")

    port.listen()
    assert Settings(ray_address="auto").ray_address == "auto"


@pytest.fixture
def without_ray(monkeypatch):
    """As on Python 3.15."""
    monkeypatch.setattr("importlib.util.find_spec", lambda name: None)


def test_pool_is_used_if_ray_is_not_installed(without_ray, tmp_path):
    recorder = MessageRecorder()

    assert start(STUDY, tmp_path / "run", Settings("ray", workers=1), recorder).failures == []
    assert RunFolder.open(tmp_path / "run").facts()["backend"] == "pool"

    (line,) = [line for line in recorder.lines if "Ray is not installed" in line]
    assert "pool" in line


def test_cluster_cannot_be_joined_without_ray(without_ray):
    with pytest.raises(UsageError, match="Ray is not installed"):
        Settings(ray_address="auto")


def test_pool_is_used_if_ray_cannot_start(tmp_path, monkeypatch):
    """Ray's sockets lie in the temporary folder, and some job managers make that path too long for a socket."""
    long_folder = tmp_path / ("x" * 100)
    long_folder.mkdir()
    monkeypatch.setenv("TMPDIR", str(long_folder))
    monkeypatch.delenv("RAY_TMPDIR", raising=False)
    recorder = MessageRecorder()

    assert start(STUDY, tmp_path / "run", Settings("ray", workers=1), recorder).failures == []
    assert any(line.startswith("Ray cannot start here (") for line in recorder.lines)
    assert RunFolder.open(tmp_path / "run").facts()["backend"] == "pool"


def test_node_startup_timeout_is_recognised(monkeypatch):
    monkeypatch.setattr(ray_relay, "leave_out_api_server", Mock())
    overloaded = Mock(init=Mock(side_effect=Exception("The current node timed out during startup.")))

    with pytest.raises(ray_address.RayTimedOut, match="timed out"):
        ray_relay._connect_to_ray(overloaded, None, 1)


def time_out_in_start(connection, pids: Path, *arguments) -> None:
    """Act as the relay, with a real Ray that times out after it has started its processes."""
    from ray._private import services

    def time_out(*_):
        time.sleep(0.5)  # so that the node starts processes of its own
        with pids.open("a") as file:
            print(*(child.pid for child in psutil.Process().children(recursive=True)), file=file)
        raise Exception("The current node timed out during startup.")

    services.get_node = time_out
    ray_relay.relay(connection, *arguments)


def wait_until_ended(pid: int) -> None:
    with suppress(psutil.NoSuchProcess):
        child = psutil.Process(pid)
        for _ in range(300):
            if child.status() == psutil.STATUS_ZOMBIE:
                return
            time.sleep(0.1)
        pytest.fail("a process of Ray is still running")


@pytest.mark.parametrize(("timeouts", "backend"), [pytest.param(1, "ray", marks=pytest.mark.slow), (2, "pool")])
def test_start_that_times_out_is_tried_once_more_and_leaves_nothing(timeouts, backend, tmp_path, monkeypatch):
    starts = []

    def start_relay(relay, *arguments, **environment):
        starts.append((time_out_in_start, tmp_path / "pids") if len(starts) < timeouts else (relay,))
        return start_process(*starts[-1], *arguments, **environment)

    monkeypatch.setattr(ray_backend, "start_process", start_relay)
    if backend == "pool":
        monkeypatch.setattr(RayBackend, "run", inspect.unwrap(RayBackend.run))  # without the skip of conftest.py

    with TemporaryDirectory(prefix="ray") as logs:  # a short name: sockets lie there
        monkeypatch.setenv("RAY_TMPDIR", logs)
        (other := Path(logs, "ray", "session_of_another_run_1")).mkdir(parents=True)
        assert start(STUDY, tmp_path / "run", Settings("ray", workers=1)).failures == []
        for pid in (tmp_path / "pids").read_text().split():
            wait_until_ended(int(pid))
        assert list(other.parent.iterdir()) == [other]

    assert len(starts) == 2
    assert RunFolder.open(tmp_path / "run").facts()["backend"] == backend


@pytest.mark.parametrize(("ci", "outcome"), [("", pytest.skip), ("1", pytest.fail)])
def test_second_timeout_skips_a_test_except_in_ci(ci, outcome, tmp_path, monkeypatch):
    monkeypatch.setenv("CI", ci)
    monkeypatch.setattr(RayBackend, "_run_with_relay", Mock(side_effect=ray_address.RayTimedOut("too slow")))

    with pytest.raises(BaseException, match="timed out") as caught:
        start(STUDY, tmp_path / "run", Settings("ray", workers=1))
    assert caught.type is outcome.Exception


def test_run_ends_when_the_cluster_stops_listening(port, monkeypatch):
    """Ray itself would try for minutes, or start another cluster on this machine."""
    driver_end, relay = Pipe()
    relay.send(1)  # it takes a task, and says nothing more
    process = SimpleNamespace(kill=lambda: None, join=lambda seconds: None)
    monkeypatch.setattr(ray_backend, "start_process", lambda *how, **there: (process, driver_end))
    monkeypatch.setattr(ray_backend, "_HEARTBEAT_S", 0.01)
    monkeypatch.setattr(ray_backend, "_PATIENCE_S", 0.1)

    with pytest.raises(BackendLost):
        list(RayBackend(1, port.address).run(lambda: "a task"))
    assert relay.recv() == "a task"


def hang_in_shutdown(connection, session: Path, dies: bool) -> None:
    """Act as a relay whose Ray has a process that outlives the relay."""
    child = subprocess.Popen([sys.executable, "-c", f"import time; time.sleep({0 if dies else 60})"])
    (session.parent.parent / "pid").write_text(str(child.pid))
    connection.send(ray_relay.LocalSession(session))
    connection.send(BackendLost("Ray has died") if dies else 1)
    child.wait()


@pytest.fixture
def session(tmp_path, monkeypatch):
    """Return a function that runs a local Ray without tasks, and returns what is left in Ray's folder."""
    folder = tmp_path / "ray" / "session_1"
    (folder / "logs").mkdir(parents=True)
    monkeypatch.setattr(ray_backend, "_SHUTDOWN_S", 0.01)

    def run(dies: bool) -> list[Path]:
        monkeypatch.setattr(
            ray_backend, "start_process", lambda *_, **__: start_process(hang_in_shutdown, folder, dies)
        )
        with suppress(ray_address.NoRayHere):
            list(RayBackend(1).run(lambda: None))
        return list(folder.parent.iterdir())

    return run


def test_relay_that_is_too_slow_to_clean_up_leaves_nothing_behind(session, tmp_path):
    assert session(dies=False) == []

    wait_until_ended(int((tmp_path / "pid").read_text()))


def test_logs_stay_if_ray_has_died(session):
    assert [folder.name for folder in session(dies=True)] == ["session_1"]


def test_waiting_for_cores_is_not_reported_as_loading(port, monkeypatch):
    queue = TaskQueue([(SimulationJob(STUDY.cells()[0]), [(0, 2)])])
    monkeypatch.setattr(run_jobs, "_SHORT_WAIT_S", -1.0)
    monkeypatch.setattr(SimulationJob, "preparing", "loading")
    messages = []
    reports_loading = []
    cores = iter([0, 2])

    def receive(pipe):
        reports_loading.append(any("loading" in line for line in run_jobs._describe_waits(queue, 0.0)))
        return next(cores)

    monkeypatch.setattr(ray_backend._RelayPipe, "receive", receive)
    monkeypatch.setattr(ray_backend, "start_process", lambda *how, **there: (Mock(), Mock()))

    with pytest.raises(RuntimeError, match="StopIteration"):
        list(RayBackend(1, port.address, say=messages.append, stalled=queue.stalled).run(lambda: queue.next(1)))
    assert reports_loading == [False, False, True]
    assert "waiting" in messages[0]
    assert "going on" in messages[1]


def test_lost_head_is_noticed_while_results_still_arrive(port, monkeypatch):
    """Workers play on without a head for as long as Ray has leased them."""
    busy_connection = SimpleNamespace(poll=lambda seconds: True, recv=lambda: "a line")
    monkeypatch.setattr(ray_backend, "_HEARTBEAT_S", 0.0)
    monkeypatch.setattr(ray_backend, "_PATIENCE_S", 0.0)
    pipe = ray_backend._RelayPipe(busy_connection, port.address)

    assert pipe.receive() == "a line"

    time.sleep(0.02)
    with pytest.raises(BackendLost, match=port.address):
        pipe.receive()


def test_lost_cluster_gives_a_one_line_failure_and_can_be_resumed(bandits, port, monkeypatch):
    port.listen()
    monkeypatch.setattr(ray_backend._RelayPipe, "receive", Mock(side_effect=BackendLost("the head is gone")))
    monkeypatch.setattr(ray_backend, "start_process", lambda *how, **there: (Mock(), Mock()))
    study = "--environment", "bernoulli(means=[0.4,0.6])", "--agents", "uniform", "--horizon", 5, "--quiet"

    lost = bandits("run", *study, "--ray-address", port.address, "--out", "run")

    assert lost.code == 1
    assert lost.err == "error: the head is gone; finished parts are kept. Continue with: bandits resume run\n"

    with pytest.warns(FailureWarning, match="the head is gone.*bandits resume"):
        assert resume("run", Settings(ray_address=port.address)).lost == "the head is gone"
    assert bandits("resume", "run", "--backend", "serial").code == 0


def test_ray_knows_the_settings_that_end_connections_to_lost_nodes(ray):
    """Ray ignores a variable that it does not know; a run would then wait for minutes after a node is lost."""
    library = Path(ray._raylet.__file__).read_bytes()

    for name in ("RAY_grpc_client_keepalive_time_ms", "RAY_grpc_client_keepalive_timeout_ms"):
        assert name.encode() in library

    assert 60_000 < int(ray_backend._ENVIRONMENT["RAY_grpc_client_keepalive_time_ms"]) < 90_000


@pytest.fixture
def ray():
    return pytest.importorskip("ray")


def test_overdue_task_is_retried_if_the_node_was_lost(ray):
    """A task's time includes the wait for a core. A time limit ends the worker, and not the machine."""
    task = Task(None, 0, 10, limit=1.0)
    since = time.monotonic() - 2

    assert ray_relay._translate_error(ray, ray.exceptions.NodeDiedError("it has gone"), task, since).died
    result = ray_relay._translate_error(ray, ray.exceptions.WorkerCrashedError(), task, since)
    assert not result.died
    assert "--task-timeout" in result.cause


def test_machine_without_the_package_is_named(ray):
    """All tasks would fail there, one after another; the text is that of Ray 2.60."""
    message = """\x1b[36mray::execute_in_time()\x1b[39m (pid=29663, ip=10.0.0.3)
  At least one of the input arguments for this task could not be computed:
ray.exceptions.RaySystemError: System error: No module named 'bandits.scheduler'
ModuleNotFoundError: No module named 'bandits.scheduler'"""
    error = ray.exceptions.RayTaskError("execute_on_node", message, ModuleNotFoundError())
    lost = ray_relay._translate_error(ray, error, Task(None, 0, 10), 0.0)

    assert isinstance(lost, BackendLost)
    assert str(lost).startswith("10.0.0.3 lacks")


def test_node_with_another_version_is_refused():
    """Another version could give other numbers unnoticed."""
    lost, _ = ray_relay.execute_on_node("a task", (ray_backend.NOTHING, None), "0.0.1", b"", {})

    assert isinstance(lost, BackendLost)
    assert __version__ in str(lost)
    assert "0.0.1" in str(lost)


def test_ray_address_does_not_set_the_auth_mode_variable(port, monkeypatch):
    """Ray reads the authentication mode on import."""
    monkeypatch.setenv("RAY_AUTH_TOKEN", "of a cluster")
    monkeypatch.delenv("RAY_AUTH_MODE", raising=False)
    port.listen()
    Settings(ray_address=port.address)

    assert "RAY_AUTH_MODE" not in os.environ


def test_ray_still_calls_the_patched_start_api_server(ray):
    """The name is private. Without it, a local Ray would ask the metadata addresses of clouds again."""
    from ray._private.node import Node

    assert "self.start_api_server(" in inspect.getsource(Node.start_head_processes)


@pytest.mark.parametrize(
    ("cluster", "token", "chosen", "refusal"),
    [
        ("token", True, None, None),
        ("disabled", True, None, None),
        ("disabled", False, None, None),
        ("token", False, None, "requires a token"),
        ("token", True, "disabled", "RAY_AUTH_MODE=disabled: unset"),
    ],
)
def test_auth_mode_follows_the_cluster(monkeypatch, tmp_path, cluster, token, chosen, refusal):
    """Whatever Ray's default is; benchmarks/speed/ray_recipe.py asks real clusters."""
    monkeypatch.setattr(ray_address, "_TOKEN", tmp_path / "auth_token")
    environment = {"RAY_AUTH_TOKEN": "0"} if token else {}
    monkeypatch.setattr(os, "environ", environment | ({"RAY_AUTH_MODE": chosen} if chosen else {}))
    monkeypatch.setattr(ray_address, "import_module", Mock())
    monkeypatch.setattr(ray_address, "_refuses_token", lambda address: os.environ["RAY_AUTH_MODE"] != cluster)

    if refusal:
        with pytest.raises(UsageError, match=refusal):
            ray_address.use_token("127.0.0.1:1")
    else:
        ray_address.use_token("127.0.0.1:1")
        assert os.environ["RAY_AUTH_MODE"] == cluster
