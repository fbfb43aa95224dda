"""Cost of a learner against the number of learners: ``python benchmarks/speed/many_learners.py``, one minute.

Learners play four bandits with ten Bernoulli arms, in two replications. Times are microseconds of CPU time for one
round of one learner, with the construction of the network. The plain loop is independent Thompson sampling in NumPy,
over all learners at once: it sends no message, and is the control for regret, too.
"""

import time
import tracemalloc
import warnings

import numpy as np

from bandits import agent, environment, simulate

MEANS = np.random.default_rng(3).uniform(0.1, 0.9, (4, 10))
REPLICATIONS = 2
WORKLOADS = [  # agent, network, numbers of learners, horizon
    ("gossip", "ring", (200, 10_000), 200),
    ("sharing_ucb", "complete", (100, 1_000), 2_000),
    ("clustered_thompson", "complete", (100, 1_000), 2_000),
]


def play_plain_loop(n_learners: int, horizon: int) -> float:
    """Return the mean regret of independent learners."""
    rng = np.random.default_rng(0)
    learners = np.arange(n_learners)
    means = MEANS[learners % len(MEANS)]
    counts = np.ones((2, *means.shape))  # failures and successes
    for _ in range(horizon):
        arms = rng.beta(counts[1], counts[0]).argmax(axis=1)
        rewards = rng.random(n_learners) < means[learners, arms]
        counts[rewards.astype(int), learners, arms] += 1
    gaps = means.max(axis=1, keepdims=True) - means
    return float(((counts.sum(axis=0) - 2) * gaps).sum() / n_learners)


def play(name: str, network: str, n_learners: int, horizon: int) -> tuple[float, float]:
    """Return the mean regret and bits of a learner."""
    team = environment("collaborative", n_learners=n_learners, means=MEANS, network=network)
    table = simulate(team, agent(name), horizon=horizon, replications=REPLICATIONS).to_pandas(at=horizon)
    return table["regret"].mean() / n_learners, table["bits"].mean() / n_learners


def measure_megabytes(name: str, network: str, n_learners: int) -> float:
    """Return the peak memory of a short run."""
    tracemalloc.start()
    play(name, network, n_learners, horizon=12)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    return peak / 1e6


if __name__ == "__main__":
    warnings.filterwarnings("ignore", ".*expect linear regret")  # of gossip on a ring, which is only timed
    for name, network, sizes, horizon in WORKLOADS:
        play(name, network, 70, 70)  # compiles
        for n_learners in sizes:
            begun = time.process_time()
            regret, bits = play(name, network, n_learners, horizon)
            middle = time.process_time()
            alone = play_plain_loop(n_learners, horizon)
            ours = 1e6 * (middle - begun) / (REPLICATIONS * n_learners * horizon)
            plain = 1e6 * (time.process_time() - middle) / (n_learners * horizon)
            megabytes = measure_megabytes(name, network, n_learners)
            print(
                f"{name}, {network} of {n_learners:,}: {ours:.2f} µs, {megabytes:.0f} MB, {bits:,.0f} bits, regret "
                f"{regret:.1f}; plain loop {plain:.2f} µs, regret {alone:.1f}"
            )
