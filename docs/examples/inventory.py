"""Contextual bandit with a feedback graph: a stock level also reveals the profit of every lower level.

A shop sees four features of the day and chooses one of ten stock levels. It sells the smaller of stock and demand, so
it can tell what any lower level would have earned.

Differences from the source: the setting is that of graph feedback in github.com/VowpalWabbit/vowpal_wabbit, but the
instance is ours. Its algorithm also plays arms for what they reveal. Here the agents only learn from all that they
see, and none is tuned.

Profit is not linear in the features, so more observations need not help a linear model: compare both pairs of agents.

    python inventory.py
"""

import numpy as np

from bandits import Context, Problem, agent, environment, simulate

LEVELS = np.linspace(0.0, 1.0, 10)
N_FEATURES = 4


class Shop:
    """One shop, whose demand is linear in the features of the day, and clipped to [0, 1]."""

    def __init__(self, rng, *, unit_cost=0.4):
        self.rng = rng
        self.unit_cost = unit_cost
        direction = rng.normal(size=N_FEATURES)
        self.slopes = 0.25 * direction / np.linalg.norm(direction)
        self.problem = Problem(
            n_arms=LEVELS.size,
            reward_range=(-unit_cost, 1.0 - unit_cost),
            context=Context(n_features=N_FEATURES, per_arm=False),
        )

    def observe(self):
        features = self.rng.normal(size=N_FEATURES)
        self.demand = np.clip(0.5 + self.slopes @ features, 0.0, 1.0)
        return features

    def outcomes(self):
        profits = np.minimum(LEVELS, self.demand) - self.unit_cost * LEVELS
        return profits, profits  # the features decide the demand, so the rewards are the means


def main():
    lower_levels = np.tri(LEVELS.size)  # the row is the level played
    problem = environment("graph_feedback", of=environment(Shop), graph=lower_levels).named("ten stock levels")
    agents = [
        agent("each_observation", learner=agent("linucb_auto")),
        agent("linucb_auto"),  # ignores the graph
        agent("each_observation", learner=agent("stacked_ucb")),
        agent("stacked_ucb"),
        agent("information_index"),  # ignores the features
    ]

    log = simulate(problem, agents, horizon=1_000, replications=10)
    print(log)
    log.plot().savefig("inventory.png")


if __name__ == "__main__":
    main()
