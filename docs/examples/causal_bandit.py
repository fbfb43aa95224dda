"""Causal bandit on the parallel graph: find the best intervention within a fixed budget, and see all causes.

Fifty binary causes are independent, and only cause 0 raises the reward. An arm sets one cause, or only watches. A round
of watching is a sample of every intervention that it agrees with, but tells nothing about the m causes that are never 1
by themselves. The agent watches for half of its budget, and spends the rest on such rare interventions.

Differences from the source: the setting and the rule follow a port of github.com/finnhacks42/causal_bandits. There are
fewer replications, and the baseline, which ignores the causes, is sequential halving.

    python causal_bandit.py
"""

import numpy as np

from bandits import Feedback, environment, fixed_budget, simulate

N = 50
WATCH = 2 * N  # arm i sets cause i to 0, and arm N + i sets cause i to 1
EFFECT = 0.3


class ParallelCauses:
    """One system, in which the first m causes are 0 unless they are set, and the others are fair coins."""

    n_arms = 2 * N + 1
    reward_range = (0, 1)

    def __init__(self, rng, *, m=2):
        self.rng = rng
        self.chances = 0.5 * (np.arange(N) >= m)

    def step(self, arm):
        causes = self.rng.random(N) < self.chances
        if arm != WATCH:
            causes[arm % N] = arm >= N
        reward = self.rng.random() < 0.5 + EFFECT * causes[0]
        return Feedback(reward, EFFECT * (arm != N), extras={"causes": causes})


class WatchThenAct:
    """Watches for half of the rounds, and then tries the rare interventions in turn."""

    def __init__(self, n_arms, horizon, rng):
        self.horizon = horizon
        self.rng = rng
        self.samples = np.zeros(n_arms)
        self.wins = np.zeros(n_arms)

    def select_arm(self, t):
        half = self.horizon // 2
        if t <= half:
            return WATCH

        if t == half + 1:  # the k-th rarest intervention is rare if its frequency is below 1 / k
            order = np.argsort(self.samples, kind="stable")
            ranks = np.arange(1, order.size + 1)
            self.rare = order[self.samples[order] / half < 1 / ranks]
            self.samples[self.rare] = self.wins[self.rare] = 0
        return self.rare[t % self.rare.size]

    def update(self, arm, reward, causes):
        sampled = np.concatenate([~causes, causes, [True]]) if arm == WATCH else arm
        self.samples[sampled] += 1
        self.wins[sampled] += reward

    @fixed_budget
    def answer(self, t):
        if t < self.horizon:
            return -1
        means = self.wins / self.samples
        return self.rng.choice(np.flatnonzero(means == means.max()))


def main():
    problems = [environment(ParallelCauses, m=m) for m in (2, 8, 20, 48)]

    log = simulate(problems, [WatchThenAct, "sequential_halving"], horizon=400, replications=100)
    summary = log.summary(column="simple_regret")
    print(summary[["environment", "agent", "simple_regret", "low", "high"]].round(3).to_string(index=False))
    log.plot(against="m", column="simple_regret").savefig("causal_bandit.png")


if __name__ == "__main__":
    main()
