"""Compiled rounds for agents whose ``act`` and ``update`` only launch kernels: the launches are recorded and fused."""

from __future__ import annotations

from typing import cast

import numpy as np

from bandits.feedback_graph import Revealed
from bandits.numerics.capture import ROUND, Capture, can_call_addresses
from bandits.protocol import Agent, RoundKernels
from bandits.simulation.playing.captured_round import LastingKernels, capture_update


class CapturedKernels:
    """Mixin that derives ``round_kernels`` from an agent's own methods, so that the algorithm is written once.

    The agent reads no context, and follows the rules of `bandits.numerics.capture` without stopping for Python. The
    agent's class declares this with `keeps_compiled_loop`. For any other subclass, the engine never asks for the
    kernels.
    """

    def round_kernels(self, last: int) -> RoundKernels | None:
        """Record the launches of ``act`` and ``update``, and fuse each method into one kernel."""
        if not self._can_capture() or not can_call_addresses():
            return None
        agent = cast(Agent, self)
        revealed = self._allocate_revealed()

        with Capture() as act_capture:
            action = agent.act(ROUND)
        unused_stop = np.zeros(1, dtype=np.int64)
        act = act_capture.fuse(unused_stop, ROUND, action)

        return LastingKernels(act, capture_update(agent, action, revealed), action, revealed)

    def _can_capture(self) -> bool:
        """Return whether all rounds from now on only launch kernels."""
        return True

    def _allocate_revealed(self) -> Revealed | None:
        """Return empty lists for the side observations of a round; None if the agent reads none."""
        return None
