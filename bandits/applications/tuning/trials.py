"""Hyperparameter tuning as best-arm identification: a bandit allocates a budget of replications to trials.

Its arms are the trials of a neural experiment. To play one is to run its next replication, and the reward is a metric.
The result is an ordinary run folder, in which good trials have more replications than bad ones.
An optimiser or ASHA instead proposes trials from ranges: see `trial_search`.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path, PurePosixPath
from typing import Any

import numpy as np

from ...analysis.results.log import load
from ...analysis.statistics.comparison import LARGER_IS_BETTER
from ...errors import BadParameter, NotLogged, RunFolderError, did_you_mean
from ...io.store.run_folder import RunFolder
from ...neural.experiment import NeuralExperiment
from ...neural.trial_cells import TrialCell, properties_of
from ...numerics.arrays import FloatArray
from ...protocol import Problem
from ...runs.continuity import check_sample
from ...runs.run import Run, extend, resume, start
from ...scheduler.progress import Progress, SilentProgress
from ...scheduler.settings import Settings
from ...scheduler.worker import IdleWorkers
from ...simulation.specs import Spec, agent, alike, written
from ..serving.policy import Policy
from .trial_search import Objective, proposes_trials, search_trials

LOOKS = 10  # how often an agent without phases sees new results


@dataclass(frozen=True)
class Tuned:
    """Result of `tune`.

    Attributes:
        run: The run, with everything that failed in it.
        best: The trial that the agent recommends, or else the one with the best mean; None if the run was interrupted,
            or every trial failed.
        spent: Replications of each trial, in the order of the run.
    """

    run: Run
    best: TrialCell | None
    spent: list[int]


def tune(
    experiment: NeuralExperiment,
    metric: str,
    budget: int,
    player: Spec | None = None,
    out: str | Path | None = None,
    settings: Settings | None = None,
    progress: Callable[[], Progress] = SilentProgress,
    batch: int | None = None,
    *,
    space: Mapping[str, Any] | None = None,
) -> Tuned:
    """Look for the best trial of an experiment with a limited number of replications in all.

    An agent with phases, such as sequential halving, gets its results at their ends. Others run every trial twice, and
    then get results ten times. A trial that fails, or whose metric is NaN or infinite in any replication, is worse than
    all that do not. A trial that has failed does not run again.

    An optimiser, such as ``agent("tpe")``, draws trials from ``space`` and runs one replication of each.
    ``agent("asha")`` also stops them early. What the best trial wrote into ``batch.folder()`` is copied to the folder
    ``best`` of the run.

    Args:
        experiment: Its trials are the arms. Its number of replications is ignored.
        metric: What to look for; the last value of each replication counts. The class of the trials says whether more
            or less of it is better.
        budget: Replications in all.
        player: The agent that spends them; by default sequential halving, or with a space TPE.
        out: As for `start`. A search for the same trials that is there goes on, also with a larger budget.
        settings: As for `start`.
        progress: Returns a new progress display; called for each stretch of replications.
        batch: As for `start`.
        space: Ranges for an optimiser or ASHA, such as ``{"lora.lr": (1e-4, 0.1), "lora.rank": [2, 8]}``.

    Raises:
        UsageError: There is nothing to choose, the budget is too small, or the metric has no direction.
        NotLogged: The trials have no such metric, or it is never finite.
    """
    player = player or agent("tpe" if space else "sequential_halving")
    settings = settings or Settings()
    if proposes_trials(player):
        objective = Objective(metric, -_sign(metric, experiment.trials))
        run = search_trials(experiment, space or {}, objective, budget, player, out, settings, progress(), batch)
        key = RunFolder.open(run.place).facts()["tuned"].get("best")
        best = next((cell for cell in run.cells if isinstance(cell, TrialCell) and cell.key == key), None)
        if best is None and not (run.interrupted or run.failures):
            raise NotLogged(f"{metric} is NaN or infinite in all trials of {run.place}: no trial is the best")
    elif space:
        raise BadParameter(f"{player.label} chooses among given trials, and takes no ranges: use asha or tpe")
    else:
        run, best = _allocate(experiment, metric, budget, player, out, settings, progress, batch)
    if best is not None:
        _copy_files(run.place, best)
    return Tuned(run, best, _spent(run.place))


def _allocate(
    experiment: NeuralExperiment,
    metric: str,
    budget: int,
    player: Spec,
    out: str | Path | None,
    settings: Settings,
    progress: Callable[[], Progress],
    batch: int | None,
) -> tuple[Run, TrialCell | None]:
    """Let a bandit agent spend the replications. Return the run and the best trial."""
    trials = experiment.cells()
    n = len(trials)
    goal = _Goal(metric, trials)
    if n < 2:
        raise BadParameter(
            "there is only one trial to choose from: vary a hyperparameter with --sweep NAME.PARAM=[V,V]"
        )
    policy = Policy(player, Problem(n_arms=n, noise_sd=np.ones(n)), horizon=budget, seed=experiment.seed)
    first, *phases = policy.phases or [2 * n]
    if budget < first:
        raise BadParameter(f"a budget of {budget} replications is too small: {player.label} needs at least {first}")
    choices = [policy.act(arm=i % n) for i in range(first)]
    sizes = iter(phases)
    best = None
    asked, known = [first // n] * n, [0] * n  # replications that the agent wants, and those that it has learnt from
    with IdleWorkers() as workers:
        settings = replace(settings, crew=workers)
        run = _begin(experiment.replace(replications=first // n), out, settings, progress(), batch)
        search = {"metric": metric, "budget": budget, "player": player.as_json()}
        if not run.interrupted:
            _check_code(run.place, experiment, search, settings, progress())
        _record(run.place, search)
        while not run.interrupted and len(failed := _failed(run, trials)) < n:
            scores = goal.scores(run.place, asked)
            new = [iter(score[k:]) for score, k in zip(scores, known, strict=True)]
            for t, arm in choices:
                policy.update(t, next(new[arm]))
            known = list(asked)
            left = budget - sum(asked)
            answer = policy.answer()
            if not left or answer is not None:
                means = np.array([score.mean() for score in scores])
                if answer is None or not goal.finite[answer]:  # it may have diverged after the agent learnt from it
                    answer = int(means.argmax())
                best = trials[answer]
                _record(run.place, search | {"best": best.key})
                break
            choices = [policy.act() for _ in range(min(left, next(sizes, -(-budget // LOOKS))))]
            for _, arm in choices:
                asked[arm] += 1
            more = {trial.key: asked[i] for i, trial in enumerate(trials) if asked[i] > known[i]}
            longer = {key: total for key, total in more.items() if key not in failed}
            run = extend(run, longer, settings, progress(), batch)
    return run, best


def _copy_files(path: str, best: TrialCell) -> None:
    """Write the files of a trial's first replication to the folder ``best``, in place of an earlier winner's."""
    folder = RunFolder.open(path)
    files = load(path).files(best.key)
    facts = folder.facts()
    earlier = facts.get("best_files", [])
    for name in (*earlier, *files):
        if ".." in PurePosixPath(name).parts or "\\" in name:  # a run may come from anybody
            raise RunFolderError(f"{path} has a file that lies outside its folder, {name}: start a new search")
    for name in set(earlier) - files.keys():
        folder.remove(f"best/{name}")
    if earlier != list(files):
        folder.write_facts(facts | {"best_files": list(files)})
    for name, content in files.items():
        folder.write(f"best/{name}", content)


def _begin(experiment: NeuralExperiment, out: str | Path | None, *how: Any) -> Run:
    """Start a run, or go on with one of the same trials."""
    try:
        return start(experiment, out, *how)
    except RunFolderError:
        known: Any = None
        with suppress(RunFolderError):
            known = None if out is None else RunFolder.open(out).facts()["experiment"]
        if out is None or known is None:
            raise
        first = {"replications": max(experiment.replications, known["replications"])}  # they differ with the budget
        if not alike(written(experiment.as_json()) | first, known | first):
            raise
    return resume(out, *how, **first)


def _check_code(
    path: str, experiment: NeuralExperiment, search: Mapping[str, Any], settings: Settings, progress: Progress
) -> None:
    """If a stored search has more to do, see that the code still gives the values of its first trial."""
    folder = RunFolder.open(path)
    facts = folder.facts()
    stored = facts.get("tuned", {})
    if stored and not alike(stored, {**search, "best": stored.get("best")}):
        logged = [cell for cell in experiment.cells() if folder.parts(cell.key)]
        check_sample(folder, facts, experiment.jobs(logged[:1], settings, None), settings, progress)


def _record(path: str, search: Mapping[str, Any]) -> None:
    """Write into run.json what the search is for: trials have more replications than the experiment declares."""
    folder = RunFolder.open(path)
    folder.write_facts(folder.facts() | {"tuned": dict(search)})


def _failed(run: Run, trials: Sequence[TrialCell]) -> set[str]:
    """Keys of trials that failed, or wait for a model that could not be trained."""
    return {trial.key for trial in trials} & {*run.waiting, *(failure.cell for failure in run.failures)}


def _spent(path: str) -> list[int]:
    """Replications that each trial has in the log."""
    log = load(path)
    return [len(set(log.rows(facts)["replication"].to_pylist())) for facts in log.trials]


def _sign(metric: str, trials: Sequence[Spec]) -> float:
    """1 if the trials declare that more of a metric is better, -1 if less is."""
    properties = [properties_of(trial) for trial in trials]
    more = LARGER_IS_BETTER.union(*(declared["larger_is_better"] for declared in properties))
    less = {name for declared in properties for name in declared["smaller_is_better"]}
    if metric not in more | less:
        raise BadParameter(
            f"cannot tell whether to minimise or maximise {metric}: list it in larger_is_better or "
            f"smaller_is_better of the trial's class.{did_you_mean(metric, more | less)}"
        )
    return 1.0 if metric in more else -1.0


class _Goal:
    """A metric as the agent sees it: more is better, in units of its noise.

    Args:
        metric: The metric.
        trials: Their classes say whether more or less of it is better.

    Attributes:
        finite: For each trial, whether every replication had a finite value in the last call of `scores`.
    """

    def __init__(self, metric: str, trials: Sequence[TrialCell]) -> None:
        self._metric = metric
        self._sign = _sign(metric, [cell.trial for cell in trials])
        self._noise = 0.0
        self.finite = [True] * len(trials)

    def scores(self, path: str, asked: Sequence[int]) -> list[FloatArray]:
        """The last value of every replication that was asked for, by trial.

        A trial that lacks a finite value gets none above the worst of all, so that every other trial is better.
        """
        log = load(path)
        by_trial = [np.full(n, np.nan) for n in asked]
        for facts, values in zip(log.trials, by_trial, strict=True):
            last = log.last(facts, self._metric) if log.rows(facts).num_rows else {}  # nothing, if all of it failed
            values[:] = [self._sign * last.get(r, math.nan) for r in range(len(values))]
        finite = np.concatenate([values[np.isfinite(values)] for values in by_trial])
        if not finite.size:
            raise NotLogged(f"{self._metric} is NaN or infinite in all replications of {path}: no trial is the best")
        self._noise = self._noise or _noise(by_trial) or float(finite.std()) or 1.0
        least = finite.min()
        self.finite = [bool(np.isfinite(values).all()) for values in by_trial]
        return [
            (values if whole else np.where(np.isfinite(values), least, least - self._noise)) / self._noise
            for values, whole in zip(by_trial, self.finite, strict=True)
        ]


def _noise(by_trial: Sequence[FloatArray]) -> float:
    """By how much the first two replications of a trial differ, in the median: about a standard deviation.

    The mean would be that of a trial that diverges.
    """
    pairs = [values[:2] for values in by_trial if len(values) > 1 and np.isfinite(values[:2]).all()]
    return float(np.median([abs(first - second) for first, second in pairs])) if pairs else 0.0
