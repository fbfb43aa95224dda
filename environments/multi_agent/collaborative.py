"""Decentralised multi-agent bandits: N learners on M heterogeneous bandits exchange messages over a graph.

All bandits have the same K arms. Learner i plays bandit m(i), and does not know which other learners share it. Its
reward from arm k is Bernoulli or Gaussian with mean ``means[m(i)][k]``. Rewards are independent over learners and
rounds, even for two learners that play the same arm of the same bandit. Regret is measured against the best arm of the
learner's own bandit. The log sums it over learners (group regret), unless it is kept per learner.

Messages go through `problem.network`: an arm from a partner that is drawn from the gossip matrix, or arrays from all
neighbours. By gossip, a bandit's best arm reaches all its learners only under two conditions. One of them must always
hold it (coverage). And they must be connected among themselves, because learners of other bandits do not keep
recommending it.

Malicious learners get false rewards, which the log has, too, and send false messages: see `bandits.network.adversary`.
Their regret counts as 0, so that group regret is that of the honest ones.

Both named instances are this project's own. With ``g = 0.6180339887498949``, arm k of bandit m has the mean

    "reference"    0.8 frac((k + 1) g (m + 1)), but 0.95 at its best arm m floor(K / M), and 0.85 at the next arm
    "similar"      0.1 + 0.8 frac((k + 1) g) + spread (2 frac((k + 1) (m + 1) sqrt(2)) - 1)

References:
    [1] Chawla, Vial, Shakkottai and Srikant, "Collaborative Multi-Agent Heterogeneous Multi-Armed Bandits", ICML 2023.
    [2] Chawla, Sankararaman, Ganesh and Shakkottai, "The Gossiping Insert-Eliminate Algorithm for Multi-Agent
        Bandits", AISTATS 2020 (one bandit).
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import Any, Literal

import numpy as np

from bandits import checks
from bandits.interfaces import SupportsActiveArms, SupportsUpperBound, supports
from bandits.io.graphs.graph import describe, numbered
from bandits.network import Design, Network
from bandits.network.adversary import Adversary, Attack
from bandits.numerics.arrays import empty
from bandits.numerics.kernels import lean_kernel, unsigned
from bandits.numerics.philox import Key, normal_pair, uniform_pair
from bandits.numerics.streams import Streams
from bandits.protocol import Abilities, BoolArray, Bound, Feedback, FloatArray, IntArray, Problem
from bandits.registry import register_environment

from .._base import BaseEnvironment
from ..stochastic.bernoulli import bernoulli_lai_robbins
from ..stochastic.gaussian import gaussian_lai_robbins
from ._gossip_matrix import gossip_matrix, resolve
from ._spreading import Unreached, spreading_warnings, unreached

__all__ = ["Collaborative", "reference_means"]

_GOLDEN = 0.6180339887498949


@lean_kernel
def draw_noise(key: Key, t: int, gaussian: bool, out: FloatArray) -> None:
    """One number per learner and replication, (N, B): standard normal or uniform, keyed by (round, learner).

    They are those of `Stream.normals` and `uniforms`, whose checks would take a tenth of a round of few replications.
    """
    n_learners, size = out.shape
    for j in range((n_learners + 1) // 2):
        x, y = out[2 * j], out[min(2 * j + 1, n_learners - 1)]  # an odd last row is written twice, x last
        if gaussian:
            for b in range(size):
                u, v = normal_pair(key, b, t, j)
                y[b] = v
                x[b] = u
        else:
            for b in range(size):
                u, v = uniform_pair(key, b, t, j)
                y[b] = v
                x[b] = u


@lean_kernel
def pay(
    means: FloatArray, top: FloatArray, sd: float, learners: IntArray, noise: FloatArray,
    arm: IntArray, reward: FloatArray, regret: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Reward and regret of the arms of some learners (G,), all (G, B); sd < 0 for Bernoulli arms.

    Every learner has its means (N, K), the largest of them (N,) and its noise (N, B).
    """
    for g in range(learners.size):
        own = means[learners[g]]
        best = top[learners[g]]
        z = noise[learners[g]]
        for b in range(arm.shape[1]):  # the look-up is a loop of its own: else none is vectorised
            reward[g, b] = own[unsigned(arm[g, b])]
        for b in range(arm.shape[1]):
            mean = reward[g, b]
            success = 1.0 if z[b] < mean else 0.0
            reward[g, b] = mean + sd * z[b] if sd >= 0.0 else success
            regret[g, b] = best - mean


@lean_kernel
def play_round(
    key: Key, means: FloatArray, top: FloatArray, sd: float, everyone: IntArray, noise: FloatArray,
    t: int, action: IntArray, reward: FloatArray, regret: FloatArray, total_regret: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Draw the noise of round t, `pay` all learners, and add up each one's regret, (N, B)."""
    draw_noise(key, t, sd >= 0.0, noise)
    pay(means, top, sd, everyone, noise, action, reward, regret)
    for i in range(regret.shape[0]):
        for b in range(regret.shape[1]):
            total_regret[i, b] += regret[i, b]


@register_environment("collaborative", source="Chawla, Vial, Shakkottai and Srikant (2023)")
class Collaborative(BaseEnvironment):
    """Decentralised multi-agent bandit: N learners on M bandits exchange arms or statistics over a graph.

    Args:
        n_learners: Number of learners N, the agents of the multi-agent system.
        n_bandits: Number of bandits M. Leave it out if ``means`` are given.
        n_arms: Number of arms K of a named instance. Leave it out if ``means`` are given.
        means: M lists of K means instead of a named instance, or the name of a file with them.
        rewards: "bernoulli" or "gaussian".
        sd: Standard deviation of Gaussian rewards.
        assignment: The bandit of each learner, as a list or by name. Default: learner i learns bandit i mod M.
        network: Communication graph: "complete", "ring", "star", "grid", "erdos_renyi" (one graph for all replications)
            or "same_bandit"; a learner asks a uniformly random neighbour. Or an N x N gossip matrix, whose row i has
            the probabilities with which learner i asks each learner, or zeros if it never asks. Or a graph of at most
            5,000 nodes, which also gives ``n_learners``: an adjacency or weight matrix, an edge list, a networkx graph,
            or a file (CSV, SNAP, KONECT, GML, GraphML, GEXF, Pajek, Matrix Market). In a directed graph, an edge from i
            to j means that i asks j: messages run against the arrows. Pass ``G.reverse()`` to turn them.
        edge_probability: Probability of an edge between two learners, for "erdos_renyi" only. None means 0.3.
        peers: Largest group of learners of one bandit that may know each other. None means no limit.
        delay: Message delay: rounds until a message arrives.
        loss: Message loss: probability that a message is lost.
        budget: Communication budget: largest total number of messages that each learner may get.
        away: Outages [learner, first round, last round], in which a learner plays on, but neither sends nor receives.
        splits: Network partitions [first round, last round, n], in which nothing passes between the learners below n
            and the others.
        learner_names: Name of each learner, in order. Default: the names of the network's nodes.
        instance: The means, unless they are given: "reference", with very different bandits, or "similar", with
            bandits that all deviate a little from the same means.
        spread: Largest deviation of a mean, for "similar" only; at most 0.1 for Bernoulli rewards. None means 0.05.
        connect_bandits: Draw "erdos_renyi" anew until the learners of each bandit are connected among themselves, as
            gossip of arms needs. Edges are then more frequent within a bandit than between bandits.
        malicious: The learners that recommend bad arms and report false statistics. Their regret does not count.
        attack: Their lie: "hide_best" (the best arm never pays), "invert" (high rewards are low), "praise_worst" (the
            five worst arms always pay), or "forge" ("hide_best", also in the name of others whose records they relay).
    """

    examples = (
        {"n_learners": 6, "n_bandits": 2, "n_arms": 9},
        {
            "n_learners": 5,
            "means": [[0.5, 0.2, 0.1, 0.3, 0.1], [0.1, 0.6, 0.2, 0.2, 0.3]],
            "rewards": "gaussian",
            "sd": 0.5,
            "assignment": [0, 0, 1, 1, 1],
            "network": [
                [0, 0.5, 0.5, 0, 0],
                [1, 0, 0, 0, 0],
                [0, 0, 0, 0.5, 0.5],
                [0.1, 0, 0.9, 0, 0],
                [0, 0, 0, 1, 0],
            ],
            "delay": 2,
            "loss": 0.2,
            "budget": 3,
            "away": [[1, 5, 20]],
            "splits": [[10, 30, 2]],
            "peers": 2,
        },
        {"n_learners": 4, "n_bandits": 2, "n_arms": 7, "instance": "similar"},
    )
    later_parameters = ("learner_names", "instance", "spread", "connect_bandits", "malicious", "attack")
    naming_parameters = ("learner_names",)
    resolve = staticmethod(resolve)

    def __init__(
        self,
        streams: Streams,
        *,
        n_learners: int = 24,
        n_bandits: int | None = None,
        n_arms: int | None = None,
        means: Sequence[Sequence[float]] | None = None,
        rewards: Literal["bernoulli", "gaussian"] = "bernoulli",
        sd: float = 1.0,
        assignment: Sequence[int] | None = None,
        network: str | Sequence[Sequence[float]] = "complete",
        edge_probability: float | None = None,
        peers: int | None = None,
        delay: int = 0,
        loss: float = 0.0,
        budget: int | None = None,
        away: Sequence[Sequence[int]] = (),
        splits: Sequence[Sequence[int]] = (),
        learner_names: Sequence[str] | None = None,
        instance: Literal["reference", "similar"] = "reference",
        spread: float | None = None,
        connect_bandits: bool = False,
        malicious: Sequence[int] = (),
        attack: Attack = "hide_best",
    ) -> None:
        _check_instance(instance, means, spread, rewards)
        if means is None:
            self.means = _named_means(instance, n_bandits, n_arms, spread)
        else:
            self.means = _given_means(means, n_bandits, n_arms, rewards)
        self.bandit = _assignment(assignment, n_learners, self.means.shape[0])
        checks.at_least("sd", sd, 0)
        checks.at_least("delay", delay, 0)
        if not 0 <= loss <= 1:
            raise ValueError(f"loss must lie in [0, 1], got {loss}")
        if budget is not None:
            checks.at_least("budget", budget, 0)
        _check_periods(n_learners, away, splits)
        if peers is not None:
            checks.at_least("peers", peers, 1)
        n_arms = self.means.shape[1]
        self.gossip = gossip_matrix(network, self.bandit, edge_probability, streams.seed, connect_bandits)
        self.note = None if isinstance(network, str) else _network_note(self.gossip)
        self._names = learner_names or numbered(n_learners)
        self.honest = _honest(malicious, attack, n_learners)
        self._gaussian = rewards == "gaussian"
        self._sd = sd if self._gaussian else -1.0
        self._adversary = None if self.honest.all() else self._adversary_of(streams, attack)
        faults: dict[str, Any] = {"delay": delay, "loss": loss, "budget": budget, "away": away, "splits": splits}
        self.network = Network(streams.network, self.gossip, n_arms, adversary=self._adversary, **faults)
        self._false_rewards = True
        self.best = np.argmax(self.means, axis=1).astype(np.int64)
        self._gaps = self.means.max(axis=1, keepdims=True) - self.means
        self._key = streams.reward.key
        shape = (n_learners, streams.size)
        self._noise = empty(shape)
        self._arms = self.means[self.bandit], self.means.max(axis=1)[self.bandit], self._sd
        self._feedback = Feedback(empty(shape), empty(shape))
        self._total_regret = np.zeros(shape)
        self._has_played = np.zeros(n_learners, dtype=np.bool_)
        self._played = np.empty(shape, dtype=np.int64)
        self._in_turn = False  # whether any learner has played in this round yet
        self._everyone = np.arange(n_learners)
        self._watched: SupportsActiveArms | None = None
        self.problem = Problem(
            n_arms=n_arms,
            noise_sd=np.full(n_arms, sd) if self._gaussian else None,
            reward_range=None if self._gaussian else (0.0, 1.0),
            n_learners=n_learners,
            network=self.network,
            design=Design(self.bandit, peers),
        )

    def _adversary_of(self, streams: Streams, attack: Attack) -> Adversary:
        extremes = (0.0, 1.0)
        if self._gaussian:
            extremes = (self.means.min() - self._sd, self.means.max() + self._sd)
        liars = np.flatnonzero(~self.honest)
        return Adversary(streams.network, liars, attack, self.means[self.bandit[liars]], extremes)

    def step(self, t: int, action: IntArray) -> Feedback:
        """Play one round of all learners: action, reward and regret are (N, B)."""
        if self._in_turn:
            if (action != self._played)[self._has_played].any():
                raise ValueError(
                    "a learner's action differs from the arm that it played in turn. act() must return the arms given "
                    "to play_in_turn()."
                )
            self._has_played[:] = self._in_turn = False
        out = self._feedback
        results = (out.reward, out.regret, self._total_regret)
        play_round(self._key, *self._arms, self._everyone, self._noise, t, action, *results)
        if self._adversary is not None:
            out.regret[self._adversary.learners] = 0.0
            if self._false_rewards:
                self._adversary.falsify_rewards(action, out.reward)
        return out

    def play_in_turn(self, t: int, learners: IntArray, arm: IntArray) -> FloatArray:
        """Play the arms (G, B) of some learners (G,) before the others, and return their rewards, which `step` repeats.

        Raises:
            ValueError: One of them has played in this round.
        """
        if self._has_played[learners].any():
            raise ValueError(
                f"one of the learners {learners.tolist()} has already played in this round: each plays once"
            )
        if not self._in_turn:
            draw_noise(self._key, t, self._gaussian, self._noise)
        self._has_played[learners] = self._in_turn = True
        self._played[learners] = arm
        reward = np.empty(arm.shape)
        pay(*self._arms, learners, self._noise, arm, reward, np.empty(arm.shape))
        return reward

    def best_action(self, t: int) -> IntArray:
        """The best arm of each learner's bandit: int64 (N, B)."""
        return np.repeat(self.best[self.bandit, None], self._noise.shape[1], axis=1)

    def watch(self, agent: Any) -> None:
        """Log from now on which learners hold their bandit's best arm, if the agent says so."""
        if supports(agent, SupportsActiveArms):
            self._watched = agent
        self._false_rewards = not Abilities.of(agent).shares_outside_network  # no fault affects such a reference

    def log(self, t: int) -> dict[str, Any]:
        """Each learner's messages and bits so far, and whether it holds its bandit's best arm, each (N, B).

        ``worst_regret`` has the regret of the honest learner that has most, and 0 for all others, so that its sum over
        learners is their maximum.
        """
        regret = self._total_regret * self.honest[:, None]
        is_worst = self._everyone[:, None] == regret.argmax(axis=0)
        columns: dict[str, Any] = {"messages": self.network.messages, "bits": self.network.bits}
        columns["worst_regret"] = regret * is_worst
        if self._watched is not None:
            held = [self._watched.holds(arm) for arm in self._best_arms]
            columns["holders"] = np.logical_or.reduce(held).astype(np.int64)
        return columns

    @cached_property
    def _best_arms(self) -> list[IntArray]:
        """Each learner's first best arm, its second, and so on, each (N,); a learner with fewer repeats its last."""
        tied = (self._gaps == 0.0)[self.bandit]
        rank = np.cumsum(tied, axis=1)
        last = tied.sum(axis=1)
        return [(rank == np.minimum(j + 1, last)[:, None]).argmax(axis=1) for j in range(last.max())]

    def remarks(self, agent: Any) -> list[str]:
        """Warn of learners that a bandit's best arm cannot reach, and pass on the agent's own warnings."""
        remarks = getattr(agent, "remarks", None)
        lines = list(remarks) if isinstance(remarks, list | tuple) else []
        return lines + spreading_warnings(agent, self.network, self._unreached(agent), self._names)

    def _unreached(self, agent: Any) -> list[Unreached]:
        best = (self._gaps == 0.0)[self.bandit]
        return unreached(agent, self.network, self.bandit, best & self.honest[:, None])

    def bound(self) -> Bound:
        """Lower bound on the group regret of any policy, even one that pools all rewards and knows who shares a bandit.

        ``sum over bandits m and arms k of gap / kl(means[m][k], best mean of m)``, times log T.

        Provenance: this project's derivation.
        """
        terms = self._terms()[np.unique(self.bandit[self.honest])]
        return Bound("lower bound, full cooperation", np.array([terms.sum()]))

    def more_bounds(self) -> tuple[Bound, ...]:
        """Lower bound on the group regret of policies that use a message only as a recommendation of an arm.

        Each learner must then distinguish the best arms of all bandits by itself, which costs ``sum over learners i and
        the bandits' best arms l of gap / kl(means[m(i)][l], best mean of m(i))``, times log T. With groups of r
        learners that share everything, divide by r. The bound does not hold if learners know or find out who shares
        their bandit, because arm indices can encode rewards.

        Provenance: this project's derivation.
        """
        constant = self._terms()[:, np.unique(self.best)][self.bandit[self.honest]].sum()
        return (Bound("lower bound, context unaware", np.array([constant])),)

    def upper_bound_of(self, agent: Any) -> float | None:
        """An agent's guarantee on group regret per ln T; None if it has none, or the best arms cannot spread."""
        messages_end = self.network.silent or "budget" in self.network.faults
        if messages_end or self._adversary is not None or not supports(agent, SupportsUpperBound):
            return None
        if self._unreached(agent):
            return None
        constants = agent.upper_bound(self._gaps[self.bandit])
        return None if constants is None else float(np.sum(constants))

    def _terms(self) -> FloatArray:
        """Regret per log T of each bandit's arms, shape (M, K)."""
        if self._gaussian:
            return gaussian_lai_robbins(self.means.T, np.full(self.means.shape[1], self._sd)).T
        return bernoulli_lai_robbins(self.means.T).T


def reference_means(n_bandits: int, n_arms: int) -> FloatArray:
    """The reference instance, shape (M, K)."""
    m = np.arange(n_bandits)[:, None]
    k = np.arange(n_arms)[None, :]
    means: FloatArray = 0.8 * np.modf((k + 1) * _GOLDEN * (m + 1))[0]
    best = np.arange(n_bandits) * (n_arms // n_bandits)
    means[np.arange(n_bandits), (best + 1) % n_arms] = 0.85
    means[np.arange(n_bandits), best] = 0.95
    return means


def _network_note(gossip: FloatArray) -> str:
    """The line in which a run says which network it plays."""
    asks = gossip > 0
    if np.array_equal(asks, asks.T):
        return f"Network: {describe(asks)}."
    return f"Network: {describe(asks)}; an edge from i to j lets i hear j."


def _check_instance(instance: str, means: Any, spread: float | None, rewards: str) -> None:
    if means is not None and instance != "reference":
        raise ValueError(f"instance='{instance}' and means both give the means: leave out one of them")
    if spread is None:
        return
    if instance != "similar":
        raise ValueError(f"spread={spread} applies only to instance='similar': leave it out")
    checks.at_least("spread", spread, 0)
    if rewards == "bernoulli" and spread > 0.1:
        raise ValueError(f"spread must be at most 0.1, got {spread}: the mean of a Bernoulli arm lies in [0, 1]")


def _named_means(instance: str, n_bandits: int | None, n_arms: int | None, spread: float | None) -> FloatArray:
    """Means (M, K) of a named instance."""
    n_bandits = 4 if n_bandits is None else n_bandits
    n_arms = 40 if n_arms is None else n_arms
    if instance == "similar":
        checks.at_least("n_bandits", n_bandits, 1)
        checks.at_least("n_arms", n_arms, 1)
        return _similar_means(n_bandits, n_arms, 0.05 if spread is None else spread)
    if n_bandits < 1 or n_arms < n_bandits:
        raise ValueError(f"n_arms ({n_arms}) must be at least n_bandits ({n_bandits}), which must be at least 1")
    return reference_means(n_bandits, n_arms)


def _similar_means(n_bandits: int, n_arms: int, spread: float) -> FloatArray:
    """The instance of similar bandits, shape (M, K)."""
    m = np.arange(n_bandits)[:, None]
    k = np.arange(n_arms)[None, :]
    common = 0.1 + 0.8 * np.modf((k + 1) * _GOLDEN)[0]
    deviation = 2.0 * np.modf((k + 1) * (m + 1) * np.sqrt(2.0))[0] - 1.0
    means: FloatArray = common + spread * deviation
    return means


def _given_means(
    means: Sequence[Sequence[float]], n_bandits: int | None, n_arms: int | None, rewards: str
) -> FloatArray:
    """Means (M, K), checked."""
    rows = checks.matrix("means", means, "bandit", "arm")
    checks.implied("n_bandits", n_bandits, rows.shape[0], "means")
    checks.implied("n_arms", n_arms, rows.shape[1], "means")
    if rewards == "bernoulli":
        for m, k in np.argwhere((rows < 0) | (rows > 1)):
            raise ValueError(f"means[{m}][{k}] = {rows[m, k]:g}: the mean of a Bernoulli arm lies in [0, 1]")
    return rows


def _assignment(assignment: Sequence[int] | None, n_learners: int, n_bandits: int) -> IntArray:
    """The bandit of each learner (N,), checked."""
    if n_learners < n_bandits:
        raise ValueError(f"n_learners is {n_learners} for {n_bandits} bandits: every bandit needs a learner")
    if assignment is None:
        return np.arange(n_learners, dtype=np.int64) % n_bandits
    if len(assignment) != n_learners:
        raise ValueError(f"assignment has {len(assignment)} entries, expected {n_learners}: one for each learner")
    for i, m in enumerate(assignment):
        if not 0 <= m < n_bandits:
            raise ValueError(f"assignment[{i}] = {m}, expected a bandit 0..{n_bandits - 1}")
    for m in range(n_bandits):
        if m not in assignment:
            raise ValueError(f"bandit {m} has no learner. Give it one in assignment, or remove the bandit.")
    return np.array(assignment, dtype=np.int64)


def _honest(malicious: Sequence[int], attack: Attack, n_learners: int) -> BoolArray:
    """Mark the learners that are not malicious, (N,), checked."""
    if attack != "hide_best" and not malicious:
        raise ValueError(f"attack='{attack}' needs malicious learners: name them, such as malicious=[0]")
    for learner in malicious:
        if not 0 <= learner < n_learners:
            raise ValueError(f"malicious must list learners 0..{n_learners - 1}, got {learner}")
    honest = ~np.isin(np.arange(n_learners), malicious)
    if not honest.any():
        raise ValueError(f"all {n_learners} learners are malicious, so there is no regret to count: leave one out")
    return honest


def _check_periods(n_learners: int, away: Sequence[Sequence[int]], splits: Sequence[Sequence[int]]) -> None:
    for spell in away:
        if len(spell) != 3 or not (0 <= spell[0] < n_learners and 1 <= spell[1] <= spell[2]):
            raise ValueError(f"each entry of away must be [learner, first round, last round], got {list(spell)}")
    for spell in splits:
        if len(spell) != 3 or not (1 <= spell[0] <= spell[1] and 1 <= spell[2] < n_learners):
            raise ValueError(
                f"each entry of splits must be [first round, last round, n] with 1 <= n < N, got {list(spell)}"
            )
