"""Guesses about plain classes are said once, and a user's helpers stay the user's own."""

import json
import warnings

import numpy as np
import pytest

from bandits import (
    Experiment,
    Feedback,
    Problem,
    Streams,
    agent,
    environment,
    register_agent,
    register_environment,
    simulate,
)
from bandits.cli import main
from bandits.errors import BadParameter, BanditsError, BindingWarning
from bandits.registry import lookup
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.plain.spellings import fills_synonyms
from bandits.system.scopes import set_within

MEANS = np.array([0.5, 0.75, 0.125])
COINS = environment("bernoulli", means=MEANS.tolist())
TEAM = environment("collaborative", n_learners=2, means=[MEANS.tolist()])


class Agent:
    def select_arm(self):
        return 2

    def update(self, arm, reward): ...


class Learner:
    def __init__(self, view): ...

    def act(self, t):
        return 2

    def update(self, t, arm, reward): ...


class World:
    n_arms = 3

    def step(self, arm):
        return MEANS[arm], MEANS.max() - MEANS[arm]


MESSAGING = {"send": lambda self, t: None, "receive": lambda self, t, sender, message: None}


def extend(base, **attributes):
    return type("Mine", (base,), attributes)


def play(world, player, horizon=8, **options):
    """Return the rows of the last round, and the notes of the run."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", BindingWarning)
        log = simulate(world, player, horizon=horizon, replications=3, checkpoints=[horizon], **options)
    return log.to_pandas(), [str(warning.message) for warning in caught]


def compute_key(player):
    return Cell(COINS, player, 0, (8,), 3).key


# Guesses


def test_guesses_are_said_once_in_a_sweep():
    cls = type(
        "Mine",
        (),
        {"__init__": lambda self, K, c=1.0: None, "choose": lambda self: 2, "update": lambda self, arm, payoff: None},
    )

    _, notes = play([COINS, environment("gaussian", means=[0, 1, 2])], [agent(cls, c=c) for c in (1.0, 2.0)])

    assert len(notes) == 1
    assert "reads choose() as select_arm(), 'K' as n_arms and 'payoff' as reward" in notes[0]


@pytest.mark.parametrize(
    ("signature", "gets_round"),
    [("epsilon=0.1", False), ("c=1", False), ("step=0.1", False), ("greedy=False", False), ("time", True)],
)
def test_option_of_a_learner_is_no_round(signature, gets_round):
    name = signature.partition("=")[0]
    act = eval(f"lambda self, {signature}: 2 if {name} == 5 else 1")

    rows, notes = play(TEAM, extend(Learner, act=act))

    assert rows["regret"].tolist() == [2 * 0.625 * gets_round] * 3  # each learner plays arm 2 in round 5, or never
    assert [f"'{name}' as t" in note for note in notes] == [True] * gets_round


@pytest.mark.parametrize(
    ("methods", "message"),
    [
        ({"act": lambda self, n: 2}, "'n', whose meaning is unknown. The engine fills the names t"),
        ({"act": lambda self, t, obs: 2}, "'obs', whose meaning is unknown"),
        ({"update": lambda self, t, value, y: None}, "'y', whose meaning is unknown"),
        ({"update": lambda self, t, arm, loss: None}, "takes a loss"),
    ],
)
def test_learner_gets_no_argument_by_position(methods, message):
    with pytest.raises(BadParameter, match=message):
        play(TEAM, extend(Learner, **methods, **MESSAGING))


def test_messages_in_another_order_are_refused():
    swapped = extend(Learner, send=MESSAGING["send"], receive=lambda self, sender, message, t: None)

    with pytest.raises(BadParameter, match=r"write receive\(t, sender, message\)"):
        play(TEAM, swapped)


# Constructors


def make_timed(**methods):
    """An agent that plays arm 2 for a quarter of its horizon."""

    def construct(self, n_arms, rng, horizon=20):
        self.end = horizon // 4

    return extend(Agent, __init__=construct, select_arm=lambda self, t: 2 if t <= self.end else 1, **methods)


def test_horizon_that_the_user_sets_stays_a_parameter_with_its_key():
    timed = make_timed()
    rounds = {}
    for given in ({}, {"horizon": 20}, {"horizon": 12}):
        rows, notes = play(COINS, agent(timed, **given))
        rounds[given.get("horizon")] = rows["regret"][0] / 0.625
        assert ["pass horizon=20" in note for note in notes] == [True] * (not given)

    assert rounds == {None: 2, 20: 5, 12: 3}
    assert compute_key(agent(timed)) != compute_key(agent(timed, horizon=20))


def test_default_of_none_and_own_call_of_reset_need_no_warning():
    class Tidy(Agent):
        def __init__(self, n_arms, rng, horizon=None):
            self.reset()

        def reset(self): ...

    assert play(COINS, agent(Tidy))[1] == []


@pytest.mark.parametrize(("is_helper", "n_calls"), [(False, 1), (True, 0)])
def test_reset_follows_n_arms_and_rng_unless_it_is_a_helper(is_helper, n_calls):
    calls = []
    helper = {"restart": lambda self: self.reset()} if is_helper else {}
    cls = extend(Agent, __init__=lambda self, n_arms, rng: None, reset=lambda self: calls.append(1), **helper)

    agent(cls).build(Problem(n_arms=3), Streams(0, 1))

    assert len(calls) == n_calls


class Forgetting(Agent):
    def __init__(self, n_arms, rng):
        self.total = np.array([20.0, 50.0, 70.0])

    def select_arm(self):
        return int(np.argmax(self.total))

    def reset(self):
        self.total = [0.0] * 3


def test_reset_that_erases_a_prior_is_refused():
    with pytest.raises(BadParameter, match=r"erases the numbers in Forgetting\.total.*rename the method"):
        play(COINS, agent(Forgetting))


class Primed:
    def __init__(self, total):
        self.total = total

    def initialize(self, n_arms):
        self.total = [0.0] * n_arms

    def select_arm(self):
        return int(np.argmax(self.total))

    def update(self, arm, reward):
        pass


class PrimedWithCount(Primed):
    def __init__(self, n_arms, total):
        super().__init__(total)


def test_initialize_that_erases_a_prior_is_refused_and_both_remedies_play():
    with pytest.raises(BadParameter, match=r"calls initialize\(\).*erases the numbers in Primed\.total"):
        play(COINS, agent(Primed, total=[2.0, 7.0, 5.0]))

    for spec, arm in (agent(PrimedWithCount, total=[2.0, 7.0, 5.0]), 1), (agent(Primed, total=[]), 0):
        assert spec.build(Problem(n_arms=3), Streams(0, 1)).act(1).tolist() == [arm]


def test_saved_policy_of_a_class_that_erases_its_prior_is_built():
    with set_within(fills_synonyms, True):
        player = agent(Forgetting).build(Problem(n_arms=3), Streams(0, 1))

    assert player.act(1).tolist() == [0]


@pytest.mark.parametrize(
    "construct",
    [
        lambda self, n_arms, rng: setattr(self, "total", np.zeros(n_arms)),
        lambda self, n_arms, rng: setattr(self, "total", np.full(n_arms, np.nan)),
        lambda self, n_arms, rng: setattr(self, "total", np.empty(n_arms)),
        lambda self, n_arms, rng: setattr(self, "total", np.ma.masked_all(n_arms)),
        lambda self, n_arms, rng: setattr(self, "prior", [1.0, 2.0, 3.0]),
        lambda self, n_arms, rng: (Forgetting.__init__(self, n_arms, rng), self.reset())[1],
    ],
)
def test_reset_that_erases_no_prior_plays(construct):
    player = agent(extend(Forgetting, __init__=construct)).build(Problem(n_arms=3), Streams(0, 1))

    assert player.act(1).tolist() == [0]


def build_resetting(before, reset):
    def construct(self, n_arms, rng):
        self.rng, self.total = rng, before

    return agent(extend(Forgetting, __init__=construct, reset=reset)).build(Problem(n_arms=3), Streams(0, 1))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (np.ones(3), np.full(3, 5.0)),
        ([1.0] * 3, [1 / 3] * 3),
        (np.full(3, 0.1, dtype=np.float32), np.full(3, 0.1)),
        ([0.3], [-0.8]),
        ([10**400] * 3, [10**400] * 3),
    ],
    ids=["ones", "list of ones", "rounding", "one number", "large integers"],
)
def test_reset_may_replace_a_placeholder_or_repeat_a_constant(before, after):
    player = build_resetting(before, lambda self: setattr(self, "total", after))

    assert player.act(1).tolist() == [0]


@pytest.mark.parametrize(("before", "after"), [(1.0, 0.0), (5.0, 1.0), (1e-9, 0.0), (np.inf, 0.0)])
def test_reset_that_erases_a_constant_prior_is_refused(before, after):
    with pytest.raises(BadParameter, match="erases the numbers"):
        build_resetting(np.full(3, before), lambda self: self.total.fill(after))


def test_reset_may_draw_equal_numbers():
    player = build_resetting([0, 1, 0], lambda self: setattr(self, "total", self.rng.integers(1, size=3)))

    assert player.act(1).tolist() == [0]


@pytest.mark.parametrize(("name", "is_reset"), [("_length", True), ("seed", False)])
def test_environment_is_reset_unless_its_constructor_begins_with_the_seed(name, is_reset):
    calls = []
    cls = extend(World, __init__=eval(f"lambda self, {name}: None"), reset=lambda self: calls.append(1))

    environment(cls, **{name: 5}).build(Streams(0, 1))

    assert bool(calls) == is_reset


# Helpers


@pytest.mark.parametrize(("base", "world", "name"), [(Agent, COINS, "select_arm"), (Learner, TEAM, "act")])
def test_helper_answer_ends_no_replication(base, world, name):
    rows, (note,) = play(world, extend(base, answer=lambda self: 2, **{name: lambda self: self.answer()}))

    assert "answer" not in rows
    assert "counts as a helper" in note


def test_answer_with_both_readings_gets_a_question():
    both = extend(Agent, answer=lambda self, t: 1 if t == 5 else -1, select_arm=lambda self, t: abs(self.answer(t)))

    with pytest.raises(BadParameter, match="For a helper, rename the method"):
        play(COINS, both)


def test_tables_say_that_answers_ended_replications():
    log = simulate(COINS, [extend(Agent, answer=lambda self: 1), "ucb1"], horizon=8, replications=3)

    assert log.summary()["answered"].tolist() == [1.0, 0.0]
    assert "An answer ends its replication" in str(log)


@pytest.mark.parametrize(
    ("propensities", "is_known"),
    [(lambda self: np.array([0.0, 0.25, 0.75]), True), (lambda self: self.rng.dirichlet([1, 2, 3]), False)],
)
def test_trace_leaves_the_plays_of_a_helper_propensities_alone(propensities, is_known):
    cls = extend(
        Agent,
        __init__=lambda self, rng: setattr(self, "rng", rng),
        propensities=propensities,
        select_arm=lambda self: self.rng.choice(3, p=self.propensities()),
    )

    plain, traced = (play(COINS, cls, horizon=30, extras=extras)[0] for extras in ([], ["trace"]))

    assert traced["regret"].tolist() == plain["regret"].tolist()
    np.testing.assert_equal(
        traced["propensity"].tolist(), [[0, 0.25, 0.75][a] if is_known else np.nan for a in traced["action"]]
    )


def test_attribute_n_learners_with_another_name_of_the_arm_is_refused():
    with pytest.raises(BanditsError, match=r"has n_learners = 4.*Name the parameter arm or arms"):
        play(extend(World, n_learners=4, step=lambda self, action: (MEANS[action], 1 - MEANS[action])), Agent)


@pytest.mark.parametrize("block", [1, 3])
def test_answer_at_the_end_of_the_data_has_missing_errors(block):
    rows_left = extend(
        World, __init__=lambda self: setattr(self, "rows", [0.5] * 8), step=lambda self, arm: (self.rows.pop(), 0.25)
    )
    late = extend(Agent, answer=lambda self, t: 0 if t == 8 else -1)
    cell = Cell(environment(rows_left), agent(late), 0, (4, 8), 3, block=block)

    with pytest.warns(UserWarning, match="give the environment a method gap_of"):
        rows = SimulationJob(cell).rows(0, 3).to_pandas()
        answers = simulate(rows_left, late, horizon=8, replications=3).answers()

    assert rows["wrong"].isna().tolist() == rows["optimal"].isna().tolist() == (rows["t"] == 8).tolist()
    assert answers[["wrong", "samples"]].isna().to_numpy().tolist() == [[True, False]]


# The binding in lists and stored cells


def test_list_prints_the_binding(capsys):
    register_agent("mine")(
        extend(Agent, __init__=lambda self, K, rng, c=2.0: None, update=lambda self, arm, reward, fee, decay=0.5: None)
    )

    with pytest.raises(SystemExit, match="0"):
        main(["list", "agents", "mine"])

    lines = [" ".join(line.split()) for line in capsys.readouterr().out.strip().splitlines()]
    assert lines[-3:] == [
        "__init__ n_arms as K, rng; parameter c=2.0",
        "select_arm nothing",
        "update arm, reward, fee from the extras; default decay=0.5",
    ]


def test_cell_records_its_binding():
    study = Experiment(name="one", environments=[COINS], agents=[agent(make_timed())], horizon=8, replications=2)

    (row,), _ = study.describe(study.cells())

    assert json.loads(row["bindings"])["mine"]["__init__"] == "n_arms, rng, horizon"


def test_plain_classes_can_be_part_of_the_package():
    paying = extend(World, __module__="bandits.environments.stochastic.paying")
    paying.step = lambda self, arm: Feedback(0.0, 2.0 - arm, extras={"hint": 2})
    following = extend(Agent, __module__="bandits.agents.stochastic.following", arm=0, select_arm=lambda self: self.arm)
    following.update = lambda self, arm, reward, hint: setattr(self, "arm", hint)
    register_environment("paying")(paying)
    register_agent("following")(following)

    assert lookup("agent", "following").built_in
    assert play("paying", "following")[0]["regret"].tolist() == [2.0] * 3


def test_learner_without_a_context_is_told_of_a_multi_agent_environment():
    learner = extend(Learner, __init__=lambda self, view, *, n_features: None)

    with pytest.raises(BanditsError, match="run it on classification inside multi_agent"):
        play(TEAM, agent(learner))
