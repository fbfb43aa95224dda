"""CPU time of a served request with propensities or absent arms, beside a plain one: 8 arms, 40 features.

python benchmarks/speed/propensities.py
"""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial

import numpy as np

from bandits import Context, Policy, Problem, agent
from bandits.protocol import FloatArray

N_ARMS = 8
N_FEATURES = 40
ROUNDS = 6_000  # that the policy has learnt from


def measure_milliseconds(call: Callable[[FloatArray], object], requests: FloatArray) -> float:
    """Return the time of one call, from the fastest of five passes over the requests."""
    seconds = []
    for _ in range(5):
        start = time.process_time()
        for request in requests:
            call(request)
        seconds.append(time.process_time() - start)
    return 1e3 * min(seconds) / len(requests)


def main() -> None:
    """Print a line for each agent."""
    random = np.random.default_rng(0)
    x = random.standard_normal((ROUNDS, N_FEATURES))
    arms = random.integers(N_ARMS, size=ROUNDS)
    problem = Problem(n_arms=N_ARMS, context=Context(n_features=N_FEATURES, per_arm=False))
    for name in ("stacked_ucb", "hashed_ucb"):
        policy = Policy(agent(name), problem)
        policy.learn(x, arms, arms == np.abs(x[:, :N_ARMS]).argmax(axis=1))
        calls: dict[str, Callable[[FloatArray], object]] = {
            "act": policy.act,
            "probabilities": policy.probabilities,
            "act with absent": partial(policy.act, absent=[1]),
        }
        times = (f"{label} {measure_milliseconds(call, x[:100]):.2f} ms" for label, call in calls.items())
        print(f"{name}: {', '.join(times)}")


if __name__ == "__main__":
    main()
