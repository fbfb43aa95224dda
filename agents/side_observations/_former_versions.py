"""Former versions of the side-observation agents, for stored runs, saved policies and pinned experiments.

Two changes concerned many agents, and a private class undoes each. A former version lists such a class after its agent,
so that the class overrides only the agent's base.
"""

from __future__ import annotations

import math
import warnings

import numpy as np

from bandits import former_version
from bandits.fast_paths import keeps_compiled_loop
from bandits.numerics.streams import Streams
from bandits.protocol import IntArray, Problem

from .._information import choose_by_ids
from ._index_kernels import Rule
from ._pooled import PooledPolicy
from ._program import ProgramPolicy
from ._tracking import TrackingPolicy
from .atsidakou import Atsidakou
from .epsilon_greedy_lp import EpsilonGreedyLP
from .exp3_g import Exp3G
from .exp3_set import Exp3SET
from .greedy import Greedy
from .horizon_index import HorizonIndex
from .information_index import InformationIndex
from .lp_thompson import LPThompson
from .lp_tracking import LPTracking
from .ossb import OSSB
from .pooled_ids import PooledIDS
from .pooled_thompson import PooledThompson
from .pooled_ucb import PooledUCB
from .ucb_lp import UCBLP
from .ucb_max_n import UCBMaxN
from .ucb_n import UCBN
from .wgs import WGS


class _OpeningByNumber(PooledPolicy):
    """Opens with the best observer of the lowest unobserved arm, and breaks ties in favour of the lowest arm."""

    def _plan_opening(self, streams: Streams) -> None:
        side = self.side
        observed = ~side.visible
        plays = []
        while not observed.all():
            arm = side.best_observer[observed.argmin()]
            plays.append(arm)
            observed[side.graph.seen[side.graph.edges_of(arm)]] = True

        self._priority = np.zeros(self.mean.shape)
        self._opening = np.repeat(np.array(plays, dtype=np.int64)[:, None], streams.size, axis=1)
        self._best_observer = side.best_observers(self._priority)


class _UnscaledProgram(ProgramPolicy):
    """Solves the linear program in the unit of the rewards."""

    def _choose_unit(self) -> float:
        return 1.0


# --- release 0.9.0


@former_version(2, last_release="0.9.0")
@keeps_compiled_loop
class HorizonIndexV2(HorizonIndex):
    """Takes an arm whose first bounded rewards are equal for an arm without noise, and may never play it again."""

    def __init__(self, problem: Problem, streams: Streams, *, information_weight: float = 4.0) -> None:
        super().__init__(problem, streams, information_weight=information_weight)
        self._rule = self._rule._replace(caps_evidence=False)


# --- release 0.8.0


@former_version(1, last_release="0.8.0")
class UCBLPV1(UCBLP):
    """The numbering of the arms decides among optimal covers."""

    _draws_cover = False


@former_version(2, last_release="0.8.0")
class EpsilonGreedyLPV2(EpsilonGreedyLP):
    """The numbering of the arms decides among optimal covers."""

    _draws_cover = False


@former_version(1, last_release="0.8.0")
@keeps_compiled_loop
class HorizonIndexV1(HorizonIndex):
    """Takes all bounded rewards to be as noisy as clicks."""

    def __init__(self, problem: Problem, streams: Streams, *, information_weight: float = 4.0) -> None:
        super().__init__(problem, streams, information_weight=information_weight)
        self._rule = self._rule._replace(learns_dispersion=False)
        del self.squares, self.shortfall, self.dispersion  # its saved policies lack them, and they never change


# --- release 0.4.0


@former_version(1, last_release="0.4.0")
@keeps_compiled_loop
class InformationIndexV1(InformationIndex):
    """Ignores pending plays, uses the stated variance for bounded rewards, and lets c lower z^2 without limit."""

    def __init__(self, problem: Problem, streams: Streams, *, a: float = 1.25, c: float = 8.0) -> None:
        super().__init__(problem, streams, a=a, c=c)
        del self.concentration, self.pending, self.unanswered  # its saved policies lack them, and its rule reads none

    def _make_rule(self) -> Rule:
        return super()._make_rule()._replace(most_distrust=math.inf, span=0.0, weighs_count=False, awaits=False)


@former_version(2, last_release="0.4.0")
class AtsidakouV2(Atsidakou, _UnscaledProgram):
    """The floor on the gaps depends on the unit of the rewards."""


@former_version(2, last_release="0.4.0")
class LPThompsonV2(LPThompson, _UnscaledProgram):
    """The floor on the gaps depends on the unit of the rewards."""


@former_version(2, last_release="0.4.0")
class OSSBV2(OSSB, _UnscaledProgram):
    """The floor on the gaps depends on the unit of the rewards."""


@former_version(2, last_release="0.4.0")
class WGSV2(WGS, _UnscaledProgram):
    """The floor on the gaps depends on the unit of the rewards."""


@former_version(2, last_release="0.4.0")
class LPTrackingV2(LPTracking, _UnscaledProgram):
    """Relies even on very noisy edges of the leader, and adds no margin to the target numbers of plays."""

    _track = TrackingPolicy._track


# --- release 0.3.0


@former_version(1, of=LPTracking, last_release="0.3.0")
class LPTrackingV1(LPTrackingV2, _OpeningByNumber):
    """As version 2, and the opening rounds depend on the numbering of the arms."""


@former_version(1, last_release="0.3.0")
class AtsidakouV1(Atsidakou, _UnscaledProgram, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""


@former_version(1, last_release="0.3.0")
@keeps_compiled_loop
class LPThompsonV1(LPThompson, _UnscaledProgram, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""

    _limits_observer_cost = False
    _new_solver = ProgramPolicy._new_solver  # dense, also on large graphs


@former_version(1, last_release="0.3.0")
class OSSBV1(OSSB, _UnscaledProgram, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""


@former_version(1, last_release="0.3.0")
class WGSV1(WGS, _UnscaledProgram, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""


@former_version(1, of=EpsilonGreedyLP, last_release="0.3.0")
class EpsilonGreedyLPV1(EpsilonGreedyLPV2, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""


@former_version(1, last_release="0.3.0")
class GreedyV1(Greedy, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""


@former_version(1, last_release="0.3.0")
class PooledIDSV1(PooledIDS, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""

    def choose(self, t: int) -> IntArray:
        """Choose without a cap on the spread of narrow posteriors."""
        choose_by_ids(self.mean, self.width, self._normal, self._precision, self._stream.uniform(t), self._action)
        return self._action


@former_version(1, last_release="0.3.0")
class PooledThompsonV1(PooledThompson, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""


@former_version(1, last_release="0.3.0")
class PooledUCBV1(PooledUCB, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""

    _limits_observer_cost = False


@former_version(1, last_release="0.3.0")
class UCBNV1(UCBN, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""

    _limits_observer_cost = False


@former_version(1, last_release="0.3.0")
class UCBMaxNV1(UCBMaxN, _OpeningByNumber):
    """The opening rounds depend on the numbering of the arms."""

    _limits_observer_cost = False


def _warn_of_wide_range(self: object, problem: Problem) -> None:
    low, high = problem.reward_range or (0.0, 1.0)
    if low < 0.0 or high > 1.0:
        warnings.warn(
            f"{type(self).__name__} is made for rewards in [0, 1], got [{low:g}, {high:g}], and may stay with a "
            "bad arm: use the current version, which rescales them",
            stacklevel=1,
        )


@former_version(1, last_release="0.6.0")
class Exp3GV1(Exp3G):
    """Does not rescale side observations outside [0, 1], and may then stay with a bad arm."""

    _check_range = _warn_of_wide_range


@former_version(1, last_release="0.6.0")
class Exp3SETV1(Exp3SET):
    """Does not rescale side observations outside [0, 1], and may then stay with a bad arm."""

    _check_range = _warn_of_wide_range
