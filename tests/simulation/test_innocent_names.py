"""Attributes of users may have the names of optional methods: the engine looks for methods, and finds none."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import (
    Feedback,
    Policy,
    Problem,
    agent,
    environment,
    external_environment,
    interfaces,
    register_agent,
    register_environment,
    simulate,
)
from bandits.agents import IsolatedUCB
from bandits.errors import BadParameter

METHODS = ["phases", "bound"]
METHODS += [name for kind in interfaces.__all__ for name in vars(getattr(interfaces, kind)) if not name.startswith("_")]


class Turns:
    """Plays one arm after the other."""

    def __init__(self, problem, streams):
        self.n_arms = problem.n_arms
        self.size = streams.size

    def act(self, t, context=None):
        return np.full(self.size, t % self.n_arms)

    def update(self, t, action, feedback):
        pass


class Steps:
    """Arm k gives k."""

    def __init__(self, streams):
        self.size = streams.size
        self.problem = Problem(n_arms=2)

    def observe(self, t):
        return None

    def step(self, t, action):
        return Feedback(reward=action * 1.0, regret=1.0 - action)


def with_data(cls, names, value):
    """The class with data under these names."""

    def __init__(self, *arguments):
        cls.__init__(self, *arguments)
        vars(self).update(dict.fromkeys(names, value))

    return type(f"{cls.__name__}WithData", (cls,), {"__init__": __init__})


def test_interfaces_list_the_optional_methods():
    assert {"learn_each", "update_some", "played", "answer", "leading"} <= set(METHODS)
    assert {"log", "refuse", "renewed", "best_action", "watch", "remarks"} <= set(METHODS)


@pytest.mark.parametrize("value", [0, np.zeros(100), [], "word", np.log, len, dict], ids=repr)
def test_data_with_the_names_of_optional_methods_changes_nothing(value):
    register_agent("plain")(Turns)
    register_environment("steps")(Steps)
    register_agent("counting")(with_data(Turns, METHODS, value))
    register_environment("noting")(with_data(Steps, METHODS, value))
    play = {"horizon": 5, "replications": 2}
    log = simulate([environment("steps"), environment("noting")], [agent("plain"), agent("counting")], **play)

    assert log.summary()["regret"].tolist() == [2.0] * 4  # rounds 2 and 4 play arm 0

    late = simulate(environment("steps", delay=2), agent("counting"), **play)
    assert late.summary()["regret"].tolist() == [2.0]
    policy = Policy(agent("counting"), Problem(n_arms=2))
    assert (policy.act().arm, policy.answer(), policy.leading(), policy.phases) == (1, None, None, ())


@pytest.mark.parametrize("value", [3, np.zeros(100), "word", np.log], ids=repr)
def test_data_named_like_multi_agent_methods_changes_nothing(value):
    names = dict.fromkeys(["holds", "keeps", "contacts", "remarks", "resolve"], value)
    register_agent("noting_learners")(type("Noting", (IsolatedUCB,), names))
    log = simulate(
        environment("collaborative"), [agent("isolated_ucb"), agent("noting_learners")], horizon=50, replications=2
    )

    assert log.summary()["regret"].nunique() == 1


def test_exception_in_remarks_is_only_a_warning():
    register_agent("plain")(Turns)
    register_environment("stammering")(type("Stammering", (Steps,), {"remarks": lambda self, agent: 1 / 0}))
    with pytest.warns(UserWarning, match="remarks.*ZeroDivisionError"):
        log = simulate(environment("stammering"), agent("plain"), horizon=5, replications=2)

    assert log.summary()["regret"].tolist() == [2.0]


def test_multi_agent_algorithm_with_a_played_method_is_rejected():
    register_agent("eager_learners")(type("Eager", (IsolatedUCB,), {"played": lambda self, t, action: None}))

    with pytest.raises(BadParameter, match="method played"):
        simulate(environment("collaborative"), agent("eager_learners"), horizon=5, replications=2)


# --- a declaration without effect is reported, and the run goes on: the name may hold other data


def simulate_regret(player=Turns, world=Steps, **arrivals):
    register_agent("mine")(player)
    register_environment("mine")(world)
    return simulate(environment("mine", **arrivals), agent("mine"), horizon=5, replications=2).summary()["regret"][0]


def make_variant(base, **attributes):
    return type("Mine", (base,), attributes)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"player": make_variant(Turns, use_horizon=True)}, "Mine.use_horizon = True declares nothing.*'uses_horizon'"),
        ({"player": make_variant(Turns, remembers={"p"}), "delay": 1}, "remembers = {'p'} is ignored: make it a tuple"),
        ({"player": make_variant(Turns, uses_horizon="yes")}, "make it True or False"),
        ({"player": with_data(Turns, ["uses_horizon"], True)}, "set it in the body of the class"),
        ({"world": make_variant(Steps, most_round=3)}, "Did you mean 'most_rounds'"),
        ({"world": with_data(Steps, ["most_rounds"], 2.0)}, "most_rounds = 2.0 is ignored: make it an int"),
    ],
)
def test_declaration_without_effect_is_warned_of(arguments, message):
    with pytest.warns(UserWarning, match=message):
        assert simulate_regret(**arguments) == 2.0


def test_name_that_differs_from_a_declaration_by_a_word_gets_no_warning():
    assert simulate_regret(world=make_variant(Steps, test_rounds=3)) == 2.0


def test_data_with_similar_names_causes_no_warning():
    names = ["plays", "notes", "node", "regret", "horizon", "oracle", "remember", "rounds", "drawn", "metric"]

    assert simulate_regret(with_data(Turns, names, 1), with_data(Steps, names, "a")) == 2.0


def test_whole_float_in_the_class_limits_the_horizon_also_of_a_plain_class():
    with pytest.raises(BadParameter, match="hold 4 rounds"):
        simulate_regret(world=make_variant(Steps, most_rounds=4.0))

    external_environment("mine", make_variant(object, n_arms=2, most_rounds=4.0, step=lambda self, arm: 1.0))
    with pytest.raises(BadParameter, match="hold 4 rounds"):
        simulate(environment("mine"), agent("uniform"), horizon=5, replications=2)
