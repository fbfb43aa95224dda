"""What every script in peers/ shares: four problems, loops for packages without one, and how a package is measured.

A script defines, for each algorithm, a function ``play(replications, horizon, seed, workers)`` that returns the
pseudo-regret of each replication, and hands them to `measure`.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable, Sequence
from importlib import metadata
from typing import Any

import numpy as np

K, D = 10, 10
MEANS = [round(0.1 * k, 1) for k in range(K)][::-1]  # of Gaussian arms with sd 1, and of Bernoulli arms
GAPS = [MEANS[0] - mean for mean in MEANS]
THETA = np.random.default_rng(7).normal(size=(K, D)).round(3)  # one parameter for each arm; all arms see one context
WIDE = "LinUCB, d = 384"  # the same problem with as many features as a text embedding has
WIDE_THETA = np.random.default_rng(7).normal(size=(K, 384)).round(3)
SD = 0.5  # noise of the linear problem
HORIZONS = {"UCB1": 2000, "Thompson sampling": 2000, "LinUCB": 1000, WIDE: 1000}
SECONDS = 3.0  # CPU time of a measurement, at least

Play = Callable[[int, int, int, int], Sequence[float]]
Agent = tuple[Callable[..., int], Callable[..., None]]  # choose(), learn(arm, reward); with a context first


def play_arms(make: Callable[[int], Agent], binary: bool, replications: int, horizon: int, seed: int) -> list[float]:
    """Play arms one round after another, for packages that leave the loop to their users."""
    regrets = []
    for replication in range(replications):
        rng = np.random.default_rng([seed, replication])
        choose, learn = make(1000 * seed + replication)
        plays = [0] * K
        for _ in range(horizon):
            arm = choose()
            learn(arm, float(rng.random() < MEANS[arm]) if binary else MEANS[arm] + rng.standard_normal())
            plays[arm] += 1
        regrets.append(float(np.dot(plays, GAPS)))
    return regrets


def linear_problem(seed: int, replication: int, horizon: int, theta: Any = THETA) -> tuple[Any, Any, Any]:
    """Contexts on the unit sphere (T, D), the arms' means (T, K) and their rewards."""
    rng = np.random.default_rng([seed, replication])
    contexts = rng.normal(size=(horizon, theta.shape[1]))
    contexts /= np.linalg.norm(contexts, axis=1, keepdims=True)
    means = contexts @ theta.T
    return contexts, means, means + SD * rng.standard_normal(means.shape)


def play_linear(
    make: Callable[[int], Agent], replications: int, horizon: int, seed: int, theta: Any = THETA
) -> list[float]:
    """Play the linear problem one round after another."""
    regrets = []
    for replication in range(replications):
        contexts, means, rewards = linear_problem(seed, replication, horizon, theta)
        choose, learn = make(1000 * seed + replication)
        arms = []
        for context, reward in zip(contexts, rewards, strict=True):
            arms.append(choose(context))
            learn(context, arms[-1], float(reward[arms[-1]]))
        regrets.append(float((means.max(axis=1) - means[np.arange(horizon), arms]).sum()))
    return regrets


def measure(
    package: str, plays: dict[str, Play], *, version: str = "", workers: str = "", notes: dict[str, str] | None = None
) -> None:
    """Print one line of JSON for each algorithm. Command-line arguments name the algorithms to measure.

    Args:
        package: Name on the package index.
        plays: What plays, by the algorithm's name in `HORIZONS`.
        version: Of the package, where the one installed under this name does not say it.
        workers: Algorithm to play with one and with two worker processes; none if the package has no workers.
        notes: What is different from the textbook, by algorithm.
    """
    for name, play in plays.items():
        if sys.argv[1:] and name not in sys.argv[1:]:
            continue
        facts = {"package": package, "version": version or metadata.version(package), "algorithm": name}
        facts["note"] = (notes or {}).get(name, "")
        print(json.dumps(facts | _measured(play, HORIZONS[name])), flush=True)
    if workers and not sys.argv[1:]:
        print(json.dumps({"package": package, "workers": _with_workers(plays[workers])}), flush=True)


def _measured(play: Play, horizon: int) -> dict[str, Any]:
    """Play ever more replications until that takes long enough to tell the speed."""
    replications = 4
    while True:
        play(replications, horizon, 0, 1)  # a package may compile further code for a larger run
        begun = _cpu_seconds()
        regrets = np.asarray(play(replications, horizon, 1, 1), dtype=float)
        replications, seconds = len(regrets), max(_cpu_seconds() - begun, 1e-3)  # a package may fill its last batch
        if seconds > 0.5 * SECONDS or replications >= 10_000:
            break
        replications = min(10_000, int(replications * min(100.0, 1.2 * SECONDS / seconds)) + 1)
    return {
        "replications": replications,
        "horizon": horizon,
        "steps_per_s": replications * horizon / seconds,
        "regret": regrets.mean(),
        "error": regrets.std(ddof=1) / len(regrets) ** 0.5,
    }


def _with_workers(play: Play) -> str:
    """Whether one and two workers give the same numbers."""
    try:
        alone, together = ([f"{regret:.9g}" for regret in play(8, 200, 3, workers)] for workers in (1, 2))
    except Exception as error:  # a package that breaks here is a result, too
        return f"fails: {type(error).__name__}"
    return "same" if alone == together else "differ"


def _cpu_seconds() -> float:
    """CPU time of this process and of its finished children: other work on the machine hardly changes it."""
    used = os.times()
    return used.user + used.system + used.children_user + used.children_system
