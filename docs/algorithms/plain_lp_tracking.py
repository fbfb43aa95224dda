"""The agent `lp_tracking` as one plain class: a plug-in to read beside its proof, and to edit.

Load this file with --plugin or bandits.load_plugin, and play the agent `plain_lp_tracking`.

Playing arm i shows a Gaussian sample of each arm j whose noise level sigma[i, j] is finite. The Graves-Lai program of
the lower bound allocates plays per unit of log t. If the best arm observes itself, the program is linear (an LP):

    minimise sum_i c[i] gap[i],  subject to  sum_i c[i] / sigma[i, j]^2 >= 2 / gap[j]^2  for all suboptimal j.

Differences from the built-in agent: ties are broken by other random numbers, and step 0 can choose other arms. A test
checks that, with the same ties and the same step 0, this class plays the same arms as the built-in agent.

Provenance: the algorithm and its proof, docs/results/lp-tracking-proof.md, are this project's own and not reviewed.
"""

from math import log, sqrt

import numpy as np

from bandits import register_agent, solve_allocation
from bandits.theory.information_lp import lower_bound


@register_agent("plain_lp_tracking", source="this project", compiled=True)
class PlainLPTracking:
    """Exploit if a likelihood-ratio test accepts the leader; else force exploration, or track the LP's solution."""

    def __init__(self, problem, n_arms, observation_sd, rng, *, a=0.5, b=0.5, c=0.0):
        if problem.reward_range or not observation_sd.all() or np.isinf(observation_sd).all(axis=0).any():
            raise ValueError("needs Gaussian noise on every edge, and an observer of every arm: use lp_tracking")
        self.sigma = observation_sd  # indexed by [played, seen]
        self.precision = observation_sd**-2.0
        self.best_precision = self.precision.max(axis=0)
        self.a = a
        self.b = b
        self.c = c

        self.arms = rng.permutation(n_arms)  # ties go to the first arm in this order
        self.pulls = np.zeros(n_arms)
        self.information = np.zeros(n_arms)  # sum_i pulls[i] / sigma[i, j]^2
        self.weighted_sum = np.zeros(n_arms)
        self.n_explored = 0  # the rounds of steps 2 and 3

    def select_arm(self, t):
        # 0. Observe every arm once, by a greedy set cover.
        if not all(self.information):
            gain = (self.precision / self.best_precision) @ (self.information == 0)
            return max(self.arms, key=lambda i: gain[i])

        mean = self.weighted_sum / self.information
        leader = mean.argmax()
        gap = mean[leader] - mean
        level = log(t) + self.c * log(max(log(t), 1))

        # 1. Exploit if a likelihood-ratio test separates the leader from every other arm.
        rivals = [j for j in self.arms if j != leader and gap[j] ** 2 / (2 * self.compute_variance(leader, j)) < level]
        if not rivals:
            return leader
        self.n_explored += 1

        # 2. Force exploration: every arm needs the information of a n^b / K plays of its best observer.
        equivalent_plays = self.information / self.best_precision
        least_known = min(self.arms, key=lambda j: equivalent_plays[j])
        if equivalent_plays[least_known] < self.a * self.n_explored**self.b / len(self.arms):
            return self.find_best_observer(least_known)

        # 3a. Solve the program at the estimated means.
        if self.precision[leader, leader] > 0:
            need = 2 / np.where(gap > 0, gap, np.inf) ** 2
            allocation = solve_allocation(gap, self.precision, need)
        else:  # the program is not linear, and the class then plays in Python
            allocation = lower_bound(mean, self.sigma, kind="graves_lai").allocation.copy()

        # 3b. The LP treats the leader's observations as free. If they are very noisy for arm j, also play the arm that
        #     observes j best.
        for rival in rivals:
            j = rival if self.information[rival] < self.information[leader] else leader
            if 0 < self.precision[leader, j] < self.best_precision[j] / level**2:
                i = self.find_best_observer(j)
                allocation[i] = max(allocation[i], 2 / (self.precision[i, j] * gap[rival] ** 2))

        # 3c. Play an arm that is behind its allocation, or the leader.
        candidates = [leader] if self.precision[leader].any() else []
        candidates += [i for i in self.arms if self.pulls[i] < allocation[i] * (level + 1 / sqrt(t))]
        return min(candidates, key=lambda i: self.pulls[i])

    def compute_variance(self, i, j):
        """Return the variance of the estimated gap between two arms."""
        return 1 / self.information[i] + 1 / self.information[j]

    def find_best_observer(self, j):
        return min(self.arms, key=lambda i: self.sigma[i, j])

    def update(self, arm, observations):
        self.pulls[arm] += 1
        for j, sample in observations.items():
            self.information[j] += self.precision[arm, j]
            self.weighted_sum[j] += self.precision[arm, j] * sample
