"""Adversarial corruption of a team: an adaptive adversary changes the rewards of all learners from one budget.

Six learners on a ring play five Bernoulli arms. The adversary sees the plays and rewards of each round, and turns every
success of the best arm into a failure while its budget lasts. Regret uses the true means. One budget couples the
learners, so one environment takes all their arms, and `multi_agent` adds the network.

Without corruption, sharing samples helps. With corruption, the order differs: independent UCB1 uses up the budget
soonest, and recovers. Thompson sampling rarely tries the best arm again, with or without messages.

The instance is this project's own. No agent is tuned, or designed to resist corruption.

    python corrupted_team.py
"""

import numpy as np

from bandits import environment, simulate

MEANS = np.array([0.5, 0.8, 0.6, 0.3, 0.2])


class CorruptedTeam:
    """The adversary can change `corruption` rewards in all, and goes through the learners in order."""

    n_arms = 5
    n_learners = 6
    reward_range = (0, 1)

    def __init__(self, rng, *, corruption=60):
        self.rng = rng
        self.budget_left = corruption

    def step(self, arms):
        rewards = self.rng.random(self.n_learners) < MEANS[arms]
        victims = np.flatnonzero(rewards & (arms == MEANS.argmax()))[: self.budget_left]
        rewards[victims] = False
        self.budget_left -= len(victims)
        return rewards, MEANS.max() - MEANS[arms]


def declare_team(corruption):
    arms = environment(CorruptedTeam, corruption=corruption)
    return environment("multi_agent", of=arms, network="ring").named(f"corruption budget {corruption}")


def main():
    agents = ["broadcast_thompson", "broadcast_ucb", "thompson_beta", "ucb1"]
    log = simulate([declare_team(0), declare_team(60)], agents, horizon=1_000, replications=30)
    print(log)
    log.plot().savefig("corrupted_team.png")


if __name__ == "__main__":
    main()
