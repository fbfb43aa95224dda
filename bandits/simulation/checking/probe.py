"""Pre-run check of user-defined agents and environments for shared state, unseeded randomness and leaks.

The probe plays a batch for some rounds. It then replays a few pairs of replications on their own, and gives the agent
a false regret. Each pair must see and do the same in both plays. A difference means that replications share state, that
randomness bypasses the streams, or that the agent reads the regret. Such bugs give a wrong curve without an error.
``bandits verify`` finds differences that appear later, or only in the last bits.
"""

import copy
import math
import sys
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from itertools import product
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ...errors import PlayError
from ...plugins.recorder import get_recorder, warn_of_check_outputs
from ...problem import SparseFeedback
from ...protocol import Abilities, Agent, Feedback, IntArray

MAX_SECONDS = 0.25  # limit of the first play: a slow agent or environment is probed for fewer rounds
_ENGINE_COLUMNS = ("reward", "regret", "optimal", "bound_constant")

Log = Mapping[str, NDArray[Any]]
Play = Callable[[int, int, int, Callable[[Agent], Agent]], Log]
"""``play(first, size, rounds, wrap_agent)`` plays a batch, with the cell's agent wrapped by ``wrap_agent``."""


class _Event(NamedTuple):
    """One quantity of round t, such as the action or the reward, for a pair of replications."""

    t: int
    quantity: str
    value: Any


_EventsByPair = dict[int, list[_Event]]  # by the first replication of a pair


@dataclass
class _Recorder:
    """Wraps an agent, and records what pairs of replications see and do, in the order of the protocol.

    Attributes:
        first, size: First replication of the batch, and the number of replications.
        pairs: The first replication of each pair.
        isolated: Give the agent a false regret.
        seconds: Time after which to end the play.
        rewards: Interval that holds the rewards, as the environment declares; None if rewards are unbounded.
    """

    first: int
    size: int
    pairs: Sequence[int]
    isolated: bool = False
    seconds: float = math.inf
    rewards: tuple[float, float] | None = None

    def watch(self, play: Play, rounds: int) -> _EventsByPair:
        """Play some rounds, and return the recorded events of each pair."""
        self._events: _EventsByPair = {pair: [] for pair in self.pairs}
        self.log: Log | None = None  # stays None if the time is up
        with suppress(_TimeIsUp):
            self.log = play(self.first, self.size, rounds, self._wrap_agent)
        return self._events

    def _wrap_agent(self, agent: Agent) -> Agent:
        self._agent = agent
        self._deadline = time.monotonic() + self.seconds
        self._chooses_points = Abilities.of(agent).chooses_points
        return self

    def act(self, t: int, context: Any = None) -> IntArray:
        """Let the agent act."""
        if t > 1 and time.monotonic() > self._deadline:
            raise _TimeIsUp
        self._context = copy.copy(context)
        return self._agent.act(t, context)

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Let the agent learn.

        Raises:
            PlayError: A reward lies outside the range that the environment declares.
        """
        if self.rewards is not None:
            low, high = self.rewards
            tolerance = 1e-9 * max(1.0, abs(low), abs(high))
            inside = (feedback.reward >= low - tolerance) & (feedback.reward <= high + tolerance)
            outside = ~inside  # also catches NaN
            if outside.any():
                reward = f"{feedback.reward[outside][0]:.6g}"
                raise PlayError(
                    f"the environment returned reward {reward}, but declares reward_range=({low:g}, {high:g})"
                )

        self._record(t, "context", self._context)  # only the last context: the number of retries depends on the batch
        self._record(t, "action", action)
        if self._chooses_points:
            self._record(t, "point", self._agent.point)  # type: ignore[attr-defined]  # which such an agent has
        self._record(t, "reward", feedback.reward)
        self._record(t, "regret", feedback.regret)
        if isinstance(feedback, SparseFeedback) and feedback.lists is not None:  # K numbers a round may be too many
            count, _, values, _ = feedback.lists
            revealed = np.where(np.less.outer(np.arange(len(values)), count), values, 0.0)
            self._record(t, "observations", revealed.sum(axis=0))  # the length of the lists depends on the batch
        elif "observations" not in (getattr(feedback, "extras", None) or ()):  # whose layout depends on the batch
            self._record(t, "observations", getattr(feedback, "observations", None))

        if self.isolated:
            feedback = copy.copy(feedback)
            feedback.regret = 1.0 - feedback.regret  # not NaN: argmax would pick NaN, often at the best arm
        self._agent.update(t, action, feedback)

    def _record(self, t: int, quantity: str, value: Any) -> None:
        if value is not None:
            for pair, events in self._events.items():
                lane = pair - self.first
                events.append(_Event(t, quantity, value[..., lane : lane + 2].copy()))


class _TimeIsUp(BaseException):
    """Ends a play. An `Exception` would be reported as a failure, so this is a `BaseException`."""


def probe(
    play: Play,
    replications: int,
    n_arms: int,
    rounds: int,
    rewards: tuple[float, float] | None = None,
    gaps: bool = True,
    any_batch: bool = True,
    plain: Collection[str] = (),
) -> None:
    """Refuse an agent or environment whose replications are not independent and reproducible.

    Args:
        play: Plays some replications.
        replications: Number of replications of the cell.
        n_arms: Number of arms. The batch gets another size, so that swapped axes show.
        rounds: Number of rounds to compare.
        rewards: Interval that holds the rewards, as the environment declares it.
        gaps: Whether the regret of a round is a gap, which cannot be negative.
        any_batch: Whether other batches must give the same actions. If not, a small batch is played twice.
        plain: Those of "agent" and "environment" that are plain classes, which need other advice.

    Raises:
        PlayError: One line with the likely cause and the remedy.
    """
    size = min(max(replications, 4), 32) if any_batch else 4
    if size == n_arms:
        size += 1
    pairs = sorted({1 + i * (size - 3) // 3 for i in range(4)})  # from 1, so a pair changes lanes when played alone
    batch_recorder = _Recorder(0, size, pairs, seconds=MAX_SECONDS, rewards=rewards)
    batch_events = batch_recorder.watch(play, rounds)
    rounds = batch_events[pairs[0]][-1].t
    if file_recorder := get_recorder():
        warn_of_check_outputs(file_recorder.list_outputs(are_certain=True))

    regrets = np.array(
        [event.value for events in batch_events.values() for event in events if event.quantity == "regret"]
    )
    if gaps and (regrets <= 0).all() and (regrets < -1e-9).any():
        raise PlayError("the environment's regret is negative: it must be the best mean minus the played arm's mean")

    replays = [_Recorder(0, size, pairs, isolated=True)]
    if any_batch:
        replays = [_Recorder(first, 2, [first], isolated=True) for first in pairs]
    for replay in replays:
        first = replay.pairs[0]
        event = _find_first_difference(batch_events, replay.watch(play, rounds))
        if event is None:
            continue

        # Find the cause by taking back one change at a time: first the same batch again, then the pair with its regret.
        if _find_first_difference(batch_events, _Recorder(0, size, pairs).watch(play, rounds)):
            cause = "random"
        elif any_batch and _find_first_difference(batch_events, _Recorder(first, 2, [first]).watch(play, rounds)):
            cause = "shared"
        else:
            cause = "regret"
        culprit = "environment"
        if event.quantity in ("action", "point") or cause == "regret":
            culprit = "agent"
        explanation = _explain_difference(cause, culprit, is_plain=culprit in plain)
        raise PlayError(f"replications {first}-{first + 1}, round {event.t}: {explanation}", t=event.t)

    if any_batch:
        _check_columns(play, rounds, batch_recorder, replays)


def _check_columns(play: Play, rounds: int, batch: _Recorder, pairs: Sequence[_Recorder]) -> None:
    """Refuse a column of ``log(t)`` in which a replication's value depends on the others of its batch.

    Args:
        play: Plays some replications.
        rounds: Number of rounds that the recorders have played.
        batch: The recorder of the large batch.
        pairs: The recorders of the batches of two.
    """

    def play_batch(first: int, size: int) -> Log:
        recorder = _Recorder(first, size, [])
        recorder.watch(play, rounds)
        assert recorder.log is not None  # this recorder has no time limit
        return recorder.log

    names = [name for name in pairs[0].log or () if name not in _ENGINE_COLUMNS]
    if not names:
        return
    batch_log = batch.log or play_batch(0, batch.size)
    play_again = cache(play_batch)

    for name, pair in product(names, pairs):
        expected = batch_log[name][..., pair.first : pair.first + 2]
        if pair.log is None or _are_close(expected, pair.log[name]):
            continue
        if _are_close(expected, play_again(pair.first, 2)[name]):  # the agent logs the regret, which was falsified
            continue
        is_reproducible = batch_log[name].tobytes() == play_again(0, batch.size)[name].tobytes()
        if is_reproducible:  # a timing, for example, differs in every play
            raise PlayError(
                f"the logged column '{name}' of replication {pair.first} depends on the other replications of its "
                "batch: keep their axis, the last one, as in width.max(axis=0)"
            )


def _find_first_difference(events: _EventsByPair, others: _EventsByPair) -> _Event | None:
    """Return the first event in which another play of the same pairs differs."""
    for first, other_events in others.items():
        for event, other in zip(events[first], other_events, strict=False):
            if (event.t, event.quantity) != (other.t, other.quantity) or not _are_close(event.value, other.value):
                return event
    return None


def _are_close(a: Any, b: Any) -> bool:
    """Compare arrays up to rounding: the last bits of a matrix product depend on the size of the matrices."""
    if a.tobytes() == b.tobytes():
        return True
    if a.shape != b.shape or "f" not in (a.dtype.kind, b.dtype.kind):
        return False
    scale = np.abs(a[np.isfinite(a)]).max(initial=0)
    return np.allclose(a, b, rtol=1e-6, atol=1e-6 * scale, equal_nan=True)


def _explain_difference(cause: str, party: str, *, is_plain: bool) -> str:
    """Return the message for a difference: the symptom, the likely cause and its remedy."""
    verb = "chooses" if party == "agent" else "responds"
    stream = "agent" if party == "agent" else "reward"
    if is_plain and cause != "regret":
        symptom = f"played twice, the {party} {verb} differently"
        if cause == "shared":
            symptom = f"the {party} {verb} differently in a larger batch: replications share state"
        return (
            f"{symptom}. Take rng in the constructor (a learner: view.rng), draw only from that generator and never "
            "from np.random, also in parent classes and Numba helpers, and keep state in self, not in the class or the "
            "module"
        )
    if cause == "random":
        advice = (
            f"played twice, the {party} {verb} differently. Draw random numbers from streams.{stream}, not np.random, "
            "and keep state in self"
        )
        if party == "agent" and "torch" in sys.modules:
            advice += ". With torch, subclass bandits.neural.agents.TorchAgent, and use self.networks and self.noise"
        return advice
    if cause == "shared":
        return (
            f"the {party} {verb} differently in a larger batch: replications share state. Index with [action, lane], "
            f"where lane = np.arange(streams.size), draw from streams.{stream}, and sum with np.einsum, not with @"
        )
    return "the agent chooses differently when it gets a false regret: learn from feedback.reward"
