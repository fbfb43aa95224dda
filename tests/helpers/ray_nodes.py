"""A local Ray cluster on loopback, whose nodes are groups of processes that tests add and remove."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from contextlib import suppress

import psutil
import pytest

QUIET = {"RAY_USAGE_STATS_ENABLED": "0", "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0"}
TIMED_OUT = "timed out"  # the cluster's answer in place of its address, or of a confirmation


def skip_after_timeout() -> None:
    """Skip the test, because Ray's time limit is fixed. In CI, fail instead: there the tests of Ray must run."""
    (pytest.fail if os.environ.get("CI") else pytest.skip)("Ray's start has timed out: the machine is too busy")


class Nodes:
    """A cluster in a separate process, as a context manager.

    Args:
        head_cpus: Cores of the head; every other node has one.
        head_gpus: Logical GPUs of the head.
        environment: Environment variables of the cluster.
    """

    def __init__(self, head_cpus: int = 1, head_gpus: int = 0, **environment: str) -> None:
        for _ in range(2):
            self._start(head_cpus, head_gpus, environment)
            if self.address != TIMED_OUT:
                return
            self.__exit__()
        skip_after_timeout()

    def _start(self, head_cpus: int, head_gpus: int, environment: dict[str, str]) -> None:
        # a short prefix, since paths of sockets are limited
        self._folder = tempfile.TemporaryDirectory(prefix="ray")
        environment = os.environ | QUIET | {"RAY_TMPDIR": self._folder.name} | environment
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        command = [sys.executable, __file__, str(head_cpus), str(head_gpus)]
        self._process = subprocess.Popen(command, env=environment, **pipes)
        self.pid = self._process.pid
        self.address = self._process.stdout.readline().strip()

    def __enter__(self) -> Nodes:
        return self

    def __exit__(self, *error: object) -> None:
        self._process.communicate()
        self._folder.cleanup()

    def add(self) -> None:
        """Let another node join."""
        self._send("add")

    def kill(self, number: int) -> None:
        """Kill a node; the head is node 0."""
        self._send(f"kill {number}")

    def stop(self, number: int) -> None:
        """Shut a node down gracefully."""
        self._send(f"stop {number}")

    def _send(self, command: str) -> None:
        print(command, file=self._process.stdin, flush=True)
        answer = self._process.stdout.readline().strip()
        if answer == TIMED_OUT:
            skip_after_timeout()
        assert answer == command


def serve(head_cpus: int, head_gpus: int) -> None:
    """Start a head node, print the address, and execute one command per line of standard input."""
    from ray.cluster_utils import Cluster

    from bandits.scheduler.ray_backend import leave_out_api_server

    leave_out_api_server()
    node_options = {"num_cpus": 1, "object_store_memory": 80 * 2**20, "node_ip_address": "127.0.0.1"}
    head_options = {"include_dashboard": False, "num_cpus": head_cpus, "num_gpus": head_gpus}
    has_token = os.environ.get("RAY_AUTH_MODE") != "disabled"
    cluster = Cluster(initialize_head=True, head_node_args=node_options | head_options, enable_token_auth=has_token)
    nodes = [cluster.head_node]
    print(cluster.address, flush=True)

    for line in sys.stdin:
        if line == "add\n":
            nodes.append(cluster.add_node(**node_options))
        else:
            command, number = line.split()
            cluster.remove_node(nodes[int(number)], allow_graceful=command == "stop")
        print(line, end="", flush=True)
    cluster.shutdown()


if __name__ == "__main__":
    from bandits.scheduler.ray_relay import is_timeout

    try:
        serve(*map(int, sys.argv[1:]))
    except Exception as error:
        if not is_timeout(error):
            raise
        for child in psutil.Process().children(recursive=True):
            with suppress(psutil.Error):
                child.kill()
        print(TIMED_OUT, flush=True)
