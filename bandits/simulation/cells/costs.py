"""Cost estimates for the scheduler: the seconds and bytes of a cell's replications, from short timed plays."""

from __future__ import annotations

import math
import sys
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

import numpy as np

from ...io.store.parts import encode
from ...scheduler.jobs import Estimate
from ..cell import Cell
from ..playing.loop import MIN_LANES
from ..recording.log_table import to_table

TIMED_ROUNDS = 64  # length of the short runs that time a cell
_SAMPLE_LANES = 32  # replications that are played until they have answered
_OVERHEAD = 0.25  # the fixed cost of a round may be at most this share of the cost of a task's lanes
_RETIMINGS = 2  # further timings of a batch before the scheduler may split it
_MIN_SPLIT_SECONDS = 0.25  # the scheduler never splits a batch that takes less time


class Timing(NamedTuple):
    """The result of timing the first rounds of a batch."""

    total_seconds: float  # extrapolated to the horizon
    round_seconds: float
    log: dict[str, Any]


@dataclass(frozen=True)
class CostEstimator:
    """Times the first rounds of a cell, and extrapolates to its horizon.

    Attributes:
        cell: The cell.
        lanes: Size of a full batch.
        play: Plays a batch, as ``play(first, size, checkpoints, **options)``, and returns its log.
    """

    cell: Cell
    lanes: int
    play: Callable[..., dict[str, Any]]

    def estimate(self, rows: int, patience: float, *, is_built_in: bool) -> Estimate:
        """Estimate the cost per lane and the fixed cost per round, by timing a full batch and the smallest batch.

        Args:
            rows: Rows of the log that each replication keeps in memory.
            patience: Seconds to spend on a better estimate, which also measures the size of the log. With 0, the
                estimate is only good enough to split the job into tasks.
            is_built_in: Whether agent and environment come with the package.
        """
        lanes = self.lanes
        rounds = min(TIMED_ROUNDS, self.cell.horizon)
        start = time.process_time()
        spacing = self.cell.horizon // len(self.cell.checkpoints)  # the first rounds have many more checkpoints
        recorded = _choose_timing_checkpoints(range(spacing, rounds, spacing), rounds)

        # Prefer CPU time: on a busy machine, only long timings include waits for a core, so lanes would look costly.
        # But a user's code may wait for other processes, and the CPU clock of Windows ticks only every 16 ms.
        uses_cpu_time = is_built_in and sys.platform != "win32"
        clock = time.process_time if uses_cpu_time else time.perf_counter
        seconds, full_round_s, _ = self.time_batch(lanes, recorded, self.cell.horizon, clock)
        small_round_s = self.time_batch(MIN_LANES, recorded, self.cell.horizon, clock).round_seconds

        for _ in range(_RETIMINGS):  # a stall makes lanes look costly, which would lead to tiny, inefficient tasks
            if seconds < _MIN_SPLIT_SECONDS or _compute_min_lanes(lanes, full_round_s, small_round_s) == lanes:
                break
            retimed_seconds, round_s, _ = self.time_batch(lanes, recorded, self.cell.horizon, clock)
            confirmed = round_s > 0.8 * full_round_s
            seconds = min(seconds, retimed_seconds)
            full_round_s = min(full_round_s, round_s)
            if confirmed:
                break

        rough = Estimate(
            seconds=seconds / lanes,
            rows=rows,
            chunk=lanes,
            grain=self.cell.block,
            least=_compute_min_lanes(lanes, full_round_s, small_round_s),
        )
        if not patience:
            return rough
        return self.refine(replace(rough, once=time.process_time() - start), patience)

    def refine(self, rough: Estimate, patience: float) -> Estimate:
        """Refine a cost estimate by playing for ``patience`` seconds, and measure the size of the log."""
        sample_seconds, horizon = self._time_until_answers(patience) or (0.0, self.cell.horizon)
        lanes = self.lanes
        rounds = 0
        elapsed = 0.0
        warm_up = 0.0
        clock = time.process_time  # unaffected by other processes

        while rounds < horizon and elapsed < 0.3 * patience:
            growth = min(100.0, 0.5 * patience / max(elapsed, 1e-9))  # the next play should take half of the patience
            rounds = min(horizon, max(TIMED_ROUNDS, int(rounds * growth)))
            start = clock()
            recorded = _choose_timing_checkpoints(self.cell.checkpoints, rounds)
            seconds, _, log = self.time_batch(lanes, recorded, horizon, clock)
            elapsed = clock() - start

        if sample_seconds:  # scale up the complete sample: some agents spend nothing on lanes that have stopped
            sample_lanes = min(_SAMPLE_LANES, lanes)
            straggler_factor = (lanes / sample_lanes) ** 0.1  # the last of more replications stops later
            predicted_seconds = self.time_batch(sample_lanes, recorded, horizon, clock).total_seconds
            seconds *= straggler_factor * sample_seconds / predicted_seconds
        elif seconds > 2 * lanes * rough.seconds:  # later rounds cost more, or only when they are first played
            retimed_seconds = self.time_batch(lanes, recorded, horizon, clock).total_seconds
            if 2 * retimed_seconds < seconds:
                warm_up = seconds - retimed_seconds
                seconds = retimed_seconds

        start = clock()
        rows = to_table(log, range(lanes), recorded)
        checkpoint_ratio = len(self.cell.checkpoints) / len(recorded)
        n_bytes = len(encode(rows))
        seconds += (clock() - start) * checkpoint_ratio / self.cell.block
        n_bytes -= len(encode(rows.slice(0, 1)))  # the fixed overhead of a file
        width_factor = 6 if self.cell.block > 1 else 1  # three columns of each quantity, with more digits
        size = n_bytes * checkpoint_ratio * width_factor / self.cell.block / lanes
        return replace(rough, seconds=seconds / lanes, warm_up=warm_up, size=size)

    def _time_until_answers(self, patience: float) -> tuple[float, int] | None:
        """Play a few replications of best-arm identification until all have stopped.

        Returns:
            The seconds taken and the median stopping round. None for other agents, or after 3 times ``patience``.
        """
        horizon = self.cell.horizon
        rounds = TIMED_ROUNDS
        deadline = time.process_time() + 3 * patience
        while self.cell.agent.gives_answers and (start := time.process_time()) < deadline:
            rounds = min(horizon, 8 * rounds)
            log = self.play(0, min(_SAMPLE_LANES, self.lanes), (rounds,))
            if rounds == horizon or (log["answer"] >= 0).all():
                return time.process_time() - start, int(np.median(log["samples"]))
        return None

    def time_batch(self, lanes: int, recorded: tuple[int, ...], horizon: int, clock: Callable[[], float]) -> Timing:
        """Time some rounds of a batch, and extrapolate from their second half, which has no start-up costs.

        Args:
            lanes: Size of the batch.
            recorded: Checkpoints, from `_choose_timing_checkpoints`; the last is the number of rounds to play.
            horizon: Round to extrapolate to.
            clock: Returns the time in seconds.
        """
        times = {0: clock()}
        rounds = recorded[-1]
        half = (rounds + 1) // 2 if rounds > 1 else 0
        log = self.play(0, lanes, recorded, at_checkpoint=lambda t: times.setdefault(t, clock()), stops=(half,))
        round_s = max(times[rounds] - times[half], 1e-9) / (rounds - half)
        return Timing(times[rounds] - times[0] + round_s * (horizon - rounds), round_s, log)


def _compute_min_lanes(lanes: int, full_round_s: float, small_round_s: float) -> int:
    """Return the fewest lanes that are worth a task, if a round costs a constant plus a term for each lane.

    Args:
        lanes: Size of a full batch.
        full_round_s: Seconds of a round of a full batch.
        small_round_s: Seconds of a round with `MIN_LANES`.
    """
    extra_s = max(full_round_s - small_round_s, 0.02 * full_round_s)  # noise must not make lanes free
    per_lane = extra_s / max(lanes - MIN_LANES, 1)
    per_round = max(full_round_s - per_lane * lanes, 0.0)
    return max(1, min(lanes, math.ceil(per_round / (_OVERHEAD * per_lane))))


def _choose_timing_checkpoints(checkpoints: Iterable[int], rounds: int) -> tuple[int, ...]:
    """Return the checkpoints up to ``rounds``, plus the middle round and the last round."""
    return tuple(sorted({t for t in checkpoints if t <= rounds} | {(rounds + 1) // 2, rounds}))
