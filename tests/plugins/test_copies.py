"""Temporary copies of plug-ins, for processes that cannot read the original files."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from multiprocessing.util import get_temp_dir

import pytest

from bandits import load_plugin
from bandits.plugins.files import make_importable
from bandits.plugins.sources import Source
from bandits.scheduler.isolated_call import IsolatedCall

REMOTE_SOURCES = [Source("/on/another/machine", "helper.py", b"")]
COPY_SCRIPT = f"from bandits.plugins.files import Source, make_importable; make_importable({REMOTE_SOURCES})"


@pytest.fixture
def list_copies(tmp_path, monkeypatch):
    """Lists the copies in a temporary folder of this test's own."""
    get_temp_dir()  # the sockets of multiprocessing outlive this test, and stay where they are
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", None)
    return lambda: sorted(tmp_path.glob("bandits-plugin-*"))


def test_copy_is_removed_when_the_worker_ends(list_copies, plugin):
    file = plugin("")
    load_plugin(file)
    file.unlink()
    (of_driver,) = list_copies()  # the module that spawned processes import

    with IsolatedCall() as call_in_worker:
        call_in_worker("loading", os.getpid)
        assert len(list_copies()) == 3  # the worker adds such a module, and the sources
    assert list_copies() == [of_driver]


def test_copy_is_removed_when_the_process_exits(list_copies):
    subprocess.run([sys.executable, "-c", COPY_SCRIPT], check=True)

    assert list_copies() == []


def test_new_copy_removes_only_copies_of_killed_processes(list_copies):
    first_copy = make_importable(REMOTE_SOURCES)

    killed = subprocess.run(
        [sys.executable, "-c", f"{COPY_SCRIPT}; import signal; signal.raise_signal(9)"], check=False
    )

    assert (killed.returncode, len(list_copies())) == (-signal.SIGKILL, 2)

    second_copy = make_importable(REMOTE_SOURCES)
    assert list_copies() == sorted([first_copy, second_copy])


POOL_PLUGIN = """
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

def square(x):
    return x * x

def square_in_a_process(x):
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        return pool.submit(square, x).result()
"""


def test_process_that_a_plugin_starts_finds_its_functions(plugin):
    assert load_plugin(plugin(POOL_PLUGIN)).square_in_a_process(3) == 9


def test_edit_of_a_plugin_replaces_its_copy(list_copies, plugin):
    load_plugin(plugin("RATE = 1"))
    n_folders = len(sys.path)

    edited = load_plugin(plugin("RATE = 2"))

    assert [file.stem for folder in list_copies() for file in folder.iterdir()] == [edited.__name__]
    assert len(sys.path) == n_folders
