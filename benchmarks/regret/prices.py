"""Two versions each of `linucb_auto` and `hashed_ucb` on posted prices: a price is earned if the customer pays it.

    python benchmarks/regret/prices.py [DIAMONDS]

DIAMONDS is the table `diamonds` of ggplot2 as a CSV file.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike
from sklearn.datasets import load_diabetes

from bandits import agent, environment, simulate
from bandits.simulation.specs import Spec

HORIZON = 6_000
LATE = 1_000  # the last rounds, whose mean reward is shown
REPLICATIONS = 14
VERSIONS = (("linucb_auto", 2), ("linucb_auto", 3), ("hashed_ucb", 1), ("hashed_ucb", 2))


def make_market(customers: pd.DataFrame, worth: ArrayLike, prices: Sequence[float]) -> Spec:
    """Return the environment in which a customer pays any price up to the worth of the article."""
    sales = {f"at_{price}": price * (np.asarray(worth) >= price) for price in prices}
    return environment("scored", data=customers.assign(**sales), scores=list(sales), features=list(customers))


def list_markets(diamonds: str | None) -> Iterator[tuple[str, Spec]]:
    """Yield the markets with their names."""
    random = np.random.default_rng(0)
    kind = random.integers(4, size=10_000)
    worth = np.array([4.0, 15.0, 70.0, 250.0])[kind] * np.exp(0.4 * random.standard_normal(kind.size))
    kinds = pd.DataFrame({"kind": np.array(list("abcd"))[kind]})
    yield "four kinds of customer", make_market(kinds, worth, [3, 10, 45, 100, 170])
    x = random.standard_normal((8_000, 15))
    worth = 30 * np.exp(0.45 * x[:, :4].sum(axis=1) + 0.3 * random.standard_normal(len(x)))
    yield "log-normal worth", make_market(pd.DataFrame(x).add_prefix("x"), worth, [10, 25, 60, 150, 400])
    patients, progression = load_diabetes(return_X_y=True, as_frame=True)
    yield "diabetes, its target as the worth", make_market(patients, progression, [50, 100, 150, 200, 260])
    if diamonds is not None:
        stones = pd.read_csv(diamonds)
        yield "diamonds", make_market(stones.drop(columns="price"), stones["price"], [500, 1000, 2500, 5000, 10000])


def main() -> None:
    """Print the late reward of a round, with its 95 % interval, and that of the worst run."""
    print("| market | " + " | ".join(f"`{name}` {version}" for name, version in VERSIONS) + " |")
    for title, market in list_markets(sys.argv[1] if len(sys.argv) > 1 else None):
        cells = []
        for name, version in VERSIONS:
            spec = replace(agent(name), version=version)
            rounds = [HORIZON - LATE, HORIZON]
            log = simulate(market, spec, horizon=HORIZON, replications=REPLICATIONS, checkpoints=rounds, seed=23)
            earned = log.to_pandas().pivot(index="replication", columns="t", values="reward")
            late = (earned[HORIZON] - earned[HORIZON - LATE]) / LATE
            cells.append(f"{late.mean():,.1f} ± {2.16 * late.sem():,.1f} ({late.min():,.1f})")  # Student's t of 14 runs
        print(f"| {title} | " + " | ".join(cells) + " |", flush=True)


if __name__ == "__main__":
    main()
