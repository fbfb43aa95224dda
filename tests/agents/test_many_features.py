"""Regressions on many features: kernels along the features against those over the lanes, and against numpy.linalg."""

from __future__ import annotations

import pickle

import numpy as np
import pytest

from bandits import Experiment, Feedback, Policy, Streams, agent, environment
from bandits.agents.contextual._regression import panels as _panels
from bandits.agents.contextual._regression import ridge as _ridge
from bandits.agents.contextual._regression.ridge import MANY_FEATURES, REFRESH, Posterior
from bandits.numerics import vectors
from bandits.simulation.job import SimulationJob

ARMS, SIZE = 3, 2


def history(d, n_models, own_features):
    """All that a posterior knows and says in 30 rounds around a refresh; some weights are 0."""
    rng, models, exact, drawn = np.random.default_rng(d), Posterior(n_models, d, SIZE, 0.7), [], []
    for t in range(REFRESH - 20, REFRESH + 10):
        x, weight = rng.normal(size=(d, SIZE)), 0.7 * rng.integers(3, size=SIZE)
        models.learn(t, rng.integers(ARMS, size=SIZE), x, rng.normal(size=SIZE), weight)
        squares, sample = np.empty((ARMS, SIZE)), np.empty((d, n_models, SIZE))
        models.squares(rng.normal(size=(d, ARMS if own_features else 1, SIZE)), squares)
        models.draw(rng.normal(size=(n_models * d, SIZE)), sample)
        tables = models.gram, models.moment, models.inverse, models.theta, models.log_det, squares
        exact.append([table.tobytes() for table in tables])
        drawn.append(sample)
    return exact, np.array(drawn)


@pytest.mark.parametrize("d", [MANY_FEATURES, MANY_FEATURES + 1, MANY_FEATURES + 15])
@pytest.mark.parametrize(("n_models", "own_features"), [(1, True), (ARMS, False), (ARMS, True)])
def test_both_layouts_give_the_same_bits_and_nearly_the_same_draws(d, n_models, own_features, monkeypatch):
    exact, drawn = history(d, n_models, own_features)
    monkeypatch.setattr(_ridge, "MANY_FEATURES", d + 1)
    expected, nearly = history(d, n_models, own_features)
    assert exact == expected
    np.testing.assert_allclose(drawn, nearly, rtol=0, atol=1e-12)


def test_rotations_keep_the_factor_of_an_ill_conditioned_gram():
    """Collinear features of size 1000 and a ridge of 1e-6: the gram cannot even hold its ridge, but QR sees it."""
    d, rng = MANY_FEATURES + 3, np.random.default_rng(0)
    rows = 1000.0 * rng.normal(size=(5000, 20)) @ rng.integers(2, size=(20, d))
    models, one = Posterior(1, d, 1, 1e-6), np.ones(1)
    for x in rows:
        models.add(np.zeros(1, dtype=np.int64), x.reshape(d, 1), one, one)
    expected = np.abs(np.diag(np.linalg.qr(np.vstack([1e-3 * np.eye(d), rows]), mode="r")))
    np.testing.assert_allclose(models.lower[0, np.cumsum(np.arange(1, d + 1)) - 1, 0], expected, rtol=1e-7)


def test_machine_code_computes_what_the_python_definitions_of_vectors_do():
    d, rng = MANY_FEATURES + 5, np.random.default_rng(1)
    start, x = Posterior(1, d, 1, 1.0).lower[0, :, 0] + 0.1 * rng.random(d * (d + 1) // 2), rng.normal(size=d + 8)
    factors = start.copy(), start.copy()
    for rotate, lower in zip((_panels.rotate_in, _panels.rotate_in.py_func), factors, strict=True):
        rotate(lower, d, x.copy(), np.empty(d), np.empty(d), np.empty(64))
    assert factors[0].tobytes() == factors[1].tobytes() != start.tobytes()
    block = np.empty(64)
    vectors.read_block(np.arange(80.0), tuple(range(0, 80, 10)), 1, block)
    assert np.array_equal(block.reshape(8, 8), np.arange(80.0).reshape(8, 10)[:, 1:9].T)


def job_of(name, d, replications, batch=None, **more):
    world = environment("linear", n_arms=ARMS, n_features=d, link="logistic", **more)
    declared = Experiment(name="x", environments=[world], agents=[agent(name)], horizon=45, replications=replications)
    return SimulationJob(*declared.cells(), batch=batch)


@pytest.mark.parametrize("name", ["linucb_disjoint", "lin_ts", "logistic_thompson", "neural_linear"])
def test_logs_depend_neither_on_the_batch_nor_on_the_layout(name, monkeypatch):
    logs = [job_of(name, MANY_FEATURES + 1, 17, batch, shared=True).run(0, 17) for batch in (3, 17)]
    monkeypatch.setattr(_ridge, "MANY_FEATURES", 1000)
    assert logs[0].equals(logs[1])
    assert logs[0].equals(job_of(name, MANY_FEATURES + 1, 17, shared=True).run(0, 17))


def test_ties_of_a_greedy_agent_fall_as_with_few_features(monkeypatch):
    """With 0/1 features, arms can have equal predictions, and rounding chooses between them."""

    def arms():
        rng, size = np.random.default_rng(0), 64
        problem = (
            environment("linear", n_arms=4, n_features=MANY_FEATURES, shared=True, link="logistic")
            .build(Streams())
            .problem
        )
        player = agent("logistic_thompson", v=0.0).build(problem, Streams(0, size))
        for t in range(1, 21):
            action = player.act(
                t, np.eye(4)[rng.integers(4, size=(8, size))].swapaxes(1, 2).reshape(MANY_FEATURES, size)
            )
            reward = 1.0 * (rng.random(size) < 0.2)
            player.update(t, action, Feedback(reward, reward))
            yield action.tolist()

    played = [*arms()]
    monkeypatch.setattr(_ridge, "MANY_FEATURES", 1000)
    assert played == [*arms()]


def test_few_lanes_see_the_same_contexts_as_many():
    world = environment("linear", n_arms=ARMS, n_features=MANY_FEATURES + 1)
    few, many = (world.build(Streams(3, size)) for size in (2, 16))
    assert np.array_equal(few.observe(5), many.observe(5)[..., :2])
    assert np.array_equal(few.means, many.means[:, :2])


def test_batches_of_embeddings_are_small():
    assert job_of("linucb", 768, 10_000)._batch == 2
    assert job_of("linucb", 10, 10_000)._batch > 256


@pytest.mark.parametrize("name", ["linucb_disjoint", "lin_ts"])
def test_a_policy_goes_on_after_saving_pickling_and_new_arms(name, tmp_path):
    world = environment("linear", n_arms=ARMS, n_features=MANY_FEATURES + 1, shared=True)
    policy, contexts = Policy(agent(name), world), np.random.default_rng(2).normal(size=(30, MANY_FEATURES + 1))
    policy.play(world, 40)
    policy.save(tmp_path / "policy.npz")
    loaded = Policy.load(tmp_path / "policy.npz")
    grown, models = policy.with_arms(ARMS + 1)._agent.models, policy._agent.models
    assert np.array_equal(grown.gram[:ARMS], models.gram)
    policy._agent.models = pickle.loads(pickle.dumps(models))
    for x in contexts:
        t, arm = policy.act(x)
        assert loaded.act(x) == (t, arm)
        for each in (policy, loaded):
            each.update(t, x[arm])
    assert np.array_equal(loaded._agent.models.gram, policy._agent.models.gram)
