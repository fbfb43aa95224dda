"""A layer carries the values of a round, or the run says that it does not."""

import warnings
from dataclasses import dataclass

import numpy as np
import pytest

from bandits import Context, Feedback, Problem, agent, environment, simulate
from bandits.errors import NeedsUnitRewards, PlayError, UnsupportedProblem
from bandits.problem_features import ALL_FEEDBACK, Layer, RoundValue

K = 5


def play(where, who, horizon=12, **options):
    """Return the last rows of a run, and its warnings."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        log = simulate(where, who, horizon=horizon, replications=3, checkpoints=1, **options)
    return log.to_pandas(), [str(warning.message) for warning in caught]


def make_bandit(make_hint):
    class Hinting:
        n_arms = K
        reward_range = (1, 3)

        def step(self, t, arm):
            return Feedback(2.0, 0.0, extras={"hint": make_hint(t)})

    return Hinting


class Reader:
    def __init__(self, n_arms): ...

    def select_arm(self):
        return 3

    def update(self, arm, reward, hint=None): ...


class ArrayReader:
    leaves_out_arms = True

    def __init__(self, problem, streams):
        self.paid = np.zeros(streams.size)

    def act(self, t, context=None):
        return np.full(self.paid.size, 3)

    def update(self, t, action, feedback):
        self.paid += 0 if feedback.costs is None else feedback.costs

    def log(self, t):
        return {"paid": self.paid}


class ArrayShop:
    problem = Problem(n_arms=K)

    def __init__(self, streams):
        self.ones = np.ones(streams.size)

    def observe(self, t): ...

    def step(self, t, action):
        return Feedback(self.ones, 0 * self.ones, costs=None if t == 1 else 0.25 * self.ones)


def test_layer_names_the_first_value_that_it_does_not_list():
    layer = Layer("a tunnel", ALL_FEEDBACK - {RoundValue.COSTS}, {RoundValue.COSTS: "take the bridge"})

    assert layer.why_not_carried({RoundValue.EXTRAS}) is None
    assert layer.why_not_carried({RoundValue.COSTS}) == "a tunnel does not carry costs: take the bridge"
    assert layer.why_not_carried({RoundValue.AGENT_COLUMNS}) == "a tunnel does not carry an agent's log columns"


@pytest.mark.parametrize(
    ("make_hint", "may_refer_to_arms"),
    [
        (lambda t: np.ones(K), True),
        (lambda t: np.ones((2, K)), True),
        (lambda t: t % K, True),
        (lambda t: {2: 0.5}, True),
        (lambda t: np.ones(K) if t == 7 else None, True),
        (lambda t: None, True),
        (lambda t: 0.25, False),
        (lambda t: t > 3, False),
        (lambda t: 100 + t, False),
        (lambda t: [0.5, 0.25], False),
        (lambda t: {"fee": 0.5}, False),
    ],
)
def test_shuffling_refuses_an_extra_that_may_refer_to_arms(make_hint, may_refer_to_arms):
    if not may_refer_to_arms:
        assert not play(make_bandit(make_hint), Reader, shuffle_arms=True)[1]
        return
    with pytest.raises(UnsupportedProblem, match="takes 'hint', but shuffle_arms does not carry"):
        play(make_bandit(make_hint), Reader, shuffle_arms=True)


def test_shuffling_is_silent_about_an_extra_that_the_agent_does_not_take():
    class Blind(Reader):
        def update(self, arm, reward): ...

    assert not play(make_bandit(lambda t: np.ones(K)), Blind, shuffle_arms=True)[1]


def test_shuffling_warns_of_a_context_with_a_feature_for_each_arm():
    class Forecasts:
        problem = Problem(n_arms=K, context=Context(n_features=K, per_arm=False))

        def observe(self):
            return np.arange(K)

        def step(self, arm):
            return 0.5, 0.0

    class Follower(Reader):
        def select_arm(self, context):
            return context.argmax()

    (line,) = play(Forecasts, Follower, shuffle_arms=True)[1]

    assert "as many features as there are arms, but shuffle_arms does not carry" in line


@pytest.mark.parametrize("declared", [None, ("context",)])
def test_delayed_agent_on_arrays_is_asked_once_or_refused(declared):
    class Counting(ArrayReader):
        remembers = declared

        def act(self, t, context=None):
            self.context = context
            self.paid += 1
            return super().act(t)

    env = environment("linear", n_arms=K, n_features=2, delay=2)
    if declared:
        assert (play(env, Counting)[0]["paid"] == 12).all()
        return
    with pytest.raises(PlayError, match="act changes 'paid' with each call"):
        play(env, Counting)


def test_agents_that_cannot_read_info_in_update_play_with_delays():
    class Hints:
        problem = Problem(n_arms=K, info={"best": lambda t: t % K})

        def step(self, t, arm):
            return float(arm == t % K), float(arm != t % K)

    class Informed(Reader):
        def select_arm(self, info):
            return info["best"]

    rows, _ = play(environment(Hints, delay=2), [Informed, "uniform"])

    assert rows["reward"].tolist()[:3] == [12] * 3
    assert len(rows) == 6


def test_rescaling_warns_of_numbers_that_keep_their_unit():
    class UnitReader(Reader):
        def __init__(self, problem):
            if problem.reward_range != (0, 1):
                raise NeedsUnitRewards("needs rewards in [0, 1]")

    (line,) = play(make_bandit(lambda t: 2.5), UnitReader)[1]

    assert "takes 'hint', but rescaling rewards to [0, 1] does not carry" in line


@pytest.mark.parametrize(
    ("where", "paid"),
    [
        (lambda: environment(ArrayShop, delay=2), 9 * 0.25),
        (lambda: environment("multi_agent", of=environment(ArrayShop), n_learners=2), 11 * 0.25),
        (lambda: environment("multi_agent", of=environment(ArrayShop), n_learners=2, delay=2), 9 * 0.25),
    ],
)
def test_agent_on_arrays_gets_costs_that_begin_after_round_1(where, paid):
    rows, lines = play(where(), ArrayReader)

    assert rows["paid"].tolist() == [paid] * 3
    assert not lines


def test_agent_on_arrays_is_warned_of_costs_that_turns_drop():
    team = environment("multi_agent", of=environment(ArrayShop), n_learners=2)

    lines = play(team, agent("centralised", learner=agent(ArrayReader)))[1]

    assert len(lines) == 2
    assert "centralised does not carry an agent's log columns" in lines[0]
    assert "may read 'costs', but centralised with learners that play in turn does not carry costs" in lines[1]


def test_plain_agent_is_refused_where_costs_after_round_1_are_dropped():
    class Thrifty(Reader):
        def update(self, arm, reward, costs=None): ...

    team = environment("multi_agent", of=environment(ArrayShop), n_learners=2)

    with pytest.raises(UnsupportedProblem, match=r"takes 'costs', but centralised .* does not carry costs"):
        play(team, agent("centralised", learner=agent(Thrifty)))


def test_delay_warns_of_an_extra_without_an_axis_of_replications():
    class Prices(ArrayShop):
        def step(self, t, action):
            return Feedback(self.ones, 0 * self.ones, extras={"price": 0.5})

    class PriceReader(ArrayReader):
        def update(self, t, action, feedback):
            self.paid += (feedback.extras or {}).get("price", 0)

    (line,) = play(environment(Prices, delay=2), PriceReader)[1]

    assert "may read 'price', but delayed feedback does not carry feedback without an axis" in line


def test_field_of_a_feedback_subclass_arrives_after_a_delay():
    @dataclass
    class Receipt(Feedback):
        tax: np.ndarray | None = None

    class TaxedShop(ArrayShop):
        def step(self, t, action):
            return Receipt(self.ones, 0 * self.ones, tax=t * self.ones)

    class TaxReader(ArrayReader):
        def update(self, t, action, feedback):
            self.paid += feedback.tax

    assert play(environment(TaxedShop, delay=2), TaxReader)[0]["paid"].tolist() == [55] * 3


# --- Columns in best-arm identification


class Laboratory:
    n_arms = 3

    def __init__(self):
        self.spent = 0

    def step(self, arm):
        self.spent += 7
        return 0.5, 0.125 * arm

    def log(self):
        return {"spent": self.spent}


class Impatient:
    def __init__(self, n_arms, rng):
        self.left = rng.integers(2, 10)

    def select_arm(self):
        return 0

    def update(self, arm, reward):
        self.left -= 1

    def answer(self):
        return 2 if self.left <= 0 else -1


@pytest.mark.parametrize("n_learners", [None, 3])
def test_environment_columns_end_with_the_answer(n_learners):
    where = environment(Laboratory)
    if n_learners:
        where = environment("multi_agent", of=where, n_learners=n_learners)

    rows, lines = play(where, Impatient)

    assert rows["samples"].nunique() > 1
    assert rows["spent"].tolist() == (7 * rows["samples"]).tolist()
    assert not lines


class Resetting(Laboratory):
    def log(self):
        spent, self.spent = self.spent, 0
        return {"spent": spent}


def test_log_that_changes_the_state_is_refused_if_replications_answer_at_different_times():
    with pytest.raises(PlayError, match=r"'spent' from log\(\) changes with each call"):
        play(Resetting, Impatient)


def test_log_may_change_the_state_if_all_replications_answer_in_one_round():
    class Punctual(Impatient):
        def __init__(self, n_arms):
            self.left = 5

    rows, lines = play(Resetting, Punctual)

    assert rows["spent"].tolist() == [35] * 3
    assert not lines


def test_column_with_the_name_of_a_best_arm_column_is_left_out_with_a_warning():
    class Clashing(Laboratory):
        def log(self):
            return {"samples": -1}

    rows, lines = play(Clashing, Impatient)

    assert (rows["samples"] > 1).all()
    assert "'samples' from log() is left out" in lines[-1]


@pytest.mark.parametrize("has_gap_of", [False, True])
def test_simple_regret_of_a_team_with_one_regret_is_the_mean(has_gap_of):
    class Team:
        n_arms = 3
        n_learners = 4

        def step(self, arms):
            return [0.5] * 4, 0.125 * arms.sum()

    if has_gap_of:
        Team.gap_of = lambda self, arm: 0.125 * arm.sum()

    assert play(Team, Impatient)[0]["simple_regret"].tolist() == [0.25] * 3
