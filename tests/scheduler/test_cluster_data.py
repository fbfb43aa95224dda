"""The driver's files reach the nodes of a real cluster, which have another home and another cache."""

from __future__ import annotations

import os
import pickle
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pandas as pd
import pytest
from ray_nodes import QUIET, Nodes

from bandits import Experiment, agent, environment, load, load_plugin, simulate
from bandits.errors import BadParameter
from bandits.io.tables.files import content_of
from bandits.plugins.user_code import NOTHING
from bandits.runs import resume, start, verify
from bandits.scheduler import ray_backend, ray_relay
from bandits.scheduler.nodes import DriverSetup
from bandits.scheduler.progress import SilentProgress
from bandits.scheduler.settings import Settings
from bandits.scheduler.tasks import Task
from bandits.store.driver_files import DriverFiles, FileNeeded, FileRequest, reading_from
from bandits.store.run_folder import RunFolder
from bandits.system.version import __version__

pytestmark = pytest.mark.slow

ROWS = pd.DataFrame({"age": range(20, 60), "plan": ["a"] * 25 + ["b"] * 15, "wish": [f"w{'x' * i}" for i in range(40)]})
STUDY = """
import pandas as pd
ROWS = pd.read_csv("~/only_here.csv")
"""
OWN_ENVIRONMENT = """
from bandits import register_environment
from bandits.environments import Bernoulli
from bandits.io.tables.files import content_of

MEANS = [float(word) for word in content_of("~/means.txt").split()]

@register_environment("own")
class Own(Bernoulli):
    examples = ()

    def __init__(self, streams):
        super().__init__(streams, means=MEANS)
"""


class AddNodeOnWait(SilentProgress):
    """Lets a node join once the run says that it waits."""

    def __init__(self, nodes: Nodes) -> None:
        self.nodes = nodes
        self.lines: list[str] = []

    def say(self, text: str) -> None:
        self.lines.append(text)
        if "waiting for a node" in text:
            self.nodes.add()


def make_environments_with_files(home: Path) -> list:
    """Write a file of each kind, and declare an environment on each."""
    ROWS.to_csv(home / "rows.csv", index=False)
    ROWS.to_csv(home / "only_here.csv", index=False)
    pd.DataFrame({"page": ["p", "q"] * 100, "click": [1, 0, 0, 1, 0] * 40}).to_parquet(home / "clicks.parquet")
    pd.DataFrame({"left": [0.1, 0.9] * 10, "right": [0.5, 0.2] * 10}).to_excel(home / "rewards.xlsx", index=False)
    np.save(home / "noise.npy", np.array([[1.0, 2.0], [0.5, 1.0]]))
    (home / "delays.csv").write_text("0\n3\n1\n")
    (home / "means.txt").write_text("0.2 0.7")
    for name, text in {"study.py": STUDY, "own.py": OWN_ENVIRONMENT}.items():
        (home / name).write_text(text)
        load_plugin(home / name)

    def lengths(texts):
        return [[len(text), len(text) % 3] for text in texts]

    return [
        environment("classification", data="~/rows.csv", label="plan", features=["age"]),
        environment("classification", data=ROWS[10:], label="plan", features=["age"]),
        environment("classification", data="~/rows.csv", label="plan", text=["wish"], encoder=lengths),
        environment("logged", data="~/clicks.parquet", action="page", reward="click", propensity="equal"),
        environment("reward_sequence", data="~/rewards.xlsx"),
        environment("gaussian_side_observations", means=[0.1, 0.5], sigma="~/noise.npy"),
        environment("bernoulli", means=[0.4, 0.6], delay="~/delays.csv"),
        environment("own"),
    ]


def test_run_waits_for_a_node_and_sends_every_kind_of_file(tmp_path, monkeypatch):
    """The node joins late, and has other contents under two of the names."""
    pytest.importorskip("ray")
    driver = tmp_path / "driver"
    node = tmp_path / "node"
    driver.mkdir()
    node.mkdir()
    ROWS[::-1].to_csv(node / "rows.csv", index=False)
    (node / "means.txt").write_text("0.9 0.1")
    kernels = os.environ.get("XDG_CACHE_HOME") or str(Path.home() / ".cache")  # or both would compile anew
    shared = QUIET | {"RAY_AUTH_MODE": "disabled", "XDG_CACHE_HOME": kernels}
    for name, value in (shared | {"HOME": str(driver), "BANDITS_CACHE": str(driver / "cache")}).items():
        monkeypatch.setenv(name, value)

    environments = make_environments_with_files(driver)
    size = {"horizon": 20, "checkpoints": 4, "seed": 3}
    study = Experiment(name="files", environments=environments, agents=[agent("uniform")], replications=2, **size)

    with Nodes(head_cpus=0, HOME=str(node), BANDITS_CACHE=str(node / "cache")) as nodes:
        settings = Settings(ray_address=nodes.address)
        progress = AddNodeOnWait(nodes)
        run = start(study, tmp_path / "run", settings, progress)
        assert run.failures == []
        assert resume(run.place, settings, replications=4).failures == []

    assert sum("waiting for a node" in line for line in progress.lines) == 1
    assert not [note for note in RunFolder(run.place).read_record().notes if "node" in note]
    assert any("going on" in line for line in progress.lines)

    expected = simulate(environments, agent("uniform"), replications=4, **size)
    pd.testing.assert_frame_equal(load(run.place).to_pandas(), expected.to_pandas())
    assert all(finding.ok for finding in verify(run.place, sample=1))


def make_file_request(path: Path) -> FileRequest:
    with reading_from(DriverFiles({})), pytest.raises(FileNeeded) as needed:
        content_of(str(path))
    return needed.value.request


def test_file_is_stored_once_and_sent_only_to_requesting_jobs(tmp_path):
    for name in ("a.csv", "copy.csv"):
        (tmp_path / name).write_text("the same")
    tasks = [Mock(job=Mock(key=key)) for key in ("first", "second", "third", "without files")]
    connection = Mock()
    pipe = ray_backend._RelayPipe(connection, None)
    put = Mock(return_value="a reference")
    files = ray_relay._SharedFiles(put)

    for task, name in zip(tasks, ("a.csv", "a.csv", "copy.csv"), strict=False):
        unfinished = ray_relay.Unfinished(task, make_file_request(tmp_path / name))
        files.record_request(unfinished)
        pipe.send_with_file(unfinished)

    sent = [call.args[0] for call in connection.send.call_args_list]
    deliveries = [message for message in sent if isinstance(message, ray_relay.Delivery)]
    for delivery in deliveries:
        files.put(delivery)

    assert (len(deliveries), put.call_count) == (2, 1)
    assert [list(files.get_references(task).values()) for task in tasks] == [["a reference"]] * 3 + [[]]


def test_file_missing_on_the_driver_is_read_on_the_node(tmp_path):
    path = tmp_path / "rows.csv"
    request = make_file_request(path)

    with reading_from(DriverFiles({request.key: request.read()})):
        with pytest.raises(BadParameter, match=r"cannot read .*rows\.csv"):
            content_of(str(path))
        path.write_text("of the node")
        assert content_of(str(path)) == b"of the node"


def test_requests_for_temporary_files_of_a_job_terminate(tmp_path, monkeypatch):
    states: dict[str, None] = {}

    def execute(task, code):
        path = tmp_path / f"temporary-{len(states)}"
        path.write_text("made by the task")
        return ray_relay.Result(task, None, cause=content_of(str(path)).decode())

    monkeypatch.setattr(ray_relay, "execute_in_time", execute)
    setup = pickle.dumps(DriverSetup(tmp_path, tmp_path, {}, digest_key=b""))
    job = SimpleNamespace(may_share=False)
    arguments = Task(Mock(gpus=0), 0, 1), (NOTHING, setup), __version__, pickle.dumps((job, None))
    for _ in range(100):
        result, _ = ray_relay.execute_on_node(*arguments, states, *[None] * len(states))
        if not isinstance(result, ray_relay.Unfinished):
            break
        states[result.request.key] = None

    assert result.cause == "made by the task"
