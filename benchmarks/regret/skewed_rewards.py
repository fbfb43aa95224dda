"""Regret and stuck replications of `linucb_auto` and `hashed_ucb` on revenue per visit, which is skewed.

    python benchmarks/regret/skewed_rewards.py

A replication is *stuck* if its second half loses over 90 % of what is lost without the most valuable arm.
"""

from collections.abc import Sequence

import numpy as np
from scipy.special import expit, logit, ndtri

from bandits import Context, Feedback, Problem, agent, environment, register_environment, simulate
from bandits.protocol import FloatArray
from bandits.simulation.specs import Spec

HORIZON = 10_000
SEED = 7300  # had no part in the design of the agents
REPLICATIONS = {"linucb_auto": 200, "hashed_ucb": 48}
LEVELS = (np.arange(400) + 0.5) / 400
BASKETS = {"log-normal": np.exp(0.8 * ndtri(LEVELS)), "Pareto": LEVELS**-0.4}  # equally likely multiples of a size
FEATURES = ndtri(LEVELS)

# The first three problems were used to design the rule for skewed rewards.
PROBLEMS = {
    "the rarest and largest baskets earn most": {"rates": [0.1, 0.05, 0.02, 0.2], "sizes": [12, 25, 134, 6]},
    "equal baskets": {"rates": [0.04, 0.05, 0.08, 0.03], "sizes": [40, 40, 40, 40]},
    "the largest baskets earn least": {"rates": [0.25, 0.08, 0.005, 0.1], "sizes": [15, 20, 130, 10]},
    "Pareto baskets, rates depend on the context": {
        "rates": [0.15, 0.1, 0.06, 0.2, 0.08, 0.025],
        "sizes": [8, 12, 18, 5, 14, 100],
        "slopes": [0.3, -0.3, 0.0, -0.2, 0.4, -0.3],
        "law": "Pareto",
    },
    "the best page sells to 1 %": {"rates": [0.03, 0.01, 0.05], "sizes": [30, 200, 20]},
}


def compute_rates(rates: Sequence[float], slopes: Sequence[float] | None) -> FloatArray:
    """Return the probability of a sale for each page and each value of the first feature, (K, 400)."""
    return expit(logit(rates)[:, None] + np.outer(slopes or np.zeros(len(rates)), FEATURES))


@register_environment("skewed_revenue")
class SkewedRevenue:
    """Each arm is a page of a shop, and the reward is the revenue of a visit. Visitors have two normal features.

    Args:
        rates: The share of each page's visitors who buy.
        sizes: The scale of each page's baskets.
        slopes: The effect of the first feature on the log odds of a sale. Default: none.
        law: A key of `BASKETS`.
    """

    def __init__(
        self,
        streams,
        *,
        rates: Sequence[float],
        sizes: Sequence[float],
        slopes: Sequence[float] | None = None,
        law: str = "log-normal",
    ):
        self.streams = streams
        self.rates = compute_rates(rates, slopes)
        self.baskets = np.outer(sizes, BASKETS[law])
        means = self.rates * self.baskets.mean(axis=1, keepdims=True)
        self.gaps = means.max(axis=0) - means
        self.problem = Problem(n_arms=len(rates), context=Context(n_features=3, per_arm=False))

    def observe(self, t):
        first, second = (LEVELS.size * self.streams.context.uniforms(t, 2)).astype(int)
        self.visitor = first
        return np.vstack([FEATURES[first], FEATURES[second], np.ones(first.size)])

    def step(self, t, action):
        sale, size = self.streams.reward.uniforms(t, 2)
        basket = self.baskets[action, (LEVELS.size * size).astype(int)]
        return Feedback(basket * (sale < self.rates[action, self.visitor]), self.gaps[action, self.visitor])


def measure(parameters: dict, player: Spec) -> tuple[FloatArray, float]:
    """Return the regret of each replication, and the share of stuck replications."""
    rounds = [HORIZON // 2, HORIZON]
    sizes = {"horizon": HORIZON, "replications": REPLICATIONS[player.name], "checkpoints": rounds}
    log = simulate(environment("skewed_revenue", **parameters), player, seed=SEED, **sizes)
    half, full = (log.to_pandas(at=t)["regret"].to_numpy() for t in rounds)

    gaps = SkewedRevenue(None, **parameters).gaps
    loss = max(np.delete(gaps, arm, axis=0).min(axis=0).mean() for arm in range(len(gaps)))
    return full, np.mean(full - half > 0.9 * loss * HORIZON / 2)


def main() -> None:
    print("| problem | agent | regret | stuck |")
    print("|---|---|--:|--:|")
    for title, parameters in PROBLEMS.items():
        for name in REPLICATIONS:
            regret, stuck = measure(parameters, agent(name))
            print(f"| {title} | `{name}` | {regret.mean():,.0f} | {100 * stuck:.1f} % |", flush=True)


if __name__ == "__main__":
    main()
