"""Growth of the CPU time with ten times the arms or learners: ``python benchmarks/speed/growth.py``, three minutes.

Times are microseconds for one round of one replication, from whole calls of `simulate` without compilation. The two
sizes are timed in turn, and the fastest call of each counts. Names of agents as arguments select their rows.
"""

import sys
import time
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from bandits import environment, simulate
from bandits.simulation.specs import Spec

TIMINGS = 3  # the first may compile


def make_cycle(n_arms: int) -> Spec:
    """Return Gaussian arms, each of which also reveals its two neighbours."""
    means = np.random.default_rng(0).permutation(np.linspace(0, 1, n_arms))
    return environment("gaussian_side_observations", means=means, sd=0.5, graph="cycle")


def make_team(n_learners: int) -> Spec:
    """Return learners on two bandits of 40 Bernoulli arms."""
    return environment("collaborative", n_learners=n_learners, n_bandits=2, n_arms=40)


class Workload(NamedTuple):
    """An agent on an environment of a given size, and of ten times that size."""

    agent: str
    make_environment: Callable[[int], Spec]
    size: int
    horizon: int
    replications: int


WORKLOADS = (
    Workload("lp_tracking", make_cycle, 20, 5_000, 32),  # in the Python loop
    Workload("atsidakou", make_cycle, 20, 5_000, 32),
    Workload("lp_tracking", make_cycle, 20, 10_000, 16),
    Workload("atsidakou", make_cycle, 20, 10_000, 16),
    Workload("sharing_ucb", make_team, 20, 10_000, 4),
    Workload("sharing_ucb", make_team, 64, 10_000, 2),  # tables of records are full at both sizes
)


def measure_microseconds(workload: Workload, size: int) -> float:
    """Return the CPU time of one replication's round."""
    world = workload.make_environment(size)
    start = time.process_time()
    simulate(world, workload.agent, horizon=workload.horizon, replications=workload.replications)
    return 1e6 * (time.process_time() - start) / (workload.horizon * workload.replications)


if __name__ == "__main__":
    for workload in WORKLOADS:
        if sys.argv[1:] and workload.agent not in sys.argv[1:]:
            continue
        sizes = workload.size, 10 * workload.size
        small, large = np.min([[measure_microseconds(workload, size) for size in sizes] for _ in range(TIMINGS)], 0)
        print(
            f"{workload.agent}, {workload.horizon:,} rounds, size {sizes[0]} and {sizes[1]}: "
            f"{small:,.1f} and {large:,.1f} µs, {large / small:.1f} times",
            flush=True,
        )
