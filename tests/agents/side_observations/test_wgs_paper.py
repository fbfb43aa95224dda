"""The agent `wgs` against Algorithm 1 of Wu, Gyorgy and Szepesvari (NeurIPS 2015, page 7), with its line numbers."""

from __future__ import annotations

import math
from collections import Counter

import numpy as np
import pytest

from bandits import agent, environment, simulate, solve_allocation, step_through

MEANS = [0.5, 1.0, 0.6, 0.2, 0.0]
SIGMA = 0.3
GRAPHS = ["standard", "cycle", "revealing"]


class Algorithm1:
    """The paper's algorithm, with beta(n) = a n^b. Where the paper allows several arms, the least played is chosen."""

    def __init__(self, observation_sd, *, alpha=2.01, a=0.5, b=0.5):
        self.sees = np.isfinite(observation_sd)  # row i marks the set S_i
        self.alpha = alpha
        self.a = a
        self.b = b
        self.plays = np.zeros(len(MEANS))
        self.sums = np.zeros(len(MEANS))
        self.n_explored = 0

    def list_allowed_arms(self, t, n_explored):
        """Return the line that plays in a round after the opening, and the arms that this line allows."""
        counts = self.plays @ self.sees
        means = self.sums / counts
        leader = means.argmax()
        gaps = means[leader] - means
        need = 2 * SIGMA**2 / np.maximum(gaps, np.sort(gaps)[1]) ** 2  # the set C of Equation (1)
        level = 4 * self.alpha * math.log(t)

        if (counts / level >= need).all():
            return 6, [leader]
        if counts.min() < self.a * n_explored**self.b / len(MEANS):
            return 10, np.flatnonzero(self.sees[:, counts == counts.min()].any(axis=1))

        allocation = solve_allocation(gaps, self.sees, need)
        allocation[leader] += (need - allocation @ self.sees)[self.sees[leader]].max()  # the least that suffices
        return 12, np.flatnonzero(self.plays < allocation * level)

    def select_arm(self, t):
        if t <= len(MEANS):  # line 2, in a graph with self-loops
            return t - 1
        line, arms = self.list_allowed_arms(t, self.n_explored)
        self.n_explored += line != 6
        return min(arms, key=lambda arm: self.plays[arm])

    def update(self, arm, observations):
        self.plays[arm] += 1
        for seen, value in observations.items():
            self.sums[seen] += value


def declare_instance(graph):
    return environment("gaussian_side_observations", means=MEANS, sd=SIGMA, graph=graph)


@pytest.mark.parametrize("graph", GRAPHS)
@pytest.mark.parametrize("parameters", [{}, {"alpha": 3.0, "a": 0.4, "b": 0.95}], ids=["default", "other"])
def test_every_play_is_allowed_by_the_paper_or_is_a_stated_difference(graph, parameters):
    instance = declare_instance(graph)
    lines = Counter()
    for replication in range(3):
        paper = None
        for now in step_through(instance, agent("wgs", **parameters), horizon=600, replication=replication):
            paper = paper or Algorithm1(now.environment.problem.observation_sd, **parameters)
            if (paper.plays @ paper.sees).all():  # difference: the opening ends once every arm is observed
                line, arms = paper.list_allowed_arms(now.t, paper.n_explored + 1)  # difference: this round counts
                if line == 12:  # difference: the leader is a candidate too
                    arms = [*arms, (paper.sums / (paper.plays @ paper.sees)).argmax()]
                    assert paper.plays[now.action] == paper.plays[arms].min(), now.t
                assert now.action in arms, now.t
                paper.n_explored += line != 6
                lines[line] += 1
            paper.update(now.action, now.observations)

    assert lines[6] and lines[12]
    if parameters and graph == "standard":  # in the other cases, tracking alone observes every arm often enough
        assert lines[10]


@pytest.mark.parametrize("graph", GRAPHS)
def test_differences_hardly_change_the_regret(graph):
    log = simulate(declare_instance(graph), [Algorithm1, "wgs"], horizon=600, replications=48)
    paper, built_in = log.summary()["regret"]
    assert built_in == pytest.approx(paper, rel=0.1)
