"""Propensities: the probability with which an agent chooses each arm."""

import numpy as np

from ...numerics.arrays import FloatArray
from ...numerics.philox import Key
from ...numerics.streams import Streams
from ...protocol import Abilities, Agent
from ...simulation.state import is_deterministic, walk_state
from .arms import Absence
from .batches import Requests
from .objects.adapters import set_objects_aside
from .objects.plain_state import Rehearsal, holds_generator

FIRST_UNUSED_REPLICATION = 2**31  # the first of the replications whose random numbers no simulation or policy uses


def compute_exact_probabilities(agent: Agent, drawn_from: str, t: int, context: FloatArray | None) -> FloatArray:
    """Let an agent act, and return the probabilities (K,) from which its first replication has drawn."""
    agent.act(t, context)
    weights: FloatArray = getattr(agent, drawn_from)[:, 0]
    return np.asarray(weights / weights.sum())


class PropensityEstimator:
    """Action probabilities of an agent's first replication, exact or by Monte Carlo.

    Args:
        agent: The agent. Estimation moves its random streams, so pass a copy and not the agent that is served.
        streams: The agent's random streams.
        rehearsal: For a plain class, gives the agent's object its state before each draw.
    """

    def __init__(self, agent: Agent, streams: Streams, rehearsal: Rehearsal | None = None) -> None:
        self._agent = agent
        self._rehearsal = rehearsal
        self._streams = (streams.agent, streams.ties)
        self._drawn_from = Abilities.of(agent).drawn_from  # the attribute with the agent's probabilities, if any
        with set_objects_aside(agent):
            self._keys = [leaf for leaf in walk_state(agent) if isinstance(leaf.value, Key)]
        draws_nothing = rehearsal is None and is_deterministic(agent) and not holds_generator(agent)
        self.exact = self._drawn_from is not None or draws_nothing

    def of(self, t: int, context: FloatArray | None, n_arms: int, draws: int, skipped: int = 0) -> FloatArray:
        """Return each arm's probability in round t, (K,): exact, or from ``draws`` draws after ``skipped`` draws."""
        if self._drawn_from is not None:
            return compute_exact_probabilities(self._agent, self._drawn_from, t, context)

        counts: FloatArray = np.zeros(n_arms)
        positions = self._rehearsal and self._rehearsal.read_positions()
        for i in range(draws):
            self._move_streams(FIRST_UNUSED_REPLICATION + skipped + i)
            if self._rehearsal:
                self._rehearsal.rewind()
            arms = np.atleast_1d(self._agent.act(t, context)[..., 0])
            counts[arms[arms >= 0]] += 1.0  # -1 is an empty position of a slate
            if self.exact or (i == 0 and self._rehearsal and self._rehearsal.read_positions() == positions):
                return counts  # the choice has drawn nothing
        return np.asarray(counts / draws)

    def of_each(
        self, t: int, requests: Requests, n_arms: int, draws: int, absence: Absence | None = None
    ) -> FloatArray:
        """Return each arm's probability for each request, (n, K), with independent draws for each request.

        If the requests have absent arms, the agent must be the twin of ``absence``.
        """
        if self.exact and requests.contexts is None and requests.absent is None:
            return np.tile(self.of(t, None, n_arms, draws), (len(requests), 1))

        rows = []
        for i, context in enumerate(requests):
            if absence is not None and requests.absent is not None:
                absence.mark(requests.absent[i])
            rows.append(self.of(t, context, n_arms, draws, i * draws))
        return np.array(rows).reshape(-1, n_arms)

    def _move_streams(self, first: int) -> None:
        """Switch the agent's random streams to the replications that start at ``first``."""
        for stream in self._streams:
            stream.move(first)
        for leaf in self._keys:
            setattr(leaf.holder, leaf.name, leaf.value._replace(first=np.uint64(first)))
