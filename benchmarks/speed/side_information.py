"""Side information beside the NumPy loop that a user would write, in nanoseconds of CPU time per replication and round.

    python benchmarks/speed/side_information.py

Two workloads: 60 random instances with one replication each, and 20 replications of one instance. The times are those
of whole calls of `simulate`, after a first call has compiled the kernels. They include the LP of each instance, which
the loop does not solve.
"""

import time
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

from bandits import Feedback, Problem, Streams, agent, environment, register_agent, simulate
from bandits.protocol import FloatArray, IntArray
from bandits.simulation.specs import Spec

HORIZON = 10_000
TIMINGS = 3
ARMS, DENSITY, INSTANCES = 20, 0.2, 60
AGENTS = ("own_pooled_ucb", "pooled_ucb", "pooled_thompson", "information_index", "lp_thompson", "lp_tracking")


@register_agent("own_pooled_ucb")
class OwnPooledUCB:
    """The agent of `plain_loop`, as a user's class."""

    learns_from = ("reward", "observations")
    graph_per_replication = True

    def __init__(self, problem: Problem, streams: Streams) -> None:
        assert problem.feedback_graph is not None
        self.precision = problem.feedback_graph.matrices(streams.size) ** -2.0
        self.lanes = np.arange(streams.size)
        self.information = np.full((problem.n_arms, streams.size), 1e-9)
        self.total = np.zeros_like(self.information)

    def act(self, t: int, context: Any = None) -> IntArray:
        """Play the largest upper confidence bound."""
        index = self.total / self.information + np.sqrt(2 * np.log(t + 1) / self.information)
        action: IntArray = index.argmax(axis=0)
        return action

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Add each observation with its precision."""
        weight = self.precision[action, :, self.lanes].T
        self.information += weight
        self.total += weight * feedback.observations


def plain_loop(means: FloatArray, sees: FloatArray) -> FloatArray:
    """Play pooled UCB at unit noise on the means (R, K) and adjacency matrices (R, K, K); return the regret (T, R)."""
    random = np.random.default_rng(0)
    runs = np.arange(len(means))
    gaps = means.max(axis=1, keepdims=True) - means
    information = np.full(means.shape, 1e-9)
    total = np.zeros(means.shape)
    regret = np.empty((HORIZON, len(means)))
    for t in range(1, HORIZON + 1):
        action = (total / information + np.sqrt(2 * np.log(t + 1) / information)).argmax(axis=1)
        weight = sees[runs, action]
        information += weight
        total += weight * (means + random.standard_normal(means.shape))
        regret[t - 1] = gaps[runs, action]
    return regret.cumsum(axis=0)


def nanoseconds(play: Callable[[], object], replications: int) -> float:
    """Return the least time of a replication's round, of several plays after the first."""
    seconds = []
    for _ in range(1 + TIMINGS):
        start = time.process_time()
        play()
        seconds.append(time.process_time() - start)
    return 1e9 * min(seconds[1:]) / HORIZON / replications


def compare(title: str, world: Spec, means: FloatArray, sees: FloatArray) -> None:
    """Print the time of the plain loop, and those of the engine with their ratios to it."""
    replications = len(means)
    loop = nanoseconds(partial(plain_loop, means, sees), replications)
    print(f"\n{title}\n  {'NumPy loop of pooled UCB':26} {loop:6,.0f} ns")
    for name in AGENTS:
        ours = nanoseconds(
            partial(simulate, world, agent(name), horizon=HORIZON, replications=replications), replications
        )
        print(f"  {name:26} {ours:6,.0f} ns {ours / loop:6.2f} times the loop", flush=True)


def random_instances() -> None:
    """Time a family of Erdos-Renyi graphs with uniform means."""
    random = np.random.default_rng(1)
    sees = (random.random((INSTANCES, ARMS, ARMS)) < DENSITY) | np.eye(ARMS, dtype=bool)
    family = environment("gaussian_side_observations", graph="random", n_arms=ARMS, density=DENSITY, prior="uniform")
    compare(f"{INSTANCES} random graphs of {ARMS} arms", family, random.random((INSTANCES, ARMS)), sees.astype(float))


def few_replications() -> None:
    """Time one instance in which arm 0 reveals all arms."""
    means = [0.5, 1.0] + [0.8] * 22
    sees = np.eye(len(means))
    sees[0] = 1.0
    world = environment("gaussian_side_observations", means=means, graph="revealing")
    compare("20 replications of 24 arms", world, np.tile(means, (20, 1)), np.tile(sees, (20, 1, 1)))


if __name__ == "__main__":
    random_instances()
    few_replications()
