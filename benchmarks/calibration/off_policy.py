"""Coverage of the intervals of `evaluate_policy`, on simulated logs whose true values are known.

    python benchmarks/calibration/off_policy.py [LOGS]

A log has 2,000 rows, three arms and two features. The policy takes the arm whose mean is largest, so it is far from
the logging policy. Means depend on a feature's absolute value, which the default reward model cannot represent.
"""

from __future__ import annotations

import sys
from dataclasses import dataclass
from typing import Any

import numpy as np

from bandits.applications.offline_evaluation.estimators import estimate
from bandits.applications.offline_evaluation.reward_model import cross_fit_rewards

ROWS, DAYS = 2000, 20


@dataclass(frozen=True)
class Kind:
    """A kind of log.

    Attributes:
        rate: Factor on the mean rewards.
        tilt: How strongly the logging policy avoids the best arm; with 0 it is uniform.
        sigma: Of the log-normal amount of a sale; with 0, rewards are clicks.
        floor: If not None, Thompson sampling collects the log, with this floor on its propensities.
        visits: Rows of each user, who keeps one context and one arm.
        memorised: Whether the policy was trained on the log: it repeats the arms that were rewarded.
    """

    rate: float = 1.0
    tilt: float = 0.0
    sigma: float = 0.0
    floor: float | None = None
    visits: int = 1
    memorised: bool = False


KINDS = {
    "uniform logging": Kind(),
    "heavy weights": Kind(tilt=2.0),
    "next to no support": Kind(tilt=5.0),
    "rare rewards (8 in a log)": Kind(rate=0.02),
    "skewed amounts": Kind(rate=0.25, sigma=1.5),
    "users with 10 rows": Kind(visits=10),
    "a bandit's, floor 0.01": Kind(floor=0.01),
    "a bandit's, no floor": Kind(floor=0.0),
    "policy trained on the log": Kind(memorised=True),
}


def means(x: Any) -> Any:
    """Mean rewards (n, 3) for features (n, 2)."""
    logits = np.stack([x[:, 0] - 1.2, 1.2 * np.abs(x[:, 1]) - 2.6, -0.5 * x[:, 0] - 2.0], axis=1)
    return 1 / (1 + np.exp(-logits))


def draw(rng: np.random.Generator, probabilities: Any) -> Any:
    """An arm for each row."""
    return (probabilities.cumsum(axis=1)[:, :-1] < rng.random((len(probabilities), 1))).sum(axis=1)


def tilted(x: Any, tilt: float) -> Any:
    """Probabilities (n, 3) of a logging policy that avoids the best arm."""
    odds = np.exp(-tilt * np.abs(x[:, :1]) * np.eye(3)[means(x).argmax(axis=1)])
    return odds / odds.sum(axis=1, keepdims=True)


def collect(rng: np.random.Generator, kind: Kind) -> tuple[Any, Any, Any, Any]:
    """Features, arms, rewards and the logging policy's probabilities of a log."""
    x = rng.standard_normal((ROWS // kind.visits, 2))
    logging = tilted(x, kind.tilt)
    x, logging, arm = (np.repeat(values, kind.visits, axis=0) for values in (x, logging, draw(rng, logging)))
    rows, clicks = np.arange(ROWS), rng.random((ROWS, 1)) < kind.rate * means(x)
    for day in np.split(rows, DAYS) if kind.floor is not None else ():
        past = rows[: day[0]]
        yes, no = (1 + np.bincount(arm[past], clicks[past, arm[past]] == seen, 3) for seen in (True, False))
        best = np.bincount(rng.beta(yes, no, (300, 3)).argmax(axis=1), minlength=3) / 300
        logging[day] = kind.floor + (1 - 3 * kind.floor) * best
        arm[day] = draw(rng, logging[day])
    amount = np.exp(kind.sigma * rng.standard_normal(ROWS) - kind.sigma**2 / 2)
    return x, arm, clicks[rows, arm] * amount, logging


def measure(kind: Kind, logs: int) -> dict[str, float]:
    """Coverage of each interval in percent, and the median effective sample size and ratio of widths."""
    rng = np.random.default_rng(1)
    everybody = rng.standard_normal((200_000, 2))
    rates, results = kind.rate * means(everybody), []
    value, of_arms = rates.max(axis=1).mean(), rates.mean(axis=0)
    of_tilted = (tilted(everybody, kind.tilt) * rates).sum(axis=1).mean()
    for _ in range(logs):
        x, arm, reward, logging = collect(rng, kind)
        propensity = logging[np.arange(ROWS), arm]
        gain = value - (of_tilted if kind.tilt else (logging @ of_arms).mean())
        unit = np.arange(ROWS) // kind.visits if kind.visits > 1 else None
        policy = np.eye(3)[np.where(kind.memorised & (reward > 0), arm, means(x).argmax(axis=1))]
        predicted = cross_fit_rewards(None, np.c_[x, np.ones(ROWS)], arm, reward, unit, 5, 0)
        found = estimate(policy, arm, reward, propensity, predicted, unit)
        result = {name: low <= value <= high for name, (_, low, high) in found.values.items()}
        result["difference"] = found.differences["dr"].low <= gain <= found.differences["dr"].high
        direct, weight = (policy * predicted).sum(axis=1), policy[np.arange(ROWS), arm] / propensity
        robust = direct + weight * (reward - predicted[np.arange(ROWS), arm])
        for name, terms in (("normal dr", robust), ("normal dm", direct)):
            result[name] = abs(terms.mean() - value) <= 1.96 * terms.std() / np.sqrt(ROWS)
        width = (found.values["dr"].high - found.values["dr"].low) / (3.92 * robust.std() / np.sqrt(ROWS))
        results.append(result | {"n": found.effective_n, "width": width})
    columns = {name: [result[name] for result in results] for name in results[0]}
    return {name: np.median(x) if name in ("n", "width") else 100 * np.mean(x) for name, x in columns.items()}


def main(logs: int = 500) -> None:
    """Print the table."""
    print("| log | effective n | DR | difference | SNIPS | IPS | DM | DR, normal | DM, normal | width |")
    print("|---|" + "--:|" * 9)
    columns = "n", "dr", "difference", "snips", "ips", "dm", "normal dr", "normal dm"
    for name, kind in KINDS.items():
        found = measure(kind, logs)
        cells = [f"{found[column]:.0f}" for column in columns]
        print(f"| {name} | {' | '.join(cells)} | {found['width']:.1f} |", flush=True)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
