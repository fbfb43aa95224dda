"""Calibration of `bandits clicks` on logs that a bandit collected: false winners, coverage and power.

    python benchmarks/calibration/adaptive_logs.py [LOGS]

A log has 14 days of 400 visitors, and its policy learns every night. Each line of the table pools several kinds of
log: two or three arms, with constant rates or with rates that triple over the two weeks.
"""

from __future__ import annotations

import itertools
import sys
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from bandits.applications.offline_evaluation.arms import compare_arms
from bandits.environments.contextual._click_logs.clicks import ClickLog
from bandits.environments.contextual._click_logs.values import find_periods

DAYS, VISITORS = 14, 400
EQUAL, UNEQUAL = ([0.05, 0.05], [0.3, 0.3], [0.05, 0.05, 0.05]), ([0.03, 0.08], [0.03, 0.04, 0.08])


def thompson(rng: np.random.Generator, yes: Any, no: Any) -> Any:
    """Probability that each arm has the largest of the samples from the posteriors."""
    return np.bincount(rng.beta(yes, no, (1000, len(yes))).argmax(axis=1), minlength=len(yes)) / 1000


def greedy(rng: np.random.Generator, yes: Any, no: Any) -> Any:
    """The best arm so far: epsilon-greedy, with the floor."""
    best = yes / (yes + no) == (yes / (yes + no)).max()
    return best / best.sum()


def softmax(rng: np.random.Generator, yes: Any, no: Any) -> Any:
    """Boltzmann exploration at a temperature of 0.005."""
    odds = np.exp(yes / (yes + no) / 0.005)
    return odds / odds.sum()


DESIGNS = [*itertools.product([thompson, softmax], [0.01, 0.001, 0.0]), (greedy, 0.05), (greedy, 0.01)]


def collect(
    rng: np.random.Generator, policy: Callable[..., Any], floor: float, rates: Sequence[float], trend: float
) -> tuple[Any, Any, Any]:
    """Arm, click and propensity of each visitor. Over all days, the arms have these click rates."""
    n_arms, days = len(rates), []
    yes, no = np.ones((2, n_arms))
    for day in range(DAYS):
        share = floor + (1 - n_arms * floor) * policy(rng, yes, no)
        arm = rng.choice(n_arms, VISITORS, p=share)
        click = rng.random(VISITORS) < np.array(rates)[arm] * (1 + trend * (day / (DAYS - 1) - 0.5))
        yes, no = yes + np.bincount(arm, click, n_arms), no + np.bincount(arm, ~click, n_arms)
        days.append((arm, click.astype(float), share[arm]))
    arm, click, propensity = map(np.concatenate, zip(*days, strict=True))
    return arm, click, propensity


def judge(arm: Any, reward: Any, propensity: Any, values: Sequence[float]) -> tuple[str | None, float]:
    """The winner, if there is one, and the share of the arms whose interval holds their true value."""
    names = tuple("ABC"[: len(values)])
    period = find_periods(arm, reward, propensity, [np.arange(len(arm)) // VISITORS])
    arms = compare_arms(ClickLog("log", None, arm, reward, propensity, names, period=period).about())
    covered = [row["low"] <= 1000 * values[names.index(row["arm"])] <= row["high"] for row in arms.rows]
    return arms.best["arm"] if arms.decided else None, float(np.mean(covered))


def main(logs: int = 200) -> None:
    """Print the table; the worst kind of log is in brackets."""
    print("| logging policy | floor | false winners | coverage | best arm found |\n|---|--:|--:|--:|--:|")
    for policy, floor in DESIGNS:
        rng, false, coverage, found = np.random.default_rng(1), [], [], []
        for rates, trend in itertools.product([*EQUAL, *UNEQUAL], [0.0, 1.0]):
            winners, covered = zip(
                *(judge(*collect(rng, policy, floor, rates, trend), rates) for _ in range(logs)), strict=True
            )
            coverage.append(100 * np.mean(covered))
            if rates in EQUAL:
                false.append(100 * np.mean([winner is not None for winner in winners]))
            else:
                found.append(100 * np.mean([winner == "ABC"[len(rates) - 1] for winner in winners]))
        print(
            f"| {policy.__name__} | {floor or 'none'} | {np.mean(false):.1f} % ({max(false):.1f}) | "
            f"{np.mean(coverage):.1f} % ({min(coverage):.1f}) | {np.mean(found):.0f} % |",
            flush=True,
        )


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
