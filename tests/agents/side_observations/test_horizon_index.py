"""`horizon_index`, against a slow implementation of its formulas; pending plays, serving and regret."""

from __future__ import annotations

import copy
import math

import numpy as np
import pytest
from scipy.optimize import brentq
from scipy.special import rel_entr

from bandits import Feedback, Policy, Problem, Streams, agent, environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.experiments import WORKED_INSTANCES
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.recording.record import Record

INDEX = agent("horizon_index")
MEANS = [0.3, 0.7, 0.5, 0.8, 0.4, 0.6, 1.0, 0.2]
HORIZON = 150


def make_gaussian(**parameters):
    return environment("gaussian_side_observations", **parameters)


def simulate_regrets(env_spec, player, horizon, replications):
    return simulate(env_spec, player, horizon=horizon, replications=replications, checkpoints=1).to_pandas()["regret"]


class ReferenceIndex:
    """The formulas of the agent's module for one replication, with dense matrices and lists of all observations."""

    def __init__(self, problem, information_weight):
        self.weight = information_weight
        self.n_arms = problem.n_arms
        self.range = problem.reward_range
        self.precisions = np.eye(self.n_arms)
        if problem.has_side_observations:
            self.precisions = problem.feedback_graph.matrix() ** -2.0
        elif problem.noise_sd is not None:
            self.precisions = np.diag(problem.noise_sd**-2.0)
        if self.range:
            self.precisions = 1.0 * (self.precisions > 0)
        self.firing = np.where(np.eye(self.n_arms), 1.0, problem.edge_probability)
        self.observations = []  # arm, value and precision
        self.average = self.top = None
        self.dispersion = np.ones(self.n_arms)

    def observe(self, played, revealed):
        for j, value in revealed.items():
            scaled = (value - self.range[0]) / (self.range[1] - self.range[0]) if self.range else value
            self.observations.append((j, scaled, self.precisions[played, j]))
            if self.range:
                self.update_dispersion(j)
        if not self.observations:
            return
        if self.average is None:
            self.average = self.top = 0.5 if self.range else self.observations[0][1]

        arm, value, precision = map(np.array, zip(*self.observations, strict=True))
        self.information = np.bincount(arm, precision, self.n_arms)
        self.x = np.bincount(arm, precision * value, self.n_arms) / np.maximum(self.information, 1e-300)
        self.squared_residuals = precision @ (value - self.x[arm]) ** 2

    def update_dispersion(self, j):
        arm, value, _ = np.transpose(self.observations)
        squares = {k: value[arm == k].var() * (arm == k).sum() for k in set(arm)}
        pooled = (2 * 0.25 + sum(squares.values())) / (2 + arm.size - len(squares))
        own = value[arm == j]
        variance = (squares[j] + 2 * pooled) / (own.size - 1 + 2)
        self.dispersion[j] = variance / (variance + np.mean(own * (1 - own)))

    def compute_divergence(self, p, q):
        return rel_entr(p, q) + rel_entr(1 - p, 1 - q) if self.range else (p - q) ** 2 / 2

    def compute_evidence(self, m, w, bar):
        evidence = w * self.compute_divergence(m, bar)
        if not self.range:
            return evidence
        with np.errstate(divide="ignore"):
            return np.minimum(evidence, w * self.dispersion * np.log(np.maximum((1 - m) / (1 - bar), m / bar)))

    def compute_posterior(self):
        w = self.information / self.noise + self.k
        return (self.information / self.noise * self.x + self.k * self.c) / w, w

    def refit_prior(self):
        observed = self.information > 0
        n_residuals = len(self.observations) - observed.sum()
        self.noise = self.dispersion if self.range else (2 + self.squared_residuals) / (2 + n_residuals)
        self.c = self.average
        spread = min(self.c, 1 - self.c) if self.range else np.mean(self.noise / self.information[observed])
        self.k = 1 / max(spread, self.compute_divergence(self.c, self.top))
        m, _ = self.compute_posterior()
        self.average = m.mean()
        self.second, self.top = np.sort(m)[-2:]

    def compute_worth(self, t, pending_plays, bar):
        m, w = self.compute_posterior()
        precisions = self.precisions / self.noise
        u = pending_plays @ (self.firing * precisions)
        y = (m + self.top) / 2
        v = y * (1 - y) if self.range else 1.0
        rounds = self.weight * (HORIZON + 1 - t) / self.n_arms
        value = rounds * np.sqrt(v / w) * np.exp(-self.compute_evidence(m, w, np.maximum(m, bar))) * w / (w + u)
        doubt = np.exp(-self.compute_evidence(m, w, np.minimum(m, self.second)))
        counted = precisions - (1 - doubt) * np.maximum(precisions - np.diag(precisions), 0)
        return m + (self.firing * counted / (w + u + counted)) @ value

    def compute_index(self, t, pending_plays, arm):
        highest = 1.0 if self.range else 1000.0
        return brentq(lambda bar: self.compute_worth(t, pending_plays, bar)[arm] - bar, -10.0, highest, xtol=1e-13)


WIDE_RANGE = environment("reward_sequence", rewards=[[2, 7, 5], [6, 4, 7], [5, 6.5, 3.1], [6.8, 5, 6]], repeat=75)
STEADY = environment("arms", family="clipped_gaussian", means=[0.3, 0.42, 0.2, 0.35, 0.25], sd=0.01)
RATES = environment("bernoulli_side_observations", means=[0.1, 0.03, 0.2, 0.05, 0.4], graph="cycle")
PROBLEMS = {
    "mixed noise": (WORKED_INSTANCES["E10"], 0),
    "no self-loop": (WORKED_INSTANCES["E11"], 0),
    "random edges, delayed": (make_gaussian(means=MEANS, graph="star", edge_probability=0.4, noise_factor=2.0), 7),
    "rates": (RATES, 0),
    "rates, delayed": (RATES, 4),
    "rewards from 2 to 7": (environment("graph_feedback", of=WIDE_RANGE, graph="star"), 0),
    "steady rewards, no self-loop": (environment("graph_feedback", of=STEADY, graph="cycle", self_loops=False), 0),
    "steady rewards, delayed": (environment("graph_feedback", of=STEADY, graph="star"), 3),
    "Gaussian, no graph": (environment("gaussian", means=[0.3, 0.7, 0.5], sd=[1.5, 0.4, 0.8]), 0),
    "Bernoulli, no graph": (environment("bernoulli", means=[0.3, 0.7, 0.6]), 0),
    "few candidates": pytest.param(
        make_gaussian(graph="barabasi_albert", n_arms=40, sigma=0.7), 0, marks=pytest.mark.slow
    ),
}


@pytest.mark.parametrize(("env_spec", "delay"), PROBLEMS.values(), ids=PROBLEMS)
def test_agent_plays_and_holds_the_candidate_with_the_largest_reference_index(env_spec, delay):
    env = env_spec.build(Streams(2, 2))
    problem = env.problem.replace(horizon=HORIZON)
    player = agent("horizon_index", information_weight=2.3).build(problem, Streams(2, 2))
    reference = ReferenceIndex(problem, 2.3)
    sweep_every = max(1, math.isqrt(problem.n_arms) // 3)
    plays, feedbacks = [], []
    held_until = next_sweep = 0

    for t in range(1, 61):
        last_bar = player.bar[0]
        action = player.act(t).copy()
        assert (player.act(t) == action).all()  # a second call in a round changes nothing
        arm = action[0]
        arms = [play[0] for play in plays]
        pending_plays = np.bincount(arms[max(t - 1 - delay, 0) :], minlength=problem.n_arms)

        if t <= held_until:
            assert arm == arms[-1]
        elif reference.average is None:
            u = pending_plays @ (reference.firing * reference.precisions)
            gain = (reference.firing * (reference.precisions / np.maximum(u + reference.precisions, 1e-300)) ** 2).sum(
                1
            )
            assert gain[arm] == pytest.approx(gain.max())
        else:
            candidates = player.candidates[:, 0]
            if t >= next_sweep:
                reference.refit_prior()
                worth = reference.compute_worth(t, pending_plays, max(last_bar, reference.top))
                assert worth[candidates] == pytest.approx(np.sort(worth)[::-1][: 3 * sweep_every + 5]), f"round {t}"
                next_sweep = t + sweep_every

            indices = {k: reference.compute_index(t, pending_plays, k) for k in candidates}
            tolerance = 1.01e-3 * (player.bar[0] - reference.compute_posterior()[0][arm]) + 1e-12
            assert player.bar[0] - tolerance <= indices[arm] <= max(indices.values()) <= player.bar[0] + 1e-12
        if t > held_until:
            held_until = t + arms.count(arm) // 10

        feedback = env.step(t, action)
        plays.append(action)
        feedbacks.append(copy.deepcopy(feedback))
        if t > delay:
            action, feedback = plays[-1 - delay], feedbacks[-1 - delay]
            revealed = {action[0]: feedback.reward[0]}
            if problem.has_side_observations:
                revealed = feedback.revealed(problem, action).of_replication(0)
            reference.observe(action[0], revealed)
            player.update(t, action, feedback)

    assert len({play[0] for play in plays}) > 1


def test_agent_without_a_horizon_names_information_index():
    with pytest.raises(UnsupportedProblem, match=r"needs the horizon.*use information_index"):
        INDEX.build(Problem(n_arms=2, noise_sd=np.ones(2)), Streams(0, 2))


def test_agent_on_a_changing_graph_names_information_index():
    with pytest.raises(UnsupportedProblem, match="information_index"):
        simulate(make_gaussian(means=MEANS, graphs=["star", "cycle"]), INDEX, horizon=10, replications=2)


@pytest.mark.parametrize(("offset", "sd"), [(0.0, 0.0), (1e6, 0.0), (5.0, 1e-4)])
def test_agent_tries_all_arms_if_there_is_almost_no_noise(offset, sd):
    arms = environment("gaussian", means=offset + np.array(MEANS), sd=sd)

    assert simulate_regrets(arms, INDEX, 300, 8).max() <= 1.5 * (1 - np.array(MEANS)).sum()


@pytest.mark.slow
@pytest.mark.parametrize("own_sd", [None, 3.0])
def test_precise_observer_of_a_clear_leader_is_left_alone(own_sd):
    """Arm 1 observes the best arm better than that arm does. T^(2/3) would be a factor of 22 here."""
    arms = make_gaussian(means=[1.0, 0.3, 0.0], sigma=[[own_sd, 1, None], [1, 1, 1], [None, None, 1]])

    short, long = (simulate_regrets(arms, INDEX, horizon, 20).median() for horizon in (1000, 100_000))

    assert long < 4 * short


def test_estimates_of_bounded_rewards_are_in_their_own_units():
    player = INDEX.build(Problem(n_arms=2, reward_range=(2.0, 7.0), horizon=10), Streams(0, 2))

    for reward in (3.0, 6.0):
        player.update(1, np.ones(2, np.int64), Feedback(np.full(2, reward), np.zeros(2)))

    np.testing.assert_allclose(player.estimate_rewards()[:, 0], [np.nan, 4.5])


def test_saved_policy_resumes_exactly(tmp_path):
    env_spec = make_gaussian(graph="barabasi_albert", n_arms=150)
    policy = Policy(INDEX, env_spec, horizon=300)
    policy.play(env_spec, 200)
    policy.save(tmp_path / "policy.npz")

    assert (Policy.load(tmp_path / "policy.npz").play(env_spec, 200) == policy.play(env_spec, 200)).all()


@pytest.mark.slow
@pytest.mark.parametrize(
    "env_spec",
    [
        make_gaussian(graph="barabasi_albert", n_arms=150, sigma=0.5),
        make_gaussian(graph="random", density=0.2, n_arms=12, prior="uniform", delay=9),
        environment("graph_feedback", of="bernoulli(means=[0.1, 0.3, 0.2, 0.25])", graph="star"),
        environment("bernoulli", means=[0.3, 0.7, 0.6]),
    ],
    ids=["sparse", "delayed", "layer", "no graph"],
)
def test_compiled_loop_in_other_batches_equals_the_python_loop(env_spec, monkeypatch):
    cell = Cell(env_spec, INDEX, 3, (1, 8, 400), 20, ("pulls",))
    expected = SimulationJob(cell, 7, compiled=False).run(5, 7)
    monkeypatch.delattr(Record, "add")  # only the Python loop calls it

    assert SimulationJob(cell, 3, compiled=True).run(5, 7).equals(expected)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("env_spec", "max_ratio"),
    [
        (make_gaussian(means=[0.5, 1.0] + [0.8] * 22, graph="revealing"), 0.9),
        (make_gaussian(graph="barabasi_albert", n_arms=400, sigma=0.5), 0.7),
    ],
    ids=["revealing arm", "many arms"],
)
def test_known_horizon_lowers_regret(env_spec, max_ratio):
    with_horizon, without = (simulate_regrets(env_spec, name, 5000, 32) for name in (INDEX, "information_index"))

    assert with_horizon.mean() < max_ratio * without.mean()
