"""`hashed_ucb` against its formulas with a dict of weights, and on sparse tables."""

from __future__ import annotations

import math
from collections import defaultdict
from statistics import fmean

import numpy as np
import pytest
from agent_rules import cell_of, same_in_two_batches
from scipy import sparse

from bandits import Context, Feedback, Policy, Problem, Streams, agent, environment
from bandits.agents.contextual._hashed.weights import hash_index
from bandits.agents.contextual._stacked.stack import restack
from bandits.agents.contextual.hashed_ucb import HashedUCB
from bandits.numerics.sparse_rows import SparseRows
from bandits.simulation.delays.queues import _decode_note, _encode_note


class DiagonalRegression:
    """One of the agent's four models, without hashing. Features u are a dict from the name of a weight to a value."""

    def __init__(self, noise, shared_variance):
        self.noise = noise
        self.prior_variance = {"level": 10.0, "shared": shared_variance, "crossed": 1.0}
        self.mean = defaultdict(float)
        self.variance = {}
        self.unit = 0.0

    def get_variance(self, name):
        return self.variance.get(name, self.prior_variance[name[0]])

    def predict(self, u):
        return sum(self.mean[name] * u[name] for name in u)

    def compute_variance(self, u):
        return sum(self.get_variance(name) * u[name] ** 2 for name in u)

    def compute_bound(self, u):
        return self.predict(u) + 2 * math.sqrt(self.unit * self.compute_variance(u))

    def condition(self, u, error, total_variance):
        """Take a step of assumed-density filtering: m += v u e / S and v -= (v u)^2 / S."""
        for name in u:
            v = self.get_variance(name)
            self.mean[name] += v * u[name] * error / total_variance
            self.variance[name] = v - (v * u[name]) ** 2 / total_variance


class Scaler:
    """Scales a vector to length 1. Up to four non-zeros are divided by the root mean square length of such vectors."""

    def __init__(self):
        self.squared_lengths = []

    def observe(self, vector):
        if len(vector) <= 4:
            self.squared_lengths.append(math.hypot(*vector.values()) ** 2)

    def scale(self, vector):
        divisor = length = math.hypot(*vector.values())
        if len(vector) <= 4 and self.squared_lengths:
            divisor = max(math.sqrt(fmean(self.squared_lengths)), length / 3)  # an outlier gets length 3
        return {index: value / divisor for index, value in vector.items()}


class ReferenceHashedUCB:
    """The formulas of the agent's docstring for one replication. The context x and the arm's features z are dicts."""

    def __init__(self):
        self.models = [
            DiagonalRegression(noise=0.3, shared_variance=0.0),
            DiagonalRegression(noise=0.1, shared_variance=0.0),
            DiagonalRegression(noise=3.0, shared_variance=0.5),
            DiagonalRegression(noise=30.0, shared_variance=0.5),
        ]
        self.context_scaler = Scaler()
        self.arm_scaler = Scaler()
        self.rewards = []
        self.low_rewards = []
        self.products = np.zeros((4, 4, 1))
        self.stack = np.full((4, 1), 0.25)

    def encode(self, x, z):
        """Return the features that all arms share, and the features that are crossed with the arm's."""
        x = self.context_scaler.scale(x) | {"constant": math.sqrt(0.05)}
        z = self.arm_scaler.scale(z)
        shared = {("level",): 1.0} | {("shared", j): x[j] for j in x}
        crossed = {("crossed", j, k): x[j] * z[k] for j in x for k in z}
        return shared, crossed

    def score(self, x, z):
        _, crossed = self.encode(x, z)
        return self.stack[:, 0] @ [model.compute_bound(crossed) for model in self.models]

    def estimate(self, x, z):
        shared, crossed = self.encode(x, z)
        return self.rewards[0] + self.stack[:, 0] @ [model.predict(shared | crossed) for model in self.models]

    def learn(self, x, z, reward, rival=None, n_arms=None):
        self.context_scaler.observe(x)
        self.arm_scaler.observe(z)
        is_high = bool(self.rewards) and reward > np.mean(self.rewards)
        self.rewards.append(reward)
        if not is_high:
            self.low_rewards.append(reward)

        shared, crossed = self.encode(x, z)
        u = shared | crossed
        errors = np.array([reward - self.rewards[0] - model.predict(u) for model in self.models])
        total_variances = [model.noise + model.compute_variance(u) for model in self.models]

        if rival is not None and is_high:
            self.give_low_reward(x, rival)
        elif rival is not None:
            _, opposite = self.encode(x, {rival: -1 / (n_arms - 1)})
            self.models[0].condition(opposite, errors[0], total_variances[0])

        for model, error, total_variance in zip(self.models, errors, total_variances, strict=True):
            model.unit += (error**2 / total_variance - model.unit) / len(self.rewards)
            model.condition(u, error, total_variance)
        restack(errors, float(len(self.rewards)), self.products, self.stack, 0)

    def give_low_reward(self, x, rival):
        """Update the first model's weights of the rival, as if the rival had earned the mean of the low rewards."""
        model = self.models[0]
        shared, crossed = self.encode(x, {rival: 1.0})
        error = np.mean(self.low_rewards) - self.rewards[0] - model.predict(shared | crossed)
        model.condition(crossed, error, model.noise + model.compute_variance(crossed))


def draw_sparse_vector(random, n_features):
    """Draw 1 to 5 non-zeros, with heavy tails."""
    indices = random.choice(n_features, random.integers(1, 6), replace=False)
    return {int(index): random.standard_t(2) for index in indices}


def make_sparse_context(x, pool):
    """Return the context of two lanes with the shared features x, whose arm is -1, and a pool of arms' features."""
    entries = [
        (arm, index, value) for arm, vector in enumerate([x, *pool], start=-1) for index, value in vector.items()
    ]
    arms, indices, values = zip(*entries, strict=True)
    row = SparseRows.of_entries((1, 2**32), [0] * len(arms), indices, values, arms)[0]
    return np.stack([row, row], axis=1)


def test_actions_and_estimates_match_the_reference_while_the_table_grows():
    random = np.random.default_rng(0)
    problem = Problem(n_arms=4, context=Context(n_features=2**32, per_arm=True, sparse=True))
    player = HashedUCB(problem, Streams(0, 2), bits=30)
    reference = ReferenceHashedUCB()

    for t in range(1, 101):
        x = draw_sparse_vector(random, 60)
        pool = [draw_sparse_vector(random, 12) for _ in range(random.integers(2, 5))]
        context = make_sparse_context(x, pool)

        arm = player.act(t, context)[0]
        scores = [reference.score(x, z) for z in pool]
        assert scores[arm] == pytest.approx(max(scores), abs=1e-5)

        reward = 3.0 + sum(pool[arm].values()) + random.normal()
        player.update(t, np.full(2, arm), Feedback(np.full(2, reward), np.zeros(2)))
        reference.learn(x, pool[arm], reward)
        estimates = [reference.estimate(x, z) for z in pool] + [np.nan] * (4 - len(pool))
        np.testing.assert_allclose(player.estimate_rewards(context)[:, 0], estimates, atol=1e-4)

    n_hashed_weights = len(reference.models[0].variance) - 1  # all but the level
    assert player.stack[:, 0] == pytest.approx(reference.stack[:, 0], abs=1e-4)
    assert player.unit[:, 0] == pytest.approx([model.unit for model in reference.models], rel=1e-5)
    assert player.weights.n_filled[0] == n_hashed_weights
    assert n_hashed_weights > 512  # the first table holds no more


def test_first_model_also_updates_the_rival_arm():
    random = np.random.default_rng(0)
    player = HashedUCB(Problem(n_arms=3, context=Context(n_features=3, per_arm=False)), Streams(0, 2), bits=30)
    reference = ReferenceHashedUCB()

    for t in range(1, 61):
        features = random.random(3)
        x = dict(enumerate(features))

        player.act(t, np.stack([features, features], axis=1))
        leader = player._leader[0]
        runner_up = player._runner_up[0]
        scores = [reference.score(x, {arm: 1.0}) for arm in range(3)]
        assert [scores[runner_up], scores[leader]] == pytest.approx(sorted(scores)[1:], abs=1e-5)

        arm = t % 3  # as from a log
        reward = (arm == features.argmax()) + 0.3 * random.random()
        player.update(t, np.full(2, arm), Feedback(np.full(2, reward), np.zeros(2)))
        reference.learn(x, {arm: 1.0}, reward, rival=runner_up if arm == leader else leader, n_arms=3)

    assert player.stack[:, 0] == pytest.approx(reference.stack[:, 0], abs=1e-4)
    assert player.unit[:, 0] == pytest.approx([model.unit for model in reference.models], rel=1e-5)


def make_topic_data(n_rows=400, n_features=10**6, seed=0):
    """Rows with one of ten words of their class, and 0 to 5 of any other."""
    random = np.random.default_rng(seed)
    y = random.integers(0, 3, n_rows)
    noise = np.repeat(np.arange(n_rows), random.integers(0, 6, n_rows))
    rows = np.append(np.arange(n_rows), noise)
    columns = np.append(10 * y + random.integers(0, 10, n_rows), random.integers(30, n_features, len(noise)))
    return sparse.csr_array((np.ones(len(rows)), (rows, columns)), shape=(n_rows, n_features)), y


def test_policy_learns_among_a_million_features_and_saves_a_small_file(tmp_path):
    x, y = make_topic_data()
    table = environment("classification", data=(x, y), replacement=False)
    policy = Policy(agent("hashed_ucb"), table)
    policy.play(table, 400)

    policy.save(tmp_path / "policy.npz")

    assert (tmp_path / "policy.npz").stat().st_size < 200_000
    test_rows, test_labels = make_topic_data(100, seed=1)
    assert (Policy.load(tmp_path / "policy.npz").act_many(test_rows).arm == test_labels).mean() > 0.95


@pytest.mark.parametrize("delay_options", [{}, {"delay": 3}, {"delay": [1, 4]}, {"batch_every": 4}])
def test_bits_do_not_depend_on_the_batch(delay_options):
    same_in_two_batches(
        cell_of(environment("classification", data=make_topic_data(), **delay_options), agent("hashed_ucb", bits=8))
    )


def test_delay_queue_encoding_preserves_sparse_contexts():
    """The queue of random delays packs a context into words, and moves them between lanes."""
    context = np.stack([SparseRows.of_matrix(np.array([[0.5, 0.0, b + 1.0]]))[0] for b in range(3)], axis=1)

    assert (_decode_note(_encode_note(context)[:, ::-1], context.dtype) == context[:, ::-1]).all()


def test_full_table_shares_weights_and_grows_no_more():
    env = environment("classification", data=make_topic_data()).build(Streams(0, 2))
    player = HashedUCB(env.problem, Streams(0, 2), bits=11)

    for t in range(1, 1001):
        action = player.act(t, env.observe(t))
        player.update(t, action, env.step(t, action))

    assert player.weights.slots.shape == (2, 2048)
    assert (player.weights.n_filled > 1024).all()


def test_epsilon_gives_every_available_arm_a_propensity():
    problem = Problem(n_arms=4, context=Context(n_features=2, per_arm=False))
    policy = Policy(agent("hashed_ucb", epsilon=0.3), problem)

    assert policy.probabilities([1.0, 0.0]) == pytest.approx([0.25] * 4)

    policy.learn(np.tile([1.0, 0.0], (40, 1)), np.arange(40) % 4, np.arange(40) % 4 == 2)
    assert policy.probabilities([1.0, 0.0], absent=[0]) == pytest.approx([0.0, 0.1, 0.8, 0.1])

    arms = policy.act_many(np.tile([1.0, 0.0], (400, 1)), absent=[0]).arm
    assert np.bincount(arms) / 400 == pytest.approx([0.0, 0.1, 0.8, 0.1], abs=0.06)


def test_spare_replication_has_no_table_and_plays_available_arms():
    absent = np.array([[False, True], [True, False]])
    problem = Problem(n_arms=2, context=Context(n_features=1, per_arm=False), absent=lambda t: absent)
    player = HashedUCB(problem, Streams(0, 2, used=1))

    for t in range(1, 6):
        action = player.act(t, np.ones((1, 2)))
        assert action.tolist() == [0, 1]
        player.update(t, action, Feedback(np.full(2, float(t)), np.zeros(2)))

    assert len(player.weights.slots) == 1


def test_hash_is_that_of_saved_policies():
    """A saved policy stores weights by slot, so another hash would assign the weights to other features."""
    assert [hash_index(index) for index in (0, 1, 12345)] == [201180407, 1691257637, 1571287077]


def test_available_arm_with_few_rewards_is_forced_with_probability_one_in_k():
    policy = Policy(agent("hashed_ucb"), Problem(n_arms=4, context=Context(n_features=1, per_arm=False)))
    policy.learn(np.ones((103, 1)), [1, 2, 3] + [0] * 100, [0.0] * 3 + [5.0] * 100)

    assert policy.probabilities([1.0]).tolist() == [0.25] * 4
    assert policy.probabilities([1.0], absent=[3]).tolist() == [0.5, 0.25, 0.25, 0.0]


@pytest.mark.parametrize(("n_rewards", "forced_share"), [(47, 0.0), (48, 1 / 3)])
def test_arm_is_forced_below_the_root_of_rounds_per_arm(n_rewards, forced_share):
    """Arm 2 has 4 rewards, and sqrt((47 + 1) / 3) = 4. Epsilon takes 0.3 of all probability."""
    policy = Policy(agent("hashed_ucb", epsilon=0.3), Problem(n_arms=3, context=Context(n_features=1, per_arm=False)))
    arms = np.repeat([2, 1, 0], [4, 10, n_rewards - 14])

    policy.learn(np.ones((n_rewards, 1)), arms, arms == 0)

    assert policy.probabilities([1.0]) == pytest.approx(0.1 + 0.7 * np.array([1 - forced_share, 0, forced_share]))


def test_unrewarded_arm_is_still_explored_under_zero_inflated_rewards():
    policy = Policy(agent("hashed_ucb"), Problem(n_arms=4, context=Context(n_features=1, per_arm=False)))
    arms = np.arange(99) % 4
    sold = np.arange(99) % 5 > 0
    policy.learn(np.ones((99, 1)), arms, np.array([0.0, 0.0, 5.0, 50.0])[arms] * sold)

    assert policy.probabilities([1.0]) == pytest.approx([0.05, 0.05, 0.0, 0.9])


@pytest.mark.parametrize("unit", [1e-3, 1.0, 1e3])
def test_magnitude_of_a_single_arm_feature_is_used(unit):
    scores = np.random.default_rng(0).uniform(0.05, 0.95, 200)
    policy = Policy(
        agent("hashed_ucb"), Problem(n_arms=2, context=Context(n_features=2**32, per_arm=True, sparse=True))
    )
    policy.learn([({}, [{"score": unit * score}]) for score in scores], np.zeros(200, int), scores)

    assert policy.estimates(({}, [{"score": 0.2 * unit}, {"score": 0.8 * unit}])) == pytest.approx([0.2, 0.8], abs=0.1)


def test_magnitude_of_a_single_context_feature_is_used():
    ages = np.random.default_rng(0).uniform(20, 70, 600)
    arms = np.arange(600) % 2
    policy = Policy(
        agent("hashed_ucb"), Problem(n_arms=2, context=Context(n_features=2**32, per_arm=False, sparse=True))
    )
    policy.learn([{"age": age} for age in ages], arms, arms == (ages > 45))

    assert policy.estimates_many([{"age": 25}, {"age": 65}]).argmax(axis=1).tolist() == [0, 1]
