"""The agent `chawla_context_aware` in one file: a plug-in to read beside the paper, and to edit.

Load this file with --plugin or bandits.load_plugin, and play the agent `plain_chawla_context_aware`.

`Learner` is the algorithm. The second class gives each learner its sticky set and peers, and carries the messages. A
test finds the arms and the number of messages of the built-in agent, also if messages are late or lost.

Provenance: reconstructed from memory, without the paper's text; do not report the regret as that of the authors'
algorithm. "if_new", the sticky sets, the defaults, the ties and the treatment of late messages are this project's.

References:
    [1] Chawla, Vial, Shakkottai and Srikant, "Collaborative Multi-Agent Heterogeneous Multi-Armed Bandits", ICML 2023.
"""

from collections import Counter
from math import ceil, inf, log, sqrt
from typing import Literal

import numpy as np

from bandits import register_agent


class Learner:
    """One learner, number `rank` in a group of `n_peers` learners who know that they share a bandit."""

    def __init__(self, sticky, scale, alpha, recommendation, n_bandits, n_peers, rank):
        self.sticky = sticky
        self.scale = scale  # for each arm: 1 for rewards in [0, 1], and 2 sd for Gaussian rewards
        self.alpha = alpha
        self.takes_all = recommendation == "always"
        self.n_bandits = n_bandits
        share_size = ceil(n_bandits / n_peers)
        self.share = slice(rank * share_size, (rank + 1) * share_size)
        self.pulls = Counter()
        self.reward_sum = Counter()
        self.phase_pulls = Counter()
        self.most_played = {}  # the arm of the learner itself, and of each peer
        self.recommended = set()  # at most one arm
        self.last_told = Counter()  # the last round in which each arm was recommended to the group

    # 1. Play UCB(alpha) on the active set: the sticky set, the group's most played arms of the last phase, the
    #    recommendation, and the learner's share of the group's list.
    def select_arm(self, t):
        others = {*self.most_played.values(), *self.recommended, *self.list_latest()[self.share]}
        return max([*self.sticky, *sorted(others)], key=lambda arm: self.compute_index(t, arm))  # ties go to the first

    def compute_index(self, t, arm):
        n = self.pulls[arm]
        return self.reward_sum[arm] / n + self.scale[arm] * sqrt(self.alpha * log(t) / n) if n else inf

    def list_latest(self):
        """Return the group's list: the M most recent distinct recommendations, sorted by arm."""
        latest_first = sorted(self.last_told, key=lambda arm: (-self.last_told[arm], arm))
        return sorted(latest_first[: self.n_bandits])

    def update(self, arm, reward):
        self.pulls[arm] += 1
        self.reward_sum[arm] += reward
        self.phase_pulls[arm] += 1

    # 2. At the end of a phase, keep the phase's most played arm. Tell the peers that arm, and offer it to all who ask.
    def end_phase(self):
        arm = max(sorted(self.phase_pulls), key=self.phase_pulls.get)
        self.most_played = {"own": arm}
        self.recommended = set()
        self.phase_pulls.clear()
        return arm

    # 3. Take the offer of a random partner, and tell the peers that recommendation.
    def hear_partner(self, t, arm):
        if self.takes_all or arm not in self.list_latest():
            self.recommended = {arm}
        self.last_told[arm] = t

    # 4. Note the most played arm of each peer, and the recommendation that each peer has got.
    def hear_peer(self, peer, topic, sent, arm):
        if topic == "most played":
            self.most_played[peer] = arm
        else:
            self.last_told[arm] = max(self.last_told[arm], sent)


@register_agent("plain_chawla_context_aware", source="Chawla et al. (2023), from memory")
class PlainChawlaContextAware:
    """Partially context-aware gossip, with a `Learner` for each learner i and replication b."""

    plays_population = True

    def __init__(
        self, problem, streams, *, r=2, recommendation: Literal["always", "if_new"] = "always", alpha=4.0, beta=3.0
    ):
        if problem.network is None:
            raise ValueError("needs learners on a network: use the environment collaborative or multi_agent")
        design = problem.design
        self.network = problem.network
        self.groups = design.groups(r)  # each learner and its peers, padded with -1
        self.beta = beta
        self.phase = 1
        scale = np.ptp(problem.reward_range) if problem.noise_sd is None else 2 * problem.noise_sd

        # 0. The sticky sets of a bandit's learners are blocks of equal size, which cover all arms.
        size = ceil(problem.n_arms / design.group_size.min())
        self.learners = np.empty((problem.n_learners, streams.size), dtype=object)
        for i, b in np.ndindex(self.learners.shape):
            sticky = (design.rank[i] * size + np.arange(size)) % problem.n_arms
            group = design.n_bandits, sum(self.groups[i] >= 0), design.rank[i] % r
            self.learners[i, b] = Learner(sticky, np.full(problem.n_arms, scale), alpha, recommendation, *group)

    def act(self, t, context=None):
        return np.array([[learner.select_arm(t) for learner in row] for row in self.learners])

    def update(self, t, action, feedback):
        for (i, b), learner in np.ndenumerate(self.learners):
            learner.update(action[i, b], feedback.reward[i, b])

        if t >= ceil(self.phase**self.beta):  # phase j ends in round ceil(j^beta)
            self.phase += 1
            offers = np.array([[learner.end_phase() for learner in row] for row in self.learners])
            self.network.pull(t, offers)  # each learner asks a partner, drawn from the gossip matrix
            self.network.pull_all_peers(t, offers, self.groups, "most played")

        while arrived := self.network.arrivals(t):  # a forwarded recommendation can arrive in the same round
            for messages in arrived:
                self.deliver(t, messages)

    def deliver(self, t, messages):
        for i, b in np.argwhere(messages.arm >= 0):
            if messages.from_peers:
                self.learners[i, b].hear_peer(messages.sender[i, b], messages.topic, messages.sent, messages.arm[i, b])
            else:
                self.learners[i, b].hear_partner(t, messages.arm[i, b])
        if not messages.from_peers:
            self.network.pull_all_peers(t, messages.arm, self.groups, "recommendation")
