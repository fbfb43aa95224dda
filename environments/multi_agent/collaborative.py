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

With a ``prior``, each replication draws its own means, and has its own bounds. The network is one for all.

References:
    [1] Chawla, Vial, Shakkottai and Srikant, "Collaborative Multi-Agent Heterogeneous Multi-Armed Bandits", ICML 2023.
    [2] Chawla, Sankararaman, Ganesh and Shakkottai, "The Gossiping Insert-Eliminate Algorithm for Multi-Agent
        Bandits", AISTATS 2020 (one bandit).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any, Literal

import numpy as np

from bandits import checks
from bandits.interfaces import SupportsActiveArms, SupportsUpperBound, supports
from bandits.io.graphs.graph import describe_edges, numbered
from bandits.network import Design, Network
from bandits.network.adversary import Adversary, Attack
from bandits.network.edges import Edges
from bandits.numerics.arrays import empty
from bandits.numerics.streams import Streams
from bandits.protocol import Abilities, BoolArray, Bound, Feedback, FloatArray, IntArray, Problem
from bandits.registry import former_version, register_environment

from .._base import BaseEnvironment
from ..stochastic.bernoulli import bernoulli_lai_robbins
from ..stochastic.gaussian import gaussian_lai_robbins
from ._bandit_means import check_instance, draw_means, given_means, named_means, reference_means
from ._gossip_matrix import gossip_matrix, resolve
from ._rewards import Instance, Outcome, draw_noise, pay, play_round
from ._spreading import Unreached, spreading_warnings, unreached

__all__ = ["Collaborative", "reference_means"]


@register_environment("collaborative", source="Chawla, Vial, Shakkottai and Srikant (2023)", version=2)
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
            the probabilities with which learner i asks each learner, or zeros if it never asks. Or a graph,
            which also gives ``n_learners``: an adjacency or weight matrix, an edge list, a networkx graph,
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
        prior: Draw all means independently for each replication: from "uniform" (on (0, 1)) or "uniform:0.1,0.9"; for
            Bernoulli rewards also "beta:2,5" or "jeffreys", and for Gaussian ones "normal" or "normal:5,2".

    Attributes:
        means: Shape (M, K); with a prior, (M, K, B).
        best: The first best arm of each bandit, (M,); with a prior, (M, B).
        bandit: The bandit of each learner, (N,).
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
        {"n_learners": 4, "n_bandits": 2, "n_arms": 7, "prior": "uniform"},
    )
    later_parameters = ("learner_names", "instance", "spread", "connect_bandits", "malicious", "attack", "prior")
    naming_parameters = ("learner_names",)
    resolve = staticmethod(resolve)
    _always_connects_bandits = False
    _cuts_in_transit = True

    @staticmethod
    def differs_between_versions(parameters: Mapping[str, Any]) -> bool:
        """Whether it has a random graph that may be unconnected, or links that fail while messages are under way."""
        is_unconditioned = parameters["network"] == "erdos_renyi" and not parameters.get("connect_bandits")
        return is_unconditioned or bool(parameters["delay"] and (parameters["away"] or parameters["splits"]))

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
        prior: str | None = None,
    ) -> None:
        check_instance(instance, means, prior, spread, rewards)
        self._is_drawn = prior is not None
        if prior is not None:
            self.means = draw_means(streams, prior, n_bandits, n_arms, rewards)
        elif means is not None:
            self.means = given_means(means, n_bandits, n_arms, rewards)
        else:
            self.means = named_means(instance, n_bandits, n_arms, spread)
        self._means = np.ascontiguousarray(np.atleast_3d(self.means))  # (M, K, 1) or (M, K, B)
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
        connect_bandits |= self._always_connects_bandits and network == "erdos_renyi"
        self._gossip = gossip_matrix(network, self.bandit, edge_probability, streams.seed, connect_bandits)
        self.note = None if isinstance(network, str) else _network_note(self._gossip)
        self._names = learner_names or numbered(n_learners)
        self.honest = _honest(malicious, attack, n_learners)
        self._gaussian = rewards == "gaussian"
        self._sd = sd if self._gaussian else -1.0
        self._adversary = None if self.honest.all() else self._adversary_of(streams, attack)
        faults: dict[str, Any] = {"delay": delay, "loss": loss, "budget": budget, "away": away, "splits": splits}
        faults["cuts_in_transit"] = self._cuts_in_transit
        self.network = Network(streams.network, self._gossip, n_arms, adversary=self._adversary, **faults)
        self._false_rewards = True
        self.best = np.argmax(self.means, axis=1).astype(np.int64)
        self._gaps = self._means.max(axis=1, keepdims=True) - self._means
        self._key = streams.reward.key
        shape = (n_learners, streams.size)
        self._instance = Instance(self._means, self._means.max(axis=1), self.bandit, self._sd)
        self._outcome = Outcome(empty(shape), empty(shape), empty(shape), np.zeros(shape))
        self._feedback = Feedback(self._outcome.reward, self._outcome.regret)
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

    @cached_property
    def gossip(self) -> FloatArray:
        """The gossip matrix, shape (N, N). Playing does not need it in this form."""
        return self._gossip.to_dense()

    def _adversary_of(self, streams: Streams, attack: Attack) -> Adversary:
        means = self._means
        extremes = np.array([[0.0], [1.0]])
        if self._gaussian:
            extremes = np.array([means.min(axis=(0, 1)) - self._sd, means.max(axis=(0, 1)) + self._sd])
        liars = np.flatnonzero(~self.honest)
        return Adversary(streams.network, liars, attack, means[self.bandit[liars]], extremes)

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
        play_round(self._key, t, action, self._everyone, *self._instance, *self._outcome)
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
            draw_noise(self._key, t, self._gaussian, self._outcome.noise)
        self._has_played[learners] = self._in_turn = True
        self._played[learners] = arm
        reward = np.empty(arm.shape)
        pay(self._instance, learners, self._outcome.noise, arm, reward, np.empty(arm.shape))
        return reward

    def best_action(self, t: int) -> IntArray:
        """The best arm of each learner's bandit: int64 (N, B)."""
        best = self.best.reshape(len(self.best), -1)[self.bandit]
        return np.broadcast_to(best, self._played.shape).copy()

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
        regret = self._outcome.total_regret * self.honest[:, None]
        is_worst = self._everyone[:, None] == regret.argmax(axis=0)
        columns: dict[str, Any] = {"messages": self.network.messages, "bits": self.network.bits}
        columns["worst_regret"] = regret * is_worst
        if self._watched is not None:
            columns["holders"] = self._find_holders(self._watched).astype(np.int64)
        return columns

    def _find_holders(self, agent: SupportsActiveArms) -> BoolArray:
        """Mark the learners that have a best arm of their bandit in their active set, (N, B)."""
        is_best = self._gaps == 0.0
        holders = np.zeros(self._played.shape, dtype=np.bool_)
        for arm in np.flatnonzero(is_best.any(axis=(0, 2))):
            holders |= is_best[self.bandit, arm] & agent.holds(np.full_like(self.bandit, arm))
        return holders

    def remarks(self, agent: Any) -> list[str]:
        """Warn of learners that a bandit's best arm cannot reach, and pass on the agent's own warnings."""
        remarks = getattr(agent, "remarks", None)
        lines = list(remarks) if isinstance(remarks, list | tuple) else []
        missed = self._unreached(agent)
        where = "in the first replication, " if missed and self._is_drawn else ""
        return lines + [where + line for line in spreading_warnings(agent, self.network, missed, self._names)]

    def _unreached(self, agent: Any) -> list[Unreached]:
        best = self._gaps[self.bandit, :, 0] == 0.0
        return unreached(agent, self.network, self.bandit, best & self.honest[:, None])

    def bound(self) -> Bound:
        """Lower bound on the group regret of any policy, even one that pools all rewards and knows who shares a bandit.

        ``sum over bandits m and arms k of gap / kl(means[m][k], best mean of m)``, times log T.

        It is the bound of Lai and Robbins for each bandit, whose learners together act as one policy.
        """
        played = np.unique(self.bandit[self.honest])
        constants = [self._terms(lane)[played].sum() for lane in range(self._means.shape[2])]
        return self._bound_of("lower bound, full cooperation", constants)

    def bound_constants(self, count: int) -> FloatArray | None:
        """The constant of `bound` in each of the first lanes, (count,); None unless the means are drawn."""
        return self.bound().constants[0, :count] if self._is_drawn else None

    def more_bounds(self) -> tuple[Bound, ...]:
        """Lower bound on the group regret of policies that use a message only as a recommendation of an arm.

        Each learner must then distinguish the best arms of all bandits by itself, which costs ``sum over learners i and
        the bandits' best arms l of gap / kl(means[m(i)][l], best mean of m(i))``, times log T. With groups of r
        learners that share everything, divide by r. The bound does not hold if learners know or find out who shares
        their bandit, because arm indices can encode rewards.

        Provenance: this project's own argument, without a written proof: the bound is conjectured.
        """
        constants = []
        for lane in range(self._means.shape[2]):
            best_arms = np.unique(self._means[:, :, lane].argmax(axis=1))
            constants.append(self._terms(lane)[:, best_arms][self.bandit[self.honest]].sum())
        return (self._bound_of("lower bound, context unaware", constants),)

    def _bound_of(self, name: str, constants: list[float]) -> Bound:
        return Bound(name, np.array([constants] if self._is_drawn else constants))

    def upper_bound_of(self, agent: Any) -> float | None:
        """An agent's guarantee on group regret per ln T; None without one, with a prior, or if best arms are stuck."""
        messages_end = self.network.silent or "budget" in self.network.faults
        if messages_end or self._adversary is not None or not supports(agent, SupportsUpperBound):
            return None
        if self._is_drawn or self._unreached(agent):
            return None
        constants = agent.upper_bound(self._gaps[self.bandit, :, 0])
        return None if constants is None else float(np.sum(constants))

    def _terms(self, lane: int) -> FloatArray:
        """Regret per log T of each bandit's arms in a lane, shape (M, K)."""
        means = np.ascontiguousarray(self._means[:, :, lane])
        if self._gaussian:
            return gaussian_lai_robbins(means.T, np.full(means.shape[1], self._sd)).T
        return bernoulli_lai_robbins(means.T).T


@former_version(1, last_release="0.4.0")
class _Version1(Collaborative):
    """The same numbers as version 2, under other keys."""


@former_version(0, last_release="0.3.0")
class _Version0(Collaborative):
    """Random graphs connect each bandit's learners, and a message under way arrives."""

    _always_connects_bandits = True
    _cuts_in_transit = False


def _network_note(gossip: Edges) -> str:
    """The line in which a run says which network it plays."""
    described = describe_edges(gossip.n_learners, gossip.asker, gossip.partner)
    if (gossip.look_up(gossip.partner, gossip.asker) > 0).all():
        return f"Network: {described}."
    return f"Network: {described}; an edge from i to j lets i hear j."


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
    for m in sorted(set(range(n_bandits)) - set(assignment)):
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
