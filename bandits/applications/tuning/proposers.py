"""Agents that propose the settings of a search: an optimiser that chooses points, or a bandit over a finite grid."""

from __future__ import annotations

import math
from collections.abc import Callable, Container, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import islice, product
from typing import Any

import numpy as np

from ...errors import BadParameter
from ...numerics.streams import Streams
from ...protocol import Abilities, Feedback, FloatArray, Problem
from ...registry import lookup
from ...simulation.specs import Spec
from ..serving.policy import Policy
from .ranges import Range

LOST = 1e9  # how bad a failure counts while no try has worked
NOISE = 0.5  # standard deviation of a bandit's rewards: the largest in [0, 1], which agents' defaults expect
DRAWS = 100  # random settings that are looked at for an untried one, before the grid is gone through

Ranges = Mapping[str, Range]


@dataclass(frozen=True)
class Proposal:
    """Settings to evaluate, and the function that takes their cost, which is finite; less is better."""

    settings: dict[str, Any]
    learn: Callable[[float], None] = lambda cost: None


def key_of(ranges: Ranges, settings: Mapping[str, Any]) -> Hashable:
    """The same for equal settings. Values of a list count by identity: they need be neither hashable nor comparable."""
    return tuple(id(value) if ranges[name].values else value for name, value in settings.items())


def size_of(ranges: Ranges) -> float:
    """Number of different settings; infinite with an interval of real numbers."""
    return math.prod(float(values.size) for values in ranges.values())


def _at(ranges: Ranges, shares: FloatArray) -> dict[str, Any]:
    return {name: values.at(float(share)) for (name, values), share in zip(ranges.items(), shares, strict=True)}


def _grid(ranges: Ranges, most: int) -> Iterator[dict[str, Any]]:
    """The first settings of the grid."""
    rows = product(*(values.grid[:most] for values in ranges.values()))
    return (dict(zip(ranges, row, strict=True)) for row in islice(rows, most))


class PointProposer:
    """An optimiser, which sees every range as [0, 1]."""

    def __init__(self, spec: Spec, ranges: Ranges, seed: int, at_once: int) -> None:
        self._spec = spec
        self._ranges = ranges
        self._seed = seed
        self._starts = 0
        self._start()
        if at_once > 1 and Abilities.of(self._agent).needs_each_value:
            raise BadParameter(
                f"{spec.label} does not support parallel evaluations: use tpe, or one evaluation at a time"
            )

    def _start(self) -> None:
        """Each start is another replication of the agent."""
        problem = Problem(n_arms=1, box=np.tile([0.0, 1.0], (len(self._ranges), 1)))
        self._streams = Streams(self._seed, 1, self._starts)
        self._agent = self._spec.build(problem, self._streams.for_agent())
        self._t = 0
        self._starts = self._starts + 1

    def ask(self) -> Proposal:
        """The next settings."""
        self._t += 1
        self._agent.act(self._t)
        point = self._agent.point.copy()
        return Proposal(_at(self._ranges, point[:, 0]), partial(self._learn, self._agent, self._t, point))

    @staticmethod
    def _learn(agent: Any, t: int, point: FloatArray, cost: float) -> None:
        agent.point = point
        agent.update(t, np.zeros(1, dtype=np.int64), Feedback(np.array([-cost]), np.zeros(1)))

    def restart(self, tried: Container[Hashable], n_tried: int) -> Proposal | None:
        """Start the optimiser anew, and propose untried settings, which it may never find; None if there are none."""
        self._start()
        drawn = [_at(self._ranges, self._streams.reward.uniforms(t + 1, len(self._ranges))[:, 0]) for t in range(DRAWS)]
        untried = (s for s in (*drawn, *_grid(self._ranges, n_tried + 1)) if key_of(self._ranges, s) not in tried)
        return next(map(Proposal, untried), None)


class ArmProposer:
    """A bandit agent, whose arms are all settings. It repeats them, for it expects noise.

    Every arm is tried twice first, or for the agent's first phase. These values set the origin and unit of its rewards.
    """

    def __init__(self, spec: Spec, ranges: Ranges, seed: int, tries: int) -> None:
        if real := [name for name, values in ranges.items() if values.size == math.inf]:
            raise BadParameter(
                f"{spec.label} chooses among finitely many settings, but {real[0]} is an interval of real numbers: "
                "list its values, or use tpe"
            )
        if tries < 2 * (n := int(size_of(ranges))):
            raise BadParameter(
                f"a budget of {tries:,} is too small: {spec.label} needs two tries for each of {n:,} settings. Raise "
                "it, or use tpe"
            )
        self._arms = list(_grid(ranges, n))
        self._policy = Policy(spec, Problem(n_arms=n, noise_sd=np.full(n, NOISE)), horizon=tries, seed=seed)
        self._first = (self._policy.phases or [2 * n])[0]
        is_free = self._policy.phases or lookup("agent", spec.name).abilities.learns_own_choices
        self._in_turn = 0 if is_free else self._first  # tries that are not the agent's choice
        self._held: list[tuple[int, int, float]] = []  # round, arm and cost of the first tries
        self._origin = 0.0
        self._unit = 1.0
        self._told = 0

    @property
    def waits(self) -> bool:
        """Whether a phase has ended, whose values the agent needs before it goes on."""
        ends = np.cumsum(self._policy.phases or [self._first])
        return self._told < self._policy.t and self._policy.t in ends

    def ask(self) -> Proposal:
        """The next settings."""
        played = self._policy.t
        t, arm = self._policy.act(arm=played % len(self._arms) if played < self._in_turn else None)
        return Proposal(self._arms[arm], partial(self._learn, t, arm))

    def _learn(self, t: int, arm: int, cost: float) -> None:
        self._told += 1
        self._held.append((t, arm, cost))
        if self._told < self._first:
            return
        if self._told == self._first:
            self._set_scale()
        for t_held, _, held in self._held:
            self._policy.update(t_held, (self._origin - held) / self._unit * NOISE)
        self._held = []

    def _set_scale(self) -> None:
        """The unit is the noise: the median difference within an arm, which one diverging arm does not move."""
        worst = max((cost for _, _, cost in self._held if cost != LOST), default=0.0)
        self._held = [(t, arm, worst if cost == LOST else cost) for t, arm, cost in self._held]
        costs = [cost for _, _, cost in self._held]
        by_arm: Sequence[list[float]] = [[] for _ in self._arms]
        for _, arm, cost in self._held:
            by_arm[arm].append(cost)
        gaps = [abs(own[0] - own[1]) for own in by_arm if len(own) > 1]
        self._origin = float(np.median(costs))
        self._unit = min(float(np.median(gaps or [0.0])) or math.inf, float(np.std(costs)) or 1.0)
