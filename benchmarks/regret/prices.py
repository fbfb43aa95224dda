"""The rule for prices of `linucb_auto` and `hashed_ucb`, against both former versions of each agent.

    python benchmarks/regret/prices.py [DIAMONDS]

The oldest version has no such rule. The next one applies it wherever two arms have had exactly the same lowest reward.
DIAMONDS is the table `diamonds` of ggplot2 as a CSV file. On tables, regret is against the best arm of each row, which
no agent can know, so ratios are nearer to 1. Three minutes on one core.
"""

import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np
import pandas as pd
from scipy.special import expit, ndtr
from self_tuning import DESIGN, HELD_OUT
from sklearn.datasets import load_diabetes
from tuned_controls import Sample, compare_means, measure_regret

from bandits import Context, Feedback, Problem, agent, environment, register_environment
from bandits.simulation.specs import Spec

SAMPLE = Sample(horizon=4000, replications=24, seed=6200)  # the seed had no part in the design of the rule
VERSIONS = {"linucb_auto": (4, 3, 2), "hashed_ucb": (3, 2, 1)}
QUANTILE = 0.9
N_FEATURES = 6


@register_environment("posted_prices")
class PostedPrices:
    """A customer buys if the price is at most the article's worth, which is log-normal given the context.

    Args:
        prices: One for each arm.
        segments: Median worth in each segment of customers. Default: its logarithm is linear in a normal context.
        sd: Standard deviation of the logarithm of the worth.
        fee: Cost of an offer, as a share of its price.
        most_units: A buyer takes 1 to so many units.
    """

    def __init__(
        self,
        streams,
        *,
        prices: Sequence[float] = (5, 12, 30, 80, 200),
        segments: Sequence[float] | None = None,
        sd: float = 0.3,
        fee: float = 0.0,
        most_units: int = 1,
    ):
        self.streams = streams
        self.prices = np.array(prices, dtype=float)
        self.segments = segments
        self.sd = sd
        self.fee = fee
        self.most_units = most_units
        n_features = N_FEATURES if segments is None else len(segments)
        self.problem = Problem(n_arms=len(prices), context=Context(n_features=n_features, per_arm=False))

    def observe(self, t):
        if self.segments is None:
            x = self.streams.context.normals(t, N_FEATURES)
            self.log_worth = 3.0 + x[0] + 0.5 * x[1]
            return x
        segment = self.streams.context.integers(t, len(self.segments))
        self.log_worth = np.log(self.segments)[segment]
        return 1.0 * (np.arange(len(self.segments))[:, None] == segment)

    def step(self, t, action):
        played = action, np.arange(action.size)
        demand = ndtr((self.log_worth - np.log(self.prices)[:, None]) / self.sd)
        means = self.prices[:, None] * (demand * (1 + self.most_units) / 2 - self.fee)
        sale, size = self.streams.reward.uniforms(t, 2)
        units = (sale < demand[played]) * np.ceil(size * self.most_units)
        return Feedback(reward=self.prices[action] * (units - self.fee), regret=means.max(axis=0) - means[played])


@register_environment("binomial_counts")
class BinomialCounts:
    """Rewards are binomial, with a logistic model for each arm. Four trials give the five values of a star rating.

    Args:
        level: Mean log odds of a trial.
    """

    def __init__(self, streams, *, n_arms: int = 20, trials: int = 4, level: float = 0.0):
        self.streams = streams
        self.trials = trials
        normals = streams.instance.normals(0, (N_FEATURES + 1) * n_arms).reshape(N_FEATURES + 1, n_arms, -1)
        self.levels = level + 0.6 * normals[0]
        self.weights = 0.2 * normals[1:]
        self.problem = Problem(n_arms=n_arms, context=Context(n_features=N_FEATURES, per_arm=False))

    def observe(self, t):
        x = self.streams.context.normals(t, N_FEATURES)
        self.rates = expit(self.levels + sum(self.weights * x[:, None]))
        return x

    def step(self, t, action):
        rate = self.rates[action, np.arange(action.size)]
        successes = (self.streams.reward.uniforms(t, self.trials) < rate).sum(axis=0)
        return Feedback(reward=1.0 * successes, regret=self.trials * (self.rates.max(axis=0) - rate))


def make_market(customers: pd.DataFrame, worth: pd.Series, prices: Sequence[float]) -> Spec:
    """Return the environment in which a customer pays any price up to the worth of the article."""
    sales = {f"at_{price}": price * (worth >= price) for price in prices}
    return environment("scored", data=customers.assign(**sales), scores=list(sales), features=list(customers))


def list_problems(diamonds: str | None) -> Iterator[tuple[str, Spec]]:
    """Yield the markets, and then problems that need no rule for prices, with their names."""
    yield "three segments", environment("posted_prices", prices=[5, 10, 25, 50, 100], segments=[8, 35, 130])
    yield "four segments", environment("posted_prices", prices=[3, 10, 45, 100, 170], segments=[4, 15, 70, 250], sd=0.4)
    yield "log-normal worth", environment("posted_prices")
    yield "the same, fee of 10 %", environment("posted_prices", fee=0.1)
    yield "the same, 1 to 3 units", environment("posted_prices", most_units=3)
    patients, progression = load_diabetes(return_X_y=True, as_frame=True)
    yield "diabetes, its target as the worth", make_market(patients, progression, [50, 100, 150, 200, 260])
    if diamonds is not None:
        stones = pd.read_csv(diamonds)
        yield "diamonds", make_market(stones.drop(columns="price"), stones["price"], [500, 1000, 2500, 5000, 10000])

    yield "star ratings", environment("binomial_counts")
    yield "counts", environment("binomial_counts", n_arms=8, trials=12, level=-2.0)
    yield "rare counts", environment("binomial_counts", n_arms=8, trials=12, level=-5.5)
    for name in ("routing", "weather", "phishing"):
        declare, *_ = (DESIGN | HELD_OUT)[name]
        yield name, declare()


def main() -> None:
    """Print today's mean regret, its ratios to those of the former versions, and a high quantile of each version."""
    problems = dict(list_problems(sys.argv[1] if len(sys.argv) > 1 else None))
    for name, versions in VERSIONS.items():
        ratios = " | ".join(f"over version {version}" for version in versions[1:])
        print(f"\n| `{name}` | regret | {ratios} | {100 * QUANTILE:g} % quantiles |\n|---|--:|--:|--:|--:|")
        for title, problem in problems.items():
            today, *former = (measure_regret(problem, replace(agent(name), version=v), SAMPLE) for v in versions)
            ratios = " | ".join(str(compare_means(today, regret)) for regret in former)
            tails = " / ".join(f"{np.quantile(regret, QUANTILE) / today.mean():.2f}" for regret in (today, *former))
            print(f"| {title} | {today.mean():,.0f} | {ratios} | {tails} |", flush=True)


if __name__ == "__main__":
    main()
