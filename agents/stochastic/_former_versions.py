"""Former versions of the stochastic agents, for stored runs and for experiments that are pinned to a release."""

from __future__ import annotations

import math
from typing import Literal

from bandits import former_version
from bandits.numerics.kernels import log
from bandits.numerics.streams import Streams
from bandits.protocol import Problem

from .._index import Tie
from .glr_kl_ucb import GLRKLUCB


@former_version(1, last_release="0.1.0")
class GLRKLUCBV1(GLRKLUCB):
    """GLR-klUCB of 0.1.0: ``budget="code"``, twice the exploration, and K in both formulas with any restart."""

    def __init__(
        self, problem: Problem, streams: Streams, *, changes: int = 1, delta: float | None = None,
        exploration: float | None = None, every: int = 10, restart: Literal["arm", "all"] = "arm", tie: Tie = "first",
    ) -> None:  # fmt: skip  # the parameters of GLRKLUCB, without budget
        horizon = problem.horizon
        n_restarts = problem.n_arms * changes
        if horizon is not None and n_restarts > 0:
            if delta is None:
                delta = 1.0 / math.sqrt(n_restarts * horizon)
            default_share = min(1.0, math.sqrt(n_restarts * log(horizon) / horizon) / 10.0)
            if exploration is None:
                exploration = default_share

        super().__init__(
            problem, streams, changes=changes, delta=delta, exploration=exploration, every=every, restart=restart,
            budget="code", tie=tie,
        )  # fmt: skip  # arguments in rows
