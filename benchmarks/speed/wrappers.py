"""The cost of shuffled arms and of delays, beside the plain run.

    python benchmarks/speed/wrappers.py                    # all rows, a minute
    python benchmarks/speed/wrappers.py ucb1 pooled_ucb    # the rows of these agents

Times are CPU nanoseconds for a round and replication: the least of five runs, of which the first compiles.
"""

import sys
import time

import numpy as np

from bandits import environment, simulate
from bandits.simulation.specs import Spec

COINS = environment("bernoulli", means=np.linspace(0.1, 0.6, 10))
CYCLE = environment("gaussian_side_observations", means=np.linspace(0, 1, 24), graph="cycle")
CONTEXTS = environment("linear", n_arms=5, n_features=5, shared=True)
WORKLOADS = {  # environment, horizon and replications
    "ucb1": (COINS, 100_000, 10),
    "kl_ucb": (COINS, 100_000, 10),
    "thompson_beta": (COINS, 100_000, 10),
    "linucb_auto": (CONTEXTS, 10_000, 20),
    "pooled_ucb": (CYCLE, 10_000, 20),
    "information_index": (CYCLE, 10_000, 20),
    "lp_thompson": (CYCLE, 10_000, 20),
}


def measure_round(world: Spec, name: str, horizon: int, replications: int, shuffle_arms: bool = False) -> str:
    """Return the nanoseconds of a round and replication, as an entry of the table."""
    seconds = []
    for _ in range(5):
        begun = time.process_time()
        simulate(world, name, horizon=horizon, replications=replications, shuffle_arms=shuffle_arms)
        seconds.append(time.process_time() - begun)
    return f"{1e9 * min(seconds) / horizon / replications:,.0f}"


def main(names: list[str]) -> None:
    """Print a row for each agent."""
    if unknown := set(names) - set(WORKLOADS):
        sys.exit(f"no workload for {', '.join(sorted(unknown))}: choose from {', '.join(WORKLOADS)}")

    row = "{:18} {:>9} {:>9} {:>15} {:>14}"
    print(row.format("agent", "plain", "shuffled", "constant delay", "random delays"))
    for name in names:
        world, horizon, replications = WORKLOADS[name]
        plain = measure_round(world, name, horizon, replications)
        shuffled = "" if world is CYCLE else measure_round(world, name, horizon, replications, shuffle_arms=True)
        constant = measure_round(world.late(delay=100), name, horizon, replications)
        random = measure_round(world.late(delay="exponential:50"), name, horizon, replications)
        print(row.format(name, plain, shuffled, constant, random))


if __name__ == "__main__":
    main(sys.argv[1:] or list(WORKLOADS))
