"""CPU time of a round and replication of the layer graph_feedback, beside the built-in environment that it equals.

python benchmarks/speed/graph_layer.py
"""

import time
from itertools import product

import numpy as np

from bandits import environment, simulate

REPLICATIONS = 100
HORIZONS = (4_000, 10_000)  # the second one plays in the compiled loop
GRAPHS = ((20, "cycle"), (200, "barabasi_albert"))


def time_run(problem, horizon):
    """Return the nanoseconds of a round and replication of ucb_n, and its regrets."""
    start = time.process_time()
    log = simulate(problem, "ucb_n", horizon=horizon, replications=REPLICATIONS)
    return 1e9 * (time.process_time() - start) / horizon / REPLICATIONS, log.to_pandas(at=horizon)["regret"].tolist()


def main():
    print("rewards     arms  horizon  built in, ns  layer, ns  ratio  same bits")
    for rewards, (n_arms, graph), horizon in product(("gaussian", "bernoulli"), GRAPHS, HORIZONS):
        means = np.linspace(0.1, 0.9, n_arms)
        built_in = environment(f"{rewards}_side_observations", means=means, graph=graph)
        layer = environment("graph_feedback", of=environment(rewards, means=means), graph=graph)

        pairs = [(time_run(built_in, horizon), time_run(layer, horizon)) for _ in range(3)]  # the first compiles
        (plain, expected), (layered, found) = map(min, zip(*pairs, strict=True))
        times = f"{plain:13.0f} {layered:10.0f} {layered / plain:6.2f}"
        print(f"{rewards:10} {n_arms:5} {horizon:8} {times}  {found == expected}")


if __name__ == "__main__":
    main()
