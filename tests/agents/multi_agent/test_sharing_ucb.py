"""`sharing_ucb`, against a slow implementation of its formulas; pending plays, faults and regret."""

from __future__ import annotations

import math

import numpy as np
import pytest
from gossip import HORIZON, SEED, SIZE, build, play
from scipy import special
from scipy.optimize import brentq

from bandits import Feedback, Streams, agent, environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.recording.record import Record

AGENT = agent("sharing_ucb")
COINS = environment("collaborative", n_learners=5, n_bandits=2, n_arms=4, prior="uniform")
NOISY = COINS.with_parameters(rewards="gaussian", sd=0.6)
LAYERED_COINS = environment("multi_agent", of="bernoulli(means=[0.3, 0.6, 0.5, 0.2])", n_learners=5)
LAYERED_NOISY = environment("multi_agent", of="gaussian(means=[0.3, 0.6, 0.5, 0.2], sd=0.6)", n_learners=5)
SHARES = environment(
    "multi_agent",
    of=environment("reward_sequence", rewards=[[0.0, 0.9, 0.4], [0.7, 0.2, 1.0], [0.3, 0.6, 0.15]], repeat=150),
    n_learners=4,
)


class ReferenceLearner:
    """The formulas of the agent's modules for one learner. A sample is an array (2, K) of pulls and sums."""

    def __init__(self, n_arms, sd, doubt):
        self.gaussian = sd is not None
        self.unit = sd or 1.0
        self.doubt = doubt
        self.own, self.borrowed = np.zeros((2, 2, n_arms))
        self.pending = np.zeros(n_arms)
        self.mean, self.strength = (0.0, 0.0) if self.gaussian else (0.5, 2.0)  # the prior is worth so many pulls
        self.rounds_left = HORIZON
        self.weights = np.zeros(0)

    def compute_upper_bound(self, pulls, total, level):
        p = total / pulls
        if self.gaussian:
            return p + math.sqrt(2 * level / pulls)
        return brentq(
            lambda q: pulls * special.rel_entr([p, 1 - p], [q, 1 - q]).sum() - level, p, 1 - 1e-15, xtol=1e-14
        )

    def compute_index(self, k):
        own = self.own[:, k] + ([0, 0] if self.gaussian else [2, 1])
        if own[0] == 0:
            return 1e150 / (1 + self.pending[k])

        pooled = own + self.borrowed[:, k]
        imagined = self.pending[k] * pooled / pooled[0]
        own += imagined
        pooled += imagined
        index = self.compute_upper_bound(*pooled, math.log(1 + self.rounds_left / (16 * pooled[0])))
        if own[0] < self.doubt * self.rounds_left:
            index = max(index, self.compute_upper_bound(*own, math.log(self.doubt * self.rounds_left / own[0])))
        return index

    def refit_prior(self, samples):
        pulls, sums = np.hstack(samples)
        n = pulls[pulls > 0] + self.strength
        means = (sums[pulls > 0] + self.strength * self.mean) / n
        variances = 1 / n if self.gaussian else means * (1 - means) / (n + 1)
        variance = means.var() + variances.mean()
        self.mean = means.mean()
        self.strength = 1 / variance if self.gaussian else max(self.mean * (1 - self.mean) / variance - 1, 2)

    def compute_log_marginal(self, sample):
        pulls, sums = sample
        if self.gaussian:
            n = pulls + self.strength
            return (0.5 * ((sums - pulls * self.mean) ** 2 / n + np.log(self.strength / n))).sum()
        a, b = self.strength * self.mean, self.strength * (1 - self.mean)
        return (special.betaln(a + sums, b + pulls - sums) - special.betaln(a, b)).sum()

    def begin_phase(self, t, records):
        self.rounds_left = HORIZON - t
        own = self.own if self.gaussian else np.rint(self.own)
        if not own.any() and not records:
            return
        self.refit_prior([own, *records])

        marginal = self.compute_log_marginal
        evidence = np.array([marginal(own + record) - marginal(own) - marginal(record) for record in records])
        share = 0.5
        for _ in range(5):
            share = (4 + special.expit(evidence + special.logit(share)).sum()) / (8 + len(records))
        self.weights = special.expit(evidence + special.logit(share))

        self.borrowed = np.zeros_like(own)
        for weight, record in zip(self.weights, records, strict=True):
            self.borrowed += np.minimum(weight, 4 * (1 + own[0]) / np.maximum(record[0], 1)) * record


@pytest.mark.parametrize(
    ("team", "sd", "delay"),
    [
        (COINS, None, 0),
        (NOISY.with_parameters(message_delay=2), 0.6, 0),
        pytest.param(SHARES, None, 0, marks=pytest.mark.slow),
        pytest.param(LAYERED_COINS.late(delay=6), None, 6, marks=pytest.mark.slow),
        (LAYERED_NOISY.late(delay=6), 0.6, 6),
    ],
    ids=["bernoulli", "gaussian", "bounded", "delayed bernoulli", "delayed gaussian"],
)
def test_each_learner_plays_the_largest_reference_index(team, sd, delay):
    env, player = build(team, agent("sharing_ucb", doubt=0.04, growth=1.4, republish=1.7))
    n_learners, n_arms = env.problem.n_learners, env.problem.n_arms
    learners = [ReferenceLearner(n_arms, sd, doubt=0.04) for _ in range(n_learners)]
    tables = player.records.tables
    history = []
    phase_end = 1

    for t in range(1, 81):
        action = player.act(t)
        feedback = env.step(t, action)
        history.append((action[:, 1].copy(), feedback.reward[:, 1].copy()))
        player.update(t, action, feedback)

        for i, learner in enumerate(learners):
            indices = np.array([learner.compute_index(k) for k in range(n_arms)])
            best_arms = np.isclose(indices, indices.max(), rtol=1e-11, atol=0)
            order = np.roll(np.arange(n_arms), -(i * n_arms // n_learners))
            assert action[i, 1] == order[best_arms[order]][0], f"round {t}, learner {i}"

            learner.pending[action[i, 1]] += 1
            if t > delay:
                arm, reward = (values[i] for values in history[-1 - delay])
                learner.pending[arm] -= 1
                learner.own[:, arm] += 1, reward / learner.unit
            if t == phase_end:
                others = [j for j in range(n_learners) if j != i and tables.version[1, i, j]]
                learner.begin_phase(t, [np.array([tables.pulls[1, i, j], tables.sums[1, i, j]]) for j in others])
                assert player.borrowed[1, i] == pytest.approx(learner.borrowed, rel=1e-7, abs=1e-12)
                assert player.in_cluster[1, i, others].tolist() == (learner.weights > 0.5 + 1e-12).tolist()
        if t == phase_end:
            phase_end = math.ceil(1.4 * t)

    assert player.borrowed.any()


def test_records_are_republished_when_pulls_have_grown_by_the_factor():
    env, player = build(COINS, agent("sharing_ucb", growth=2.0, republish=3.0))
    learners = np.arange(5)

    play(env, player, 128)

    published = player.records.tables.pulls[:, learners, learners]
    pulls = player.own[:, :, 0]
    assert (published <= pulls).all()
    assert ((pulls == 0) | (pulls < 3 * published)).all()
    assert (pulls > 1.5 * published).any()


def test_play_that_the_learner_did_not_choose_renews_that_arm():
    env, player = build(NOISY.with_parameters(loss=1.0), agent("sharing_ucb", growth=100.0))
    play(env, player, 30)
    other_arms = (player.act(31) + 1) % 4

    player.update(31, other_arms, Feedback(np.full(other_arms.shape, 1000.0), np.zeros(other_arms.shape)))

    assert (player.act(32) == other_arms).all()


@pytest.mark.parametrize("delay", [0, 9])
def test_lost_rewards_do_not_stay_pending(delay):
    env, player = build(LAYERED_COINS.late(delay=delay, missing=0.6), AGENT)

    play(env, player, 100)

    assert player.pending.sum(axis=2).max() == pytest.approx(delay)


def test_agent_without_a_horizon_names_clustered_thompson():
    problem = COINS.build(Streams(SEED, SIZE)).problem

    with pytest.raises(UnsupportedProblem, match=r"needs the horizon.*use clustered_thompson"):
        AGENT.build(problem, Streams(SEED, SIZE))


@pytest.mark.parametrize(
    "fault",
    [
        {"loss": 0.3, "message_delay": 7, "away": [[1, 20, 60]], "splits": [[40, 90, 3]], "budget": 25},
        {"malicious": [0], "attack": "forge"},
        {"malicious": [1, 2], "attack": "praise_worst", "rewards": "gaussian"},
        {"n_learners": 70},
    ],
    ids=str,
)
@pytest.mark.slow
def test_compiled_loop_in_other_batches_equals_the_python_loop_under_faults(fault, monkeypatch):
    cell = Cell(COINS.with_parameters(**fault), AGENT, 1, (150,), 5)
    expected = SimulationJob(cell, 5, compiled=False).run(0, 5).slice(3)
    if "malicious" not in fault:  # attacks need the Python loop
        monkeypatch.delattr(Record, "add")  # only the Python loop calls it

    assert SimulationJob(cell, 2, compiled=True).run(3, 2).equals(expected)


@pytest.mark.slow
@pytest.mark.parametrize("n_learners", [12, 100], ids=["whole tables", "bounded tables"])
def test_sharing_lowers_regret(n_learners):
    team = environment("collaborative", n_learners=n_learners, n_bandits=2, n_arms=10)
    teams = [team.named("talking"), team.with_parameters(loss=1.0).named("silent")]

    talking, silent = simulate(teams, AGENT, horizon=1000, replications=4).summary().regret

    assert talking < 0.7 * silent
