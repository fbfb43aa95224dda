"""A process that cannot read the files of a plug-in works with a copy, which does not stay."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from multiprocessing.util import get_temp_dir

import pytest

from bandits import load_plugin
from bandits.io.plugins.files import make_importable
from bandits.io.plugins.sources import Source
from bandits.scheduler.isolated_call import IsolatedCall

ELSEWHERE = [Source("/on/another/machine", "helper.py", b"")]
COPY = f"from bandits.io.plugins.files import Source, make_importable; make_importable({ELSEWHERE})"


@pytest.fixture
def copies(tmp_path, monkeypatch):
    """Lists the copies in a temporary folder of this test's own."""
    get_temp_dir()  # the sockets of multiprocessing outlive this test, and stay where they are
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", None)
    return lambda: sorted(tmp_path.glob("bandits-plugin-*"))


def test_the_copy_of_a_worker_goes_with_the_worker(copies, plugin):
    file = plugin("")
    load_plugin(file)
    file.unlink()
    with IsolatedCall() as apart:
        apart("loading", os.getpid)
        assert len(copies()) == 1
    assert copies() == []


def test_a_process_removes_its_copy_as_it_ends(copies):
    subprocess.run([sys.executable, "-c", COPY], check=True)
    assert copies() == []


def test_the_next_copy_removes_that_of_a_killed_process_and_no_other(copies):
    ours = make_importable(ELSEWHERE)
    killed = subprocess.run([sys.executable, "-c", f"{COPY}; import signal; signal.raise_signal(9)"], check=False)
    assert (killed.returncode, len(copies())) == (-signal.SIGKILL, 2)
    more = make_importable(ELSEWHERE)
    assert copies() == sorted([ours, more])
