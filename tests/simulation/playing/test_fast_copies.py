"""The fast paths of inactive and arriving learners give the bits of one Python call for each play."""

import pickle

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, index_policy
from bandits.agents.contextual._regression import ridge
from bandits.agents.contextual.linucb import LinUCB
from bandits.agents.stochastic.ucb1 import UCB1
from bandits.errors import PlayError
from bandits.fast_paths import allow_fast_paths
from bandits.registry import entries
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.wrappers.arriving_copies import _Copy

COINS = environment("bernoulli", means=[0.3, 0.6, 0.55, 0.1, 0.5])
NOISY = environment("gaussian", means=[0.3, -0.6, 0.5], sd=[0.4, 2.0, 0.7])
FRACTIONS = environment("arms", family="clipped_gaussian", means=[0.4, 0.6, 0.5], sd=0.3, interval=[0, 1])
PER_ARM = environment("linear", n_arms=4, n_features=3)
ACTIVE = {"activity": [0.9, 0.3, 0.7], "joins": [1, 1, 40]}
ARRIVING = {"arrival": "random"}
CHECKPOINTS = (1, 33, 100, 300)


def make_team(of=COINS, options=ACTIVE):
    return environment("multi_agent", of=of, n_learners=3, **options)


@pytest.fixture
def compare_paths(monkeypatch):
    """Assert that both paths give the same log; return the share of the calls that the fast one leaves to Python."""
    calls = []
    call = _Copy.call
    monkeypatch.setattr(_Copy, "call", lambda *arguments: calls.append(1) or call(*arguments))
    monkeypatch.setattr(SimulationJob, "_probe", lambda job: None)

    def compare(world, player):
        cell = Cell(world, player, 3, CHECKPOINTS, 20, ("pulls", "learners"))
        calls.clear()
        plain = SimulationJob(cell, batch=2, compiled=False).rows(5, 4)
        n_plain = len(calls)
        assert SimulationJob(cell, batch=4, compiled=True).rows(5, 4).equals(plain)
        return len(calls) / n_plain - 1

    return compare


def own_ucb(mean, pulls, t, horizon):
    return mean + np.sqrt(np.log(t + horizon) / pulls)


class Shop:
    def __init__(self, rng, *, lacks=0):
        self.rng = rng
        self.means = np.array([0.8, 0.6, 0.5, 0.3, 0.2])
        shift = rng.integers(5)
        self.problem = Problem(n_arms=5, reward_range=(0, 1), absent=lambda t: self.mark(lacks, (shift + t // 7) % 5))

    def mark(self, first, second):
        return (np.arange(5) == first) | (np.arange(5) == second)

    def outcomes(self):
        return self.means, self.rng.random(5) < self.means


class Contrary(UCB1):
    def update(self, t, action, feedback):
        super().update(t, action, Feedback(1.0 - feedback.reward, feedback.regret))


class Prejudiced(UCB1):
    def __init__(self, problem, streams):
        super().__init__(problem, streams)
        self.reward_sum += streams.agent.uniforms(0, problem.n_arms)


@pytest.mark.parametrize("options", [ACTIVE, ARRIVING], ids=["active", "arriving"])
@pytest.mark.parametrize("delay", [{}, {"delay": 7}, {"delay": [0, 2, 9], "missing": 0.2, "batch_every": 3}], ids=str)
def test_copies_leave_python_also_with_delays(options, delay, compare_paths):
    assert compare_paths(make_team(NOISY, options | delay), agent("ucb1", c=0.7)) == 0
    assert compare_paths(make_team(COINS, options | delay), agent("thompson_beta", a=2.0)) == 0
    assert compare_paths(make_team(FRACTIONS, options | delay), agent("thompson_beta")) == 0
    assert compare_paths(make_team(COINS, options | delay), agent("imed")) == 0
    assert compare_paths(make_team(NOISY, options | delay), agent("thompson_gaussian")) < 0.3


@pytest.mark.parametrize("options", [ACTIVE, pytest.param(ARRIVING, marks=pytest.mark.slow)])
def test_learners_keep_their_own_arms(options, compare_paths):
    shops = make_team(environment(Shop), options | {"per_bandit": {"lacks": [0, 1, 3]}})
    assert compare_paths(shops, agent("ucb1", c=0.7)) == 0
    assert compare_paths(shops, agent("imed")) == 1


@pytest.mark.parametrize("learner", ["ucb1", "imed", "thompson_beta", "kl_ucb"])
def test_centralised_copies_play_in_turn(learner, compare_paths):
    team = make_team(environment("bernoulli", prior="uniform", n_arms=4), ACTIVE | {"assignment": [1, 0, 1]})
    assert compare_paths(team, agent("centralised", learner=learner)) < 0.2


def test_formula_has_the_round_and_horizon_of_its_learner(compare_paths):
    assert compare_paths(make_team().late(delay=3), agent(index_policy(own_ucb))) < 0.3


def test_random_ties_leave_only_the_first_plays_to_python(compare_paths):
    assert 0 < compare_paths(make_team(COINS, ARRIVING), agent("ucb1", tie="random")) < 0.2


@pytest.mark.parametrize("options", [ACTIVE, {"activity": 0.4}, {"activity": [0.0, 1.0, 0.1], "joins": [1, 200, 1]}])
def test_inactive_copies_of_any_agent_play_ahead_as_one_batch(options, compare_paths):
    drawn = environment("gaussian", prior="normal", n_arms=3)
    assert compare_paths(make_team(COINS, options), agent("epsilon_greedy")) == 0
    assert compare_paths(make_team(COINS, options | {"own_share": 0.5}), agent("ucb1_numpy")) == 0
    assert compare_paths(make_team(drawn, options | {"assignment": [1, 0, 1]}), agent("ucb1", tie="random")) == 0


def test_copies_play_ahead_only_if_they_have_one_horizon_and_true_rewards(compare_paths):
    formula = agent(index_policy(own_ucb))
    assert compare_paths(make_team(COINS, {"activity": 0.4}), formula) == 0
    assert compare_paths(make_team(COINS, ACTIVE), formula) > 0
    assert compare_paths(make_team(COINS, ACTIVE | {"malicious": [1]}), agent("ucb1_numpy")) == 1


@pytest.mark.slow
@pytest.mark.parametrize("name", [entry.name for entry in entries("agent") if entry.folder == "stochastic"])
def test_every_stochastic_agent_has_its_bits_when_it_plays_ahead(name, compare_paths):
    try:
        share = compare_paths(make_team(COINS, {"activity": 0.3}), agent(name, **{"always": {"arm": 1}}.get(name, {})))
    except PlayError as refusal:
        assert "at construction" in str(refusal)
    else:
        assert share == 0


def test_overridden_methods_play_in_python(compare_paths, monkeypatch):
    assert compare_paths(make_team(), agent(Contrary)) == 1

    monkeypatch.setattr(UCB1, "index", lambda self, t, out: np.negative(self.mean, out=out))
    assert compare_paths(make_team(), agent("ucb1")) == 1


def test_subclass_with_a_constructor_keeps_its_random_numbers(compare_paths):
    """Under a delay, some copies are captured with unplayed arms, which makes their tables longer."""
    assert 0 < compare_paths(make_team().late(delay=5), agent(Prejudiced)) < 0.2


@pytest.mark.slow
@pytest.mark.parametrize("options", [ACTIVE, ARRIVING], ids=["active", "arriving"])
@pytest.mark.parametrize("name", ["linucb", "lin_ts", "linucb_auto", "stacked_ucb", "hashed_ucb", "kl_ucb"])
def test_copies_read_their_own_contexts(name, options, compare_paths):
    """`stacked_ucb` and `hashed_ucb` replace their arrays now and then, and are captured again."""
    assert compare_paths(make_team(PER_ARM, options), agent(name)) < 0.8


class Ratings:
    """Rewards of 1 to 5 stars, from which LinUCB learns its scale. One arm sleeps in each round."""

    def __init__(self, streams):
        self.inner = PER_ARM.build(streams)
        self.problem = self.inner.problem.replace(noise_sd=None, reward_range=(1.0, 5.0), absent=self.mark)

    def mark(self, t):
        return np.arange(4)[:, None] == t % 4

    def observe(self, t):
        return self.inner.observe(t)

    def step(self, t, action):
        feedback = self.inner.step(t, action)
        return Feedback(np.clip(np.round(3 + 2 * feedback.reward), 1, 5), feedback.regret)


class Pessimist(LinUCB):
    def score(self, t, x, out):
        self.optimistic(x, -0.3, out)


def test_linucb_plays_as_lanes_unless_it_is_changed(compare_paths):
    team = make_team(environment(Ratings), ARRIVING)
    assert compare_paths(team, agent("linucb")) == 0
    assert compare_paths(team, agent(Pessimist)) == 1


@pytest.mark.slow
@pytest.mark.parametrize("options", [ACTIVE, ARRIVING], ids=["active", "arriving"])
def test_lanes_of_linucb_serve_disjoint_models_graphs_and_clusters(options, compare_paths):
    linucb = agent("linucb", alpha=0.3, ridge=0.7)
    clusters = make_team(PER_ARM, options | {"assignment": [1, 0, 1]})
    assert compare_paths(make_team(PER_ARM.with_parameters(shared=True), options), agent("linucb_disjoint")) == 0
    assert compare_paths(make_team(environment("graph_feedback", of=PER_ARM, graph="cycle"), options), linucb) == 0
    assert compare_paths(clusters, agent("centralised", learner=linucb)) == 0
    assert compare_paths(clusters, agent("ucb1")) == 0
    assert compare_paths(clusters, agent("linucb", tie="random")) > 0


@pytest.mark.parametrize("n_features", [3, *(pytest.param(d, marks=pytest.mark.slow) for d in (1, 7, 8, 11, 33))])
@pytest.mark.parametrize("name", ["linucb", "linucb_disjoint"])
def test_lanes_of_linucb_have_the_bits_of_a_batch_also_after_a_refresh(name, n_features):
    world = PER_ARM.with_parameters(n_features=n_features, shared=name != "linucb").build(Streams(3, 2))
    batch, copies = (agent(name, alpha=0.3).build(world.problem, Streams(3, size)) for size in (2, 5))
    lanes = np.array([4, 1])

    for t in range(1, ridge.REFRESH + 20):
        context = world.observe(t)
        action = batch.act(t, context)
        assert np.array_equal(copies._act_each(np.full(2, t), lanes, context, None), action)
        feedback = world.step(t, action)
        batch.update(t, action, feedback)
        copies._update_each(np.full(2, t), lanes, action, feedback.reward)

    for table, expected in zip(copies.models._tables, batch.models._tables, strict=True):
        assert np.array_equal(table[..., lanes], expected)


@pytest.mark.slow
def test_delayed_contexts_play_in_python(compare_paths):
    assert compare_paths(make_team(PER_ARM).late(delay=3), agent("linucb")) == 1


@pytest.mark.parametrize(("name", "of"), [("ucb1", COINS), ("imed", COINS), ("linucb", PER_ARM), ("lin_ts", PER_ARM)])
def test_pickled_copies_play_on_alike(name, of):
    def list_actions(is_fast):
        cell = Cell(make_team(of), agent(name), 3, CHECKPOINTS, 2)
        world = cell.build_environment(Streams(3, 2))
        with allow_fast_paths(is_fast):
            player = cell.build_agent(world, Streams(3, 2))

        actions = []
        for t in range(1, 200):
            action = player.act(t, world.observe(t))
            if is_fast and t % 70 == 0:
                player = pickle.loads(pickle.dumps(player))
            player.update(t, action, world.step(t, action))
            actions.append(action.tolist())
        return actions

    assert list_actions(is_fast=True) == list_actions(is_fast=False)
