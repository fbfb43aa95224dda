"""The arrays of a user's environment: a wrong shape gets one line, and a user's agent reads what it was given."""

import re

import numpy as np
import pytest

from bandits import Context, Feedback, Problem, environment, simulate
from bandits.errors import BanditsError
from bandits.feedback_graph import Revealed
from bandits.problem.feedback import SparseFeedback

K = 5


def play(instance, player, replications=3):
    return simulate(instance, player, horizon=40, replications=replications).summary().regret[0]


def make_ladder(noise_sd):
    class Ladder:
        def __init__(self, rng):
            self.rng = rng
            self.problem = Problem(n_arms=K, noise_sd=noise_sd)

        def outcomes(self):
            return np.arange(K) / 4, self.rng.normal(np.arange(K) / 4, 0.3)

    return environment(Ladder)


def make_on_arrays(make_feedback=Feedback, **fields):
    class OnArrays:
        def __init__(self, streams):
            self.problem = Problem(**{"n_arms": K, "reward_range": (0, 1)} | fields)

        def observe(self, t):
            pass

        def step(self, t, action):
            return make_feedback(*np.zeros((2, action.shape[-1])))

    return OnArrays


@pytest.mark.parametrize(
    ("player", "layer", "options"),
    [
        ("ucb1", None, {}),
        pytest.param("thompson_gaussian", None, {}, marks=pytest.mark.slow),
        pytest.param("ucb_n", "graph_feedback", {"graph": "cycle"}, marks=pytest.mark.slow),
        pytest.param("broadcast_thompson", "multi_agent", {"n_learners": 2}, marks=pytest.mark.slow),
    ],
)
def test_one_noise_level_holds_for_all_arms(player, layer, options):
    instances = map(make_ladder, (np.full(K, 0.3), 0.3, np.array([0.3]), [0.3] * K))

    assert len({play(environment(layer, of=each, **options) if layer else each, player) for each in instances}) == 1


@pytest.mark.parametrize("level", [0.3, (0.3, 0.4)])
def test_own_agent_reads_the_noise_level_as_it_was_given(level):
    class Reader:
        def __init__(self, problem):
            assert problem.noise_sd is level

        def select_arm(self):
            return K - 2

        def update(self, arm, reward):
            pass

    assert play(make_ladder(level), Reader) == 10


def reveal_too_little(reward, regret):
    return SparseFeedback(reward, regret, lists=Revealed.nothing(K, reward.size)._replace(sd=np.ones(K)), n_arms=K)


def observe_one_place(reward, regret):
    return Feedback(reward, regret, reward[None])


@pytest.mark.parametrize(
    ("player", "fields", "message"),
    [
        ("ucb1", {"noise_sd": np.ones(3)}, "noise_sd has shape (3,), expected (5,)"),
        ("gp_ucb", {"arm_values": np.ones((2, K))}, "arm_values has shape (2, 5), expected (5, n)"),
        ("ucb1", {"arm_groups": np.ones(4, int)}, "arm_groups has shape (4,), expected (5,)"),
        ("ucb1", {"budgets": 3.0}, "budgets has shape (), expected (D,)"),
        ("ucb1", {"absent": lambda t: np.zeros((3, 1), bool)}, "got bool of shape (3, 1)"),
        ("cucb", {"n_places": 2, "looks": np.ones(1)}, "looks has shape (1,), expected (2,)"),
        ("cucb", {"n_places": 2, "prices": np.ones(2)}, "prices has shape (2,), expected (5,)"),
        ("cucb", {"n_places": 2, "lists": np.ones((4, 3), int)}, "lists has shape (4, 3), expected (S, 2)"),
        ("cucb", {"n_places": 2, "make_feedback": observe_one_place}, "observations has shape (1, "),
        ("ucb1", {"n_places": 2, "make_feedback": observe_one_place}, "observations has shape (1, "),
        ("ucb1", {"observation_sd": np.ones((K, K)), "make_feedback": reveal_too_little}, "lists.sd has shape (5,)"),
        (
            "linucb",
            {"context": Context(n_features=2, per_arm=True, features=np.ones((K, 2, 1)))},
            "context.features has shape (5, 2, 1), expected (2, 5, 1)",
        ),
    ],
)
def test_wrong_shape_names_the_field_and_both_shapes(player, fields, message):
    with pytest.raises(BanditsError, match=re.escape(message)):
        play(make_on_arrays(**fields), player)


class Distance:
    unit = "km"

    def __call__(self, a, b):
        return np.full(K, abs(a - b))


class Market:
    """The best arm differs between replications, and so does one function of ``info``."""

    def __init__(self, streams):
        self.best = (streams.first + np.arange(streams.size)) % K
        self.hints = {}
        info = {"prices": lambda t: np.arange(K) + t, "ends": lambda t: (t, 7), "distance": Distance()}
        self.problem = Problem(n_arms=K, reward_range=(0, 1), info=info | {"hint": lambda t: self.hints[t]})

    def observe(self, t):
        self.hints = {t: self.best}

    def step(self, t, action):
        return Feedback(1.0 * (action == self.best), 1.0 * (action != self.best))


class Trader:
    def __init__(self, problem):
        self.info = problem.info

    def select_arm(self, t):
        assert self.info["prices"](t).tolist() == list(range(t, t + K))
        assert self.info["ends"](t) == (t, 7)
        assert self.info["distance"](1, b=4).tolist() == [3] * K
        assert self.info["distance"].unit == "km"
        return self.info["hint"](t).item() if t > 20 else 0

    def update(self, arm, reward):
        pass


@pytest.mark.parametrize("replications", [2, 3, K])
def test_function_of_info_loses_only_an_axis_of_replications(replications):
    assert play(Market, Trader, replications) == pytest.approx(20 * (replications - 1) / replications)


def test_independent_copies_get_the_same_values_of_info():
    class Fair(Market):
        def __init__(self, streams):
            super().__init__(streams)
            self.problem = self.problem.replace(n_learners=3)

    assert play(Fair, Trader, K) == 3 * play(Market, Trader, K)
