"""Overhead of a Ray cluster for tasks of a second: ``python benchmarks/speed/cluster_overhead.py``, 90 seconds.

Nodes of one core each run on this machine, on loopback: as many as the argument says, or else so many, up to four, that
a core is left for the head. They play UCB1 and write the usual log. Measured is the stretch in which all are at work:
the share of their time in which they play no task, and the CPU time spent beside them: by the run, which hands out
tasks and writes the log, and by Ray's services. Run it on a quiet machine.
"""

import os
import sys
import tempfile
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

import numpy as np
import psutil

from bandits import Experiment, agent, environment
from bandits.runs import start, verify
from bandits.scheduler import Settings, task_queue
from bandits.scheduler.progress import SilentProgress

sys.path.insert(0, str(Path(__file__).parents[2] / "tests" / "helpers"))
from ray_nodes import QUIET, Nodes

NODES = int(sys.argv[1]) if sys.argv[1:] else max(1, min(4, (os.cpu_count() or 1) - 1))
WARM_UP_S, MEASURED_S, COOL_DOWN_S = 10.0, 45.0, 3.0
ENDLESS = Experiment(
    name="overhead",
    environments=[environment("bernoulli", means=np.linspace(0.1, 0.6, 10).tolist())],
    agents=[agent("ucb1")],
    horizon=20_000,
    replications=1_000_000,
)


def cpu_seconds(cluster: int) -> Counter[str]:
    """CPU time so far of Ray's services, which descend from the process ``cluster``, and of the run's own processes."""
    seconds, of_cluster = Counter[str](), psutil.Process(cluster).children(recursive=True)
    for process in (psutil.Process(), *psutil.Process().children(recursive=True)):
        with suppress(psutil.Error):
            if not process.name().startswith(("ray::execute", "ray::IDLE")):  # workers, which play
                seconds["Ray's services" if process in of_cluster else "the run"] += sum(process.cpu_times()[:2])
    return seconds


class Stopwatch(SilentProgress):
    """Notes when tasks end and how long they played, and stops the run when it has seen enough."""

    def __init__(self, cluster: int) -> None:
        self.cluster = cluster
        self.tasks: list[tuple[float, float]] = []
        self.marks: list[tuple[float, Counter[str]]] = []

    def advance(self, key: str, count: int, seconds: float) -> None:
        now = time.monotonic()
        self.tasks.append((now, seconds))
        since = self.marks[-1][0] if self.marks else self.tasks[0][0]
        if now - since > (WARM_UP_S, MEASURED_S, COOL_DOWN_S)[len(self.marks)]:
            if len(self.marks) == 2:  # the tasks that ran at the second mark have ended
                raise KeyboardInterrupt
            self.marks.append((now, cpu_seconds(self.cluster)))


if __name__ == "__main__":
    os.environ.update(QUIET)
    task_queue.TASK_SECONDS = 1.0
    with tempfile.TemporaryDirectory() as folder:
        with Nodes() as nodes:
            for _ in range(NODES - 1):
                nodes.add()
            watch, begun = Stopwatch(nodes.pid), time.monotonic()
            run = start(ENDLESS, f"{folder}/run", Settings(workers=NODES, ray_address=nodes.address), watch)
        same = all(finding.ok for finding in verify(run.place))
    (first, before), (last, after) = watch.marks
    ends, seconds = np.array(watch.tasks).T
    available = NODES * (last - first)
    played = (ends.clip(first, last) - (ends - seconds).clip(first, last)).sum()
    print(f"{NODES} nodes, {len(ends)} tasks of {np.median(seconds):.2f} s, first result after {ends[0] - begun:.1f} s")
    print(f"nodes play no task          {1 - played / available:6.2%} of their time")
    for name, spent in (after - before).items():
        print(f"CPU time for {name:14} {spent / available:6.2%} of the time of the nodes")
    print(f"same bits as in one process: {same}")
