"""A/A tests of every design that ``bandits abtest`` understands: how often equal variants get a winner.

python benchmarks/calibration/false_winners.py [TESTS]
"""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Callable
from typing import Any

import numpy as np
import pandas as pd

import bandits
from bandits.errors import BadParameter

Columns = dict[str, Any]
Generator = np.random.Generator
AB = np.array(["A", "B"])


def _variants(rng: Generator, n: int, share: Any = 0.5) -> Any:
    return AB[1 * (rng.random(n) < share)]


def _orders(rng: Generator, n: int) -> Any:
    return (rng.random(n) < 0.05) * rng.lognormal(3, 1.2, n)


def _daily(rng: Generator, visitors: Any, rate: Any, period: str = "date") -> Columns:
    """Totals of 14 periods, from visitors and rates (14, 2)."""
    labels = [f"2026-05-{day:02}" for day in range(1, 15)] if period == "date" else range(14)
    seen = np.broadcast_to(visitors, (14, 2))
    totals = {"visitors": seen.ravel(), "conversions": rng.binomial(seen, rate).ravel()}
    return {period: np.repeat(labels, 2), "variant": np.tile(AB, 14), **totals}


def independent_visitors(rng: Generator) -> Columns:
    return {"variant": _variants(rng, 1000), "age": rng.integers(18, 70, 1000), "converted": rng.random(1000) < 0.1}


def users_with_25_rows(rng: Generator) -> Columns:
    user = np.repeat(np.arange(100), 25)
    return {
        "who": user,
        "variant": _variants(rng, 100)[user],
        "clicked": rng.random(2500) < rng.beta(0.5, 4.5, 100)[user],
    }


def eight_shops(rng: Generator) -> Columns:
    shop = rng.integers(8, size=1000)
    return {"shop": shop, "variant": AB[shop % 2], "bought": rng.random(1000) < rng.beta(4, 12, 8)[shop]}


def users_who_saw_both(rng: Generator) -> Columns:
    user = np.append(np.arange(1500), np.arange(300))  # the keenest come twice, and are drawn anew
    bought = rng.random(1500) < np.where(np.arange(1500) < 300, 0.6, 0.02)
    return {"user_id": user, "variant": _variants(rng, 1800, 0.1), "bought": bought[user]}


def the_same_questions(rng: Generator) -> Columns:
    right = rng.random((2, 300)) < rng.beta(0.5, 0.5, 300)
    return {"question": np.arange(300), "small": right[0], "large": right[1]}


def eight_samples_of_each_question(rng: Generator) -> Columns:
    right = rng.random(800) < np.repeat(rng.beta(0.3, 0.3, 100), 8)
    return {"question": np.tile(np.repeat(np.arange(50), 8), 2), "model": np.repeat(AB, 400), "correct": right}


def clicks_per_impression(rng: Generator) -> Columns:
    shown = np.ceil(rng.lognormal(2, 1, 500)).astype(int)
    return {"variant": _variants(rng, 500), "impressions": shown, "clicks": rng.binomial(shown, rng.beta(1, 9, 500))}


def days_that_vary_beyond_chance(rng: Generator) -> Columns:
    return _daily(rng, rng.poisson(3000, (14, 2)), rng.beta(50, 950, (14, 2)))


def skewed_revenue_at_90_to_10(rng: Generator) -> Columns:
    return {"variant": _variants(rng, 3000, 0.1), "revenue": _orders(rng, 3000)}


def one_huge_order(rng: Generator) -> Columns:
    return {"variant": _variants(rng, 2000), "revenue": np.append(_orders(rng, 1999), 9000)}


def missing_outcomes(rng: Generator) -> Columns:
    variant = _variants(rng, 600)
    known = rng.random(600) < np.where(variant == "A", 0.9, 0.6)
    return {"variant": variant, "rating": np.where(known, rng.integers(1, 6, 600), np.nan)}


def a_ramp_by_batch(rng: Generator) -> Columns:
    late = np.arange(14)[:, None] >= 7
    return _daily(rng, rng.poisson(np.where(late, 500, [900, 100])), np.where(late, 0.1, 0.03), "batch")


def a_split_that_differs_by_device(rng: Generator) -> Columns:
    phone = rng.random(1500) < 0.5
    bought = rng.random(1500) < np.where(phone, 0.05, 0.2)
    return {
        "device": np.where(phone, "phone", "pc"),
        "variant": _variants(rng, 1500, 0.3 + 0.4 * phone),
        "bought": bought,
    }


def a_variant_that_started_late(rng: Generator) -> Columns:
    table = pd.DataFrame(_daily(rng, rng.poisson(1000, (14, 2)), np.linspace(0.03, 0.06, 14)[:, None]))
    return dict(table[(table["variant"] == "A") | (table.index > 14)])


def variants_on_alternate_days(rng: Generator) -> Columns:
    table = pd.DataFrame(_daily(rng, rng.poisson(3000, (14, 2)), rng.beta(50, 950, (14, 1))))
    return dict(table[np.isin(table.index % 4, (0, 3))])


def running_totals(rng: Generator) -> Columns:
    table = pd.DataFrame(_daily(rng, rng.poisson(500, (14, 2)), 0.05))
    return dict(table) | dict(table.groupby("variant")[["visitors", "conversions"]].cumsum())


def a_total_beside_its_parts(rng: Generator) -> Columns:
    seen = rng.poisson([[3000], [2000]], (2, 2))
    seen, yes = (np.vstack([part.sum(axis=0), part]).ravel() for part in (seen, rng.binomial(seen, 0.05)))
    return {"segment": np.repeat(["Gesamt", "Handy", "PC"], 2), "variant": np.tile(AB, 3), "users": seen, "orders": yes}


def several_tests(rng: Generator) -> Columns:
    seen = np.array([9000, 1000, 1000, 9000])
    yes = rng.binomial(seen, [0.03, 0.03, 0.08, 0.08])
    return {"surface": np.repeat(["cart", "search"], 2), "variant": np.tile(AB, 2), "users": seen, "orders": yes}


def n_mean_and_sd(rng: Generator) -> Columns:
    values = [rng.normal(3, 1, 40), rng.normal(3, 2, 15)]
    return {"arm": AB, "n": [40, 15], "mean": [x.mean() for x in values], "sd": [x.std(ddof=1) for x in values]}


DESIGNS: list[Callable[[Generator], Columns]] = [
    independent_visitors, users_with_25_rows, eight_shops, users_who_saw_both, the_same_questions,
    eight_samples_of_each_question, clicks_per_impression, days_that_vary_beyond_chance, skewed_revenue_at_90_to_10,
    one_huge_order, missing_outcomes, a_ramp_by_batch, a_split_that_differs_by_device, a_variant_that_started_late,
    variants_on_alternate_days, running_totals, a_total_beside_its_parts, several_tests, n_mean_and_sd,
]  # fmt: skip  # a list of names


def play(design: Callable[[Generator], Columns], tests: int) -> Counter[str]:
    """How many of the tests ended with a "winner", with "none", or with a "question"."""
    rng, ends = np.random.default_rng(0), Counter[str]()
    for _ in range(tests):
        try:
            ends["winner" if bandits.abtest(pd.DataFrame(design(rng)), goal="max").winner else "none"] += 1
        except BadParameter:
            ends["question"] += 1
    return ends


def main(tests: int = 400) -> None:
    print("| design | false winners | questions |\n|---|--:|--:|")
    for design in DESIGNS:
        ends, name = play(design, tests), design.__name__.replace("_", " ")
        print(f"| {name} | {100 * ends['winner'] / tests:.1f} % | {100 * ends['question'] / tests:.0f} % |", flush=True)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
