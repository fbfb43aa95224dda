"""NeuralUCB and neural Thompson sampling against a reference with finite-difference gradients."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Context, Feedback, Problem, Streams, agent, environment, simulate
from bandits.errors import BadParameter

SCALE = 0.7
RIDGE = 0.5
UNITS = 6
ROUNDS = 45  # the network is trained after 20 and 40 rounds


def predict(inner, outer, x, model):
    """Prediction of one network: inner (h, d), outer (h, M), x (d,)."""
    return outer[:, model] @ np.maximum(0, inner @ x)


def compute_squared_gradient(inner, outer, x, model):
    """Return the prediction's squared derivative by each weight, as two arrays in the shapes of the weights."""
    tables = inner.copy(), outer.copy()
    squares = tuple(np.empty_like(table) for table in tables)
    for table, square in zip(tables, squares, strict=True):
        for entry in np.ndindex(table.shape):
            ends = []
            for change in (1e-5, -2e-5, 1e-5):  # there, to the other side, and back
                table[entry] += change
                ends.append(predict(*tables, x, model))
            square[entry] = ((ends[0] - ends[1]) / 2e-5) ** 2
    return squares


@pytest.mark.parametrize("shared", [pytest.param(True, marks=pytest.mark.slow), False])
@pytest.mark.parametrize("name", ["neural_ucb", "neural_thompson"])
def test_actions_match_the_reference(name, shared):
    size = 3
    n_arms = 4
    problem = environment("linear", n_arms=n_arms, n_features=2, shared=shared).build(Streams(0, size)).problem
    player = agent(name, scale=SCALE, ridge=RIDGE, units=UNITS).build(problem, Streams(1, size))
    constant = player.trained.with_constant(np.zeros((2, 1, size)))[-1, 0, 0]
    source = Streams(2, size)
    draws = Streams(1, size).agent
    models = n_arms if shared else 1
    seen = []
    diagonal_gram = [(np.full((UNITS, 3), RIDGE), np.full((UNITS, models), RIDGE)) for _ in range(size)]

    for t in range(1, ROUNDS + 1):
        normals = source.context.normals(t, 2 * n_arms).reshape(2, n_arms, size)
        context = normals[:, 0] if shared else normals
        noise = draws.normals(t, n_arms) if name == "neural_thompson" else np.ones((n_arms, size))
        network = player.trained.network
        weights = [(network.inner[..., b].copy(), network.outer[..., b].copy()) for b in range(size)]
        unit = player.trained.unit.copy()
        action = player.act(t, context).copy()

        for b in range(size):
            scores = []
            squares = []
            for arm in range(n_arms):
                x = np.append(context[:, b] if shared else context[:, arm, b], constant)
                square = compute_squared_gradient(*weights[b], x, arm if shared else 0)
                quadratic_form = sum((s / table).sum() for s, table in zip(square, diagonal_gram[b], strict=True))
                width = np.sqrt(RIDGE * quadratic_form / UNITS)
                mean = unit[b] * predict(*weights[b], x, arm if shared else 0)
                scores.append(mean + SCALE * width * noise[arm, b])
                squares.append(square)
            assert action[b] == np.argmax(scores)
            for table, square in zip(diagonal_gram[b], squares[action[b]], strict=True):
                table += square / UNITS

        reward = 3.0 * source.reward.normal(t)
        player.update(t, action, Feedback(reward, reward))
        x = context if shared else context[:, action, range(size)]
        seen.append((np.vstack([x, np.full(size, constant)]), action if shared else 0 * action, reward))
        if t in (20, 40):
            for b in range(size):
                assert_regressed(player.trained, seen, b)

    assert (unit > 1).all()  # the network was trained


def assert_regressed(trained, seen, b):
    """Outer weights are those of a ridge regression on the hidden units."""
    inner = trained.network.inner[..., b]
    outer = trained.network.outer[..., b]
    for m in range(outer.shape[1]):
        rows = [(np.maximum(0, inner @ x[:, b]), reward[b]) for x, model, reward in seen if model[b] == m]
        units = np.array([u for u, _ in rows]).reshape(-1, UNITS)
        rewards = np.array([r for _, r in rows])
        expected = np.linalg.solve(RIDGE * np.eye(UNITS) + units.T @ units, units.T @ rewards)
        np.testing.assert_allclose(trained.unit[b] * outer[:, m], expected, atol=1e-9)


@pytest.mark.slow
def test_neural_agents_learn_an_interval_and_lin_ts_does_not(tmp_path):
    """Whether a number lies in the middle."""
    rows = [f"{x},{int(30 <= x <= 60)}" for x in range(18, 90)]
    (tmp_path / "ages.csv").write_text("\n".join(["age,middle", *rows]))
    ages = environment("classification", data=str(tmp_path / "ages.csv"), label="middle")
    agents = [agent("neural_ucb", scale=0.1), agent("neural_thompson", scale=0.5), agent("lin_ts", scale=0.1)]

    ucb, thompson, linear = simulate(ages, agents, horizon=1000, replications=10).summary().regret

    assert max(ucb, thompson) < 150
    assert linear > 200


@pytest.mark.parametrize("parameters", [{"ridge": 0.0}, {"scale": -1.0}, {"units": 0}, {"rate": 2.0}])
def test_invalid_parameter_is_rejected(parameters):
    with pytest.raises((BadParameter, ValueError), match=next(iter(parameters))):
        simulate(environment("linear", n_arms=2, n_features=2), agent("neural_ucb", **parameters), horizon=5)


@pytest.mark.parametrize("name", ["neural_ucb", "neural_linear"])
@pytest.mark.parametrize(("scale", "offset"), [(None, 500.0), (SCALE, 0.0)], ids=["learnt noise", "given noise"])
def test_estimates_have_the_unit_and_offset_of_the_rewards(name, scale, offset):
    problem = Problem(n_arms=3, reward_range=(-1000, 1000), context=Context(n_features=2, per_arm=True))
    player = agent(name, scale=scale, ridge=0.01).build(problem, Streams(1, 2))
    contexts = np.random.default_rng(0).uniform(-1, 1, (101, 2, 3, 2))
    means = offset + 30 * contexts[:, 0] - 10 * contexts[:, 1]

    for t in range(1, 101):
        player.act(t, contexts[t])
        player.update(t, np.full(2, t % 3), Feedback(means[t, t % 3], np.zeros(2)))

    errors = [player.estimate_rewards(context) for context in contexts] - means
    assert np.abs(errors).mean() < 0.05 * means.std()
