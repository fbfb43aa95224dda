"""The agent `atsidakou` as one plain class: a plug-in to read beside the paper, and to edit.

Load this file with --plugin or bandits.load_plugin, and play the agent `plain_atsidakou`.

Playing arm i shows a Gaussian sample of each arm j whose noise level sigma[i, j] is finite. The linear program (LP) of
the lower bound, in which the gap of the best arm is the smallest of the other gaps, is

    minimise sum over suboptimal i of c[i] gap[i],  subject to  sum_i c[i] / sigma[i, j]^2 >= 2 / gap[j]^2  for all j.

Differences from the built-in agent: ties are broken by other random numbers, and step 0 can choose other arms. A test
checks that, with the same ties and the same step 0, this class plays the same arms as the built-in agent.

Provenance: reconstructed from memory, without the paper's text; do not report the regret as that of the authors'
algorithm. Step 0, and the choice among the candidates of step 3, are this project's.

References:
    [1] Atsidakou, Papadigenopoulos, Caramanis, Sanghavi and Shakkottai, "Asymptotically-Optimal Gaussian Bandits with
        Side Observations", ICML 2022.
"""

from math import log

import numpy as np

from bandits import register_agent, solve_allocation


@register_agent("plain_atsidakou", source="Atsidakou et al. (2022), from memory", compiled=True)
class PlainAtsidakou:
    """Exploit if the plays satisfy the LP's constraints; else force exploration, or track the LP's solution."""

    def __init__(self, problem, n_arms, observation_sd, rng, *, alpha=4.01, gamma=0.5):
        if problem.reward_range or not observation_sd.all() or np.isinf(observation_sd).all(axis=0).any():
            raise ValueError("needs Gaussian noise on every edge, and an observer of every arm: use atsidakou")
        self.sigma = observation_sd  # indexed by [played, seen]
        self.precision = observation_sd**-2.0
        self.s = observation_sd.min(axis=0).max()  # the noise level of the arm that is hardest to observe
        self.alpha = alpha
        self.gamma = gamma

        self.arms = rng.permutation(n_arms)  # ties go to the first arm in this order
        self.pulls = np.zeros(n_arms)
        self.information = np.zeros(n_arms)  # sum_i pulls[i] / sigma[i, j]^2
        self.weighted_sum = np.zeros(n_arms)
        self.n_explored = 0  # the rounds of steps 2 and 3

    def select_arm(self, t):
        # 0. Observe every arm once, by a greedy set cover.
        if not all(self.information):
            gain = (self.precision / self.precision.max(axis=0)) @ (self.information == 0)
            return max(self.arms, key=lambda i: gain[i])

        mean = self.weighted_sum / self.information
        leader = mean.argmax()
        gap = mean[leader] - mean
        gap[leader] = np.inf
        gap[leader] = gap.min()  # the smallest of the other gaps
        level = 4 * self.alpha * log(t)

        # 1. Exploit if pulls / level satisfies the constraints of the LP at the estimated means.
        if min(self.information * gap**2) / level >= 2:
            return leader
        self.n_explored += 1

        # 2. Force exploration: if some arm has too little information, play its best observer.
        if min(self.information) < self.n_explored**self.gamma / (2 * self.s**2 * len(self.arms)):
            least_known = min(self.arms, key=lambda j: self.information[j])
            return min(self.arms, key=lambda i: self.sigma[i, least_known])

        # 3. Solve the LP at the estimated means, and play an arm that is behind the solution, or the leader.
        need = 2 / np.where(gap > 0, gap, np.inf) ** 2  # tied leaders have no constraint
        allocation = solve_allocation(mean[leader] - mean, self.precision, need)
        candidates = [leader] if self.precision[leader].any() else []
        candidates += [i for i in self.arms if self.pulls[i] < allocation[i] * level]
        return min(candidates, key=lambda i: self.pulls[i])

    def update(self, arm, observations):
        self.pulls[arm] += 1
        for j, sample in observations.items():
            self.information[j] += self.precision[arm, j]
            self.weighted_sum[j] += self.precision[arm, j] * sample
