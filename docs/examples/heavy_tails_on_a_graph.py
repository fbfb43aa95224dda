"""Heavy-tailed rewards on a feedback graph: UCB on truncated means (RUNE-TEM).

The experiment of github.com/yutian-007/graphical-bandits-with-heavy-tailed-rewards: 30 Pareto arms of infinite
variance, on an undirected random graph. The environment is built in; only the agent is new.

Differences from the paper: 2,000 rounds in place of 10,000, another draw of the instance, and no elimination agents.
The paper shows each agent with the best of three factors on its width. Here all three are shown.

    python heavy_tails_on_a_graph.py
"""

import networkx
import numpy as np

from bandits import agent, environment, register_agent, simulate

SHAPE = 1.4  # of the Pareto rewards
ORDER = 1.3  # of the moment that the agent knows a bound on
MOMENT = SHAPE / (SHAPE - ORDER) * ((SHAPE - 1) / SHAPE) ** ORDER  # that moment of an arm with the mean 1
FACTORS = (1.0, 0.1, 0.01)


@register_agent("rune_tem")
class TruncatedUCB:
    """UCB whose means count the n-th sample of an arm as 0 if it exceeds a threshold that grows with n."""

    learns_from = ("reward", "observations")

    def __init__(self, problem, streams, *, factor=0.1, delta=1e-4):
        self.reveals = np.isfinite(problem.observation_sd)  # (K, K): row played, column seen
        self.level = np.log(self.reveals.sum(axis=1, keepdims=True) / delta)
        self.factor = factor
        self.count = np.zeros((problem.n_arms, streams.size))
        self.total = np.zeros((problem.n_arms, streams.size))

    def act(self, t, context=None):
        count = np.maximum(self.count, 1)
        width = 5 * MOMENT ** (1 / ORDER) * (self.level / count) ** (1 - 1 / ORDER)
        index = self.total / count + self.factor * width
        return np.where(self.count == 0, np.inf, index).argmax(axis=0)

    def update(self, t, action, feedback):
        self.count += self.reveals[action].T
        threshold = (MOMENT * self.count / self.level) ** (1 / ORDER)
        self.total += np.where(feedback.observations <= threshold, feedback.observations, 0.0)


def main():
    rng = np.random.default_rng(0)
    means = rng.permutation([1.0, 1.0, *rng.uniform(0.7, 1.0, 13), *rng.uniform(0.0, 0.7, 15)])
    arms = environment("arms", family="pareto", shape=SHAPE, means=means)
    graph = networkx.gnp_random_graph(30, 0.6, seed=0)
    problem = environment("graph_feedback", of=arms, graph=graph, scale=1.0).named("Pareto arms on a random graph")

    agents = [agent("rune_tem", factor=factor) for factor in FACTORS]
    agents += [agent("ucb_n", scale=factor) for factor in FACTORS]
    agents += [agent("rb_sda")]  # needs no scale, and ignores the graph

    log = simulate(problem, agents, horizon=2_000, replications=50)
    print(log)
    log.plot().savefig("heavy_tails_on_a_graph.png")


if __name__ == "__main__":
    main()
