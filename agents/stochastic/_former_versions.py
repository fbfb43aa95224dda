"""Former versions of the stochastic agents, for stored runs and for experiments that are pinned to a release."""

from __future__ import annotations

import math
from typing import Literal

from bandits import former_version
from bandits.numerics.kernels import log
from bandits.numerics.streams import Streams
from bandits.protocol import Problem

from .._index import Tie
from .boltzmann import BoltzmannGumbel, Softmax
from .glr_kl_ucb import GLRKLUCB
from .gp_ei import GPEI
from .imed import IMED
from .rb_sda import RBSDA
from .thompson_gaussian import ThompsonGaussian
from .thompson_jeffreys import ThompsonJeffreys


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


@former_version(1, last_release="0.11.0")
class IMEDV1(IMED):
    """Version 1: the leader is the best of all arms, even if that arm sleeps or is already in the slate."""

    _needs_available_leader = False


@former_version(1, last_release="0.11.0")
class ThompsonGaussianV1(ThompsonGaussian):
    """Version 1: repeats the lowest arm without a reward until that arm's first reward arrives."""

    _takes_turns = False


@former_version(1, last_release="0.11.0")
class ThompsonJeffreysV1(ThompsonJeffreys):
    """Version 1: repeats the lowest arm without a reward until that arm's first reward arrives."""

    _takes_turns = False


@former_version(1, last_release="0.11.0")
class BoltzmannGumbelV1(BoltzmannGumbel):
    """Version 1: repeats the lowest arm without a reward until that arm's first reward arrives."""

    _takes_turns = False


@former_version(1, last_release="0.11.0")
class SoftmaxV1(Softmax):
    """Version 1: repeats the lowest arm without a reward until that arm's first reward arrives."""

    _takes_turns = False


@former_version(1, last_release="0.11.0")
class GPEIV1(GPEI):
    """Version 1: improvement is over the best tried arm, even if that arm sleeps or is already in the slate."""

    _needs_available_leader = False


@former_version(1, last_release="0.11.0")
class RBSDAV1(RBSDA):
    """Version 1: repeats the lowest arm without a reward until that arm's first reward arrives."""

    _takes_turns = False
