"""`neural_ucb_auto` and `neural_thompson_auto` against one dense network on the long vectors of the papers."""

from __future__ import annotations

import warnings

import numpy as np
import pytest

from bandits import Context, Experiment, Feedback, Policy, Problem, Streams, agent, environment, load, run, simulate
from bandits.errors import AdviceWarning, BadParameter
from bandits.scheduler.settings import Settings

NAMES = ["neural_ucb_auto", "neural_thompson_auto"]
K = 3
D = 2
SIZE = 2
RIDGE = 0.5
SHARED = Problem(n_arms=K, noise_sd=np.full(K, 0.8), context=Context(n_features=D, per_arm=False, feature_norm=2.0))
PER_ARM = Problem(n_arms=K, noise_sd=np.full(K, 0.8), context=Context(n_features=D, per_arm=True, feature_norm=2.0))
LINEAR = environment("linear", n_arms=K, n_features=D, shared=True)


class DenseReference:
    """One replication of NeuralUCB on vectors of K (d + 1) numbers, written with the whole gradient."""

    def __init__(self, inner, outer, passes, rate, anneals):
        self.inner = inner.copy()
        self.outer = outer.copy()
        self.passes = passes
        self.rate = rate
        self.anneals = anneals
        self.diagonal = np.full(inner.size + outer.size, RIDGE)
        self.seen = []

    def activate(self, x):
        return np.maximum(self.inner @ x, 0.0)

    def compute_gradient(self, x):
        return np.append(np.outer(self.outer * (self.activate(x) > 0), x), self.activate(x))

    def compute_width(self, x):
        return np.sqrt(RIDGE * (self.compute_gradient(x) ** 2 / self.diagonal).sum() / self.outer.size)

    def learn(self, x, reward):
        self.diagonal += self.compute_gradient(x) ** 2 / self.outer.size
        self.seen.append((x, reward))
        if len(self.seen) % 20 == 0:
            self.train()

    def train(self):
        share = np.clip(2 * K * (D + 1) / len(self.seen), 0.1, 1.0) if self.anneals else 1.0
        for x, reward in self.seen * self.passes:
            gradient = self.compute_gradient(x)
            step = share * self.rate * (reward - self.outer @ self.activate(x)) / (1e-12 + gradient @ gradient)
            self.inner += step * gradient[: self.inner.size].reshape(self.inner.shape)
            self.outer += step * gradient[self.inner.size :]

        units = np.array([self.activate(x) for x, _ in self.seen])
        rewards = np.array([reward for _, reward in self.seen])
        self.outer = np.linalg.solve(RIDGE * np.eye(self.outer.size) + units.T @ units, units.T @ rewards)


def make_long_vectors(context, has_blocks):
    """Return the input of each arm, for one replication's context (d,) or (d, K)."""
    features = np.broadcast_to(context.reshape(D, -1), (D, K)).T
    rows = np.column_stack([features, np.full(K, 2.0 / np.sqrt(D))])
    return np.array([np.kron(np.eye(K)[arm], row) for arm, row in enumerate(rows)]) if has_blocks else rows


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize(
    ("problem", "parameters", "scale", "passes", "rate"),
    [
        (SHARED, {}, 0.16, 6, 0.5),
        (SHARED, {"scale": 0.7, "units": 5, "passes": 1, "rate": 0.3, "initial_size": 0.6}, 0.7, 1, 0.3),
        (PER_ARM, {}, 0.8, 2, 0.1),
        (PER_ARM, {"blocks": True, "disjoint": True}, 0.8, 2, 0.1),
    ],
    ids=["shared", "shared with options", "arm features", "arm features in blocks"],
)
def test_actions_and_weights_match_the_dense_reference(name, problem, parameters, scale, passes, rate):
    is_shared = problem is SHARED
    has_blocks = is_shared or "blocks" in parameters
    player = agent(name, standardise=False, ridge=RIDGE, **parameters).build(problem, Streams(1, SIZE))
    inner, outer = player.trained.network
    references = [DenseReference(inner[..., b], outer[:, 0, b], passes, rate, is_shared) for b in range(SIZE)]
    draws = Streams(1, SIZE).agent
    rng = np.random.default_rng(0)

    for t in range(1, 201 if "passes" in parameters else 46):  # after 180 rounds, the rate is at its least
        context = rng.uniform(-1, 1, (D, SIZE) if is_shared else (D, K, SIZE))
        noise = draws.normals(t, K) if "thompson" in name else np.ones((K, SIZE))
        reward = rng.uniform(-1, 1, SIZE)
        action = player.act(t, context).copy()
        player.update(t, action, Feedback(reward, reward))

        for b, reference in enumerate(references):
            inputs = make_long_vectors(context[..., b], has_blocks)
            means = np.array([reference.outer @ reference.activate(x) for x in inputs])
            widths = np.array([reference.compute_width(x) for x in inputs])
            assert action[b] == np.argmax(means + scale * widths * noise[:, b])
            reference.learn(inputs[action[b]], reward[b])

    for b, reference in enumerate(references):
        np.testing.assert_allclose(inner[..., b], reference.inner, atol=1e-7)
        np.testing.assert_allclose(outer[:, 0, b], reference.outer, atol=1e-7)
        variances = np.append(*(table[..., b] for table in player.variance))
        np.testing.assert_allclose(variances, RIDGE / len(inner) / reference.diagonal, rtol=1e-6)


@pytest.mark.parametrize(
    ("problem", "parameters", "inner_shape", "outer_shape"),
    [
        (SHARED, {}, (24, K * (D + 1)), (24, 1)),
        (SHARED, {"blocks": False}, (24, D + 1), (24, K)),
        (PER_ARM, {}, (50, D + 1), (50, 1)),
        (PER_ARM, {"blocks": True}, (50, D + 1), (50, 1)),
        (PER_ARM, {"disjoint": True}, (50, D + 1), (50, K)),
    ],
)
def test_network_follows_the_kind_of_context(problem, parameters, inner_shape, outer_shape):
    inner, outer = agent("neural_ucb_auto", **parameters).build(problem, Streams(1, SIZE)).trained.network

    assert (inner.shape[:2], outer.shape[:2]) == (inner_shape, outer_shape)


@pytest.mark.parametrize(("parameters", "size"), [({}, 0.07), ({"initial_size": 0.4}, 0.4)])
def test_initial_size_is_the_root_mean_square_of_the_units(parameters, size):
    network = agent("neural_ucb_auto", **parameters).build(PER_ARM, Streams(1, 200)).trained.network

    units = network.units(np.broadcast_to(np.array([0.6, 0.8, 0.0])[:, None, None], (3, 1, 200)).copy())

    assert np.sqrt((units**2).mean()) == pytest.approx(size, rel=0.05)


@pytest.mark.parametrize(
    "parameters", [{"initial_size": 0.0}, {"initial_size": np.inf}, {"units": 0}, {"passes": 0}, {"rate": 0.0}]
)
def test_invalid_parameter_is_rejected(parameters):
    with pytest.raises(BadParameter, match=next(iter(parameters))):
        simulate(LINEAR, agent("neural_thompson_auto", **parameters), horizon=5)


@pytest.mark.parametrize("name", ["neural_ucb", "neural_thompson", "neural_linear"])
def test_published_agents_do_not_take_the_options_of_the_self_tuning_ones(name):
    assert not agent(name).takes("blocks")
    assert not agent(name).takes("initial_size")


def teach(policy, rounds, delay=0, absent=()):
    """Play a problem in which the arm of the largest of (x, y, 0) pays 1, and return the arms and the rewards."""
    contexts = np.random.default_rng(rounds).uniform(-1, 1, (rounds, D))
    played = []
    for context in contexts:
        choice = policy.act(context, absent=absent)
        played.append((choice.t, choice.arm, float(choice.arm == np.argmax([*context, 0.0]))))
        if len(played) > delay:
            t, _, reward = played[-1 - delay]
            policy.update(t, reward)
    return np.array(played)[:, 1:].T


@pytest.mark.parametrize("name", NAMES)
def test_policy_learns_from_delayed_rewards_and_goes_on_after_loading(name, tmp_path):
    policy = Policy(name, SHARED)
    teach(policy, 300, delay=7)
    policy.save(tmp_path / "policy.npz")
    loaded = Policy.load(tmp_path / "policy.npz")

    arms, rewards = teach(policy, 60)

    assert rewards.mean() > 0.75
    np.testing.assert_array_equal(teach(loaded, 60)[0], arms)
    assert set(teach(loaded, 40, absent=[0])[0]) == {1, 2}


def test_new_arm_gets_a_new_block_and_the_others_keep_their_predictions():
    policy = Policy("neural_ucb_auto", SHARED)
    teach(policy, 45)
    context = np.array([0.3, -0.6])

    grown = policy.with_arms(K + 1)

    np.testing.assert_array_equal(grown.estimates(context)[:K], policy.estimates(context))
    assert grown.act(context, absent=range(K)).arm == K


def list_advice(agents, problem=LINEAR):
    with warnings.catch_warnings(record=True, action="always") as caught:
        log = simulate([problem, problem.late(delay=2)], agents, horizon=5, replications=2)
    assert "_auto" not in str(log) or any("_auto" in str(name) for name in agents)
    return [str(warning.message) for warning in caught if warning.category is AdviceWarning]


@pytest.mark.parametrize("name", ["neural_ucb", "neural_thompson"])
def test_run_advises_both_forms_once(name):
    (advice,) = list_advice([agent(name, scale=0.1), agent(name, scale=0.2)])

    assert advice.startswith(f"{name} ")
    assert advice.endswith("run both, each with a tuned scale, beside linucb_auto")
    assert list_advice([f"{name}_auto"]) == [advice]
    assert list_advice([name, f"{name}_auto"]) == []


def test_advice_is_not_stored_and_stops_no_run(tmp_path):
    experiment = Experiment(name="old", environments=[LINEAR], agents=[agent("neural_ucb")], horizon=5, replications=2)

    with pytest.warns(AdviceWarning, match="neural_ucb_auto"):
        run(experiment, tmp_path / "run", settings=Settings(workers=1))
    with warnings.catch_warnings(action="error"):
        simulate(LINEAR, "neural_ucb", horizon=5, replications=2)
        assert "neural_ucb_auto" not in str(load(tmp_path / "run"))

    assert not [path for path in tmp_path.rglob("*.json") if "neural_ucb_auto" in path.read_text()]


@pytest.mark.slow
def test_defaults_are_as_strong_as_the_published_recipes_on_digits():
    """A reimplementation of the two released recipes makes 328 and 448 errors."""
    pytest.importorskip("sklearn")
    digits = environment("classification", data="digits", replacement=False)

    assert (simulate(digits, NAMES, horizon=1000, replications=8).summary().regret < 380).all()


@pytest.mark.slow
def test_defaults_do_not_fit_the_noise_of_a_long_run():
    """With a rate that does not fall, neural_ucb_auto has twice the regret of neural_ucb."""
    noisy = environment("linear", n_arms=5, n_features=8, shared=True)

    log = simulate(noisy, ["neural_ucb_auto", "neural_ucb"], horizon=6000, replications=8)

    regret = log.summary().set_index("agent").regret
    assert regret["neural_ucb_auto"] < 1.3 * regret["neural_ucb"]
