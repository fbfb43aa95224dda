"""Neural-linear Thompson sampling: the gradient step, the last-layer regression and regret."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Feedback, Streams, agent, environment, simulate
from bandits.agents.contextual._networks.network import Network, draw_initial_network
from bandits.errors import BadParameter


def predict(network, x):
    """Every model's prediction for features x (d, B)."""
    return np.einsum("hmb,hb->mb", network.outer, np.maximum(0, np.einsum("hdb,db->hb", network.inner, x)))


def test_training_step_is_a_normalised_gradient_step():
    lanes = np.arange(8)
    model = np.arange(8) % 3
    old = draw_initial_network(4, 2.0, 3, 6, Streams(1, 8).agent)
    x = Streams(2, 8).agent.normals(1, 4)
    reward = Streams(3, 8).agent.normals(1, 1)
    new = Network(*(table.copy() for table in old))

    new.learn(x[:, None].copy(), model[None], reward, 1e-6)
    before, after = (predict(network, x)[model, lanes] for network in (old, new))

    np.testing.assert_allclose(after - before, 1e-6 * (reward[0] - before), rtol=1e-4)

    for table, changed in zip(old, new, strict=True):
        gradient = np.empty_like(table)  # of the prediction, by a small change of each weight
        for entry in np.ndindex(table.shape[:2]):
            weight = table[entry].copy()
            table[entry] += 1e-6
            gradient[entry] = (predict(old, x)[model, lanes] - before) / 1e-6
            table[entry] = weight
        step_size = 1e-6 * (reward[0] - before) / compute_squared_gradient_norm(old, x, model, lanes)
        np.testing.assert_allclose(changed - table, step_size * gradient, atol=1e-13)


def compute_squared_gradient_norm(network, x, model, lanes):
    """Squared length of the gradient of a prediction."""
    units = np.maximum(0, np.einsum("hdb,db->hb", network.inner, x))
    outer = network.outer[:, model, lanes]
    return (units**2).sum(0) + (outer**2 * (units > 0)).sum(0) * (x**2).sum(0)


def test_initial_weights_are_normal_and_scaled_by_feature_length_and_units():
    network = draw_initial_network(4, 1.7, 3, 6, Streams(1, 1000).agent)

    assert network.inner.std() == pytest.approx(np.sqrt(2) / 1.7, rel=0.02)
    assert network.outer.std() == pytest.approx(0.3 / np.sqrt(6), rel=0.02)


def test_training_makes_the_given_passes_at_the_given_rate():
    problem = environment("linear", n_arms=3, n_features=4).build(Streams(0, 2)).problem
    player = agent("neural_linear", units=7, passes=3, rate=0.3, disjoint=True).build(problem, Streams(1, 2))
    expected = Network(*(table.copy() for table in player.trained.network))
    random = np.random.default_rng(0)
    x = random.normal(size=(4, 20, 2))
    arms = random.integers(3, size=(20, 2))
    rewards = random.uniform(-7, 3, size=(20, 2))

    for i in range(20):  # the first training follows the 20th reward
        player.act(i + 1, np.repeat(x[:, [i]], 3, axis=1))
        player.update(i + 1, arms[i], Feedback(rewards[i], np.zeros(2)))

    unit = 8  # the least power of two above all absolute rewards
    with_constant = np.concatenate([x, np.full((1, 20, 2), 0.5)])
    expected.outer[:] /= unit
    for _ in range(3):
        expected.learn(with_constant, arms, rewards / unit, 0.3)
    np.testing.assert_allclose(player.trained.network.inner, expected.inner)
    np.testing.assert_allclose(player.trained.network.outer, expected.outer)


def test_network_is_trained_after_a_tenth_more_rewards_but_at_least_20():
    problem = environment("linear", n_arms=3, n_features=1).build(Streams(0, 2)).problem
    trained = agent("neural_linear", units=2).build(problem, Streams(1, 2)).trained
    observation = (np.ones((2, 2)), np.zeros(2, np.int64), np.ones(2), np.ones(2, np.bool_))

    trainings = [n for n in range(1, 300) if list(trained.see(*observation))]

    assert trainings == [*range(20, 221, 20), 242, 266, 292]


def test_first_scores_are_a_prior_draw_on_the_hidden_units():
    problem = environment("linear", n_arms=3, n_features=4).build(Streams(0, 40)).problem
    player = agent("neural_linear", units=7, scale=0.7, ridge=0.3, memory=1).build(problem, Streams(1, 40))
    x = np.random.default_rng(0).normal(size=(4, 3, 40))

    player.act(1, x)

    with_constant = np.concatenate([x, np.full((1, 3, 40), 0.5)])
    units = np.maximum(0, np.einsum("hdb,dkb->hkb", player.trained.network.inner, with_constant))
    theta = 0.7 / np.sqrt(0.3) * Streams(1, 40).agent.normals(1, 7)
    np.testing.assert_allclose(player.linear._scores, np.einsum("hkb,hb->kb", units, theta))


def test_last_layer_is_ridge_regression_on_the_hidden_units():
    problem = environment("linear", n_arms=3, n_features=4, shared=True).build(Streams(0, 5)).problem
    player = agent("neural_linear", units=7, ridge=0.5, memory=30).build(problem, Streams(1, 5))
    source = Streams(2, 5)
    seen = []
    for t in range(1, 41):  # it trains after 20 and after 40, and then knows the last 30
        x = source.context.normals(t, 4)
        reward = source.reward.normal(t).copy()
        action = player.act(t, x).copy()
        player.update(t, action, Feedback(reward, reward))
        seen.append((np.vstack([x, np.full(5, 0.5)]), action, reward))  # with a constant as large as the others
    models = player.linear.models

    for b in range(5):
        for arm in range(3):
            rows = [(x[:, b], reward[b]) for x, action, reward in seen[-30:] if action[b] == arm]
            units = np.array([np.maximum(0, player.trained.network.inner[..., b] @ x) for x, _ in rows]).reshape(-1, 7)
            gram = np.zeros((7, 7))
            lower = np.zeros((7, 7))
            gram[np.tril_indices(7)] = models.gram[arm, :, b]
            lower[np.tril_indices(7)] = models.lower[arm, :, b]
            expected = 0.5 * np.eye(7) + units.T @ units
            np.testing.assert_allclose(gram, np.tril(expected), atol=1e-12)
            np.testing.assert_allclose(lower @ lower.T, expected, atol=1e-12)
            np.testing.assert_allclose(models.moment[:, arm, b], units.T @ np.array([r for _, r in rows]), atol=1e-12)


@pytest.mark.parametrize("name", ["neural_linear", "neural_ucb", "neural_thompson"])
def test_actions_are_invariant_to_the_reward_unit(name):
    """Of rewards that are not small: a factor of 2^20 changes no choice, if ``scale`` grows with it."""
    problem = environment("linear", n_arms=3, n_features=4).build(Streams(0, 5)).problem
    source = Streams(2, 5)
    players = []
    for factor in (1.0, 2.0**20):
        players.append((factor, agent(name, scale=0.5 * factor).build(problem, Streams(1, 5))))

    for t in range(1, 101):
        context = source.context.normals(t, 12).reshape(4, 3, 5)
        noise = source.reward.normal(t)
        (first, second) = (player.act(t, context).copy() for _, player in players)
        assert (first == second).all()
        reward = context[0, first, np.arange(5)] + noise
        for factor, player in players:
            player.update(t, first, Feedback(factor * reward, reward))


@pytest.mark.slow
def test_neural_linear_learns_xor_and_lin_ts_does_not(tmp_path):
    """Whether two signs agree: every linear rule is right on half of the rows."""
    points = Streams(1, 400).context.normals(1, 2)
    rows = [f"{x},{y},{int((x > 0) == (y > 0))}" for x, y in points.T]
    (tmp_path / "signs.csv").write_text("\n".join(["x,y,same", *rows]))
    signs = environment("classification", data=str(tmp_path / "signs.csv"), label="same")
    log = simulate(
        signs, [agent("neural_linear", scale=0.1), agent("lin_ts", scale=0.1)], horizon=1000, replications=10
    )

    neural, linear = log.summary().set_index("agent").regret

    assert neural < 150
    assert linear > 400


@pytest.mark.parametrize("parameters", [{"units": 0}, {"passes": 0}, {"memory": 0}, {"rate": 0.0}, {"rate": 2.0}])
def test_invalid_parameter_is_rejected(parameters):
    with pytest.raises((BadParameter, ValueError), match=next(iter(parameters))):
        simulate(environment("linear", n_arms=2, n_features=2), agent("neural_linear", **parameters), horizon=5)
