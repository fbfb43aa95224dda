"""A Ray cluster on this machine, out of reach of others, whose nodes come and go: groups of processes."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile

QUIET = {"RAY_USAGE_STATS_ENABLED": "0", "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0"}


class Nodes:
    """A cluster that a process of its own keeps, until the end of a ``with`` statement.

    Args:
        head_cpus: Cores of the head; every other node has one.
        environment: Environment variables of the cluster.
    """

    def __init__(self, head_cpus: int = 1, **environment: str) -> None:
        self._folder = tempfile.TemporaryDirectory(prefix="ray")  # a short name: sockets lie there
        environment = os.environ | QUIET | {"RAY_TMPDIR": self._folder.name} | environment
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        self._process = subprocess.Popen([sys.executable, __file__, str(head_cpus)], env=environment, **pipes)
        self.pid, self.address = self._process.pid, self._process.stdout.readline().strip()

    def __enter__(self) -> Nodes:
        return self

    def __exit__(self, *error: object) -> None:
        self._process.communicate()
        self._folder.cleanup()

    def add(self) -> None:
        """Let another node join."""
        self._order("add")

    def kill(self, number: int) -> None:
        """Take a node away; the head is 0."""
        self._order(f"kill {number}")

    def stop(self, number: int) -> None:
        """Let a node leave in good order."""
        self._order(f"stop {number}")

    def _order(self, what: str) -> None:
        print(what, file=self._process.stdin, flush=True)
        assert self._process.stdout.readline() == f"{what}\n"


def serve(head_cpus: int) -> None:
    """Start a head, say its address, and do what each line of the standard input says."""
    from ray.cluster_utils import Cluster

    from bandits.scheduler.ray_backend import leave_out_api_server

    leave_out_api_server()
    size = {"num_cpus": 1, "object_store_memory": 80 * 2**20, "node_ip_address": "127.0.0.1"}
    cluster = Cluster(initialize_head=True, head_node_args=size | {"include_dashboard": False, "num_cpus": head_cpus})
    nodes = [cluster.head_node]
    print(cluster.address, flush=True)
    for line in sys.stdin:
        if line == "add\n":
            nodes.append(cluster.add_node(**size))
        else:
            how, number = line.split()
            cluster.remove_node(nodes[int(number)], allow_graceful=how == "stop")
        print(line, end="", flush=True)
    cluster.shutdown()


if __name__ == "__main__":
    serve(int(sys.argv[1]))
