"""Temporary files of a process that was killed while saving a policy."""

import subprocess
import sys
from unittest import mock

from bandits import Policy, Problem, agent
from bandits.system.atomic_files import temporary_path


def test_save_removes_only_stale_temporary_files_of_the_same_path(tmp_path):
    path = tmp_path / "p[1].npz"
    with subprocess.Popen([sys.executable, "-S", "-c", ""]) as ended, mock.patch("os.getpid", lambda: ended.pid):
        stale = temporary_path(path)
        of_another_file = temporary_path(tmp_path / "other.npz")
    being_written = temporary_path(path)
    for file in (stale, of_another_file, being_written):
        file.write_bytes(b"half")

    Policy(agent("ucb1"), Problem(n_arms=3, reward_range=(0.0, 1.0))).save(path)

    assert set(tmp_path.iterdir()) == {path, of_another_file, being_written}
