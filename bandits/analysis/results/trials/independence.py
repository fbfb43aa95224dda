"""Evidence in a log that the replications of a user's trial are not independent: shared seeds, weights or values."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any, NamedTuple, Protocol

import numpy as np

from ....registry import find
from ....store.run_folder import RunFolder
from ....text.wording import join_first_names
from ...statistics.direction import metric_goal
from .shared_seeds import find_shared_seed
from .variants import TrialFacts, Variant, group_variants

_AS_ONE = "so they count as one, without an interval or a test."


class Records(Protocol):
    """The part of `TrialRecords` that shows the evidence. That class asks this module which values count as one."""

    @property
    def folders(self) -> Sequence[RunFolder]:
        """The run folders."""

    @property
    def trials(self) -> Sequence[TrialFacts]:
        """The trials of all folders."""

    def metrics(self, trial: TrialFacts, /) -> list[str]:
        """Return the metrics that a trial has logged."""

    def _filter_rows(self, trial: TrialFacts, metric: str, /) -> Any: ...


class _Finding(NamedTuple):
    """The end of a warning about a variant, and the metrics in which its replications count as one."""

    text: str
    metrics: Sequence[str]


def list_dependence_notes(log: Records) -> list[str]:
    """Return a warning for each way in which the replications of the user's trials depend on each other."""
    labels: dict[str, list[str]] = defaultdict(list)
    for variant in group_variants(log.trials):
        for finding in _diagnose(log, variant):
            labels[finding.text] += [trial.trial for trial in variant.trials]
    return [f"warning: replications of {join_first_names(names, 'and')} {text}" for text, names in labels.items()]


def list_dependent_metrics(log: Records, variant: Variant) -> list[str]:
    """Return the metrics in which a variant's replications count as one, because they share a seed, weights or values.

    A seed of one declared item or network does not count, because the intervals allow for that.
    """
    return [metric for finding in _diagnose(log, variant) for metric in finding.metrics]


def find_copied_metrics(log: Records, folder: RunFolder, trial: TrialFacts) -> list[str]:
    """Return the results of which each batch of several replications has only one value.

    A constant without a direction, such as a learning rate, is no result, unless the trial logs only constants.
    """
    batches = [batch for part in _read_metadata(folder, trial) for batch in part.get("batches", ())]
    if all(size == 1 for _, size in batches):
        return []

    curves = _read_curves(log, trial)
    copied = []
    for metric, by_replication in curves.items():
        groups = [[by_replication[r] for r in range(first, first + n) if r in by_replication] for first, n in batches]
        if {len(set(group)) for group in groups if len(group) > 1} == {1}:
            copied.append(metric)
    if len(copied) == len(curves):
        return copied

    directions = trial.larger_is_better, trial.smaller_is_better
    return [metric for metric in copied if metric_goal(metric, *directions) or len(set(curves[metric].values())) > 1]


def _diagnose(log: Records, variant: Variant) -> list[_Finding]:
    """Return the ways in which the replications of a variant depend on each other."""
    folders = {folder.place: folder for folder in log.folders}
    stored = [(folders[trial.run], trial) for trial in variant.trials if trial.run in folders]
    if _is_built_in(variant.first):
        return []
    parts = [(trial, part) for folder, trial in stored for part in _read_metadata(folder, trial)]
    if not any("batches" in part for _, part in parts):  # a search over a function or a command
        return []

    findings = []
    metrics = [metric for trial in variant.trials for metric in log.metrics(trial)]
    if seed := find_shared_seed(parts):
        remedy = (
            "Remove the fixed seed, or use batch.seed32, as in TrainingArguments(seed=batch.seed32). "
            "Draw fixed data from a generator of its own, such as np.random.RandomState(0)."
        )
        findings.append(_Finding(f"share {seed}, {_AS_ONE} {remedy}", metrics))
    elif not variant.first.control:  # a control is often a constant
        findings += _diagnose_values(log, stored)

    keys = {key for _, part in parts for key in part.get("shared_weights", ())}  # all loaders have one seed
    if keys and sum(size for _, part in parts for _, size in part.get("batches", ())) > 1:
        cause = f"train the same initial weights, which the loader of batch.model({min(keys)}) has drawn once"
        remedy = "Create the new layers in run, or call their reset_parameters() there."
        findings.append(_Finding(f"{cause}, {_AS_ONE} {remedy}", metrics))
    return findings


def _diagnose_values(log: Records, stored: Sequence[tuple[RunFolder, TrialFacts]]) -> list[_Finding]:
    """Return a finding if the trials of a variant have one result in each batch, or in all replications."""
    first = stored[0][1]
    by_trial = [_read_curves(log, trial) for _, trial in stored]
    results: dict[str, list[bytes]] = defaultdict(list)
    for curves in by_trial:
        for metric, by_replication in curves.items():
            results[metric] += by_replication.values()

    is_fixed = all(len(set(of_metric.values())) == 1 for curves in by_trial for of_metric in curves.values())
    is_by_network = is_fixed and len(stored) > 1 and not first.items  # then the interval is over the networks
    copied = dict.fromkeys(metric for folder, trial in stored for metric in find_copied_metrics(log, folder, trial))
    if copied and not is_by_network:
        cause = f"have the same {join_first_names(list(copied), 'and')} within each batch"
        remedy = "If a batch computes only one value, run the trial again with at_once = 1."
        return [_Finding(f"{cause}, {_AS_ONE} {remedy}", list(copied))]

    if first.items:  # items are a sample even if their results are equal, as when all answers are right
        return []
    identical = [metric for metric, curves in results.items() if len(set(curves)) == 1]
    ranked = [metric for metric in results if metric_goal(metric, first.larger_is_better, first.smaller_is_better)]
    is_replicated = any(len(of_metric) > 1 for curves in by_trial for of_metric in curves.values())
    if is_replicated and set(ranked or results) <= set(identical):
        remedy = "If the trial is random, seed its generators with batch.seed32. Declare a constant by control = True."
        return [_Finding(f"have identical results, {_AS_ONE} {remedy}", identical)]
    return []


def _is_built_in(trial: TrialFacts) -> bool:
    entry = find("trial", trial.trial_name)
    return entry is not None and entry.built_in


def _read_metadata(folder: RunFolder, trial: TrialFacts) -> list[dict[str, Any]]:
    return [folder.read_part_metadata(part) for part in folder.unopened_parts(trial.key)]


def _read_curves(log: Records, trial: TrialFacts) -> dict[str, dict[int, bytes]]:
    """Return the values of all steps, by metric and replication. Counts, and metrics that are never finite, are out."""
    curves = {}
    for metric in log.metrics(trial):
        selected = log._filter_rows(trial, metric)  # sorted by replication and step
        values = selected["value"].to_numpy()
        if metric not in trial.counts and np.isfinite(values).any():
            replications, starts = np.unique(selected["replication"].to_numpy(), return_index=True)
            pieces = (piece.tobytes() for piece in np.split(values, starts[1:]))
            curves[metric] = dict(zip(replications.tolist(), pieces, strict=True))
    return curves
