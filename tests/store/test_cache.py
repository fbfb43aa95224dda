"""Cache files: atomic writes, and the removal of temporary files."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from bandits.store.cache import write_whole
from bandits.system.atomic_files import STALE_S, remove_leftovers

KILLED_WRITER = """
import os, pathlib, signal, sys
from bandits.store.cache import write_whole

def die(beside, path):  # after the bytes were written, before they have their name
    os.kill(os.getpid(), signal.SIGKILL)

pathlib.Path.replace = die
write_whole(pathlib.Path(sys.argv[1]), b"new")
"""


def list_leftovers(folder):
    return sorted(path.name for path in folder.glob(".*"))


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no SIGKILL")
def test_next_write_removes_the_leftover_of_a_killed_writer(tmp_path):
    (tmp_path / "a.json").write_bytes(b"old")

    killed = subprocess.run([sys.executable, "-c", KILLED_WRITER, str(tmp_path / "a.json")], check=False, timeout=60)

    assert killed.returncode == -signal.SIGKILL
    assert len(list_leftovers(tmp_path)) == 1
    assert (tmp_path / "a.json").read_bytes() == b"old"

    write_whole(tmp_path / "b.json", b"other")
    assert list_leftovers(tmp_path) == []
    assert (tmp_path / "b.json").read_bytes() == b"other"


def test_only_stale_files_and_files_of_dead_processes_are_removed(tmp_path, monkeypatch):
    monkeypatch.setattr("socket.gethostname", lambda: "node.example")
    own_pid = os.getpid()
    host = "node_example"
    dead = subprocess.Popen([sys.executable, "-c", ""])
    dead.wait()
    names = {
        "dead": f".x.json.{host}-{dead.pid}.tmp",
        "alive": f".x.json.{host}-{own_pid}.tmp",
        "elsewhere": f".x.json.another-{dead.pid}.tmp",
        "nameless": f".x.json.{dead.pid}.tmp",
        "absurd": f".x.json.{host}-{10**30}.tmp",
        "old": f".y.json.{host}-{own_pid}.tmp",
        "old elsewhere": f".y.json.another-{own_pid}.tmp",
        "no leftover": "x.json",
    }
    for name in names.values():
        (tmp_path / name).write_bytes(b"half")
    for name in ("old", "old elsewhere"):
        os.utime(tmp_path / names[name], (0, time.time() - STALE_S - 60))

    remove_leftovers(tmp_path)

    kept = {case for case, name in names.items() if (tmp_path / name).exists()}
    assert kept == names.keys() - {"old", "old elsewhere", "dead"}


def test_failed_write_leaves_no_file(tmp_path, monkeypatch):
    def write_to_full_disk(path, target):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(Path, "replace", write_to_full_disk)

    with pytest.raises(OSError, match="No space left"):
        write_whole(tmp_path / "a.json", b"new")
    assert list(tmp_path.iterdir()) == []


def test_concurrent_writers_lose_no_file(tmp_path):
    code = (
        "import pathlib, sys; from bandits.store.cache import write_whole\n"
        "for i in range(200): write_whole(pathlib.Path(sys.argv[1]) / f'{sys.argv[2]}-{i}.bin', bytes(1000))"
    )

    def write(number):
        return subprocess.run(
            [sys.executable, "-c", code, str(tmp_path), str(number)], capture_output=True, check=False, timeout=120
        )

    with ThreadPoolExecutor(3) as pool:
        processes = list(pool.map(write, range(3)))

    assert [(process.returncode, process.stderr) for process in processes] == [(0, b"")] * 3
    assert len(list(tmp_path.glob("*.bin"))) == 600
    assert list_leftovers(tmp_path) == []
