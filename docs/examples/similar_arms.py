"""Similar arms observe each other, and arrive over time: Double-UCB for ballooning bandits.

The experiment of github.com/qh1874/GraphBandits_SimilarArms. Each replication draws its Bernoulli means, and the
feedback graph follows from them. Regret is measured against the best arm that has arrived.

Differences from the paper: 200 arms in 2,000 rounds, in place of 10,000 of each, and only its first algorithm. The
agent gets the whole graph at the start, but reads only the edges between arms that have arrived. No agent is tuned.

    python similar_arms.py
"""

import numpy as np

from bandits import Problem, agent, environment, simulate


class ArrivingArms:
    """Bernoulli arms with uniform means, of which one more arrives every few rounds."""

    def __init__(self, streams, *, n_arms=200, every=10, radius=0.05):
        self.noise = streams.reward
        self.means = streams.instance.uniforms(0, n_arms)  # (K, B)
        self.first_round = 1 + every * np.arange(n_arms)[:, None]
        self.radius = radius
        self.problem = Problem(n_arms=n_arms, reward_range=(0.0, 1.0), absent=self.absent)

    def absent(self, t):
        return t < self.first_round

    def adjacency(self):
        return abs(self.means[:, None] - self.means) < self.radius  # (K, K, B)

    def outcomes(self, t):
        return self.means, self.noise.uniforms(t, len(self.means)) < self.means


class DoubleUCB:
    """UCB among a greedy independent set of arms, and then among the neighbours of the winner."""

    def __init__(self, n_arms, horizon, adjacency, seed):
        self.adjacency = adjacency
        self.level = np.log(np.sqrt(2) * horizon**2)
        self.count = np.zeros(n_arms)
        self.total = np.zeros(n_arms)
        self.independent = []
        self.n_arrived = 0

    def select_arm(self, available):
        for arm in available[self.n_arrived :]:
            if not self.adjacency[arm, self.independent].any():
                self.independent.append(arm)
        self.n_arrived = len(available)

        count = np.maximum(self.count, 1)
        index = self.total / count + np.sqrt(self.level / count)
        winner = self.independent[index[self.independent].argmax()]
        neighbours = np.flatnonzero(self.adjacency[winner, : self.n_arrived])
        return neighbours[index[neighbours].argmax()]

    def update(self, arm, reward, observations):
        for seen, value in observations.items():
            self.count[seen] += 1
            self.total[seen] += value


def main():
    problem = environment("graph_feedback", of=environment(ArrivingArms)).named("similar arms that arrive over time")
    agents = [
        agent(DoubleUCB),
        agent("each_observation", learner=agent("ucb1")).named("UCB-N"),
        agent("each_observation", learner=agent("thompson_beta")).named("TS-N"),
        agent("thompson_beta"),
    ]

    log = simulate(problem, agents, horizon=2_000, replications=20)
    print(log)
    log.plot().savefig("similar_arms.png")


if __name__ == "__main__":
    main()
