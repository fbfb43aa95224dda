"""What a process leaves that is killed while it saves a policy."""

import subprocess
import sys
from unittest import mock

from bandits import Policy, Problem, agent
from bandits.io.store.cache import temporary_path


def test_the_next_save_removes_it_and_nothing_else(tmp_path):
    path = tmp_path / "p[1].npz"
    with subprocess.Popen([sys.executable, "-S", "-c", ""]) as ended, mock.patch("os.getpid", lambda: ended.pid):
        left, of_another_file = temporary_path(path), temporary_path(tmp_path / "other.npz")
    being_written = temporary_path(path)
    for file in (left, of_another_file, being_written):
        file.write_bytes(b"half")
    Policy(agent("ucb1"), Problem(n_arms=3, reward_range=(0.0, 1.0))).save(path)
    assert set(tmp_path.iterdir()) == {path, of_another_file, being_written}
