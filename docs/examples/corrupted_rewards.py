"""Linear bandit with adversarial corruption: optimism with confidence-weighted ridge regression (CW-OFUL).

The experiment of github.com/uclaml/CW-OFUL. In the first rounds an adversary flips the sign of every mean; regret uses
the true means.

Differences from the paper: 1,000 rounds in place of 10,000, 20 replications, and two levels of corruption. The
baselines are built in: LinUCB with the same bonus, a greedy one, and one that forgets. No agent is tuned here.

    python corrupted_rewards.py
"""

import numpy as np

from bandits import Context, Feedback, Problem, agent, environment, simulate

N_ARMS = 20
N_FEATURES = 5
NOISE = 0.1


class FlippedLinear:
    """New features in every round, and a parameter of length 1 with equal entries."""

    def __init__(self, streams, *, corrupted_rounds=100):
        self.streams = streams
        self.corrupted_rounds = corrupted_rounds
        context = Context(n_features=N_FEATURES, per_arm=True, feature_norm=1.0, parameter_norm=1.0)
        self.problem = Problem(n_arms=N_ARMS, noise_sd=np.full(N_ARMS, NOISE), context=context)

    def observe(self, t):
        uniforms = self.streams.context.uniforms(t, N_FEATURES * N_ARMS).reshape(N_FEATURES, N_ARMS, -1)
        features = (2 * uniforms - 1) / np.sqrt(N_FEATURES)
        self.means = features.sum(axis=0) / np.sqrt(N_FEATURES)  # (K, B)
        return features

    def step(self, t, action):
        mean = self.means[action, np.arange(action.size)]
        sign = -1 if t <= self.corrupted_rounds else 1
        return Feedback(sign * mean + NOISE * self.streams.reward.normal(t), regret=self.means.max(axis=0) - mean)


class WeightedOFUL:
    """LinUCB that gives little weight to a reward whose features it knows little about."""

    def __init__(self, n_features, seed, *, threshold=0.2, bonus=1.5):
        self.threshold = threshold
        self.bonus = bonus
        self.gram = np.eye(n_features)
        self.moment = np.zeros(n_features)

    def select_arm(self, arm_features):
        solved = np.linalg.solve(self.gram, arm_features.T).T  # (K, d)
        widths = np.sqrt((solved * arm_features).sum(axis=1))
        return (solved @ self.moment + self.bonus * widths).argmax()

    def update(self, chosen_features, reward):
        width = np.sqrt(chosen_features @ np.linalg.solve(self.gram, chosen_features))
        weight = min(1.0, self.threshold / width)
        self.gram += weight * np.outer(chosen_features, chosen_features)
        self.moment += weight * reward * chosen_features


def main():
    problems = [environment(FlippedLinear, corrupted_rounds=n).named(f"{n} corrupted rounds") for n in (0, 100)]
    agents = [
        agent(WeightedOFUL).named("CW-OFUL"),
        agent("linucb", alpha=1.5),
        agent("linucb", alpha=0.0),
        agent("d_linucb"),
    ]

    log = simulate(problems, agents, horizon=1_000, replications=20)
    print(log)
    log.plot().savefig("corrupted_rewards.png")


if __name__ == "__main__":
    main()
