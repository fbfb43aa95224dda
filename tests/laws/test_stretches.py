"""A plain agent has the same bits and the same errors in stretches as in lockstep."""

import random
import sys
import warnings
from dataclasses import dataclass

import numpy as np
import pytest
from environment_examples import EXAMPLES
from hypothesis import given, settings
from hypothesis import strategies as st

from bandits import Context, Feedback, Problem, agent, environment
from bandits.errors import PlayError, UsageError
from bandits.scheduler.settings import Settings
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob, make_job
from bandits.simulation.playing import stretches
from bandits.simulation.recording.record import Record

K = 3
MEANS = np.array([0.3, 0.6, 0.5])
NOISE = np.array([[1.0, 1.0, np.inf], [np.inf, 1.0, 2.0], [np.inf, np.inf, 1.0]])
CHECKPOINTS = (1, 2, 7, 64, 65, 90, 130)
COINS = environment("bernoulli", means=MEANS.tolist())


@pytest.fixture(autouse=True)
def without_probe(monkeypatch):
    monkeypatch.setattr(SimulationJob, "_probe", lambda job: None)


def play(world, player, compiled, replications=3):
    """Return the rows or the error, and the number of rounds in lockstep. The caller's generators stay as they are."""
    rounds = []
    add = Record.add
    cell = Cell(world, player, 5, CHECKPOINTS, replications, ("pulls",))
    with pytest.MonkeyPatch.context() as patch, warnings.catch_warnings(action="ignore"):
        patch.setattr(Record, "add", lambda *arguments: rounds.append(add(*arguments)))
        job = SimulationJob(cell, compiled=compiled)
        job._setting  # noqa: B018  # builds a sample, which plays spare rounds
        try:
            return job.rows(0, replications).to_pydict(), len(rounds)
        except PlayError as error:
            return (str(error), error.t), len(rounds)


def compare(world, player, replications=3):
    """Assert that both loops agree; return their result, and the rounds that stretches have left to lockstep."""
    expected, _ = play(world, player, False, replications)
    actual, in_lockstep = play(world, player, None, replications)
    assert repr(actual) == repr(expected)
    return expected, in_lockstep


# --- generated classes


def draw(source, rng, t):
    """Return a number from a generator. An odd number of normal numbers leaves a spare one in the generator."""
    match source:
        case "rng" if rng is not None:
            return rng.normal()
        case "numpy":
            return np.random.normal()
        case "python":
            return random.gauss()
        case "torch":
            return sys.modules["torch"].randn(1).item()
        case "seeded":
            np.random.seed(t)
            random.seed(t)
            return np.random.normal() + random.gauss()
        case "peek":
            state = np.random.get_state()
            number = np.random.random()
            np.random.set_state(state)
            return number
    return 0.25


class Drawing:
    """Each method adds draws from its sources to a total, which decides all results."""

    def __init__(self, *, sources):
        self.sources = sources
        self.rng = None
        self.total = 0.0

    def draw(self, place, t):
        self.total += sum(draw(source, self.rng, t) for source in self.sources[place])
        return self.total % 1.0


class Chooser(Drawing):
    def __init__(self, n_arms, *, sources):
        super().__init__(sources=sources)
        self.n_arms = n_arms

    def select_arm(self, t, context=None):
        if context is not None:
            self.total += float(np.sum(context))
            context[...] = 7.0
        return np.int64(self.draw(0, t) * self.n_arms)

    def update(self, t, arm, reward, context=None, observations=None, price=0.5):
        self.total += reward + np.sum(price) + self.draw(1, t)
        self.total += 0.0 if context is None else float(np.sum(context))
        self.total += sum((1 + seen) * value for seen, value in (observations or {}).items())


class SeededChooser(Chooser):
    def __init__(self, n_arms, rng, *, sources):
        super().__init__(n_arms, sources=sources)
        self.rng = rng


class World(Drawing):
    n_arms = K

    def step(self, t, arm):
        return self.draw(1, t) < MEANS[arm], MEANS.max() - MEANS[arm]


class Priced(World):
    def step(self, t, arm):
        extras = {"price": np.full(2, self.draw(0, t))} if t % 5 != 3 else None
        return Feedback(int(3 * self.draw(1, t)), 0.1 * arm, {arm: self.total}, extras=extras)


class Contextual(World):
    problem = Problem(n_arms=K, context=Context(n_features=2, per_arm=True))

    def observe(self, t):
        return [[self.draw(0, t), 1, 2], [t, 0, 1]]


class Declared(World):
    problem = Problem(n_arms=K, observation_sd=NOISE)

    def step(self, t, arm):
        return Feedback(self.draw(1, t), 0.1 * arm, np.where(np.isfinite(NOISE[arm]), MEANS + self.total, np.nan))


class Outcomes(Drawing):
    n_arms = K

    def outcomes(self, t):
        return MEANS, MEANS + self.draw(0, t)


class Charging(Outcomes):
    def step(self, t, arm, reward):
        return reward - self.draw(1, t), MEANS.max() - MEANS[arm]


class Redrawing(Outcomes, World):
    def outcomes(self, t):
        return super().outcomes(t)

    def step(self, t, arm):
        return super().step(t, arm)


class Logging(World):
    steps = 0

    def step(self, t, arm):
        self.steps += 1
        return super().step(t, arm)

    def log(self):
        return {"mean_total": self.total / self.steps}


def take_rng(cls):
    def __init__(self, rng, *, sources):
        cls.__init__(self, sources=sources)
        self.rng = rng

    return type(f"Seeded{cls.__name__}", (cls,), {"__init__": __init__, "__module__": __name__})


WORLDS = (World, Priced, Contextual, Declared, Outcomes, Charging, Redrawing, Logging)
SEEDED_WORLDS = {cls: take_rng(cls) for cls in WORLDS}


@dataclass
class Party:
    takes_rng: bool
    sources: list


def generate_parties(*more):
    """A class that takes ``rng`` has no global generators of its own, so it must seed them before it draws."""

    def build(takes_rng, sources):
        return st.builds(Party, st.just(takes_rng), st.lists(st.lists(sources, max_size=2), min_size=2, max_size=2))

    own = st.sampled_from(["numpy", "python", "peek", "none", *more])
    return build(False, own) | build(True, st.sampled_from(["rng", "seeded", "none"]))


def compare_parties(cls, on_graph, world, player, replications):
    if cls is None:
        spec = COINS
    else:
        spec = environment(SEEDED_WORLDS[cls] if world.takes_rng else cls, sources=world.sources)
    if on_graph and (cls is None or issubclass(cls, Outcomes)):
        spec = environment("graph_feedback", of=spec, graph=[[0, 1], [1, 2]], directed=True)
    chooser = agent(SeededChooser if player.takes_rng else Chooser, sources=player.sources)

    rows, in_lockstep = compare(spec, chooser, replications)
    assert isinstance(rows, dict), rows
    assert in_lockstep <= 64


@pytest.mark.parametrize("cls", [None, *WORLDS])
@settings(max_examples=8)
@given(st.booleans(), generate_parties(), generate_parties(), st.sampled_from([1, 3]))
def test_generated_classes_have_the_bits_of_lockstep(cls, on_graph, world, player, replications):
    compare_parties(cls, on_graph, world, player, replications)


@pytest.mark.slow
@settings(max_examples=25)
@given(st.sampled_from([None, *WORLDS]), generate_parties("torch", "torch"), generate_parties("torch", "torch"))
def test_generated_classes_that_draw_from_torch_have_the_bits_of_lockstep(cls, world, player):
    pytest.importorskip("torch")
    compare_parties(cls, True, world, player, 2)


def test_environment_that_seeds_the_global_generators_leaves_those_of_the_agent_alone():
    world = Party(True, [[], ["seeded"]])
    compare_parties(World, False, world, Party(False, [["numpy", "python"], ["numpy"]]), 3)


def test_generators_of_the_caller_go_on_where_they_were():
    sources = [["numpy", "python"]] * 2
    np.random.seed(1)
    random.seed(1)

    play(environment(World, sources=sources), agent(Chooser, sources=sources), None)

    assert (np.random.random(), random.random()) == (np.random.RandomState(1).rand(), random.Random(1).random())


# --- built-in environments


class Reader:
    """Reads the other arguments of a round, also by keyword."""

    def __init__(self, n_arms):
        self.n_arms = n_arms
        self.total = 0.0

    def select_arm(self, arm_features=None, *, adjacency=None):
        for values in (arm_features, adjacency):
            self.total += 0.0 if values is None else float(np.ravel(values, "K") @ np.arange(values.size))
        return int(self.total * 97) % self.n_arms

    def update(self, arm, reward, *, chosen_features=None, observations=None, costs=2.0):
        self.total += 0.1 + reward + costs + (0.0 if chosen_features is None else chosen_features.sum())
        self.total += sum(observations.values()) if isinstance(observations, dict) else 0.0

    def log(self):
        return {"total": self.total}


@pytest.mark.parametrize(
    "world",
    [
        environment("gaussian", prior="normal", n_arms=4),
        environment("linear", n_arms=4, n_features=3),
        environment("gaussian_side_observations", means=[0.1, 0.4, 0.2, 0.3], graph="star"),
        environment("bernoulli_side_observations", n_arms=9, graph="random", density=0.2, draw="each"),
    ],
    ids=lambda spec: spec.name,
)
def test_core_environments_play_in_stretches(world):
    rows, in_lockstep = compare(world, agent(Reader))
    assert (type(rows), in_lockstep) == (dict, 0)


@pytest.mark.slow
@pytest.mark.parametrize("world", EXAMPLES, ids=lambda spec: spec.name)
def test_no_built_in_environment_that_is_computed_ahead_depends_on_earlier_plays(world):
    player = agent(SeededChooser, sources=[["rng"], []])
    try:
        is_single = Cell(world, player, 5, CHECKPOINTS, 3).build_sample().problem.n_learners is None
    except UsageError:
        is_single = False
    if is_single:
        compare(world, player)


def test_environment_with_many_outcomes_plays_in_lockstep():
    assert compare(environment("bernoulli", prior="uniform", n_arms=2000), agent(Reader))[1] == CHECKPOINTS[-1]


# --- errors


class Faulty:
    """An agent or environment whose replications fail as ``faults`` says: [replication, round, method, result]."""

    n_arms = K
    problem = Problem(n_arms=K, observation_sd=NOISE, context=Context(n_features=1, per_arm=False))
    replications = ()

    def __init__(self, seed, *, faults):
        self.faults = faults
        self.seed = seed

    def apply(self, t, method, result):
        for lane, *place, fault in self.faults:
            if place == [t, method] and self.seed % 2 == lane:
                return eval(fault)
        return result


class FaultyWorld(Faulty):
    def observe(self, t):
        return self.apply(t, "observe", [1.0])

    def step(self, t, arm):
        return self.apply(t, "step", Feedback(1.0, 0.1 * arm, np.ones(K)))


class FaultyAgent(Faulty):
    problem = None

    def select_arm(self, t):
        return self.apply(t, "select_arm", t % K)

    def update(self, t, arm, reward):
        while reward != reward and t > 90:  # after the checkpoint that reports a NaN
            pass
        self.apply(t, "update", None)


FAULTS = [
    ["observe", "1 / 0"],
    ["observe", "[1.0, 2.0]"],
    ["observe", "[np.nan]"],
    ["select_arm", "[][0]"],
    ["select_arm", "sys.exit(3)"],
    ["select_arm", "1.5"],
    ["select_arm", "K"],
    ["select_arm", "-1"],
    ["select_arm", "2**70"],
    ["step", "{}['missing']"],
    ["step", "Feedback('much', 0.0, np.ones(K))"],
    ["step", "Feedback(2**70, 0.0, np.ones(K))"],
    ["step", "Feedback(np.nan, 0.0, np.ones(K))"],
    ["step", "Feedback(1.0, np.inf, np.ones(K))"],
    ["step", "Feedback(1.0, 0.0, np.full(K, np.nan))"],
    ["step", "1.0, 0.0"],
    ["update", "int('x')"],
]


def compare_faults(*faults):
    return compare(environment(FaultyWorld, faults=faults), agent(FaultyAgent, faults=faults), 6)[0]


@pytest.mark.parametrize("fault", FAULTS, ids=" ".join)
def test_late_error_names_the_same_replication_round_and_line(fault):
    _, t = compare_faults([1, 90, *fault])
    assert t == 90


@settings(max_examples=40)
@given(st.sampled_from(FAULTS), st.sampled_from(FAULTS), st.sampled_from([88, 89, 90, 91]))
def test_of_two_errors_the_one_that_lockstep_meets_first_is_reported(first, second, t):
    are_both_results = first[0] == second[0] and t == 89  # the same call of one round: either message is true
    if not are_both_results:
        compare_faults([0, 89, *first], [1, t, *second])


def test_no_object_plays_past_the_checkpoint_that_reports_a_nan():
    faults = [[lane, t, "step", "Feedback(np.nan, 0.0, np.ones(K))"] for lane in (0, 1) for t in range(88, 99)]
    assert compare_faults(*faults)[1] == 90


# --- the order of the rounds


class Announcer:
    def select_arm(self, t):
        print(t, end=" ")
        return 0

    def update(self, arm, reward):
        pass


def test_debugger_meets_the_rounds_in_their_order(capsys):
    make_job(Cell(COINS, agent(Announcer), 5, (50,), 2), Settings(debug=True)).rows(0, 2)
    assert capsys.readouterr().out.split()[-100:] == [str(t) for t in range(1, 51) for _ in range(2)]


def test_stretches_shrink_when_rounds_become_slow(monkeypatch, capsys):
    """A task can be stopped between stretches. Here the clock says that each stretch has taken an hour."""
    hours = iter(range(0, 10**9, 3600))
    monkeypatch.setattr(stretches, "perf_counter", lambda: next(hours))

    SimulationJob(Cell(COINS, agent(Announcer), 5, (50,), 2)).rows(0, 2)

    assert capsys.readouterr().out.split()[-100:] == [str(t) for t in range(1, 51) for _ in range(2)]


@pytest.mark.parametrize(("cls", "in_lockstep"), [(Chooser, 0), (SeededChooser, CHECKPOINTS[-1])])
def test_wide_batch_plays_in_stretches_only_to_save_switches_of_generators(cls, in_lockstep):
    assert compare(COINS, agent(cls, sources=[[], []]), 40)[1] == in_lockstep
