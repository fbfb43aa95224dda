"""The agent `chawla_context_unaware` in one file: a plug-in to read beside the paper, and to edit.

Load this file with --plugin or bandits.load_plugin, and play the agent `plain_chawla_context_unaware`.

`Learner` is the algorithm. The second class gives each learner its sticky set, and carries the messages. A test finds
the arms and the number of messages of the built-in agent, also if messages are late or lost.

Provenance: reconstructed from memory, without the paper's text; do not report the regret as that of the authors'
algorithm. The sticky sets, the defaults, the ties and the treatment of late messages are this project's choices.

References:
    [1] Chawla, Vial, Shakkottai and Srikant, "Collaborative Multi-Agent Heterogeneous Multi-Armed Bandits", ICML 2023.
"""

from collections import Counter
from math import ceil, inf, log, sqrt

import numpy as np

from bandits import register_agent


class Learner:
    """One learner, which knows only its own rewards and the recommendations that it gets."""

    def __init__(self, sticky, scale, alpha):
        self.sticky = sticky
        self.scale = scale  # for each arm: 1 for rewards in [0, 1], and 2 sd for Gaussian rewards
        self.alpha = alpha
        self.pulls = Counter()
        self.reward_sum = Counter()
        self.phase_pulls = Counter()
        self.most_played = set()  # at most one arm
        self.recommended = set()  # at most one arm

    # 1. Play UCB(alpha) on the active set: the sticky set, the last phase's most played arm, and the recommendation.
    def select_arm(self, t):
        active = [*self.sticky, *sorted(self.most_played | self.recommended)]  # ties go to the first arm
        return max(active, key=lambda arm: self.compute_index(t, arm))

    def compute_index(self, t, arm):
        n = self.pulls[arm]
        return self.reward_sum[arm] / n + self.scale[arm] * sqrt(self.alpha * log(t) / n) if n else inf

    def update(self, arm, reward):
        self.pulls[arm] += 1
        self.reward_sum[arm] += reward
        self.phase_pulls[arm] += 1

    # 2. At the end of a phase, keep the phase's most played arm, and offer that arm to all who ask.
    def end_phase(self):
        arm = max(sorted(self.phase_pulls), key=self.phase_pulls.get)
        self.most_played = {arm}
        self.recommended = set()
        self.phase_pulls.clear()
        return arm

    # 3. Take the offer of a random partner.
    def hear_partner(self, arm):
        self.recommended = {arm}


@register_agent("plain_chawla_context_unaware", source="Chawla et al. (2023), from memory")
class PlainChawlaContextUnaware:
    """Context-unaware gossip, with a `Learner` for each learner i and replication b."""

    plays_population = True

    def __init__(self, problem, streams, *, alpha=4.0, beta=3.0):
        if problem.network is None:
            raise ValueError("needs learners on a network: use the environment collaborative or multi_agent")
        self.network = problem.network
        self.beta = beta
        self.phase = 1
        scale = np.ptp(problem.reward_range) if problem.noise_sd is None else 2 * problem.noise_sd

        # 0. The sticky sets of a bandit's learners are blocks of equal size, which cover all arms.
        size = ceil(problem.n_arms / problem.design.group_size.min())
        self.learners = np.empty((problem.n_learners, streams.size), dtype=object)
        for i, b in np.ndindex(self.learners.shape):
            sticky = (problem.design.rank[i] * size + np.arange(size)) % problem.n_arms
            self.learners[i, b] = Learner(sticky, np.full(problem.n_arms, scale), alpha)

    def act(self, t, context=None):
        return np.array([[learner.select_arm(t) for learner in row] for row in self.learners])

    def update(self, t, action, feedback):
        for (i, b), learner in np.ndenumerate(self.learners):
            learner.update(action[i, b], feedback.reward[i, b])

        if t >= ceil(self.phase**self.beta):  # phase j ends in round ceil(j^beta)
            self.phase += 1
            offers = np.array([[learner.end_phase() for learner in row] for row in self.learners])
            self.network.pull(t, offers)  # each learner asks a partner, drawn from the gossip matrix

        for messages in self.network.arrivals(t):
            for i, b in np.argwhere(messages.arm >= 0):
                self.learners[i, b].hear_partner(messages.arm[i, b])
