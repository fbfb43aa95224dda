"""Concurrent writers and removed folders: runs are never mixed, and never wrongly marked complete."""

from __future__ import annotations

import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

import pyarrow as pa
import pytest

from bandits import Experiment, agent, environment, load
from bandits.errors import RunFolderError, StoreError
from bandits.runs import resume, start, verify
from bandits.runs.run import extend
from bandits.scheduler import task_queue
from bandits.scheduler.progress import SilentProgress
from bandits.scheduler.settings import Settings
from bandits.store.run_folder import RunFolder

pytestmark = pytest.mark.usefixtures("small_parts")

SERIAL = Settings("serial")
TINY = Experiment(
    name="tiny",
    environments=[environment("bernoulli", means=[0.9, 0.8])],
    agents=[agent("uniform")],
    horizon=4,
    replications=12,
)


@pytest.fixture(scope="module")
def expected(tmp_path_factory, small_parts):
    start(TINY, place := tmp_path_factory.mktemp("whole") / "r", SERIAL)
    return load(place).to_pandas()


def call_concurrently(n_threads, call):
    """Call a function from several threads at once, and return the result or error of each."""
    ready = threading.Barrier(n_threads)

    def wait_and_call(i):
        ready.wait()
        try:
            return call(i)
        except RunFolderError as error:
            return error

    with ThreadPoolExecutor(n_threads) as pool:
        return list(pool.map(wait_and_call, range(n_threads)))


def test_concurrent_runs_get_separate_folders(tmp_path, monkeypatch, tries, tally):
    monkeypatch.chdir(tmp_path)
    n_runs = tries(8, 100)
    cells = pa.Table.from_pylist(*TINY.describe(TINY.cells()))
    folders = call_concurrently(n_runs, lambda i: RunFolder.create(None, "same", {**METADATA, "mine": i}, cells))

    for i, folder in enumerate(folders):
        tally("starts at once", own := folder.facts()["mine"] == i)
        assert own

    assert len({folder.place for folder in folders}) == n_runs


def test_only_one_concurrent_run_gets_a_named_folder(tmp_path, tries):
    n_runs = tries(8, 100)
    cells = pa.Table.from_pylist(*TINY.describe(TINY.cells()))
    outcomes = call_concurrently(
        n_runs, lambda i: RunFolder.create(tmp_path / "r", "same", {**METADATA, "mine": i}, cells)
    )
    (winner,) = (i for i, folder in enumerate(outcomes) if isinstance(folder, RunFolder))

    assert RunFolder.open(tmp_path / "r").facts()["mine"] == winner
    assert all("r is not empty: " in str(error) for i, error in enumerate(outcomes) if i != winner)


def test_failed_start_keeps_the_existing_run(tmp_path, monkeypatch):
    cells = pa.Table.from_pylist(*TINY.describe(TINY.cells()))
    RunFolder.create(tmp_path / "r", "same", METADATA, cells)
    monkeypatch.setattr("pyarrow.fs.FileSelector", Mock(side_effect=OSError(5, "")))  # no folder can be listed

    with pytest.raises(RunFolderError, match=r"cannot write to .*r: Input/output error"):
        RunFolder.create(tmp_path / "r", "same", METADATA, cells)
    assert (tmp_path / "r" / "run.json").exists()


@pytest.mark.slow
@pytest.mark.parametrize("leftovers", [["log"], ["log", ".lock", "cells.parquet", ".run.json.0a1b2c3d.tmp"]])
def test_leftovers_of_a_killed_start_do_not_block_a_new_run(tmp_path, expected, leftovers):
    for name in leftovers:
        if name == "log":
            (tmp_path / "r" / name).mkdir(parents=True)
        else:
            (tmp_path / "r" / name).touch()
    start(TINY, tmp_path / "r", SERIAL)

    assert load(tmp_path / "r").to_pandas().equals(expected)


def test_resume_removes_temporary_files_of_the_run_but_not_of_a_report(tmp_path, expected):
    start(TINY, tmp_path, SERIAL)
    part = next(tmp_path.glob("log/*/*.parquet"))
    part.rename(part.with_name(f".{part.name}.0a1b2c3d.tmp"))
    for name in (".run.json.0a1b2c3d.tmp", ".report.html.0a1b2c3d.tmp"):
        (tmp_path / name).touch()

    resume(tmp_path, SERIAL)

    assert [path.name for path in tmp_path.rglob("*.tmp")] == [".report.html.0a1b2c3d.tmp"]
    assert load(tmp_path).to_pandas().equals(expected)


METADATA = {
    "schema": 1, "streams": 1, "experiment": {}, "status": "running", "left_out": [], "failures": [], "timing": {},
    "plugins": [], "versions": {},
}  # fmt: skip  # what a run.json must have


class AfterFirstPart(SilentProgress):
    """Calls a function once, when the first part of a run is finished."""

    def __init__(self, do):
        self.do = do

    def advance(self, key, count, seconds):
        do = self.do
        self.do = lambda: None
        do()


def test_removed_folder_ends_the_run_and_is_not_recreated(tmp_path):
    with pytest.raises(StoreError, match="was removed"):
        start(TINY, tmp_path / "r", SERIAL, AfterFirstPart(lambda: shutil.rmtree(tmp_path / "r")))
    assert not (tmp_path / "r").exists()


def test_run_with_removed_parts_is_not_marked_complete(tmp_path, expected):
    def remove():
        next(tmp_path.glob("r/log/*/*.parquet")).unlink()

    with pytest.raises(StoreError, match=r"were removed.*bandits resume"):
        start(TINY, tmp_path / "r", SERIAL, AfterFirstPart(remove))
    assert RunFolder.open(tmp_path / "r").facts()["status"] == "failed"

    resume(tmp_path / "r", SERIAL)
    assert load(tmp_path / "r").to_pandas().equals(expected)


@pytest.fixture
def no_locks(monkeypatch):
    """A file system without locks."""
    import fcntl

    def refuse(*arguments):
        raise OSError(95, "Operation not supported")

    monkeypatch.setattr(fcntl, "flock", refuse)


@pytest.mark.parametrize("has_locks", [True, False])
@pytest.mark.parametrize("clear", [shutil.rmtree, lambda path: path.rename(path.with_name("old"))], ids=["rm", "mv"])
def test_run_writes_nothing_into_the_folder_that_has_replaced_its_own(tmp_path, request, has_locks, clear):
    if not has_locks:
        request.getfixturevalue("no_locks")
    path = tmp_path / "r"
    second_run = {}

    def start_again():
        clear(path)
        start(TINY.replace(replications=2), path, SERIAL)
        second_run.update(read_files(path))

    with pytest.raises(StoreError, match="has stopped"):
        start(TINY, path, SERIAL, AfterFirstPart(start_again))

    assert read_files(path) == second_run


def test_later_steps_of_a_run_leave_a_replaced_folder_alone(tmp_path):
    path = tmp_path / "r"
    first_run = start(TINY.replace(replications=2), path, SERIAL)
    opened = RunFolder.open(path)
    shutil.rmtree(path)
    start(TINY.replace(replications=2), path, SERIAL)
    second_run = read_files(path)

    with pytest.raises(StoreError, match="removed or replaced"):
        extend(first_run, {first_run.cells[0].key: 4}, SERIAL)
    with pytest.raises(StoreError, match="has stopped"):
        opened.write("best/weights", b"old")

    assert read_files(path) == second_run


def read_files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_later_writer_takes_over_without_file_locks(tmp_path, expected, no_locks):
    def resume_as_second_writer():
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(task_queue, "MAX_ROWS", 20)  # cuts the work in other places
            resume(tmp_path / "r", SERIAL)

    with pytest.raises(StoreError, match="another process writes"):
        start(TINY, tmp_path / "r", SERIAL, AfterFirstPart(resume_as_second_writer))

    folder = RunFolder.open(tmp_path / "r")
    (cell,) = folder.logged_cells()
    assert folder.facts()["status"] == "complete"
    assert folder.unopened_parts(cell) == folder.listed(cell), "the first has written nothing more"
    assert load(tmp_path / "r").to_pandas().equals(expected)
    assert load(tmp_path / "r").summary()["replications"].tolist() == [12]


@pytest.mark.slow
def test_overlapping_parts_are_read_once_and_repaired_by_resume(tmp_path, expected):
    start(TINY, tmp_path / "r", SERIAL)
    folder = RunFolder.open(tmp_path / "r")

    start(TINY.replace(replications=20), tmp_path / "other", SERIAL)
    (cell,) = folder.logged_cells()
    overlapping = [
        part
        for part in RunFolder.open(tmp_path / "other").listed(cell)
        if part.first < 12 and part not in folder.listed(cell)
    ]
    for part in overlapping:
        shutil.copy(tmp_path / "other" / part.path, tmp_path / "r" / part.path)

    assert overlapping
    assert load(tmp_path / "r").to_pandas()[: len(expected)].equals(expected)

    with pytest.raises(RunFolderError, match=r"overlaps.*bandits resume"):
        load(tmp_path / "r").dataset()
    assert not all(finding.ok for finding in verify(tmp_path / "r", 1))

    resume(tmp_path / "r", SERIAL)
    assert load(tmp_path / "r").dataset().count_rows() == len(load(tmp_path / "r").to_pandas())


def test_earlier_writer_at_a_uri_stops_before_the_next_part(tmp_path):
    uri = f"memory://{tmp_path.name}/r"
    parts_at_takeover = []

    def take_over():
        with (later := RunFolder.open(uri)).locked():
            parts_at_takeover.extend(later.listed(*later.logged_cells()))

    with pytest.raises(StoreError, match="another process writes"):
        start(TINY, uri, SERIAL, AfterFirstPart(take_over))

    folder = RunFolder.open(uri)
    assert folder.listed(*folder.logged_cells()) == parts_at_takeover
