"""Logged values as arrays: values of replications, mean curves and bands."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Literal

import numpy as np

from ...errors import BadParameter, NotLogged, RunFolderError
from ...numerics.arrays import FloatArray, IntArray
from ...protocol import Bound
from ...simulation.cells.instances import BOUND_COLUMN
from ...store.outline import Outline, last_decades
from ...store.run_folder import RunFolder, explain_empty_runs
from ..statistics.crossed import Margins, compute_sd
from ..statistics.intervals import (
    Interval,
    check_level,
    half_width,
    linearised_ratio,
    log_slopes,
    quantile_interval,
    quantiles,
)
from ..statistics.significance import find_common_indices
from .cells import CellInfo, expand_instances
from .goals import choose_criterion
from .grouping import group_by
from .reading.derived import DERIVED, find_derivation
from .reading.reader import Reader
from .tables.one_log import pseudo_values

COLUMNS_NEEDING_MEANS = ("regret", "optimal", "simple_regret", "regret_per_learner")  # need the means of the arms
REWARDS = ("reward", "reward_per_round", "average_reward")
SECONDS = "seconds"  # the running time: see `running_time`
ONLY_A_MEAN = (
    "seconds is measured once for all rounds and replications, so it has no curve, spread or test: use the table "
    "'paper', or draw it against a parameter"
)


@dataclass(frozen=True)
class Curve:
    """Mean regret of a cell at its checkpoints, with a pointwise 95 % confidence interval for the mean.

    Attributes:
        t: Rounds, (C,).
        mean, half_width, sd: Mean over replications, half-width of the interval, standard deviation, each (C,).
        replications: Number of replications.
    """

    t: IntArray
    mean: FloatArray
    half_width: FloatArray
    sd: FloatArray
    replications: int


BandKind = Literal["t", "normal", "bootstrap", "sd", "se", "median", "quantiles", "quartiles"]
RANGE_BANDS = ("quantiles", "quartiles")  # the median, and a range of single replications


@dataclass(frozen=True)
class Band:
    """A curve with a pointwise interval.

    Attributes:
        t: Rounds, (C,).
        middle, low, high: The curve and the ends of the interval, each (C,).
        kind: "t", "normal" or "bootstrap" (mean with its confidence interval), "median" (with its confidence
            interval), "quantiles" (median, and the range that contains this share of single replications), "quartiles"
            (median, and the 25 to 75 % range), or "sd" or "se" (mean ± one standard deviation of single replications,
            or one standard error of the mean).
        level: Level of the interval at each round. "quartiles", "sd" and "se" do not use it.
        replications: Number of replications.
    """

    t: IntArray
    middle: FloatArray
    low: FloatArray
    high: FloatArray
    kind: BandKind
    level: float
    replications: int


class Records:
    """Cells and their logged values. In all methods, ``facts`` is the metadata of one cell, an item of ``cells``.

    Attributes:
        cells: Metadata of each cell, in order of declaration.
    """

    def __init__(self, cells: Sequence[CellInfo], reader: Reader, whole: Sequence[CellInfo] = ()) -> None:
        self.cells = list(cells)
        self._reader = reader
        self._whole = list(whole) or self.cells  # all cells of the run, before any selection
        reader.cells = reader.cells or self._whole

    @property
    def agent_labels(self) -> list[str]:
        """Labels of the agents, in order of declaration."""
        return list(dict.fromkeys(cell.agent for cell in self.cells))

    @property
    def colour_order(self) -> list[str]:
        """Labels of all agents of the run, even after `Log.select`. An agent's position determines its colour."""
        return list(dict.fromkeys(cell.agent for cell in self._whole))

    @property
    def folders(self) -> list[RunFolder]:
        """The run folders; empty for a log in memory."""
        return self._reader.folders

    @property
    def folder(self) -> RunFolder | None:
        """The run folder; None for a log in memory or of several runs."""
        return self.folders[0] if len(self.folders) == 1 and not self._reader.memory_runs else None

    @property
    def damaged(self) -> list[str]:
        """Damaged files that were skipped so far, as ``load(..., skip_damaged=True)`` allows."""
        return list(self._reader.damaged)

    @property
    def failures(self) -> dict[str, tuple[str, str]]:
        """Label and cause of each cell that failed in the last call of its run, by key."""
        keys = {source.cell: cell.key for cell in self.cells for source in cell.sources}
        failures = [failure for folder in self.folders for failure in folder.read_record().failures]
        return {
            keys[failure["cell"]]: (failure["label"], failure["cause"])
            for failure in failures
            if failure["cell"] in keys
        }

    def column(self, asked: str | None = None) -> str:
        """Return the requested column, else the metric that all environments declare, else `total`."""
        return choose_criterion(self.cells, asked).metric

    @property
    def total(self) -> str:
        """The cumulative column that all cells have: regret, or reward where some regret is unknown."""
        if any(cell.regret_unknown for cell in self.cells):
            return "reward"
        return "regret"

    def by_metric(self) -> list[Records]:
        """Split the log into parts whose environments declare the same metric."""
        groups = group_by(self.cells, lambda cell: cell.metric).values()
        return [Records(cells, self._reader) for cells in groups] or [self]

    def logs(self, facts: CellInfo, column: str) -> bool:
        """Return whether the log of a cell has a column; always true for a cell without replications."""
        return self._reader.has(facts, column)

    def has_answers(self, facts: CellInfo) -> bool:
        """Return whether the agent of a cell recommends an arm, as in best-arm identification."""
        return self._reader.has_answers(facts)

    def quantities(self, facts: CellInfo) -> dict[str, int | None]:
        """Map each column that a cell's agent logs to its number of arms, or to None for a scalar column."""
        return self._reader.quantities(facts)

    def logged_by_agent(self, column: str) -> bool:
        """Return whether an agent logged the column. An arm's index, as in ``width[2]``, is ignored."""
        name = column.partition("[")[0]
        if name in (*COLUMNS_NEEDING_MEANS, *REWARDS):
            return False
        return any(name in self.quantities(cell) for cell in self.cells)

    def values(self, facts: CellInfo, column: str = "regret", at: int | None = None) -> tuple[IntArray, FloatArray]:
        """Return the numbers of the finished replications, (R,), and the values of a column.

        Values have shape (R, C) for C checkpoints, or (R,) at one round. The arrays are empty if only other cells log
        the column. A summarised log gives one quantile of each block. The quantiles are distributed like single
        replications, but give an imprecise mean and are not paired across agents. Use `evidence` for means and
        paired tests.

        Raises:
            NotLogged: No cell has such a column, or the column does not have one value per round.
        """
        if facts.block > 1 and column != SECONDS:
            column = f"{column}_quantile"
        return self._read(facts, column, at)

    def singles(self, facts: CellInfo, column: str, at: int | None = None) -> tuple[IntArray, FloatArray]:
        """Return `values` of single replications; refuse a metric of which a summarised log has only the mean."""
        check_quantity(column)
        numbers, values = self.values(facts, column, at)
        if facts.block > 1 and values.size and np.isnan(values).all():
            raise NotLogged(f"a summarised log has only the mean of {column}: run with --log full for its spread")
        return numbers, values

    def _is_running_time(self, cell: CellInfo, column: str) -> bool:
        """Return whether a column is the running time, whose mean stands in for each replication."""
        return column == SECONDS

    def _read(self, cell: CellInfo, column: str, at: int | None) -> tuple[IntArray, FloatArray]:
        """Read a column as logged, without substituting quantiles or pseudo-values."""
        if column == SECONDS and at == cell.horizon:
            numbers = self._reader.values(cell, "reward", at)[0]
            return numbers, np.full(len(numbers), cell.seconds)
        check_quantity(column)
        if (
            cell.regret_unknown
            and column in COLUMNS_NEEDING_MEANS
            and (column == "regret" or not self.logs(cell, column))
        ):
            raise NotLogged(
                f"{column} is unknown on {cell.environment}: the log does not have the rewards of the other arms. "
                "Look at the reward (--column reward)"
            )
        try:
            return self._reader.values(cell, column, at)
        except NotLogged as error:
            self._refuse_unless_others_log(cell, column, error)
            shape = (0, cell.checkpoints.size) if at is None else (0,)
            return np.zeros(0, dtype=np.int64), np.zeros(shape)

    def evidence(self, facts: CellInfo, column: str, at: int | None = None) -> tuple[IntArray, FloatArray]:
        """Return the values on which means, intervals and tests rest; usually these are `values`.

        A summarised log gives the means of its blocks. If all replications replay one click log, the result is
        pseudo-values: see `bandits.analysis.results.tables.one_log`.
        """
        if facts.block > 1:
            return self._read(facts, column, at)
        numbers, values = self.values(facts, column, at)
        if not (len(values) and self.replays_log(facts, column)):
            return numbers, values

        if derived := find_derivation(facts, column, lambda name: False):  # derived metrics are linear in the reward
            numbers, values = self.evidence(facts, derived.source)
            values = derived.compute(values)
            if at is not None:
                values = values[:, facts.position(at)]
            return numbers, values

        j = slice(None) if at is None else [facts.position(at)]
        halves = np.concatenate([block[:, j] for _, block in self._reader.arrays(facts, "halves")]).astype(np.float64)
        share = self._reader.values(facts, "log_share")[1][:, j].mean(axis=0)
        pseudo = pseudo_values(values.reshape(len(values), -1), np.moveaxis(halves, 1, 2), share)
        if at is not None:
            pseudo = pseudo[:, 0]
        return np.arange(len(pseudo)), pseudo

    def margins(
        self, facts: CellInfo, column: str, at: int | None = None, units: Sequence[int] | IntArray | None = None
    ) -> Margins:
        """Return the `evidence`, optionally for some units only, with the noise that instances share."""
        numbers, values = self.evidence(facts, column, at)
        if units is not None:
            indices = find_common_indices(numbers, np.asarray(units))[0]
            numbers, values = numbers[indices], values[indices]

        if not facts.shares_noise:
            return Margins(values)

        total = Margins(values[:0])
        # Read one instance at a time, since all instances together may not fit into memory.
        for number in numbers.tolist():
            settings = [self.evidence(instance, column, at) for instance in expand_instances([facts.instances[number]])]
            settings = [(replications, sample) for replications, sample in settings if len(sample)]
            for replications, sample in settings:
                with np.errstate(invalid="ignore"):  # an agent's quantity may be infinite
                    noise = (sample - sample.mean(axis=0)) / (len(sample) * len(settings) * len(numbers))
                    pair = Margins.stack([total, Margins(values[:0], noise, replications, len(sample))])
                    total = pair.apply(lambda terms: terms.sum(axis=-1))
        return replace(total, values=values)

    def replays_log(self, facts: CellInfo, column: str = "reward") -> bool:
        """Return whether all replications of a cell replay one click log, so that more replications add no data."""
        return column in REWARDS and facts.regret_unknown and not facts.instances and self.logs(facts, "halves")

    def curve(self, facts: CellInfo, column: str | None = None) -> Curve:
        """Return the mean of a cumulative column at every checkpoint."""
        column = self.column(column)
        check_quantity(column)
        if facts.shares_noise or self.replays_log(facts, column):
            _, values = self.values(facts, column)
            interval = self.margins(facts, column).estimate_mean()
            sd = compute_sd(values)
            return Curve(facts.checkpoints, interval.mean, interval.high - interval.mean, sd, len(values))

        outline = self._read_outline(facts, column)
        n = len(outline.last)
        sd = outline.sd[:-1]
        half = half_width(sd, n)
        if facts.block > 1 and n:
            within_blocks = self._read_outline(facts, f"{column}_sd")
            squares = facts.block * (outline.squares + n * within_blocks.mean**2 + within_blocks.squares)
            sd = np.sqrt(squares[:-1] / (n * facts.block - 1))
        return Curve(facts.checkpoints, outline.mean[:-1].copy(), half, sd, n * facts.block)

    def growth(self, facts: CellInfo, decades: float = 1.0, level: float = 0.95) -> Interval:
        """Estimate the mean slope of regret against ln t in the last decades of rounds, over replications or blocks."""
        if decades != 1.0 or facts.regret_unknown or facts.shares_noise:
            return self.margins(facts, "regret").apply(partial(fit_slopes, facts, decades)).estimate_mean(level)
        outline = self._read_outline(facts, "regret")
        n = len(outline.last)
        mean = outline.mean[-1]
        half = half_width(outline.sd[-1], n, level)
        return Interval(mean, mean - half, mean + half, level, "t", n)

    def band(self, facts: CellInfo, kind: BandKind = "t", column: str | None = None, level: float = 0.95) -> Band:
        """Return the mean or median of a column over time, with an interval; see `Band` for the kinds."""
        column = self.column(column)
        if kind == "median" and facts.block > 1:
            raise BadParameter("a summarised log has no interval for the median: choose band t or quantiles")
        if kind == "median" and self.replays_log(facts, column):
            raise BadParameter(
                f"the median has no interval on {facts.environment}, where all replications replay one log: choose "
                "band t or quantiles"
            )

        if kind == "sd":  # exact also for a summarised log
            curve = self.curve(facts, column)
            low, high = curve.mean - curve.sd, curve.mean + curve.sd
            return Band(curve.t, curve.mean, low, high, kind, level, curve.replications)
        if kind in RANGE_BANDS:
            values = Margins(self.singles(facts, column)[1])
        else:
            values = self.margins(facts, column)
        n_replications = len(values)
        if self.replays_log(facts, column):  # the rows of `values` are pseudo-values, not replications
            n_replications = len(self.values(facts, column)[0])
        return replace(band_of(facts.checkpoints, values, kind, level), replications=facts.block * n_replications)

    def ratio(self, facts: CellInfo) -> Curve | None:
        """Return mean regret over the lower bound, from round 10 on; None where the bound is unknown or 0.

        Before round 10, ln t is too small for a meaningful ratio. The interval is the regret's interval divided by the
        bound. For several instances, the interval comes from `ratios`.
        """
        curve = self.curve(facts, "regret")
        is_late = curve.t >= min(10, facts.horizon)
        t = curve.t[is_late]
        bound = np.zeros(1) if facts.bound is None else facts.bound.at(t)
        if not (bound > 0).all():
            return None

        if facts.bound_varies and curve.replications:
            ratios = self.ratio_margins(facts, lambda values: values[:, is_late])
            interval = ratios.estimate_mean()
            sd = Outline.of(t, ratios.values).sd[:-1]
            return Curve(t, interval.mean, interval.high - interval.mean, sd, curve.replications)
        scaled = (curve.mean[is_late] / bound, curve.half_width[is_late] / bound, curve.sd[is_late] / bound)
        return Curve(t, *scaled, curve.replications)

    def bounds(self, facts: CellInfo, numbers: IntArray) -> FloatArray:
        """Return the lower bound of the units of `evidence` with these numbers, (R, C); NaN where unknown."""
        t = facts.checkpoints
        if facts.bound is None:
            return np.full((numbers.size, t.size), np.nan)
        if facts.instances:
            instance_bounds = [facts.instances[number].bound for number in numbers.tolist()]
            curves = [bound.at(t) for bound in instance_bounds if bound is not None]
            return np.array(curves).reshape(numbers.size, t.size)
        if facts.own_bounds:
            return np.outer(self.own_constants(facts, numbers), np.log(t))
        return np.tile(facts.bound.at(t), (numbers.size, 1))

    def own_constants(self, facts: CellInfo, numbers: IntArray) -> FloatArray:
        """Return the bound's constant for replications that drew their own instance, (R,); NaN if not logged."""
        # In a run in progress, more replications may have finished since `numbers` was read.
        logged_numbers, values = self.evidence(facts, BOUND_COLUMN, facts.horizon)
        in_numbers, in_logged = find_common_indices(numbers, logged_numbers)
        constants = np.full(numbers.size, np.nan)
        constants[in_numbers] = values[in_logged]
        return constants

    def ratios(self, facts: CellInfo, at: int | None = None) -> FloatArray:
        """Return per-unit values that average to mean regret / mean bound: (R, C), or (R,) at one round.

        If instances differ, the mean bound is also an estimate, and is correlated with the regret. The spread of the
        returned values accounts for both effects.
        """
        return self.ratio_margins(facts, at=at).values

    def ratio_margins(
        self, facts: CellInfo, linear: Callable[[FloatArray], FloatArray] = np.asarray, at: int | None = None
    ) -> Margins:
        """Return the `margins` of `ratios`, after applying a linear function, such as a slope, to regret and bound."""
        numbers, _ = self.evidence(facts, "regret", at)
        regret = self.margins(facts, "regret", at, numbers).apply(linear)
        bounds = self.bounds(facts, numbers)
        if at is not None:
            bounds = bounds[:, facts.position(at)]
        bounds = linear(bounds)
        if not len(regret):
            return regret

        mean_bound = np.where(bounds.mean(axis=0) > 0, bounds.mean(axis=0), np.nan)
        return replace(regret.apply(lambda values: values / mean_bound), values=linearised_ratio(regret.values, bounds))

    def pulls(self, facts: CellInfo, at: int | None = None) -> IntArray:
        """Return the pulls of each arm in each replication, (R, K), by default up to the horizon.

        Raises:
            NotLogged: The run did not record pulls, or the cell is a mean over instances.
        """
        if facts.instances:
            raise NotLogged("the arms of different instances have no common mean: choose one with --environment")

        j = facts.position(at)
        try:
            plays = [values[:, j] for _, values in self._reader.arrays(facts, "pulls")]
        except NotLogged:
            raise NotLogged(
                "the run did not record how often each arm was played: run it again with --pulls "
                "(in Python: extras=('pulls',))"
            ) from None
        if not plays:
            return np.empty((0, 0), dtype=np.int64)
        return np.concatenate(plays)

    def _read_outline(self, cell: CellInfo, column: str) -> Outline:
        """Return a column's summary statistics, which are empty if only other cells have the column."""
        try:
            return self._reader.outline(cell, column)[1]
        except NotLogged as error:
            self._refuse_unless_others_log(cell, column, error)
            return Outline.joined((), cell.checkpoints.size)

    def _refuse_unless_others_log(self, cell: CellInfo, column: str, error: NotLogged) -> None:
        """Raise the error for a missing column, listing the derived metrics, unless only other cells log the column."""
        if not self._only_others_log(cell, column):
            derived = ", ".join(name for name in DERIVED if self.logs(cell, name))
            raise NotLogged(f"{error}; derived metrics: {derived}") from None

    def _only_others_log(self, cell: CellInfo, column: str) -> bool:
        """Return whether a cell lacks an agent-specific column that another cell has."""
        if column in ("regret", "reward") or self.logs(cell, column):
            return False
        for other in expand_instances(self.cells):
            with suppress(NotLogged):
                if next(self._reader.tables(other, [column.partition("[")[0]]), None) is not None:
                    return True
        return False

    def why_empty(self) -> str:
        """Return the reason why the log has no rows, in one line."""
        return explain_empty_runs(self.folders)


def with_mean_bounds(cells: Sequence[CellInfo], reader: Reader) -> list[CellInfo]:
    """Set a cell's bound to the mean of its per-replication bounds, if such bounds are logged and finite."""
    log = Records(cells, reader)
    bounded = []
    for cell in cells:
        constants = np.zeros(0)
        with suppress(RunFolderError):  # damage is reported when results are read
            if cell.bound is None and log.logs(cell, BOUND_COLUMN):
                constants = log.evidence(cell, BOUND_COLUMN, cell.horizon)[1]
        bound = cell.bound
        if constants.size and np.isfinite(constants).all():
            bound = Bound("mean lower bound", constants.mean(keepdims=True), status=cell.bound_status)
        bounded.append(replace(cell, bound=bound, own_bounds=bool(constants.size)))
    return bounded


def fit_slopes(cell: CellInfo, decades: float, values: FloatArray) -> FloatArray:
    """Return the growth of a cell's values, (R, C), per unit of ln t in the last decades of rounds: (R,)."""
    is_late = last_decades(cell.checkpoints, decades)
    return log_slopes(cell.checkpoints[is_late], values[:, is_late])


def check_quantity(column: str) -> None:
    """Refuse columns of the log that have no mean over replications."""
    if column == SECONDS:
        raise NotLogged(ONLY_A_MEAN)
    if column == "pulls":
        raise NotLogged("pulls has one value for each arm: use Log.allocation or 'bandits plot --kind allocation'")
    if column in ("replication", "t", "learner"):
        raise NotLogged(f"{column} is an index column of the log: choose a quantity, such as regret or reward")


def band_of(t: IntArray, values: FloatArray | Margins, kind: BandKind = "t", level: float = 0.95) -> Band:
    """Return the mean or median of values (R, C) at rounds t, with an interval; see `Band` for the kinds."""
    check_level(level)
    margins = values if isinstance(values, Margins) else Margins(values)
    values = margins.values

    if kind == "quantiles" or kind == "quartiles":
        share = 0.5 if kind == "quartiles" else level
        low, middle, high = quantiles(values, ((1 - share) / 2, 0.5, (1 + share) / 2))
    elif kind == "median":
        (middle,) = quantiles(values, (0.5,))
        low, high = quantile_interval(values, 0.5, level)
        if margins.noise is not None:  # ranks need independent values
            low = high = np.full_like(middle, np.nan)
    elif kind == "sd" or kind == "se":
        middle = margins.estimate_mean().mean
        spread = compute_sd(values) if kind == "sd" else margins.estimate_standard_error()
        low, high = middle - spread, middle + spread
    else:
        interval = margins.estimate_mean(level, kind)
        middle = interval.mean
        low = interval.low
        high = interval.high
    return Band(t, middle, low, high, kind, level, len(values))
