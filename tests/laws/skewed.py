"""Instances with skewed and two-point rewards, and the share of replications that are stuck on a worse arm."""

from __future__ import annotations

import numpy as np
import pandas as pd
from scipy.special import ndtri

from bandits import Context, Feedback, Problem, environment, simulate

from .verdicts import SEED

HORIZON = 10_000
LEVELS = (np.arange(100) + 0.5) / 100


def list_two_points(usual, rare, percent):
    return [rare] * percent + [usual] * (100 - percent)


def list_revenues(n_buyers, log_median):
    """Return the revenues of 4,000 visits, of which some end with a log-normal basket."""
    baskets = np.exp(log_median + 0.8 * ndtri((np.arange(n_buyers) + 0.5) / n_buyers))
    return [*baskets, *[0.0] * (4000 - n_buyers)]


# For each arm, equally likely rewards. Until a rare reward comes, a worse arm looks best.
TABLES = {
    "adverts": [list_two_points(-c, 10 - c, n) for c, n in [(0.1, 2), (0.2, 3), (0.4, 10), (0.3, 5), (0.5, 6)]],
    "commission": [list_two_points(*arm) for arm in [(1.2, 20, 1), (1.0, 20, 6), (1.4, 20, 1), (1.3, 20, 2)]],
    "safe and risky": [*([[safe] * 100 for safe in (0.2, 0.22, 0.18)]), list_two_points(0.1, 1.0, 25), [0.0] * 100],
    "rare losses": [list_two_points(*arm) for arm in [(1.0, -9.0, 8), (0.7, -9.0, 1), (0.9, -9.0, 7)]],
    "long tail": [0.1 + 0.05 * LEVELS, 0.05 + 0.95 * LEVELS**5, 0.12 * LEVELS, 0.08 + 0.1 * LEVELS**3],
    "baskets": [list_revenues(*page) for page in [(400, 2.5), (200, 3.2), (80, 4.9), (800, 1.8)]],
}


class Tables:
    """Arms that draw from one of `TABLES`, with a context that says nothing of the rewards."""

    def __init__(self, streams, *, table: str):
        self.streams = streams
        self.table = np.array(TABLES[table], dtype=float)
        self.gaps = self.table.mean(axis=1).max() - self.table.mean(axis=1)
        context = Context(n_features=2, per_arm=False)
        self.problem = Problem(
            n_arms=self.gaps.size, reward_range=(self.table.min(), self.table.max()), context=context
        )

    def observe(self, t):
        return np.vstack([self.streams.context.uniform(t), np.ones(self.streams.size)])

    def step(self, t, action):
        drawn = self.streams.reward.integers(t, self.table.shape[1])
        return Feedback(self.table[action, drawn], self.gaps[action])


def build_arms(name):
    return environment("arms", data=pd.DataFrame({f"arm {k}": rewards for k, rewards in enumerate(TABLES[name])}))


SETTINGS = {
    "alone": build_arms,
    "graph": lambda name: environment("graph_feedback", of=build_arms(name), graph=[[0, 2]]),
    "team": lambda name: environment("multi_agent", of=build_arms(name), n_learners=2),
    "context": lambda name: environment(Tables, table=name),
}


def measure_stuck_share(player, setting, name, replications=1000):
    """Return the share of replications that lose nearly the smallest gap, or more, in each round of the second half."""
    instance = SETTINGS[setting](name)
    rounds = [HORIZON // 2, HORIZON]
    log = simulate(instance, player, horizon=HORIZON, replications=replications, checkpoints=rounds, seed=SEED)

    half, full = (log.to_pandas(at=t)["regret"].to_numpy() / instance.given.get("n_learners", 1) for t in rounds)
    second, best = np.sort(np.mean(TABLES[name], axis=1))[-2:]
    return (full - half > 0.9 * (best - second) * HORIZON / 2).mean()
