"""Decentralised Thompson sampling on networks that change with the round.

The experiment of github.com/anushalalitha5/Decentralized-Thompson-Sampling. Each learner counts its reward N times, and
then averages the natural parameters of its posterior with its neighbours. The network is complete, or each link is up
with probability 0.49, or one random pair talks.

Differences from the paper: 16 learners in place of 64, 200 rounds in place of 800, and 200 replications in place of
2,000. Regret is that of the group. Where links fail, a link has the weight 1 / (1 + the larger degree of its two ends);
the authors' code uses the largest degree of the whole graph.

    python changing_networks.py
"""

import warnings

import numpy as np

from bandits import agent, environment, simulate


class PosteriorMixing:
    """Thompson sampling with a standard normal prior, for all learners and replications at once."""

    plays_population = True

    def __init__(self, problem, streams):
        self.random = streams.agent
        self.mixer = problem.network.mixer()
        self.weight = problem.n_learners / problem.noise_sd[:, None] ** 2
        self.arms = np.arange(problem.n_arms)[:, None]

        # For each learner: the precision of each arm's posterior, and the precision times the mean
        self.natural = np.zeros((problem.n_learners, 2, problem.n_arms, streams.size))
        self.natural[:, 0] = 1.0

    def act(self, t, context=None):
        precision, scaled_mean = self.natural[:, 0], self.natural[:, 1]
        n_learners, n_arms, _ = precision.shape
        noise = self.random.normals(t, n_learners * n_arms).reshape(precision.shape)
        return (scaled_mean / precision + noise / np.sqrt(precision)).argmax(axis=1)  # (N, B)

    def update(self, t, action, feedback):
        played = self.weight * (self.arms == action[:, None])  # (N, K, B)
        self.natural[:, 0] += played
        self.natural[:, 1] += played * feedback.reward[:, None]
        self.natural = self.mixer.mix(t, self.natural)


def main():
    arms = environment("gaussian", means=[0.1] * 16 + [0.5])
    networks = {"complete network": "all", "links up at 0.49": 0.49, "one random pair": "random_pair"}
    teams = [
        environment("multi_agent", of=arms, n_learners=16, active_links=links).named(title)
        for title, links in networks.items()
    ]
    agents = [
        agent(PosteriorMixing),
        agent("consensus_thompson"),
        agent("thompson_gaussian").named("independent"),
        agent("centralised", learner="thompson_gaussian").named("centralised"),
    ]

    # The centralised reference ignores failing links on purpose.
    warnings.filterwarnings("ignore", "centralised .* bypasses the network")
    log = simulate(teams, agents, horizon=200, replications=200)
    print(log)
    log.plot(bound=False).savefig("changing_networks.png")


if __name__ == "__main__":
    main()
