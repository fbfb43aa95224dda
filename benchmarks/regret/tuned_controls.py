"""Tuned controls for the regret benchmarks: simple agents whose exploration width is chosen on another seed.

A family of controls is a function from a width, in units of reward, to an agent.
"""

import math
import warnings
from collections.abc import Callable, Iterable
from functools import cache
from typing import NamedTuple

import horizon_controls  # noqa: F401  # registers its agents
import numpy as np

from bandits import Problem, Streams, agent, register_agent, simulate
from bandits.agents.side_observations.pooled_thompson import PooledThompson
from bandits.errors import UnsupportedProblem
from bandits.fast_paths import keeps_compiled_loop
from bandits.protocol import FloatArray
from bandits.simulation.specs import Spec

Family = Callable[[float], Spec]

MOST_DOUBLINGS = 6  # of a width, up or down: beyond, play is as good as greedy or uniform
RESAMPLES = 2000


@register_agent("thompson_n")
@keeps_compiled_loop
class ThompsonN(PooledThompson):
    """`pooled_thompson` with a width to tune.

    Args:
        scale: Standard deviation that is assumed of every observation.
    """

    def __init__(self, problem: Problem, streams: Streams, *, scale: float = 1.0) -> None:
        self.scale = scale
        super().__init__(problem, streams)

    def weigh_edges(self) -> FloatArray:
        return np.full(self.side.graph.seen.size, self.scale**-2.0)


SIDE_FAMILIES: tuple[Family, ...] = (
    lambda width: agent("ucb_n", scale=width),
    lambda width: agent("thompson_n", scale=width),
)
INDEPENDENT_FAMILIES: tuple[Family, ...] = (
    lambda width: agent("ucb1", scale=width),
    lambda width: agent("moss", scale=width),
    lambda width: agent("thompson_gaussian", scale=width),
)
MULTI_AGENT_FAMILIES: tuple[Family, ...] = (
    *INDEPENDENT_FAMILIES,
    lambda width: agent("gossip", learner=agent("ucb1", scale=width)),
)
LINUCB_FAMILIES: tuple[Family, ...] = (
    lambda width: agent("linucb_disjoint", alpha=4 * width, ridge=1.0),  # 4 is about the sqrt(2 ln t) of `ucb1`
    lambda width: agent("linucb_disjoint", alpha=4 * width, ridge=0.001),
)
CONTEXTUAL_FAMILIES: tuple[Family, ...] = (
    *LINUCB_FAMILIES,
    lambda width: agent("lin_ts", scale=width, ridge=0.001, disjoint=True),
)


class Sample(NamedTuple):
    """The size and the seed of a measurement."""

    horizon: int
    replications: int
    seed: int


class Ratio(NamedTuple):
    """A ratio of mean regrets, with its paired 95 % bootstrap interval."""

    value: float
    low: float
    high: float

    def __str__(self) -> str:
        return f"{self.value:.2f} [{self.low:.2f}, {self.high:.2f}]"


def measure_regret(instance: Spec, player: Spec, sample: Sample) -> FloatArray:
    """Return the regret of each replication; infinite if the agent declines the problem."""
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # controls warn where the scale is not theirs
            log = simulate(instance, player, checkpoints=1, **sample._asdict())
    except UnsupportedProblem:
        return np.full(sample.replications, np.inf)
    return log.to_pandas()["regret"].to_numpy()


def tune_width(instance: Spec, family: Family, noise: float, sample: Sample) -> Spec:
    """Return the family's best agent on the seed after that of the sample.

    The width starts at half of the noise level, and doubles or halves while the mean regret falls. A last step tries
    the factor sqrt(2), towards the better neighbour.
    """
    tuning = sample._replace(seed=sample.seed + 1)

    def build_agent(doublings: float) -> Spec:
        return family(float(f"{noise / 2 * 2**doublings:.2g}"))

    @cache
    def measure_mean(doublings: float) -> float:
        if abs(doublings) > MOST_DOUBLINGS:
            return math.inf
        return measure_regret(instance, build_agent(doublings), tuning).mean()

    best = 0
    while measure_mean(neighbour := min(best - 1, best + 1, key=measure_mean)) < measure_mean(best):
        best = neighbour
    return build_agent(min(best, (best + neighbour) / 2, key=measure_mean))


def tune_factor(instance: Spec, name: str, sample: Sample) -> Spec:
    """Tune an agent of `horizon_controls` as `tune_width` does, starting from its default factor of 1."""
    return tune_width(instance, lambda factor: agent(name, factor=factor), 2.0, sample)


def measure_all(instance: Spec, players: Iterable[Spec], sample: Sample) -> dict[str, FloatArray]:
    """Return the regrets of each agent, by its label."""
    return {player.label: measure_regret(instance, player, sample) for player in players}


def find_best(regrets: dict[str, FloatArray]) -> str:
    """Return the label with the least mean regret."""
    return min(regrets, key=lambda label: regrets[label].mean())


def compare_means(ours: FloatArray, theirs: FloatArray) -> Ratio:
    """Return the ratio of the mean regrets of paired replications."""
    picks = np.random.default_rng(0).integers(ours.size, size=(RESAMPLES, ours.size))
    low, high = np.quantile(ours[picks].mean(axis=1) / theirs[picks].mean(axis=1), [0.025, 0.975])
    return Ratio(ours.mean() / theirs.mean(), low, high)
