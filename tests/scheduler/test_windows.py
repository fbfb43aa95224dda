"""Behaviour on Windows, simulated with mocks."""

import signal
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pandas as pd
import pytest

from bandits.cli.export import as_csv
from bandits.scheduler import settings, worker
from bandits.scheduler.worker import Worker, WorkerEnded
from bandits.store import disk

WINDOWS = SimpleNamespace(platform="win32")
WORK = SimpleNamespace(what="cell", limit=2.0)


def test_csv_leaves_line_ends_to_the_stream(monkeypatch):
    monkeypatch.setattr("os.linesep", "\r\n")

    assert as_csv(pd.DataFrame({"a": [1]})) == "a\n1\n"


def test_killed_worker_is_named_without_sigkill(monkeypatch):
    monkeypatch.delattr(signal, "SIGKILL")

    assert str(WorkerEnded(WORK, -signal.SIGTERM, "")) == "killed by SIGTERM"
    assert str(WorkerEnded(WORK, -40, "")) == "killed by signal 40"


@pytest.mark.parametrize(("seconds", "timed_out"), [(2.5, True), (0.5, False)])
def test_timeout_is_detected_without_a_stack_dump(monkeypatch, seconds, timed_out):
    process = Mock(exitcode=1, pid=None)
    connection = Mock(**{"recv.side_effect": EOFError})
    monkeypatch.setattr(worker, "start_process", lambda *how: (process, connection))
    monkeypatch.setattr(worker, "wait_for_workers", Mock())
    monkeypatch.setattr(worker, "_note_descendants", Mock())
    monkeypatch.setattr(worker, "sys", WINDOWS)
    monkeypatch.setattr(worker, "time", Mock(**{"monotonic.side_effect": [10.0, 10.0 + seconds]}))
    dying_worker = Worker()
    dying_worker.send(WORK)

    with pytest.raises(WorkerEnded) as raised:
        dying_worker.receive()
    assert raised.value.timed_out == ("--task-timeout" in str(raised.value)) == timed_out
    assert "__main__" not in str(raised.value)


def test_worker_count_is_capped_at_the_wait_limit_of_windows(monkeypatch):
    monkeypatch.setattr(settings, "sys", WINDOWS)

    assert settings.Settings(workers=128).worker_count == 61


def test_replacing_an_open_file_is_retried(tmp_path, monkeypatch):
    replace = Path.replace
    refusals = [PermissionError(), PermissionError()]

    def refuse_twice(beside, path):
        if refusals:
            raise refusals.pop()
        replace(beside, path)

    monkeypatch.setattr(Path, "replace", refuse_twice)
    monkeypatch.setattr("bandits.system.atomic_files.sys", WINDOWS)
    disk.Disk().write(tmp_path / "run.json", b"new")

    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == {"run.json": b"new"}
