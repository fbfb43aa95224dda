"""Decentralised multi-agent bandits: N learners on M heterogeneous bandits exchange messages over a graph.

All bandits have the same K arms. Learner i plays bandit m(i), and does not know which other learners share it. Its
reward from arm k is Bernoulli or Gaussian with mean ``means[m(i)][k]``. Rewards are independent over learners and
rounds, even for two learners that play the same arm of the same bandit. Regret is measured against the best arm of the
learner's own bandit. The log sums it over learners (group regret), unless it is kept per learner.

Messages go through `problem.network`: an arm from a partner that is drawn from the gossip matrix, or arrays from all
neighbours. By gossip, a bandit's best arm reaches all its learners only under two conditions. One of them must always
hold it (coverage). And they must be connected among themselves, because learners of other bandits do not keep
recommending it.

The reference instance is this project's own. With ``g = 0.6180339887498949``, bandit m has the means
``0.8 frac((k + 1) g (m + 1))``, except for 0.95 at its best arm ``m floor(K / M)`` and 0.85 at the next arm.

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

from bandits.io.graphs.graph import describe, numbered
from bandits.network import Design, Network
from bandits.numerics.arrays import empty
from bandits.numerics.kernels import lean_kernel, unsigned
from bandits.numerics.philox import Key, normal_pair, uniform_pair
from bandits.numerics.streams import Streams
from bandits.protocol import Abilities, Bound, Feedback, FloatArray, IntArray, Problem, method
from bandits.registry import register_environment

from .._base import BaseEnvironment
from .._checks import at_least, implied, matrix
from ..stochastic.bernoulli import bernoulli_lai_robbins
from ..stochastic.gaussian import gaussian_lai_robbins
from ._gossip_matrix import gossip_matrix, reached, resolve

__all__ = ["Collaborative", "reference_means"]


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
            reward[g, b] = mean + sd * z[b] if sd >= 0.0 else 1.0 if z[b] < mean else 0.0
            regret[g, b] = best - mean


@lean_kernel
def play_round(
    key: Key, means: FloatArray, top: FloatArray, sd: float, everyone: IntArray, noise: FloatArray,
    t: int, action: IntArray, reward: FloatArray, regret: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Draw the noise of round t, and `pay` all learners."""
    draw_noise(key, t, sd >= 0.0, noise)
    pay(means, top, sd, everyone, noise, action, reward, regret)


@register_environment("collaborative", source="Chawla, Vial, Shakkottai and Srikant (2023)")
class Collaborative(BaseEnvironment):
    """Decentralised multi-agent bandit: N learners on M bandits exchange arms or statistics over a graph.

    Args:
        n_learners: Number of learners N, the agents of the multi-agent system.
        n_bandits: Number of bandits M. Leave it out if ``means`` are given.
        n_arms: Number of arms K of the reference instance. Leave it out if ``means`` are given.
        means: M lists of K means instead of the reference instance, or the name of a file with them.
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
    )
    later_parameters = ("learner_names",)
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
    ) -> None:
        self.means = _means(means, n_bandits, n_arms, rewards)
        self.bandit = _assignment(assignment, n_learners, self.means.shape[0])
        at_least("sd", sd, 0)
        at_least("delay", delay, 0)
        if not 0 <= loss <= 1:
            raise ValueError(f"loss must lie in [0, 1], got {loss}")
        if budget is not None:
            at_least("budget", budget, 0)
        _check_periods(n_learners, away, splits)
        if peers is not None:
            at_least("peers", peers, 1)
        n_arms = self.means.shape[1]
        self.gossip = gossip_matrix(network, self.bandit, edge_probability, streams.seed)
        self.note = None if isinstance(network, str) else _network_note(self.gossip)
        self._names = learner_names or numbered(n_learners)
        self.network = Network(
            streams.network, self.gossip, n_arms, delay=delay, loss=loss, budget=budget, away=away, splits=splits
        )
        self._messages_end = budget is not None or loss == 1
        self.best = np.argmax(self.means, axis=1).astype(np.int64)
        self._gaps = self.means.max(axis=1, keepdims=True) - self.means
        self._gaussian = rewards == "gaussian"
        self._sd = sd if self._gaussian else -1.0
        self._key = streams.reward.key
        shape = (n_learners, streams.size)
        self._noise = empty(shape)
        self._arms = self.means[self.bandit], self.means.max(axis=1)[self.bandit], self._sd
        self._feedback = Feedback(empty(shape), empty(shape))
        self._has_played = np.zeros(n_learners, dtype=np.bool_)
        self._played = np.empty(shape, dtype=np.int64)
        self._in_turn = False  # whether anybody has played in this round yet
        self._everyone = np.arange(n_learners)
        self._holds: Any = None
        self.problem = Problem(
            n_arms=n_arms,
            noise_sd=np.full(n_arms, sd) if self._gaussian else None,
            reward_range=None if self._gaussian else (0.0, 1.0),
            n_learners=n_learners,
            network=self.network,
            design=Design(self.bandit, peers),
        )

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
        play_round(self._key, *self._arms, self._everyone, self._noise, t, action, out.reward, out.regret)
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
        self._holds = method(agent, "holds")

    def log(self, t: int) -> dict[str, Any]:
        """Cumulative messages and bits of each learner, and whether it holds its bandit's best arm, each (N, B)."""
        columns: dict[str, Any] = {"messages": self.network.messages, "bits": self.network.bits}
        if self._holds is not None:
            held = [self._holds(arm) for arm in self._best_arms]
            columns["holders"] = np.logical_or.reduce(held).astype(np.int64)
        return columns

    @cached_property
    def _best_arms(self) -> list[IntArray]:
        """Each learner's first best arm, its second, and so on, each (N,); who has fewer repeats the last."""
        tied = (self._gaps == 0.0)[self.bandit]
        rank = np.cumsum(tied, axis=1)
        last = tied.sum(axis=1)
        return [(rank == np.minimum(j + 1, last)[:, None]).argmax(axis=1) for j in range(last.max())]

    def remarks(self, agent: Any) -> list[str]:
        """Warn of learners that a bandit's best arm cannot reach, and pass on the agent's own warnings."""
        remarks = getattr(agent, "remarks", None)
        lines = list(remarks) if isinstance(remarks, list | tuple) else []
        if unreached := self._unreached(agent):
            lines.append("its best arm cannot be relied on to reach, so expect linear regret, " + "; ".join(unreached))
        return lines

    def _unreached(self, agent: Any) -> list[str]:
        """For each bandit, the learners that none of its best arms reaches, and why."""
        keeps = method(agent, "keeps")
        if keeps is None:
            return []
        edges = self.gossip > 0
        if isinstance(contacts := getattr(agent, "contacts", None), np.ndarray) and contacts.shape == edges.shape:
            edges = edges | (contacts != 0)
        if Abilities.of(agent).knows_bandits:
            edges = edges & (self.bandit[:, None] == self.bandit)
        best = (self._gaps == 0.0)[self.bandit]
        served, has_source = np.zeros((2, len(self.bandit)), dtype=np.bool_)
        for arm in np.flatnonzero(best.any(axis=0)):
            keen = best[:, arm]  # who goes on recommending this arm once they know it
            sources = keen & keeps(np.full_like(self.bandit, arm)).all(axis=1)
            served |= keen & reached(edges & keen[None, :] & keen[:, None], sources)
            has_source |= keen & sources.any()
        unreached = []
        for m in np.unique(self.bandit[~served]):  # whom none of its best arms reaches
            missed = np.flatnonzero(~served & (self.bandit == m))
            cause = "no path of gossip" if has_source[missed[0]] else f"nobody keeps arm {self.best[m]}"
            unreached.append(f"bandit {m}: learners {', '.join(self._names[i] for i in missed.tolist())} ({cause})")
        return unreached

    def bound(self) -> Bound:
        """Lower bound on the group regret of any policy, even one that pools all rewards and knows who shares a bandit.

        ``sum over bandits m and arms k of gap / kl(means[m][k], best mean of m)``, times log T.

        Provenance: this project's derivation.
        """
        return Bound("lower bound, full cooperation", np.array([self._terms().sum()]))

    def more_bounds(self) -> tuple[Bound, ...]:
        """Lower bound on the group regret of policies that use a message only as a recommendation of an arm.

        Each learner must then distinguish the best arms of all bandits by itself, which costs ``sum over learners i and
        the bandits' best arms l of gap / kl(means[m(i)][l], best mean of m(i))``, times log T. With groups of r
        learners that share everything, divide by r. The bound does not hold if learners know or find out who shares
        their bandit, because arm indices can encode rewards.

        Provenance: this project's derivation.
        """
        constant = self._terms()[:, np.unique(self.best)][self.bandit].sum()
        return (Bound("lower bound, context unaware", np.array([constant])),)

    def upper_bound_of(self, agent: Any) -> float | None:
        """An agent's guarantee on group regret per ln T; None if it has none, or the best arms cannot spread."""
        of_learners = method(agent, "upper_bound")
        if of_learners is None or self._messages_end or self._unreached(agent):
            return None
        constants = of_learners(self._gaps[self.bandit])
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
    means: FloatArray = 0.8 * np.modf((k + 1) * 0.6180339887498949 * (m + 1))[0]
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


def _means(
    means: Sequence[Sequence[float]] | None, n_bandits: int | None, n_arms: int | None, rewards: str
) -> FloatArray:
    """Means (M, K), checked."""
    if means is None:
        n_bandits = 4 if n_bandits is None else n_bandits
        n_arms = 40 if n_arms is None else n_arms
        if n_bandits < 1 or n_arms < n_bandits:
            raise ValueError(f"n_arms ({n_arms}) must be at least n_bandits ({n_bandits}), which must be at least 1")
        return reference_means(n_bandits, n_arms)
    rows = matrix("means", means, "bandit", "arm")
    implied("n_bandits", n_bandits, rows.shape[0], "means")
    implied("n_arms", n_arms, rows.shape[1], "means")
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


def _check_periods(n_learners: int, away: Sequence[Sequence[int]], splits: Sequence[Sequence[int]]) -> None:
    for spell in away:
        if len(spell) != 3 or not (0 <= spell[0] < n_learners and 1 <= spell[1] <= spell[2]):
            raise ValueError(f"each entry of away must be [learner, first round, last round], got {list(spell)}")
    for spell in splits:
        if len(spell) != 3 or not (1 <= spell[0] <= spell[1] and 1 <= spell[2] < n_learners):
            raise ValueError(
                f"each entry of splits must be [first round, last round, n] with 1 <= n < N, got {list(spell)}"
            )
