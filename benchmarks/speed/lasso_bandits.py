"""Time and memory of the Lasso bandits: 20 replications of 1,000 rounds, with 20 arms and five features that matter.

    python benchmarks/speed/lasso_bandits.py         # d = 100, beside a loop in NumPy with a solver in Numba
    python benchmarks/speed/lasso_bandits.py 1000    # another d, without the loop

Times are CPU microseconds per round of one replication; for d = 100, the least of three alternating runs. Only the
engine's time includes drawing the features. The script fails if the loop is faster than the engine.
"""

from __future__ import annotations

import resource
import sys
import time

import numpy as np
from numba import njit

from bandits import agent, environment, simulate
from bandits.protocol import FloatArray

K = 20
D = 100
SUPPORT = 5
CORRELATION = 0.3
SD = 0.5
HORIZON = 1000
REPLICATIONS = 20
LOOP_REPLICATIONS = 5


@njit
def descend(gram: FloatArray, moment: FloatArray, penalty: float, theta: FloatArray) -> None:
    """Run cyclic coordinate descent from theta, with the engine's tolerance."""
    slope = moment - gram @ theta
    for _ in range(1000):
        largest_step = 0.0
        for j in range(D):
            unpenalised = slope[j] + gram[j, j] * theta[j]
            step = np.sign(unpenalised) * max(abs(unpenalised) - penalty, 0.0) / gram[j, j] - theta[j]
            if step != 0.0:
                theta[j] += step
                largest_step = max(largest_step, abs(step))
                for i in range(D):
                    slope[i] -= gram[j, i] * step
        if largest_step <= 1e-6 * np.abs(theta).max():
            return


def time_loop(name: str, rng: np.random.Generator) -> float:
    """Return the CPU seconds of one replication."""
    features = np.sqrt(1 - CORRELATION) * rng.normal(size=(HORIZON, K, D))
    features += np.sqrt(CORRELATION) * rng.normal(size=(HORIZON, 1, D))
    truth = rng.normal(size=SUPPORT)
    rewards = features[..., :SUPPORT] @ truth / np.linalg.norm(truth) + SD * rng.normal(size=(HORIZON, 1))
    gram = np.zeros((D, D))
    moment, mean_row, lasso, theta = np.zeros((4, D))
    mean_target = 0.0

    start = time.process_time()
    for t, x in enumerate(features, start=1):
        scores = x @ theta
        best = scores.argmax()
        row, target = x[best], rewards[t - 1, best]
        if name == "dr_lasso":
            rate = np.sqrt(np.log(t * D) / t)
            epsilon = 1.0 if t < 10 else min(1.0, rate)
            arm = rng.integers(K) if rng.random() < epsilon else best
            correction = (rewards[t - 1, arm] - scores[arm]) / (epsilon + K * (1 - epsilon) * (arm == best))
            row, target = x.mean(axis=0), min(max(scores.mean() + correction, -3), 3)

        share = 0.0 if name == "thresholded_lasso" else 1 / t
        row, target = row - mean_row, target - mean_target
        mean_row += share * row
        mean_target += share * target
        gram += np.outer((1 - share) * row, row)
        moment += (1 - share) * target * row

        if name == "thresholded_lasso":
            penalty = 0.02 * np.sqrt(2 * np.log(t) * np.log(D) / t)
            descend(gram, moment, t * penalty, lasso)
            kept = abs(lasso) > 4 * penalty * np.sqrt(max(np.sum(abs(lasso) > 4 * penalty), 1))
            theta[:] = 0.0
            theta[kept] = np.linalg.lstsq(gram[kept][:, kept], moment[kept], rcond=None)[0]
        elif t > 5:
            penalty = 0.5 * rate if name == "dr_lasso" else 0.4 * np.sqrt(np.log(t**4 * D**2) / t)
            descend(gram, moment, t * penalty, theta)
    return time.process_time() - start


def main(d: int = D) -> None:
    instance = environment(
        "linear", features="gaussian", n_arms=K, n_features=d, support=SUPPORT, correlation=CORRELATION, sd=SD
    )
    rng = np.random.default_rng(0)
    slower = []
    for name in ("sa_lasso", "dr_lasso", "thresholded_lasso"):
        simulate(instance.with_parameters(n_features=10), name, horizon=HORIZON, replications=REPLICATIONS)  # compiles
        ours = theirs = np.inf
        for _ in range(3 if d == D else 1):
            start = time.process_time()
            log = simulate(instance, agent(name), horizon=HORIZON, replications=REPLICATIONS)
            ours = min(ours, 1e6 * (time.process_time() - start) / (HORIZON * REPLICATIONS))
            if d == D:
                theirs = min(theirs, 1e6 * np.mean([time_loop(name, rng) for _ in range(LOOP_REPLICATIONS)]) / HORIZON)

        print(f"{name}: {ours:.0f} µs, regret {log.to_pandas(at=HORIZON)['regret'].mean():.1f}", flush=True)
        if d == D:
            print(f"  loop: {theirs:.0f} µs")
        if ours > theirs:
            slower.append(name)

    print(f"peak memory: {resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024:.0f} MiB")  # Linux counts KiB
    if slower:
        sys.exit(f"slower than the loop: {', '.join(slower)}")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
