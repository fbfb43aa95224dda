"""CPU time of the driver for a task on a Ray cluster: ``python benchmarks/speed/driver_cost.py [INSTANCE...]``.

One node on loopback runs real cells, but sleeps in place of playing, and returns the rows of 50 replications. So a
small machine can keep several workers busy. The driver hands out the tasks and writes the log; the relay is its process
that talks to Ray. Each of the two can use one core, so the slower one limits the cluster. Ray's own services are
measured by ``cluster_overhead.py``.
"""

import os
import sys
import tempfile
import time
from pathlib import Path

import numpy as np
import psutil
import pyarrow as pa

from bandits import Experiment, agent, environment
from bandits.runs import start
from bandits.scheduler import Settings, task_queue
from bandits.scheduler.jobs import Estimate
from bandits.scheduler.progress import SilentProgress
from bandits.simulation import job

WORKERS = 4
NAP_S = 0.6  # longer than Ray's lease of a worker, as real tasks are
IDLE_S = 6.0
WARM_UP_TASKS, MEASURED_TASKS = 30, 150
REPLICATIONS, CHECKPOINTS = 50, 200  # of a task


class NappingJob(job.SimulationJob):
    """Takes the time of a task, but no core."""

    def prepare(self) -> None:
        pass

    def estimate(self, patience: float = 0.0) -> Estimate:
        return Estimate(1e-3, rows=task_queue.MAX_ROWS // REPLICATIONS)

    def run(self, first: int, count: int) -> pa.Table:
        time.sleep(NAP_S)
        values = np.random.default_rng(first).random(count * CHECKPOINTS)
        replications = np.repeat(np.arange(first, first + count, dtype=np.int32), CHECKPOINTS)
        rounds = np.tile(np.arange(1, CHECKPOINTS + 1), count)
        return pa.table({"replication": replications, "t": rounds, "regret": values, "reward": values})


class Stopwatch(SilentProgress):
    """Notes the time and the CPU seconds of driver and relay, around the measured tasks and around an idle stretch."""

    def __init__(self, cluster: int) -> None:
        self.cluster = cluster
        self.tasks = 0
        self.marks: list[np.ndarray] = []

    def mark(self) -> None:
        own = [child for child in psutil.Process().children() if child.pid != self.cluster]
        own += [child for parent in own for child in parent.children(recursive=True)]
        relay = sum(sum(process.cpu_times()[:2]) for process in own)
        self.marks.append(np.array([time.monotonic(), time.process_time(), relay]))

    def advance(self, key: str, count: int, seconds: float) -> None:
        self.tasks += 1
        if self.tasks in (WARM_UP_TASKS, WARM_UP_TASKS + MEASURED_TASKS):
            self.mark()
        if len(self.marks) == 2:
            for _ in range(2):  # the last tasks end, and then all is idle
                time.sleep(IDLE_S)
                self.mark()
            raise KeyboardInterrupt


def declare_instance(name: str):
    """Return ten arms, a graph of 50,000 edges, or a noise matrix of 1,000 x 1,000."""
    random = np.random.default_rng(0)
    if name == "arms":
        return environment("bernoulli", means=np.linspace(0.1, 0.6, 10))
    if name == "graph":
        graph = (random.random((1000, 1000)) < 0.05) | np.eye(1000, dtype=bool)
        return environment("gaussian_side_observations", means=random.random(1000), graph=graph)
    return environment("gaussian_side_observations", means=random.random(1000), sigma=1 + random.random((1000, 1000)))


def measure(name: str, address: str, cluster: int) -> None:
    """Print the milliseconds for a task, and the cores that tasks of the usual length would keep busy."""
    sizes = {"horizon": CHECKPOINTS, "replications": 5 * REPLICATIONS * MEASURED_TASKS}
    study = Experiment(name=name, environments=[declare_instance(name)], agents=[agent("uniform")], **sizes)
    watch = Stopwatch(cluster)
    with tempfile.TemporaryDirectory() as folder:
        start(study, f"{folder}/run", Settings(workers=1, ray_address=address), watch)

    busy, _, idle = np.diff(watch.marks, axis=0)
    _, driver, relay = (busy - idle * busy[0] / idle[0]) / MEASURED_TASKS  # Ray's timers run with or without tasks
    cores = task_queue.TASK_SECONDS / max(driver, relay)
    print(
        f"{name:6} driver {1000 * driver:6.1f} ms   relay {1000 * relay:6.1f} ms   feeds {cores:5.0f} cores", flush=True
    )


if __name__ == "__main__":
    sys.path.insert(0, str(Path(__file__).parents[2] / "tests" / "helpers"))
    from driver_cost import NappingJob  # under a name that the workers can import
    from ray_nodes import QUIET, Nodes

    os.environ.update(QUIET)
    job.SimulationJob = NappingJob
    path = os.pathsep.join(filter(None, [str(Path(__file__).parent), os.environ.get("PYTHONPATH")]))
    with Nodes(head_cpus=WORKERS, PYTHONPATH=path) as nodes:
        for name in sys.argv[1:] or ("arms", "graph", "matrix"):
            measure(name, nodes.address, nodes.pid)
