"""ASHA against full random search and Optuna's successive halving, on the same trial and number of configurations.

    python benchmarks/neural/asha.py [SEARCHES]

The trial trains a perceptron on scikit-learn's digits and logs its validation loss. Every search has its own seed.
Random search, ASHA and Optuna's pruner get the same configurations; the pruner reads the curves of the random search,
which are those that it would see live. Each winner is trained again with new seeds, and judged on test rows.
"""

from __future__ import annotations

import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np

from bandits import NeuralExperiment, agent, load, register_trial, trial
from bandits.analysis.statistics.intervals import mean_interval
from bandits.applications.tuning.trials import tune
from bandits.scheduler.settings import Settings
from bandits.scheduler.worker import IdleWorkers

STEPS, EVERY, TRIALS, NEW_SEEDS = 256, 8, 64, 4
SPACE: dict[str, Any] = {"lr": (1e-4, 3.0), "decay": (1e-6, 0.1), "dropout": (0.0, 0.7), "width": [8, 16, 32, 64, 128]}

Values = Mapping[str, Any]  # of hyperparameters


@cache
def digits() -> list[tuple[Any, Any]]:
    """Images and labels for training, validation and test."""
    from sklearn.datasets import load_digits

    images, labels = load_digits(return_X_y=True)
    parts = np.split(np.random.default_rng(0).permutation(len(labels)), [900, 1350])
    return [((images[rows] / 16).astype(np.float32), labels[rows]) for rows in parts]


def train(seed: int, *, lr: float, decay: float, dropout: float, width: int, on: int = 1) -> Iterator[tuple[Any, ...]]:
    """Train by SGD with momentum. Yield step, loss and accuracy on the validation rows, or for ``on=2`` the test rows.

    It is written in NumPy, which at this size is several times as fast as torch.
    """
    rng = np.random.default_rng(seed)
    (images, labels), (held_out, truth) = digits()[0], digits()[on]
    weights = [rng.standard_normal((m, n), np.float32) / m**0.5 for m, n in ((64, width), (width, 10))]
    velocities, (first, second) = [np.zeros_like(w) for w in weights], weights
    with np.errstate(all="ignore"):  # some settings diverge
        for step, rows in enumerate(rng.integers(len(labels), size=(STEPS, 32)), 1):
            x = images[rows]
            hidden = np.maximum(x @ first, 0) * (rng.random((32, width), np.float32) >= dropout) / (1 - dropout)
            error = np.exp(log_softmax(hidden @ second))
            error[np.arange(32), labels[rows]] -= 1
            gradients = x.T @ (error @ second.T * (hidden > 0)) / (1 - dropout), hidden.T @ error
            for w, velocity, gradient in zip(weights, velocities, gradients, strict=True):
                velocity *= 0.9
                velocity += gradient / 32 + decay * w
                w -= lr * velocity
            if step % EVERY == 0:
                log_p = log_softmax(np.maximum(held_out @ first, 0) @ second)
                yield step, -float(log_p[np.arange(len(truth)), truth].mean()), np.mean(log_p.argmax(1) == truth)


def log_softmax(logits: Any) -> Any:
    """Logarithms of the probabilities of the classes."""
    logits = logits - logits.max(1, keepdims=True)
    return logits - np.log(np.exp(logits).sum(1, keepdims=True))


@register_trial("perceptron")
class Perceptron:
    """Validation loss of a perceptron on digits."""

    at_once = 1
    smaller_is_better = ("loss",)

    def __init__(self, *, lr: float = 0.01, decay: float = 0.0, dropout: float = 0.0, width: int = 32) -> None:
        self.settings: dict[str, Any] = {"lr": lr, "decay": decay, "dropout": dropout, "width": width}

    def run(self, batch: Any) -> None:
        """Train one network."""
        for step, loss, _ in train(batch.seed, **self.settings):
            batch.log(step, "loss", loss)


def ours(seed: int, player: Any, out: Path, crew: Any) -> tuple[Values, int]:
    """The winner of a search, and the steps that it took."""
    experiment = NeuralExperiment(name="digits", trials=[trial("perceptron")], replications=1, seed=seed)
    space = {f"perceptron.{name}": values for name, values in SPACE.items()}
    tuned = tune(experiment, "loss", TRIALS, player, out, Settings("serial", crew=crew), space=space)
    assert tuned.best is not None
    return tuned.best.trial.parameters, load(out).search["steps"]


def optunas(seed: int, start: Callable[[Any], tuple[Values, Iterable[Any]]]) -> tuple[Values, int]:
    """The same for Optuna, with our rungs. ``start`` gives a trial its settings, and its steps with their losses."""
    import optuna

    optuna.logging.set_verbosity(optuna.logging.ERROR)
    pruner = optuna.pruners.SuccessiveHalvingPruner(min_resource=STEPS // 16, reduction_factor=4)
    study = optuna.create_study(sampler=optuna.samplers.TPESampler(seed=seed), pruner=pruner)

    def objective(one: Any) -> float:
        settings, curve = start(one)
        one.set_user_attr("settings", dict(settings))
        for step, loss, *_ in curve:
            one.report(loss, step)
            if not np.isfinite(loss) or (step < STEPS and one.should_prune()):
                raise optuna.TrialPruned
        return float(loss)

    study.optimize(objective, n_trials=TRIALS)
    return study.best_trial.user_attrs["settings"], sum(one.last_step or 0 for one in study.trials)


def searches(seed: int, folder: Path, crew: Any) -> dict[str, tuple[Values, int]]:
    """The winner and the steps of every method."""

    def suggested(one: Any) -> tuple[Values, Iterable[Any]]:
        settings = {name: one.suggest_float(name, *SPACE[name], log=name != "dropout") for name in list(SPACE)[:3]}
        settings["width"] = one.suggest_categorical("width", SPACE["width"])
        return settings, train(seed, **settings)

    found = {"random search": ours(seed, agent("random_search"), folder / "random", crew)}
    log = load(folder / "random")
    curves = [(f.parameters, log.rows(f).to_pandas()[["step", "value"]].to_records(False).tolist()) for f in log.trials]
    found["asha"] = ours(seed, agent("asha"), folder / "asha", crew)
    few = curves[: -(-found["asha"][1] // STEPS)]
    found["random search, steps of asha"] = (
        min(few, key=lambda one: np.nan_to_num(one[1][-1][1], nan=np.inf))[0],
        len(few) * STEPS,
    )
    found["Optuna, successive halving"] = optunas(seed, lambda one: curves[one.number])
    found["asha(sampler=tpe)"] = ours(seed, agent("asha", sampler="tpe"), folder / "tpe", crew)
    found["Optuna, TPE and halving"] = optunas(seed, suggested)
    return found


@cache
def judged(seed: int, **settings: Any) -> Any:
    """Mean test loss and accuracy of settings, over seeds that no search has used."""
    seeds = range(10_000 + seed * NEW_SEEDS, 10_000 + (seed + 1) * NEW_SEEDS)
    return np.mean([[*train(new, **settings, on=2)][-1][1:] for new in seeds], axis=0)


def main(n: int) -> None:
    """Print means over n searches with 95 % intervals; differences to random search are paired by seed."""
    results: dict[str, list[list[float]]] = {}
    with IdleWorkers() as crew, tempfile.TemporaryDirectory() as folder:
        for seed in range(n):
            for name, (settings, steps) in searches(seed, Path(folder, str(seed)), crew).items():
                loss, accuracy = judged(seed, **settings)
                results.setdefault(name, []).append([100 * steps / (TRIALS * STEPS), loss, 100 * accuracy])
            print(f"search {seed + 1} of {n}", file=sys.stderr)

    def shown(values: Any, decimals: int) -> str:
        found = mean_interval(values)
        return "{:.{d}f} [{:.{d}f}, {:.{d}f}]".format(*map(float, (found.mean, found.low, found.high)), d=decimals)

    print("| method | steps, % | test loss | minus that of random search | test accuracy, % |")
    for name, rows in results.items():
        steps, loss, accuracy = np.transpose(rows)
        more = loss - np.array(results["random search"])[:, 1]
        print(f"| {name} | {shown(steps, 0)} | {shown(loss, 3)} | {shown(more, 3)} | {shown(accuracy, 1)} |")


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 10)
