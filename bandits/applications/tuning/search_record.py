"""The run folder of a search over neural trials: the growing list of trials, their values, and the winners."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

import pyarrow as pa
import pyarrow.compute as pc

from ...errors import NotLogged, RunFolderError, did_you_mean
from ...io.store.parts import read_table_metadata
from ...io.store.run_folder import RunFolder
from ...neural.experiment import NeuralExperiment
from ...neural.trials.cell_table import describe
from ...neural.trials.cells import TrainingCell, TrialCell
from ...runs.code_record import PresentCode
from ...runs.continuity import check_search_resumable
from ...runs.declarations import reopen
from ...runs.run import create, note_resumed
from ...scheduler.progress import Progress
from ...scheduler.settings import Settings
from ...simulation.specs import are_equal_declarations
from .objectives import Goals, convert_to_costs, find_front_indices
from .pins import drop_implied_pin

# The command-line option that sets each entry of a search's definition.
_OPTIONS = {
    "metric": "--metric",
    "objectives": "--goal",
    "player": "--by",
    "space": "--sweep",
    "declared": "experiment, --set, --release or --seed",
}
_END = "end"


@dataclass(frozen=True)
class _Curve:
    """A metric of a trial.

    Attributes:
        replications: Each replication's values by step. Replications may log and end at different steps.
        stopped, rung: Whether the trial was stopped, and the step that it was to reach.
    """

    replications: list[dict[int, float]]
    stopped: bool
    rung: int | None

    @property
    def steps(self) -> list[int]:
        """The steps at which any replication has a value."""
        return sorted(set[int]().union(*self.replications))

    def mean(self, step: float = math.inf) -> float:
        """Average each replication's first value at or after a step, using the last value if there is none so late."""
        values = [curve[min((at for at in curve if at >= step), default=max(curve))] for curve in self.replications]
        return sum(values) / len(values)

    def mean_at_rung(self, step: int | None) -> float | None:
        """Return the mean at a rung (None: at the end), or None if the trial was stopped earlier without diverging."""
        target_step = math.inf if step is None else step
        reached = max(self.rung or 0, min(map(max, self.replications)))
        if self.stopped and reached < target_step and math.isfinite(self.mean()):
            return None
        return self.mean(target_step)


def cover_categories(trials: Iterable[TrialCell]) -> list[TrialCell]:
    """Return the first trial of each class and of each non-numeric value, since these may use other code or data."""
    first: dict[tuple[str, ...], TrialCell] = {}
    for cell in trials:
        first.setdefault((cell.trial.name,), cell)
        for name, value in cell.trial.declared.items():
            if type(value) not in (int, float):
                first.setdefault((cell.trial.name, name, repr(value)), cell)
    return list({cell.key: cell for cell in first.values()}.values())


class SearchRecord:
    """The state of a search in its run folder.

    Args:
        definition: The arguments that define the search, apart from its budget.
        goals: The metrics and their directions.
        budget: Replications in all.
        out: A new folder, or a folder with the same search.
        progress: Gets remarks.

    Attributes:
        tuned: The entry "tuned" of run.json: the search's definition, budget and results.
        values: The metric's values by cell and rung; lists if there are several metrics. The values are stored beside
            the log, because a trial that runs again may not give the same bits.
        cells: Trials and trainings, by key.
        folder, metadata, experiment, code: The run's folder, run.json, experiment and code, available inside `open`.

    Raises:
        RunFolderError: The folder holds another search.
    """

    folder: RunFolder
    experiment: NeuralExperiment
    code: PresentCode

    def __init__(
        self, definition: Mapping[str, Any], goals: Goals, budget: int, out: str | Path | None, progress: Progress
    ) -> None:
        self._goals = goals
        self._out = out
        self._progress = progress
        self.metadata: dict[str, Any] = {}
        if out is not None:
            with suppress(RunFolderError):
                self.metadata = RunFolder.open(out).facts()

        definition = {**definition, "declared": drop_implied_pin(definition["declared"], self.metadata)}
        self.tuned: dict[str, Any] = self.metadata.get("tuned", {}) if self.metadata else dict(definition)
        for name, option in _OPTIONS.items():
            if not are_equal_declarations(self.tuned.get(name), definition.get(name)):
                content = "another run"
                if "space" in self.tuned:
                    content = f"a search with another {option}"
                raise RunFolderError(f"{out} holds {content}: choose another --out")
        self._is_over = self.metadata.get("status") == "complete" and budget == self.tuned["budget"]
        if budget < self.tuned.get("budget", 0):
            raise RunFolderError(f"{out} has a budget of {self.tuned['budget']}, got {budget}: it can only be raised")

        self.tuned["budget"] = budget
        self.values: dict[str, dict[str, Any]] = self.tuned.setdefault("values", {})
        self.cells: dict[str, TrialCell | TrainingCell] = {}
        self._cell_rows: list[dict[str, Any]] = []
        self._curves: dict[str, list[_Curve]] = {}

    @contextmanager
    def open(self, first: NeuralExperiment, settings: Settings) -> Iterator[None]:
        """Open and lock the folder, creating it from the one-trial experiment if needed. Set damaged parts aside.

        Raises:
            RunFolderError: The data have changed, or edited code does not reproduce the stored values.
        """
        is_resuming = bool(self.metadata)
        if self._out is not None and is_resuming:
            self.folder, self.metadata, stored = reopen(self._out, self._progress)
            self.experiment = cast(NeuralExperiment, stored)
            self.metadata["tuned"] = self.tuned
        else:
            self.folder, self.metadata, _, self.code = create(
                first, self._out, settings, self._progress, tuned=self.tuned
            )
            self.experiment = first
        self.cells = {cell.key: cell for cell in self.experiment.plan()[0]}
        self.tuned.pop("best", None)
        self.tuned.pop("front", None)

        with self.folder.locked() as is_exclusive:
            if is_exclusive:
                self.folder.remove_unfinished()
            for key in self.cells:
                for part, reason in self.folder.unfit(key):
                    self._progress.say(
                        f"{part.path} {reason}: set aside as {self.folder.set_aside(part)}, and run again"
                    )
                    self.values.pop(key, None)
                    self._is_over = False

            if is_resuming:
                jobs = []
                if not self._is_over:
                    jobs = self.experiment.jobs(self._choose_sample(), settings, None)
                self.code = check_search_resumable(self.folder, self.metadata, jobs, settings, self._progress)
            if is_resuming and not self._is_over:
                note_resumed(self.metadata)
            yield

    def _choose_sample(self) -> list[TrialCell]:
        """Return the trials to replay after an edit, the furthest first."""
        keys = sorted(filter(self.steps, self.values), key=lambda key: self.steps(key)[-1])
        return cover_categories([cast(TrialCell, self.cells[key]) for key in reversed(keys)])

    def declare(self, cell: TrialCell) -> None:
        """Add a trial and its trainings to the run, unless the trial is already declared."""
        if cell.key not in self.cells:
            self.cells |= {training.key: training for training in cell.trainings}
            self.cells[cell.key] = cell
            self.metadata["experiment"]["trials"].append(cell.trial.as_json())

    def values_at(self, key: str, step: int | None) -> list[float] | None:
        """Return a trial's metrics at a rung (None: at the end), or None if the trial has not come so far."""
        rung = _END if step is None else str(step)
        if rung not in self.values.get(key, {}):
            means = [curve.mean_at_rung(step) for curve in self._load_curves(key)]
            reached = [mean for mean in means if mean is not None]
            if len(reached) < len(self._goals):
                return None
            plain = [value if math.isfinite(value) else None for value in reached]
            self.values.setdefault(key, {})[rung] = plain if len(plain) > 1 else plain[0]

        stored = self.values[key][rung]
        if not isinstance(stored, list):
            stored = [stored]
        return [math.nan if value is None else value for value in stored]

    def steps(self, key: str) -> list[int]:
        """Return the steps at which a trial has logged a metric of the search."""
        return sorted({step for curve in self._load_curves(key) for step in curve.steps})

    def count_steps(self, key: str, resumed: int = 0) -> tuple[int, list[float], bool]:
        """Count the steps of a trial that has just run. Return (last step, last values, whether stopped early).

        Args:
            key: Key of the trial's cell.
            resumed: The step of the checkpoint from which the trial resumed.
        """
        previous_step = max((curve.steps[-1] for curve in self._curves.pop(key, [])), default=0)
        counted = min(resumed, previous_step)  # steps before a kill were not counted yet
        curves = self._load_curves(key)
        last = self.steps(key)[-1]
        self.values.setdefault(key, {})
        self.tuned["steps"] = self.tuned.get("steps", 0) + last - counted
        return last, [curve.mean() for curve in curves], curves[0].stopped

    def finish(self, failed: Collection[str]) -> None:
        """Record the best of the trials that ran to the end, or the Pareto front if there are several metrics."""
        trials = [key for key, cell in self.cells.items() if isinstance(cell, TrialCell) and key not in failed]
        ended = [key for key in trials if (curves := self._load_curves(key)) and not curves[0].stopped]
        costs = [convert_to_costs((curve.mean() for curve in self._load_curves(key)), self._goals) for key in ended]
        front = [ended[i] for i in find_front_indices(costs)]
        if front and len(self._goals) > 1:
            self.tuned["front"] = front
        elif front:
            self.tuned["best"] = front[0]

    def write(self) -> None:
        """Bring cells.parquet and run.json up to date."""
        if new := list(self.cells.values())[len(self._cell_rows) :]:
            rows, schema = describe(new)
            self._cell_rows += rows
            self.folder.write_cells(pa.Table.from_pylist(self._cell_rows, schema))
        self.folder.write_facts(self.metadata)

    def _load_curves(self, key: str) -> list[_Curve]:
        """Read a trial's curve of each metric from the log; empty if the trial has not run.

        Raises:
            NotLogged: The trial has ended without logging a metric.
        """
        if key not in self._curves:
            curves = []
            if parts := self.folder.unopened_parts(key):
                table = self.folder.read_part(parts[0])
                curves = [self._read(table, metric, self.cells[key].label) for metric in self._goals]
            self._curves[key] = curves
        return self._curves[key]

    def _read(self, table: pa.Table, metric: str, label: str) -> _Curve:
        rows = table.filter(pc.equal(table["metric"], metric))
        if not rows.num_rows:
            metrics = sorted(set(table["metric"].to_pylist()))
            raise NotLogged(f"{label} has no metric '{metric}'.{did_you_mean(metric, metrics)} It has: {metrics}")

        curves: dict[int, dict[int, float]] = {}
        for row in rows.to_pylist():
            curves.setdefault(row["replication"], {})[row["step"]] = row["value"]
        until = read_table_metadata(table).get("stopped")
        return _Curve(list(curves.values()), until is not None, until and until["step"])
