"""Sweeps of small cells beside the NumPy loop that a user would write.

    python benchmarks/speed/small_cells.py                 # 2,000 cells, two minutes
    python benchmarks/speed/small_cells.py 10              # 10 instances in place of 100
    python benchmarks/speed/small_cells.py 25 ray          # only the driver's share of a run, on a local Ray

A cell has ten Bernoulli arms, 1,000 rounds, 20 replications and 200 checkpoints. Times are CPU times of this process,
once the kernels are compiled.
"""

import json
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import numpy as np

from bandits import Experiment, agent, environment, index_policy, simulate
from bandits.runs import start
from bandits.scheduler.settings import Settings

N_ARMS = 10
HORIZON = 1000
REPLICATIONS = 20
AGENTS = [
    *(agent("ucb1", c=c) for c in (0.1, 0.25, 0.5, 0.75, 1, 1.5, 2, 4)),
    *(agent("thompson_beta", a=a) for a in (1, 2, 3, 4)),
    *(agent("epsilon_greedy", epsilon=epsilon) for epsilon in (0.01, 0.05, 0.1, 0.2)),
    *(agent(name) for name in ("kl_ucb", "moss", "imed", "ucb_tuned")),
]


def own_ucb(mean: float, pulls: float, t: float) -> float:
    """UCB1 as a user's formula."""
    return float(mean + np.sqrt(2 * np.log(t) / pulls))


def numpy_ucb(instances: np.ndarray) -> None:
    """UCB1 on one instance after the other, with all replications at once, keeping the regret of every round."""
    rng = np.random.default_rng(0)
    lanes = np.arange(REPLICATIONS)
    for means in instances:
        pulls = np.zeros((N_ARMS, REPLICATIONS))
        total = np.zeros((N_ARMS, REPLICATIONS))
        regret = np.zeros((HORIZON, REPLICATIONS))
        gaps = means.max() - means
        for t in range(HORIZON):
            if t < N_ARMS:
                arm = np.full(REPLICATIONS, t)
            else:
                arm = (total / pulls + np.sqrt(2 * np.log(t + 1) / pulls)).argmax(axis=0)
            pulls[arm, lanes] += 1
            total[arm, lanes] += rng.random(REPLICATIONS) < means[arm]
            regret[t] = gaps[arm]


def run_to_disk(experiment: Experiment, settings: Settings) -> None:
    """Write a run folder, and remove it again."""
    with tempfile.TemporaryDirectory() as folder:
        start(experiment, Path(folder) / "run", settings)
        backend = json.loads((Path(folder) / "run" / "run.json").read_text())["backend"]
    if backend != settings.backend:
        sys.exit(f"{settings.backend} did not start, and the run used the {backend} backend")


def report(workload: str, play: Callable[[], object], cells: int, turns: int = 2) -> None:
    """Print the CPU time of the last turn; the first compiles, and probes a user's agent."""
    for _ in range(turns):
        begun = time.process_time()
        play()
    print(f"{workload:45} {1000 * (time.process_time() - begun) / cells:5.1f} ms a cell")


def main(n_instances: int = 100, backend: str = "serial") -> None:
    """Print a line for each workload."""
    means = np.random.default_rng(0).uniform(0.1, 0.9, (n_instances, N_ARMS)).round(3)
    instances = [environment("bernoulli", means=row) for row in means]
    sweep = Experiment(name="sweep", environments=instances, agents=AGENTS, horizon=HORIZON, replications=REPLICATIONS)
    cells = n_instances * len(AGENTS)
    if backend == "ray":
        report(f"driver of {cells:,} cells on Ray", partial(run_to_disk, sweep, Settings("ray", 2)), cells)
        return
    report(f"{cells:,} cells, into a run folder", partial(run_to_disk, sweep, Settings("serial")), cells)
    play = partial(simulate, instances, horizon=HORIZON, replications=REPLICATIONS)
    report("ucb1, in memory", partial(play, "ucb1"), n_instances)
    report("UCB1 as a formula, in memory", partial(play, index_policy(own_ucb)), n_instances)
    report("UCB1 as a NumPy loop", partial(numpy_ucb, means), n_instances, turns=1)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:2]), *sys.argv[2:3])
