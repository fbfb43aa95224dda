"""Contextual agents beside the NumPy loop that a user would write, in CPU nanoseconds per replication and round.

    python benchmarks/speed/contexts.py                  # all agents but stacked_ucb, three minutes
    python benchmarks/speed/contexts.py stacked_ucb      # only those named; this one takes five

Each workload has 20 replications of a linear bandit or of a table. The times are the least of three whole calls of
`simulate`, of which the first compiles. The loop plays LinUCB, with all replications at once and rank-one updates.
"""

import sys
import time
from collections.abc import Callable, Sequence
from functools import partial

import numpy as np
from sklearn.datasets import load_breast_cancer

from bandits import agent, environment, simulate
from bandits.protocol import FloatArray
from bandits.simulation.specs import Spec

HORIZON = 10_000
REPLICATIONS = 20
TIMINGS = 3
AGENTS = ("linucb_auto", "lin_ts_auto", "lin_ts", "epsilon_greedy_linear", "hashed_ucb", "uniform")

Draw = Callable[[], tuple[FloatArray, FloatArray]]  # of a round: features (R, K or 1, d), and the arms' means (R, K)

random = np.random.default_rng(0)


def draw_on_sphere(n_vectors: int, d: int) -> FloatArray:
    """Return unit vectors, (R, n, d)."""
    x = random.standard_normal((REPLICATIONS, n_vectors, d))
    unit: FloatArray = x / np.linalg.norm(x, axis=2, keepdims=True)
    return unit


def draw_linear(n_vectors: int, theta: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Draw a round of the linear problem, whose parameters are (R, K or 1, d)."""
    x = draw_on_sphere(n_vectors, theta.shape[2])
    return x, (x * theta).sum(axis=2)


def draw_rows(features: FloatArray, rewards: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Draw a row of a table for each replication."""
    row = random.integers(len(features), size=REPLICATIONS)
    return features[row, None], rewards[row]


def plain_loop(draw: Draw, sd: float) -> FloatArray:
    """Play LinUCB, with one model if the arms have features and else one for each arm; return the regret (T, R)."""
    x, means = draw()
    _, n_vectors, d = x.shape
    n_models = means.shape[1] if n_vectors == 1 else 1
    runs = np.arange(REPLICATIONS)
    inverse = np.tile(np.eye(d), (REPLICATIONS, n_models, 1, 1))
    theta = np.zeros((REPLICATIONS, n_models, d))
    regret = np.empty((HORIZON, REPLICATIONS))
    for t in range(HORIZON):
        x, means = draw()
        product = (x[:, None] @ inverse).reshape(REPLICATIONS, -1, d)
        action = ((x * theta).sum(axis=2) + np.sqrt((x * product).sum(axis=2))).argmax(axis=1)
        reward = means[runs, action] + sd * random.standard_normal(REPLICATIONS)
        regret[t] = means.max(axis=1) - means[runs, action]
        model = action % n_models
        played = x[runs, action % n_vectors]
        u = product[runs, action]
        gain = u / (1.0 + (played * u).sum(axis=1, keepdims=True))
        inverse[runs, model] -= gain[:, :, None] * u[:, None]
        theta[runs, model] += gain * (reward - (played * theta[runs, model]).sum(axis=1))[:, None]
    return regret.cumsum(axis=0)


def nanoseconds(play: Callable[[], object]) -> float:
    """Return the least time of a replication's round, of several plays."""
    seconds = []
    for _ in range(TIMINGS):
        start = time.process_time()
        play()
        seconds.append(time.process_time() - start)
    return 1e9 * min(seconds) / HORIZON / REPLICATIONS


def compare(title: str, world: Spec, loop: Callable[[], object], names: Sequence[str]) -> None:
    """Print the time of the plain loop, and those of the engine with their ratios to it."""
    plain = nanoseconds(loop)
    print(f"\n{title}\n  {'NumPy loop of LinUCB':26} {plain:6,.0f} ns")
    for name in names:
        ours = nanoseconds(partial(simulate, world, agent(name), horizon=HORIZON, replications=REPLICATIONS))
        print(f"  {name:26} {ours:6,.0f} ns {ours / plain:6.2f} times the loop", flush=True)


def main(names: Sequence[str]) -> None:
    """Print the times of all workloads."""
    for n_arms, d, shared in ((5, 5, False), (10, 10, False), (10, 10, True)):
        world = environment("linear", n_arms=n_arms, n_features=d, shared=shared)
        theta = draw_on_sphere(n_arms if shared else 1, d)
        loop = partial(plain_loop, partial(draw_linear, 1 if shared else n_arms, theta), 1.0)
        compare(f"{n_arms} arms, {d} features {'for all' if shared else 'for each'}", world, loop, names)
    x, y = load_breast_cancer(return_X_y=True)
    features = np.column_stack([(x - x.mean(axis=0)) / x.std(axis=0), np.ones(len(x))])
    loop = partial(plain_loop, partial(draw_rows, features, np.eye(2)[y]), 0.0)
    table = environment("classification", data="breast_cancer")
    compare("the table breast_cancer: 2 arms, 31 features", table, loop, names)


if __name__ == "__main__":
    main(sys.argv[1:] or AGENTS)
