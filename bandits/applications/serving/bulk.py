"""Fast path for many requests: linear agents of the package take them as the lanes of one batch."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from typing import Any

import numpy as np

from ...fast_paths import has_user_methods
from ...interfaces import SupportsBulkRequests, supports
from ...numerics.arrays import BoolArray, FloatArray, IntArray
from ...numerics.consecutive_rounds import consecutive_rounds
from ...numerics.streams import Streams
from ...problem_features import DENSE_CONTEXTS, ONE_ARM_ONE_REWARD
from ...protocol import Abilities, Problem
from ...simulation.loop import MIN_LANES
from ...simulation.specs import Spec
from .chances import ELSEWHERE
from .knowledge import take


class Bulk:
    """Serves many requests with an agent that has ``for_requests`` and ``learn_all``.

    Contexts, and the masks (n, K) of absent arms, have the requests as their first axis.
    """

    def __init__(self, agent: Any, seed: int) -> None:
        self._agent = agent
        self._seed = seed

    @classmethod
    def of(cls, agent: Any, spec: Spec, problem: Problem, seed: int) -> Bulk | None:
        """Return the fast path of an agent; None for users' code, and if feedback is more than a reward."""
        plain = problem.why_unsupported(ONE_ARM_ONE_REWARD | DENSE_CONTEXTS) is None
        if plain and spec.built_in and supports(agent, SupportsBulkRequests) and not has_user_methods(type(agent)):
            return cls(agent, seed)
        return None

    def chooses(self, n: int) -> bool:
        """Whether `choose` and `probabilities` can make so many choices, and gain by it."""
        return bool(self._agent.lanes_for(n))

    def learns(self, n: int) -> bool:
        """Whether `learn` can take so many rounds, and gains by it."""
        return bool(self._agent.learns_all(n))

    def choose(self, problem: Problem, first: int, contexts: FloatArray, absent: BoolArray | None) -> IntArray:
        """The arms of the rounds from ``first`` on; the agent stays as it is."""
        arms = np.empty(len(contexts), dtype=np.int64)
        streams = consecutive_rounds(self._seed, self._agent.lanes_for(len(arms)))
        for wide, start, requests, context in self._blocks(problem, streams, contexts, absent):
            arms[requests] = wide.act(first + start, context)[: len(requests)]
        return arms

    def probabilities(
        self, problem: Problem, t: int, contexts: FloatArray, absent: BoolArray | None, draws: int
    ) -> FloatArray:
        """Return the probabilities (n, K) in round t, as `Chances.of_each` does; ``draws`` is 1 if they are exact."""
        found = np.zeros((len(contexts), problem.n_arms))
        name = Abilities.of(self._agent).drawn_from
        streams = Streams(self._seed, self._agent.lanes_for(len(contexts) * draws))
        for wide, start, requests, context in self._blocks(problem, streams, contexts, absent, draws):
            streams.agent.move(ELSEWHERE + start)
            streams.ties.move(ELSEWHERE + start)
            arms = wide.act(t, context)
            if name is None:
                np.add.at(found, (requests, arms[: len(requests)]), 1.0)
            else:
                found[requests] = getattr(wide, name).T[: len(requests)]
        return np.asarray(found / found.sum(axis=1, keepdims=True))

    def learn(self, features: FloatArray, arms: IntArray, rewards: Any) -> None:
        """Learn from the features (n, d) of the played arms, and let every replication know what the first does."""
        self._agent.learn_all(np.ascontiguousarray(features), arms, np.array(rewards, dtype=np.float64))
        for value in take(self._agent).values():
            if isinstance(value, np.ndarray) and value.shape[-1:] == (MIN_LANES,):
                for lane in range(1, MIN_LANES):
                    value[..., lane] = value[..., 0]

    def _blocks(
        self, problem: Problem, streams: Streams, contexts: FloatArray, absent: BoolArray | None, times: int = 1
    ) -> Iterator[tuple[Any, int, IntArray, FloatArray]]:
        """Lay the requests out as blocks of lanes, each request in ``times`` lanes.

        Yields:
            The agent for a block, the number of its first lane, the request of each lane, and their context.
        """
        away = np.zeros((problem.n_arms, streams.size), dtype=np.bool_)
        if absent is not None:
            problem = dataclasses.replace(problem, absent=lambda t: away)
        wide = self._agent.for_requests(problem, streams)
        total = len(contexts) * times
        for start in range(0, total, streams.size):
            requests = np.minimum(np.arange(start, start + streams.size), total - 1) // times  # the last fills up
            if absent is not None:
                away[:] = absent[requests].T
            yield wide, start, requests[: total - start], np.moveaxis(contexts[requests], 0, -1).copy()


def played_features(contexts: FloatArray, arms: IntArray) -> FloatArray:
    """The features (n, d) of the played arms, from (n, d) or (n, d, K)."""
    return contexts if contexts.ndim == 2 else contexts[np.arange(len(arms)), :, arms]
