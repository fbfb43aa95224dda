"""Logs of neural runs: `bandits.load` returns a `NeuralLog`.

    log = bandits.load("results/psld-20260101T000000Z")
    log.summary()                          # mean of each metric at its last step, with its 95 % interval
    log.compare("psnr")                    # compare variants on the same replications, items and networks
    log.best("psnr", by=["method"])        # for each method, the variant with the best mean
    log.table().to_latex()                 # variants by metrics, the best in bold
    log.plot(column="loss")                # learning curves
    log.to_pandas()                        # one row per (trial, replication, step, metric)
    log.tensors("psld", "reconstruction")  # {replication: array} that the run kept

Data is read only on demand.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ...errors import BadParameter, NotLogged, did_you_mean
from ...io.store.run_folder import RunFolder, explain_empty_runs
from ...text.labels import round_labels
from .cells import seconds_each
from .grouping import group_by
from .results_table import ResultsTable, table
from .trials import summaries as trial_summaries
from .trials.metric_log import MetricLog, choose_metrics
from .trials.records import TrialRecords
from .trials.variants import LISTS, TrialFacts, format_parameters, name_variants

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.figure import Figure


__all__ = ["NeuralLog", "TrialFacts", "open_log"]


@dataclass
class NeuralLog(TrialRecords):
    """The log of a neural run, or of several.

    In all methods, ``facts`` is the metadata of one trial, an item of ``cells``.

    Attributes:
        cells: Metadata of each trial and training, in order of declaration.
        folders: The run folders.
        skip_damaged: Whether to skip damaged files.
        damaged: Damaged files skipped so far.
    """

    def short_labels(self) -> tuple[dict[str, str], list[str]]:
        """Return a short label for each cell, and lines with the parameters that all trials of a name share.

        Titles are kept. The full labels are returned if there is only one trial, or if short labels would not be
        unique.
        """
        named = group_by(self.trials, lambda facts: facts.trial_name)
        short = {}
        shared = []
        for name, namesakes in named.items():
            first = namesakes[0].parameters
            constant = {key for key in first if all(facts.parameters.get(key) == first[key] for facts in namesakes)}
            common = format_parameters({key: first[key] for key in first if key in constant})
            if len(namesakes) > 1 and common:
                shared.append(f"{name}: {common}")

            for facts in namesakes:
                varying = {key: value for key, value in facts.parameters.items() if key not in constant}
                differing = format_parameters(varying)
                if not differing:
                    short_label = name
                elif len(named) == 1:
                    short_label = differing
                else:
                    short_label = f"{name}({differing})"
                short[facts.cell] = facts.trial if facts.titled else short_label

        if len(self.trials) < 2 or len(set(short.values())) < len(self.trials):
            return {facts.cell: facts.trial for facts in self.trials}, []
        rounded = round_labels(short.values())
        return {cell: rounded[label] for cell, label in short.items()}, shared

    def to_pandas(self, metric: str | None = None) -> pd.DataFrame:
        """Return the rows of one metric or of all: columns cell, trial, replication, step, metric, value."""
        import pandas as pd

        frames = []
        for facts in self.trials:
            if metric is None:
                rows = self.rows(facts)
            else:
                rows = self._filter_rows(facts, metric)
            frame = rows.to_pandas()
            frame.insert(0, "trial", facts.trial)
            frame.insert(0, "cell", facts.cell)
            frames.append(frame)
        return pd.concat(frames, ignore_index=True)

    def select(self, trials: Sequence[str] | None = None) -> NeuralLog:
        """Return the part of the log for some trials, given by label or name, or by row label in `table`.

        Raises:
            BadParameter: There is no trial with this name.
        """
        if trials is None:
            return self
        names = {facts.cell: {facts.trial, facts.trial_name} for facts in self.trials}
        exact = set[str]().union(*names.values())
        variants = self.variants()
        rows = name_variants(variants)
        short = round_labels(rows.values())
        for variant in variants:
            for facts in variant.trials:
                names[facts.cell] |= {variant.label, short[rows[variant.key]]} - exact

        known = set[str]().union(*names.values())
        for name in trials:
            if name not in known:
                raise BadParameter(f"this run has no trial '{name}'.{did_you_mean(name, known)}")
        chosen = [f for f in self.cells if f.kind != "trial" or names[f.cell] & set(trials)]
        return replace(self, cells=chosen)

    def relabel(self, labels: Mapping[str, str]) -> NeuralLog:
        """Return the log with other labels of trials and metrics in its tables and figures, as `Log.relabel` does."""
        return replace(self, titles=self.titles | self._view_all().find_titles(labels))

    def _view_all(self) -> MetricLog:
        return MetricLog(self, trial_summaries.list_metrics(self, *self.variants()))

    def table(
        self,
        against: str | None = None,
        at: int | None = None,
        *,
        column: str | None = None,
        level: float = 0.95,
        label: str | None = None,
    ) -> ResultsTable:
        """Return the table for a paper, as `Log.table` does: variants by metrics and tasks, or by a swept parameter.

        ``column`` lists metrics with commas; the default is the ``headline``, or else the metrics with a direction.
        ``at`` is a step; by default each replication's last. Controls are never bold.
        """
        results = table(MetricLog(self, choose_metrics(self, column), at), against, at, level=level, label=label)
        if any(facts.control for facts in self.trials):
            return replace(results, caption=f"{results.caption} Controls are not ranked.")
        return results

    def plot(self, **choices: Any) -> Figure:
        """Draw learning curves, or final values ``against`` a parameter. `bandits.draw` describes the options."""
        from bandits import draw  # through the top-level package, since plots are a higher layer

        return draw(self, **choices)

    def tensors(self, trial: str, name: str) -> dict[int, NDArray[np.float64]]:
        """Return a tensor that the run saved, by replication.

        Args:
            trial: The trial's label, name or key.
            name: Name of the tensor.

        Raises:
            BadParameter: There is no such trial, or there are several.
            NotLogged: The trial did not save this tensor.
        """
        facts = self._trial_named(trial)
        saved = self.kept(facts)
        if name not in saved:
            raise NotLogged(f"{facts.trial} has no tensor '{name}'.{did_you_mean(name, saved)} It has: {sorted(saved)}")
        return saved[name]

    def kept(self, facts: TrialFacts) -> dict[str, dict[int, NDArray[np.float64]]]:
        """Return all tensors that a trial saved, except texts: by name, then by replication."""
        tensors: dict[str, dict[int, NDArray[np.float64]]] = {}
        for row in self._saved(facts):
            if row.get("words") is None and row.get("file") is None:
                tensor = np.array(row["values"], dtype=np.float64).reshape(row["shape"])
                tensors.setdefault(row["name"], {})[row["replication"]] = tensor
        return tensors

    def texts(self, facts: TrialFacts) -> dict[str, dict[int, list[tuple[str, float]]]]:
        """Return all texts that a trial saved, as words with a number each: by name, then by replication."""
        texts: dict[str, dict[int, list[tuple[str, float]]]] = {}
        for row in self._saved(facts):
            if row.get("words") is not None:
                text = list(zip(row["words"], row["values"], strict=True))
                texts.setdefault(row["name"], {})[row["replication"]] = text
        return texts

    def files(self, trial: str, replication: int = 0) -> dict[str, bytes]:
        """Return the files that a trial wrote into ``batch.folder()``: their contents by relative path.

        Args:
            trial: The trial's label, name or key.
            replication: Number of the replication.
        """
        saved = self._saved(self._trial_named(trial))
        return {r["name"]: r["file"] for r in saved if r.get("file") is not None and r["replication"] == replication}

    def _saved(self, facts: TrialFacts) -> Iterator[dict[str, Any]]:
        for saved in self._folder_of(facts).tensors(facts.cell):
            yield from saved.to_pylist()

    def _trial_named(self, trial: str) -> TrialFacts:
        named = [facts for facts in self.trials if trial in (facts.trial, facts.cell)]
        named = named or [facts for facts in self.trials if trial == facts.trial_name]
        if len(named) != 1:
            known = [facts.trial for facts in self.trials]
            raise BadParameter(
                f"{len(named)} trials are called '{trial}'.{did_you_mean(trial, known)} There are: {known}"
            )
        return named[0]

    def verdicts(self) -> None:
        """Return None: a neural run has a fixed number of replications."""

    def why_empty(self) -> str:
        """Return one line that says why there are no results."""
        return explain_empty_runs(self.folders)

    summary = trial_summaries.summary
    compare = trial_summaries.compare
    comparisons = trial_summaries.comparisons
    best = trial_summaries.best


def open_log(folders: Sequence[RunFolder], skip_damaged: bool = False) -> NeuralLog:
    """Open neural runs as one log."""
    cells = []
    for folder in folders:
        timing = folder.facts()["timing"]
        for row in folder.cells().to_pylist():
            row["parameters"] = json.loads(row["parameters"])
            row.update({name: tuple(row.get(name) or ()) for name in LISTS})
            row.update({name: bool(row.get(name)) for name in ("control", "reference", "claimed")})
            cells.append(TrialFacts(**row, seconds=seconds_each(timing, row["cell"]), run=folder.place))
    return NeuralLog(cells, list(folders), skip_damaged)
