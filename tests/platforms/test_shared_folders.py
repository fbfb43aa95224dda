"""Run folders that a second writer, or another program, uses at the same time."""

from __future__ import annotations

import errno
import sys
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import Mock

import pytest

from bandits import load
from bandits.errors import StoreError
from bandits.store.disk import Disk
from bandits.store.folders import FolderInUse
from bandits.store.run_folder import RunFolder

RUN = ("run", "--environment", "bernoulli(means=[0.3,0.6])", "--agents", "ucb1,uniform", "--horizon", 20)
RUN += ("--replications", 4, "--backend", "serial", "--out", "run")
CHANGES = {
    "part": lambda folder: folder.write_part("c1", 0, 4, b"old"),
    "tensors": lambda folder: folder.write_tensors("c1", 0, 4, b"old"),
    "cells": lambda folder: folder.write_cells(folder.cells()[:1]),
    "run.json": lambda folder: folder.write_facts(folder.facts() | {"status": "failed"}),
    "move": lambda folder: folder.move("cells.parquet", "replaced/1/cells.parquet"),
    "remove": lambda folder: folder.remove("cells.parquet"),
}

on_windows = pytest.mark.skipif(sys.platform != "win32", reason="other systems let programs share open files")


@pytest.fixture(autouse=True)
def finished_run(bandits):
    assert bandits(*RUN).code == 0


@pytest.fixture
def no_locks(monkeypatch):
    monkeypatch.setattr("filelock.lock_descriptor", Mock(side_effect=OSError(errno.ENOLCK, "No locks available")))


def read_files() -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in Path("run").rglob("*") if path.is_file()}


def test_lock_refuses_a_second_writer_until_released():
    second = RunFolder.open("run")

    with RunFolder.open("run").locked() as has_lock:
        assert has_lock
        assert not second.is_abandoned()
        with pytest.raises(FolderInUse), second.locked():
            pass

    assert second.is_abandoned()


def test_writer_is_refused_if_the_run_was_updated_before_locking(bandits):
    outdated = RunFolder.open("run")
    bandits(*RUN, "--seed", 5)

    with pytest.raises(StoreError, match="another process"), outdated.locked():
        pass


@pytest.mark.parametrize("change", CHANGES)
def test_earlier_writer_without_lock_changes_nothing(change, no_locks):
    earlier = RunFolder.open("run")

    with earlier.locked(), RunFolder.open("run").locked():
        before = read_files()
        with pytest.raises(StoreError, match="another process"):
            CHANGES[change](earlier)

    assert read_files() == before


def test_part_is_withdrawn_after_a_takeover_during_the_write(no_locks, monkeypatch):
    earlier = RunFolder.open("run")
    write = Disk.write

    def write_after_takeover(disk, path, data):
        monkeypatch.setattr(Disk, "write", write)
        with RunFolder.open("run").locked():
            write(disk, path, data)

    with earlier.locked(), pytest.raises(StoreError, match="another process"):
        monkeypatch.setattr(Disk, "write", write_after_takeover)
        earlier.write_part("c1", 0, 4, b"old")

    assert earlier.listed("c1") == []


@on_windows
@pytest.mark.parametrize("pattern", ["log/*/*.parquet", "cells.parquet"])
def test_update_names_an_open_file_and_loses_nothing(pattern, bandits):
    before = load("run").to_pandas()
    path = max(Path("run").glob(pattern))

    with path.open("rb"):
        refused = bandits(*RUN, "--seed", 5)
    repeated = bandits(*RUN, "--seed", 5)
    restored = bandits(*RUN)

    assert (refused.code, repeated.code, restored.code) == (1, 0, 0)
    assert path.as_posix() in refused.err
    assert "another program has the file open" in refused.err
    assert "kept 2 cells (2 from replaced results)" in restored.out + restored.err
    assert load("run").to_pandas().equals(before)


@contextmanager
def open_exclusively(path: Path):
    import _winapi

    no_sharing = 0
    handle = _winapi.CreateFile(str(path), _winapi.GENERIC_READ, no_sharing, 0, _winapi.OPEN_EXISTING, 0, 0)
    try:
        yield
    finally:
        _winapi.CloseHandle(handle)


@on_windows
@pytest.mark.parametrize("command", [("show", "run"), ("resume", "run"), RUN], ids=lambda words: words[0])
def test_exclusively_opened_part_is_named_and_not_taken_for_damaged(command, bandits):
    before = read_files()
    path = max(Path("run").glob("log/*/*.parquet"))

    with open_exclusively(path):
        refused = bandits(*command)

    assert refused.code == 1
    assert f"{path.as_posix()}: another program has the file open" in refused.err
    assert read_files() == before
