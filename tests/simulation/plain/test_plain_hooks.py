"""Optional methods of plain classes, and registration by decorator."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import (
    Feedback,
    Policy,
    Problem,
    Streams,
    agent,
    environment,
    former_version,
    register_agent,
    register_environment,
    simulate,
)
from bandits.errors import BanditsError
from bandits.interfaces import list_optional_methods
from bandits.simulation.plain.roles import HOOKS

MEANS = np.array([0.5, 0.75, 0.125])


class Agent:
    def select_arm(self):
        return 2

    def update(self, arm, reward): ...


class Learner:
    def __init__(self, view):
        self.number = view.number

    def act(self, t):
        return 2

    def update(self, t, arm, reward): ...


class World:
    n_arms = 3

    def step(self, arm):
        return MEANS[arm], MEANS.max() - MEANS[arm]


def extend(base, **attributes):
    return type("Mine", (base,), attributes)


def make_team(**parameters):
    means = {"means": [MEANS, [0.25, 0.125, 0.375]]}
    return environment("multi_agent", of="bernoulli", per_bandit=means, n_learners=2, **parameters)


def play(world=World, player=Agent, horizon=8, **options):
    return simulate(world, player, horizon=horizon, replications=3, checkpoints=[horizon], **options).to_pandas()


class Called(BaseException):
    """Raised by an optional method, to show that the engine has called it."""


def fail(*arguments):
    raise Called


SIGNATURES = {
    (): lambda self: fail(),
    ("arm",): lambda self, arm: fail(),
    ("context",): lambda self, context: fail(),
    ("horizon",): lambda self, horizon: fail(),
}
BASES = {"agent": Agent, "learner": Learner, "environment": World}
PLAYS = {"agent": lambda cls: play(World, cls), "learner": lambda cls: play(make_team(), cls), "environment": play}
Answering = extend(Agent, answer=lambda self: 0)
# Calls that reach the methods which an ordinary run does not use.
USES = {
    "leading": lambda cls: Policy(agent(cls), Problem(n_arms=3)).leading(),
    "estimate": lambda cls: Policy(agent(cls), Problem(n_arms=3)).estimates(),
    "estimate_rewards": lambda cls: Policy(agent(cls), Problem(n_arms=3)).estimates(),
    "propensities": lambda cls: play(World, cls, extras=["trace"]),
    "outcomes": lambda cls: play(cls, Answering),
    "gap_of": lambda cls: play(cls, Answering),
    "best_action": lambda cls: play(cls, "oracle"),
    "best_single_arm": lambda cls: play(cls, "always"),
    "informed_action": lambda cls: environment(cls).build(Streams(0, 2)).informed_action(1),
    "adjacency": lambda cls: environment(cls).build(Streams(0, 2)).adjacency(),
    "user": lambda cls: play(environment("multi_agent", of=environment(extend(cls, n_users=2)), arrival="users")),
}


@pytest.mark.parametrize("kind", BASES)
@pytest.mark.parametrize("name", list_optional_methods())
@pytest.mark.filterwarnings("error")
def test_optional_method_is_called_or_reported(kind, name):
    function = (lambda self, t: fail()) if name == "log" else SIGNATURES[HOOKS[kind].get(name, ())]
    cls = extend(BASES[kind], **{name: function})

    if name in HOOKS[kind]:
        with pytest.raises(Called):
            USES.get(name, PLAYS[kind])(cls)
    else:
        with pytest.warns(UserWarning, match=f"Mine.{name} is ignored"):
            PLAYS[kind](cls)


def test_answer_with_other_parameters_is_reported():
    with pytest.warns(UserWarning, match=r"calls it only as answer\(\)"):
        assert "answer" not in play(World, extend(Agent, answer=lambda self, question: 0))


@pytest.mark.filterwarnings("error")
def test_helper_that_the_class_calls_is_not_reported():
    greedy = extend(Agent, index=lambda self, arm: -arm, select_arm=lambda self: max(range(3), key=self.index))

    assert play(World, greedy)["regret"].tolist() == [2.0] * 3  # 8 pulls of arm 0, whose gap is 0.25


def test_text_in_the_log_of_an_environment_is_left_out():
    with pytest.warns(UserWarning, match="'season' from log"):
        rows = play(extend(World, log=lambda self, t: {"season": "dry", "day": t, "rain": None}))

    assert rows["day"].tolist() == [8] * 3
    assert rows["rain"].isna().all()


def test_begin_gets_the_horizon():
    timed = extend(World, begin=lambda self, horizon: vars(self).update(end=horizon), step=lambda self, arm: self.end)

    assert play(timed, horizon=7)["reward"].tolist() == [49] * 3  # 7 rounds that each pay the horizon


# Best-arm identification


@pytest.mark.parametrize(
    ("methods", "gap"),
    [({}, 0.25), ({"outcomes": lambda self: (2 * MEANS, MEANS)}, 0.5), ({"gap_of": lambda self, arm: arm + 3}, 3)],
)
def test_known_means_give_a_simple_regret(methods, gap):
    rows = play(extend(World, **methods), extend(Agent, answer=lambda self, t: 0 if t == 5 else None))

    assert rows[["samples", "answer", "wrong", "simple_regret"]].to_numpy().tolist() == [[5, 0, 1, gap]] * 3


def test_best_action_is_a_right_answer_whatever_the_next_step_costs():
    world = extend(World, step=lambda self, arm: (0.0, 0.5), best_action=lambda self: 0)

    assert not play(world, Answering)[["wrong", "simple_regret"]].to_numpy().any()


def test_judging_an_answer_leaves_other_replications_alone():
    class Counter(World):
        steps = 0

        def step(self, arm):
            self.steps += 1
            return self.steps, 0.5

    class Impatient(Agent):
        def __init__(self, rng):
            self.end = rng.integers(1, 30)

        def answer(self, t):
            return 1 if t >= self.end else -1

    rows = play(Counter, Impatient, 30)

    assert rows["samples"].nunique() > 1
    assert (rows["reward"] == rows["samples"] * (rows["samples"] + 1) / 2).all()


class Voter(Learner):
    """Learner 0 names arm 1 in round 2, and learner 1 names arm 2 in round 5. Both sit out round 1."""

    def act(self, t):
        return 0 if t > 1 else -1

    def answer(self, t):
        return self.number + 1 if t == 2 + 3 * self.number else -1


@pytest.mark.parametrize("extras", [[], ["learners", "trace"]])
@pytest.mark.parametrize(("own_share", "wrong", "gap"), [(1.0, 0, 0.0), (0.0, 1, 0.1875 / 2)])
def test_answers_of_learners_are_judged_on_each_learners_means(own_share, wrong, gap, extras):
    log = simulate(make_team(own_share=own_share), Voter, horizon=9, replications=3, extras=extras)

    assert log.answers()[["samples", "wrong", "undecided"]].to_numpy().tolist() == [[8, wrong, 0]]
    assert log.summary(column="simple_regret")["simple_regret"].item() == gap
    assert log.to_pandas(at=9)["answers"].iloc[0].tolist() == [1, 2]


def test_independent_copies_answer_and_stop_separately():
    class Collector(Agent):
        total = 0

        def update(self, arm, reward):
            self.total += 1 + reward

        def answer(self):
            return 2 if self.total >= 6 else -1

    rows = play(environment("collaborative", n_learners=2, means=[[0, 0.5, 1], [0.25, 0.125, 0]]), Collector)

    assert rows[["samples", "rounds", "simple_regret"]].to_numpy().tolist() == [[3 + 6, 6, 0.125]] * 3


# Decorators


def test_decorators_take_plain_classes_learners_and_former_versions():
    register_environment("world")(World)
    register_agent("learner")(Learner)
    register_agent("mended", version=2)(Agent)
    former_version(1)(extend(Agent, select_arm=lambda self: 0))

    assert play("world", "mended")["regret"][0] == play(make_team(), "learner")["regret"][0] == 5
    assert play("world", agent("mended", version=1))["regret"][0] == 2


def test_class_on_arrays_that_names_the_streams_rng_is_told_the_name():
    @register_environment("on_arrays")
    class OnArrays:
        def __init__(self, rng):
            self.problem = Problem(n_arms=3)
            self.rewards = np.ones(rng.size)

        def observe(self, t): ...

        def step(self, t, action):
            return Feedback(self.rewards, 1.0 * action)

    with pytest.raises(BanditsError, match="For a class on arrays, name the argument streams"):
        play("on_arrays")


class DrawnWorld(World):
    def __init__(self, rng):
        self.level = 1 + rng.random()


def test_log_without_a_dict_warns_and_adds_no_column():
    with pytest.warns(UserWarning, match="adds no columns"):
        table = play(extend(World, log=lambda self: 1.5))

    assert list(table) == list(play())


def test_columns_that_differ_between_replications_are_refused():
    with pytest.raises(BanditsError, match="same columns and lengths in every replication"):
        play(extend(DrawnWorld, log=lambda self: {f"level_{self.level}": 1.0}))


def test_self_loops_that_differ_between_replications_are_refused():
    problem = property(lambda self: Problem(n_arms=3, observation_sd=np.full((3, 3), self.level)))

    with pytest.raises(BanditsError, match="diagonal of observation_sd differs"):
        play(extend(DrawnWorld, problem=problem, step=lambda self, arm: Feedback(MEANS[arm], 0.0, MEANS)))


@pytest.mark.parametrize("fields", [{"n_places": 2}, {"observation_sd": np.ones((3, 3))}])
def test_plain_step_for_learners_refuses_slates_and_graphs(fields):
    world = extend(World, problem=Problem(n_arms=3, n_learners=2, **fields), step=lambda self, arms: MEANS[arms])

    with pytest.raises(BanditsError, match="each learner plays one arm"):
        play(world, Learner)
