"""Regret of `linucb_auto` and `hashed_ucb` on posted prices, ratings and counts, beside default and tuned LinUCB.

    python benchmarks/regret/prices.py [DIAMONDS]

DIAMONDS is the table `diamonds` of ggplot2 as a CSV file. On tables, regret is against the best arm of each row, which
no agent can know, so ratios are nearer to 1. A cell has the mean regret over that of the tuned control, its paired 95 %
interval, and in parentheses the agent's 90 % quantile over its own mean. Three minutes on one core.
"""

import sys
from collections.abc import Iterator, Sequence

import numpy as np
import pandas as pd
from scipy.special import expit, ndtr
from sklearn.datasets import load_diabetes
from tuned_controls import LINUCB_FAMILIES, Sample, compare_means, find_best, measure_all, measure_regret, tune_width

from bandits import Context, Feedback, Problem, agent, environment, register_environment
from bandits.simulation.specs import Spec

SAMPLE = Sample(horizon=4000, replications=24, seed=6200)  # the seed had no part in the design of the agents
AGENTS = ("linucb_auto", "hashed_ucb", "linucb_disjoint")
QUANTILE = 0.9
N_FEATURES = 6


def add_constant(features: np.ndarray) -> np.ndarray:
    """Append a feature of 1 to contexts (d, B), because plain LinUCB has no intercept."""
    return np.vstack([features, np.ones_like(features[:1])])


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
        n_features = N_FEATURES + 1 if segments is None else len(segments)
        self.problem = Problem(n_arms=len(prices), context=Context(n_features=n_features, per_arm=False))

    def observe(self, t):
        if self.segments is None:
            x = self.streams.context.normals(t, N_FEATURES)
            self.log_worth = 3.0 + x[0] + 0.5 * x[1]
            return add_constant(x)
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
        self.problem = Problem(n_arms=n_arms, context=Context(n_features=N_FEATURES + 1, per_arm=False))

    def observe(self, t):
        x = self.streams.context.normals(t, N_FEATURES)
        self.rates = expit(self.levels + sum(self.weights * x[:, None]))
        return add_constant(x)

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


def measure_tuned_control(problem: Spec) -> np.ndarray:
    """Tune the width of LinUCB for each of two ridges, and return the regrets of the better agent."""
    mean_gap = measure_regret(problem, agent("uniform"), SAMPLE).mean() / SAMPLE.horizon  # where the search starts
    controls = [tune_width(problem, family, mean_gap, SAMPLE) for family in LINUCB_FAMILIES]
    regrets = measure_all(problem, controls, SAMPLE)
    return regrets[find_best(regrets)]


def format_tail(regret: np.ndarray) -> str:
    return f"({np.quantile(regret, QUANTILE) / regret.mean():.1f})"


def main() -> None:
    print("| problem | tuned LinUCB, regret |", " | ".join(f"`{name}`" for name in AGENTS), "|")
    print("|---|--:|" + "--:|" * len(AGENTS))
    for title, problem in list_problems(sys.argv[1] if len(sys.argv) > 1 else None):
        control = measure_tuned_control(problem)
        cells = [title, f"{control.mean():,.0f} {format_tail(control)}"]
        for name in AGENTS:
            regret = measure_regret(problem, agent(name), SAMPLE)
            cells.append(f"{compare_means(regret, control)} {format_tail(regret)}")
        print("|", " | ".join(cells), "|", flush=True)


if __name__ == "__main__":
    main()
