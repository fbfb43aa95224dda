"""The layer `structured`: declared facts, their bound in runs, and false or invalid facts."""

from __future__ import annotations

import json

import cvxpy as cp
import numpy as np
import pytest

from bandits import Experiment, Streams, agent, environment, simulate
from bandits.environments.stochastic.gaussian import Gaussian
from bandits.errors import BadParameter
from bandits.simulation.specs import Spec

MEANS = [0.1, 0.5, 0.9, 0.7, 0.6]
ARMS = environment("gaussian", means=MEANS, sd=[1, 0.5, 1, 2, 1])
COINS = environment("bernoulli", means=MEANS)


def build(of=ARMS, size=2, first=0, **facts):
    return environment("structured", of=of, **facts).build(Streams(3, size, first))


def play(world, player, horizon=60):
    return simulate(world, player, horizon=horizon, replications=3).to_pandas()["regret"].tolist()


def test_log_has_bound_and_allocation():
    log = simulate(environment("structured", of=ARMS, unimodal=True), "uniform", horizon=10, replications=2)

    bound = log.cells[0].bound
    assert bound.constant == pytest.approx(2 * 0.25 / 0.4 + 2 * 4 / 0.2)  # 2 sd^2 / gap of the two neighbours
    np.testing.assert_allclose(bound.allocation, [0, 2 * 0.25 / 0.4**2, np.nan, 2 * 4 / 0.2**2, 0], rtol=1e-5)


@pytest.mark.parametrize(
    "inner",
    [
        COINS,
        environment("bernoulli", prior="uniform", n_arms=4),
        environment("graph_feedback", of=COINS, graph="cycle"),
        environment("graph_feedback", of=ARMS, graph="star", edge_probability=0.3, sigma=0.2),
        environment("graph_feedback", of=ARMS, graphs=[[[0, 3]], [[1, 3], [3, 4]]]),
        environment("graph_feedback", of=ARMS, graph="random", density=0.3, draw="each"),
        environment("gaussian_side_observations", means=MEANS, graph="cycle", noise_factor=1.7),
    ],
    ids=lambda spec: spec.label,
)
def test_layer_without_facts_keeps_bound_and_rewards(inner):
    expected = inner.build(Streams(3, 4, 2)).bound().constants
    player = "ucb1" if inner.name == "bernoulli" else "information_index"

    np.testing.assert_allclose(build(inner, 4, 2).bound().constants, expected, rtol=1e-5)
    assert play(environment("structured", of=inner), player) == play(inner, player)


@pytest.mark.parametrize("facts", [{}, {"unimodal": True}, {"low": 0.0, "high": 0.95}], ids=str)
@pytest.mark.parametrize(
    "graphs", [{"graph": "cycle"}, {"graphs": [[[0, 3]], [[1, 3], [3, 4]]]}], ids=["one graph", "two graphs"]
)
def test_gaps_times_allocation_equal_the_bound(graphs, facts):
    bound = build(environment("graph_feedback", of=ARMS, **graphs), **facts).bound()

    gaps = max(MEANS) - np.array(MEANS)
    assert np.nansum(gaps * bound.allocation) == pytest.approx(bound.constants.item(), rel=1e-3)


@pytest.mark.filterwarnings("error:The means of replication")  # the note names these violations already
def test_drawn_means_have_bound_only_where_facts_hold():
    drawn = environment("gaussian", prior="normal", n_arms=3)
    layer = build(drawn, 12, unimodal=True)
    gaps = layer.means.max(axis=0) - layer.means
    has_valley = gaps.argmax(axis=0) == 1
    is_neighbour = np.abs(np.arange(3)[:, None] - gaps.argmin(axis=0)) == 1
    expected = np.where(has_valley, np.nan, (2 / np.where(is_neighbour, gaps, np.inf)).sum(axis=0))

    constants = layer.bound_constants(12)

    np.testing.assert_allclose(constants, expected, rtol=1e-5)
    np.testing.assert_array_equal(build(drawn, 3, 7, unimodal=True).bound_constants(3), constants[7:10])
    assert f"replication {has_valley.argmax()} break unimodal" in build(drawn, unimodal=True).note


def test_violation_beyond_noted_replications_warns():
    drawn = environment("gaussian", prior="normal", n_arms=2)
    largest = drawn.build(Streams(3, 20_000)).means.max(axis=0)
    layer = build(drawn, 2, int(largest.argmax()), high=largest[:256].max())

    with pytest.warns(UserWarning, match=f"replication {largest.argmax()} break high"):
        assert np.isnan(layer.bound_constants(1))


@pytest.mark.parametrize(
    ("facts", "note"),
    [
        ({"lipschitz": 0.5, "positions": [0, 1, 1.5, 3, 4]}, "lipschitz at arms 1 and 2, by 0.15"),
        ({"unimodal": [[2, 1], [1, 0], [0, 3], [3, 4]]}, "unimodal at arms 0 and 3, by 0.6"),
        ({"concave": True}, "concave at arms 2, 3 and 4, by 0.05"),
        ({"low": 0.2}, "low at arm 0, by 0.1"),
        ({"high": [1, np.inf, 1, 0.5, 1]}, "high at arm 3, by 0.2"),
        ({"features": np.eye(4)[[0, 1, 2, 3, 3]]}, "features at arms 3 and 4, by 0.05"),
        ({"constraints": lambda means: [means[4] <= means[0]]}, "constraints at arms 0 and 4, by 0.5"),
        ({"rows": [[0, 1, 0, 1, 0]], "limits": [0.9]}, "at arms 1 and 3, by 0.3"),
        ({"of": "gaussian(means=[0.5, 0.1, 0.5])"}, "arms 0 and 2 are both best"),
        ({"of": "drifting(n_arms=3)"}, "needs the arms of gaussian or bernoulli"),
        ({"of": environment("graph_feedback", of=ARMS, graph="similar", radius=0.15)}, "depends on the means"),
        ({"of": environment("gaussian", means=np.linspace(0, 1, 501))}, "above 500 arms"),
    ],
)
def test_run_explains_missing_bound(facts, note):
    log = simulate(environment("structured", **{"of": ARMS} | facts), "uniform", horizon=5, replications=2)

    assert log.cells[0].bound is None
    assert note in " ".join(str(log).split())


@pytest.mark.parametrize(
    ("facts", "message"),
    [
        ({"low": 1, "high": 0}, "contradict each other at arm 0"),
        ({"low": [2, 0, 0, 0, 0], "high": [3, 3, 3, 3, 0], "lipschitz": 1, "concave": True}, "lipschitz and low and h"),
        ({"low": [2, 0, 0, 0, 2], "high": [3, 3, 1, 3, 3], "unimodal": True}, "satisfy low and high and unimodal"),
        ({"positions": [1, 2]}, "each of the 5 arms, got the shape"),
        ({"positions": [1, 2, 2, 3, 4], "concave": True}, "needs arms on a line"),
        ({"lipschitz": -1}, "lipschitz must be"),
        ({"features": [[1, 2], [3]]}, "features must have"),
        ({"unimodal": [[0, 1], [1, 2], [2, 0], [3, 4]]}, "no path joins arms 0 and 3"),
        ({"unimodal": [[0, 1], [1, 2], [2, 3], [3, 5]]}, "contains arm 5"),
        ({"unimodal": [[0, 1]]}, "4 edges of a tree"),
        ({"features": [[0, 0]] * 5}, "features are all 0"),
        ({"low": np.inf}, "low must have finite numbers, got inf"),
        ({"rows": [[0] * 5] * 2, "limits": [0, -2]}, "row 1 of the constraints is the contradiction 0 <= -2"),
        ({"rows": [[1, 0, 0, 0, 0]]}, "give both"),
        ({"constraints": [[1, 0]]}, "5 coefficients and a limit"),
        ({"constraints": lambda means: [cp.norm(means) <= 3]}, "not affine"),
        ({"constraints": lambda means: [means[7] <= 3]}, "on 5 means raised"),
        ({"constraints": [cp.Variable(5, nonneg=True) <= 3]}, "without attributes"),
        ({"of": "linear(n_arms=3, n_features=2)"}, "does not support contexts"),
        ({"of": environment("structured", of=ARMS)}, "state all facts in one layer"),
    ],
)
def test_invalid_facts_are_rejected_in_one_line(facts, message):
    with pytest.raises(BadParameter, match=message) as error:
        build(**facts)

    assert "\n" not in str(error.value)


def test_shuffled_arms_are_rejected():
    with pytest.raises(BadParameter, match=r"structured means\. Leave out shuffle_arms"):
        simulate(environment("structured", of=COINS, unimodal=True), "ucb1", horizon=5, shuffle_arms=True)


def test_graph_around_structure_is_rejected():
    with pytest.raises(BadParameter, match="goes inside the structure"):
        environment("graph_feedback", of=environment("structured", of=ARMS), graph="cycle").build(Streams())


def test_cvxpy_constraints_are_stored_as_exact_coefficients():
    means = cp.Variable(5)
    spec = environment("structured", of=ARMS, constraints=[0.1 * means[0] + 1e6 >= means[3], means[1] == 0.5])

    restored = Spec.from_json("environment", json.loads(json.dumps(spec.as_json())))
    changed = restored.with_parameters(constraints=lambda means: means <= np.array([np.inf] * 4 + [2]))

    assert restored.declared["constraints"] == [[-0.1, 0, 0, 1, 0, 1e6], [0, 1, 0, 0, 0, 0.5], [0, -1, 0, 0, 0, -0.5]]
    assert changed.declared["constraints"] == [[0, 0, 0, 0, 1, 2]]


def test_swept_constraints_have_own_bounds_and_stable_labels():
    world = environment("structured", of=ARMS, unimodal=True).named("peak")
    study = Experiment(name="limits", environments=[world], agents=[agent("uniform")], horizon=5, replications=2)
    swept = study.sweep("structured.constraints", [lambda means: means[3] <= 0.8, lambda means: means[1] <= 0.8])

    log = simulate(swept.environments, "uniform", horizon=5, replications=2)

    assert [cell.bound.constant for cell in log.cells] == pytest.approx([2 * 0.25 / 0.4, 2 * 4 / 0.2])
    assert len({cell.environment for cell in log.cells}) == 2
    assert "lambda" not in str(log)


def test_linear_agent_plays_features_as_on_linear():
    features = [[1.0, 0.0], [0.0, 1.0], [0.75, 0.25]]
    layer = environment("structured", of="gaussian(means=[1.0, 0.0, 0.75])", features=features)

    assert play(layer, "linucb") == play(environment("linear", features=features, parameter=[1.0, 0.0]), "linucb")


def test_gp_agent_reads_positions():
    positions = [0, 7, 1, 2, 9]
    layer = environment("structured", of=COINS, positions=positions)

    assert play(layer, "gp_ucb") == play(COINS, agent("gp_ucb", positions=positions))


class HighestLimit:
    """A plain class that plays the arm with the largest upper limit."""

    def __init__(self, problem):
        self.structure = problem.structure

    def act(self):
        return self.structure.high.argmax()

    def update(self, arm, reward):
        pass


class HighestLimitLearner(HighestLimit):
    """The same as a learner of a multi-agent environment."""

    def __init__(self, view):
        self.structure = view.structure


def test_plain_class_and_learner_read_structure():
    world = environment("structured", of=COINS, high=[0.9, 1.0, 0.9, 0.9, 0.9])
    team = environment("multi_agent", of=world, n_learners=2)

    assert play(world, HighestLimit, 10)[-1] == pytest.approx(10 * 0.4)
    assert play(team, HighestLimitLearner, 10)[-1] == pytest.approx(2 * 10 * 0.4)


class NegatedGaussian(Gaussian):
    """Gaussian arms whose rewards mislead."""

    def step(self, t, action):
        feedback = super().step(t, action)
        feedback.reward *= -1
        return feedback


@pytest.mark.slow
@pytest.mark.parametrize("player", ["kl_ucb", "structured_index"])
def test_overridden_step_is_played_and_has_no_bound(player):
    inner = environment(NegatedGaussian, means=MEANS)

    assert play(environment("structured", of=inner), player, 10_000) == play(inner, player, 10_000)
    assert build(inner).bound() is None


def test_inner_class_with_user_code_is_not_captured():
    class Observing(Gaussian):
        def observe(self, t):
            return None

    assert build(ARMS).is_capturable()
    assert not build(environment(NegatedGaussian, means=MEANS)).is_capturable()
    assert not build(environment(Observing, means=MEANS)).is_capturable()
