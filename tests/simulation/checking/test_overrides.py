"""A user's method plays in both loops, wherever it was put, or the class is refused."""

import functools
import inspect
from collections import Counter
from contextlib import suppress
from functools import partial
from pathlib import Path

import numba
import numpy as np
import pytest

from bandits import Problem, Streams, agent, environment, index_policy, register_agent, register_environment, simulate
from bandits.agents import (
    IMED,
    KLUCB,
    MOSS,
    UCB1,
    BayesUCB,
    EpsilonGreedy,
    LinUCB,
    PooledUCB,
    ThompsonBeta,
    ThompsonGaussian,
)
from bandits.environments import Bernoulli
from bandits.errors import BadParameter, PlayError, UsageError
from bandits.fast_paths import stands_for
from bandits.neural.agents import TorchAgent
from bandits.numerics.kernels import kernel
from bandits.protocol import RoundKernels
from bandits.registry import entries, lookup
from bandits.simulation.cell import Cell
from bandits.simulation.checking import overrides
from bandits.simulation.job import SimulationJob
from bandits.simulation.plain.optimiser import OptimiserAgent
from bandits.simulation.recording.agent_log import unwrap

COINS = environment("bernoulli", means=[0.3, 0.6, 0.55])
NEEDS_DATA = ("click_model", "logged", "logged_pages", "failures", "gymnasium")
OF_OTHER_PACKAGES = (TorchAgent, OptimiserAgent)  # these never play in the compiled loop
AGENTS = [entry for entry in entries("agent") if entry.built_in and not issubclass(entry.target, OF_OTHER_PACKAGES)]
ENVIRONMENTS = [entry for entry in entries("environment") if entry.built_in and entry.name not in NEEDS_DATA]
FAST_PATHS = {"round_kernels", "round_kernel", "revealing_kernel", "is_capturable"}


def play(world, player, *, compiled, horizon=200):
    return SimulationJob(Cell(world, player, 0, (horizon,), 2), compiled=compiled)._play(0, 2, (horizon,))["reward"]


# --- every public method of every agent and environment


def declare(entry, name=None):
    make = agent if entry.kind == "agent" else environment
    return make(name or entry.name, **getattr(entry.target, "examples", [{}])[0])


def pair_up(one, other):
    return (other, one) if one.kind == "agent" else (one, other)


def find_partner(entry, horizon):
    """An environment for an agent, or an agent for an environment; first those that have a compiled loop."""
    if entry.kind == "environment":
        partners = [agent(name) for name in ("linucb", "ucb1")] + [declare(each) for each in AGENTS]
    else:
        ranked = sorted(ENVIRONMENTS, key=lambda each: (each.folder != entry.folder, each.name != "linear"))
        partners = [environment(each.name, **example) for each in ranked for example in each.target.examples]
    for partner in partners:
        with suppress(UsageError):
            play(*pair_up(declare(entry), partner), compiled=False, horizon=horizon)
            return partner
    raise AssertionError(f"nothing plays with {entry.name}")


def register_counting_subclass(entry, names, calls):
    def count_calls(name):
        def override(self, *arguments, **keywords):
            calls[name] += 1
            return getattr(entry.target, name)(self, *arguments, **keywords)

        return override

    register = register_agent if entry.kind == "agent" else register_environment
    body = {name: count_calls(name) for name in names}
    register("counting")(type("Counting", (entry.target,), body | {"__module__": __name__}))
    return declare(entry, "counting")


def is_refused(world, player, horizon):
    cell = Cell(world, player, 0, (horizon,), 2)
    built = unwrap(cell.build_agent(cell.build_environment(Streams(0, 2)), Streams(0, 2)))
    try:
        overrides.check_overrides(built)
    except BadParameter:
        return True
    return False


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("entry", AGENTS + ENVIRONMENTS, ids=lambda entry: f"{entry.kind} {entry.name}")
def test_each_override_is_called_in_both_loops_or_refused(entry):
    """The reference is a subclass that overrides all methods at once, and so has no fast path left."""
    horizon = {"bayes_optimal": 12, "sequential_halving": 100}.get(entry.name, 40)
    members = inspect.getmembers_static(entry.target, inspect.isfunction)
    names = [name for name, _ in members if not name.startswith("_") and name not in FAST_PATHS]
    partner = find_partner(entry, horizon)
    expected = Counter()
    play(*pair_up(register_counting_subclass(entry, names, expected), partner), compiled=False, horizon=horizon)

    for name in names:
        calls = Counter()
        pair = pair_up(register_counting_subclass(entry, [name], calls), partner)
        if name == "index":
            assert is_refused(*pair, horizon) or expected[name] >= horizon / 2
        if not expected[name]:
            continue  # refused, or a method for another setting, such as `update_some`
        assert not is_refused(*pair, horizon), name
        for compiled in (False, True):
            calls.clear()
            play(*pair, compiled=compiled, horizon=horizon)
            assert calls[name] == expected[name], (name, compiled)


def test_override_that_is_never_called_is_rejected():
    class Idle(next(entry.target for entry in AGENTS if entry.name == "etc")):
        def index(self, t, out):
            out[:] = -self.pulls

    def choose(player, t):
        player.index(t, player._index)
        return player.largest(t, player._index)

    class Calling(Idle):
        def act(self, t, context=None):
            return choose(self, t)

    with pytest.raises(BadParameter, match="ETC never calls index"):
        simulate(COINS, Idle, horizon=30)
    # round robin: 10 plays each at gaps 0.3 and 0.05
    assert simulate(COINS, Calling, horizon=30, replications=2).summary()["regret"][0] == pytest.approx(3.5)


# --- other places for a method


def test_method_assigned_on_a_built_in_class_plays_in_a_long_run(monkeypatch):
    expected = play(COINS, agent("epsilon_greedy", epsilon=0.9), compiled=False)
    schedule = functools.wraps(EpsilonGreedy.epsilon)(lambda self, t: 0.9 + 0 * t)
    monkeypatch.setattr(EpsilonGreedy, "epsilon", schedule)

    np.testing.assert_array_equal(play(COINS, agent("epsilon_greedy"), compiled=True), expected)


def test_update_assigned_on_a_built_in_class_gets_delayed_rewards(monkeypatch):
    rounds = []
    monkeypatch.setattr(UCB1.__base__, "update", lambda self, t, action, feedback: rounds.append(t))

    play(COINS.late(delay=3), agent("ucb1"), compiled=False, horizon=6)

    assert rounds == [4, 5, 6]


def test_update_that_random_delays_would_skip_is_refused():
    class Deaf(LinUCB):
        def update(self, t, action, feedback):
            pass

    with pytest.raises(PlayError, match=r"overrides update.*update_some"):
        play(environment("linear", n_arms=3, n_features=2, missing=0.5), agent(Deaf), compiled=False)


@pytest.mark.parametrize(
    ("body", "keeps_loop"),
    [
        ({"note": "data"}, True),
        ({"__init__": lambda self, problem, streams: UCB1.__init__(self, problem, streams, c=1.0)}, True),
        ({"c": property(lambda self: 1.0, lambda self, value: None)}, False),
        ({"__getattribute__": lambda self, name: object.__getattribute__(self, name)}, False),
        ({"round_kernels": UCB1.round_kernels, "learn_each": lambda *arguments: None}, False),
    ],
)
def test_subclass_keeps_the_compiled_loop_only_without_overridden_behaviour(body, keeps_loop):
    player = type("Mine", (UCB1,), body)(COINS.build(Streams()).problem, Streams())

    assert stands_for(player, "round_kernels") == keeps_loop


def test_edit_in_a_copied_agent_file_takes_effect():
    source = Path(inspect.getfile(UCB1)).read_text()
    source = source.replace("from .._", "from bandits.agents._").replace('"ucb1"', '"copy"')
    exec(source.replace("exploration_factor, t, self.c", "exploration_factor, t, 50.0"), {"__name__": __name__})
    expected = play(COINS, agent("ucb1", c=50.0), compiled=False)

    np.testing.assert_array_equal(play(COINS, agent("copy"), compiled=True), expected)


@pytest.mark.slow
def test_formula_that_is_assigned_later_plays():
    @index_policy
    def mine(mean):
        return mean

    simulate(COINS, mine, horizon=30, replications=2)
    mine.formula = staticmethod(lambda pulls: -pulls)

    # round robin: 10 plays each at gaps 0.3 and 0.05
    assert simulate(COINS, mine, horizon=30, replications=2).summary()["regret"][0] == pytest.approx(3.5)


# --- subclasses that change the arrays of their parent


def make_discounted_agent(base, *arrays, factor=0.25, **body):
    def update(self, t, action, feedback):
        base.update(self, t, action, feedback)
        for name in arrays if t % 50 == 0 else ():
            getattr(self, name)[:] *= factor

    return agent(type("Discounted", (base,), {"update": update, **body}))


@pytest.mark.parametrize("base", [KLUCB, BayesUCB])
def test_lazy_indices_do_not_outlive_a_users_discount(base):
    lazy = play(COINS, make_discounted_agent(base, "pulls", "reward_sum"), compiled=True)
    eager = make_discounted_agent(base, "pulls", "reward_sum", index=lambda self, t, out: base.index(self, t, out))

    np.testing.assert_array_equal(lazy, play(COINS, eager, compiled=False))


@pytest.mark.parametrize("base", [UCB1, MOSS, IMED, ThompsonGaussian])
def test_array_that_no_longer_follows_the_pulls_is_refused(base):
    play(COINS, make_discounted_agent(base), compiled=False)
    with pytest.raises(PlayError, match="which is no longer"):
        play(COINS, make_discounted_agent(base, "pulls"), compiled=False)


def test_subclass_may_give_a_derived_array_a_formula_of_its_own():
    class Greedy(UCB1):
        def update(self, t, action, feedback):
            super().update(t, action, feedback)
            self.width[:] = 0.0

    own, built_in = (play(COINS, player, compiled=False) for player in (agent(Greedy), agent("ucb1", c=1e-300)))
    np.testing.assert_array_equal(own, built_in)


def test_thinning_refuses_posteriors_that_a_subclass_has_changed():
    play(COINS, make_discounted_agent(ThompsonBeta), compiled=False)
    player = make_discounted_agent(ThompsonBeta, "shapes", factor=0.9)
    play(COINS, player.with_parameters(sampler="plain"), compiled=False)

    with pytest.raises(PlayError, match='pass sampler="plain"'):
        play(COINS, player, compiled=False)


def test_index_that_is_returned_is_refused():
    with pytest.raises(PlayError, match=r"use out\[:\] ="):
        play(COINS, make_discounted_agent(UCB1, index=lambda self, t, out: self.mean), compiled=False)


@pytest.mark.parametrize("base", [UCB1, PooledUCB])
def test_index_that_is_nan_between_recorded_rounds_is_refused(base):
    def index(self, t, out):
        base.index(self, t, out)
        if t == 100:
            out[1] = np.nan

    graph = environment("gaussian_side_observations", means=[0.3, 0.6, 0.55], graph="cycle", sigma=1.0)
    with pytest.raises(PlayError, match="index is NaN"):
        play(graph, agent(type("Gap", (base,), {"index": index})), compiled=False)


def test_index_of_a_sleeping_arm_may_be_nan():
    def mark_absent(t):
        return np.array([[t > 50], [False], [False]]).repeat(2, axis=1)

    class Marking(UCB1):
        def index(self, t, out):
            super().index(t, out)
            out[mark_absent(t)] = np.nan

    player = Marking(Problem(n_arms=3, reward_range=(0.0, 1.0), absent=mark_absent), Streams(0, 2))
    for t in range(1, 61):
        action = player.act(t)
        player.learn_each(t, action, np.where(action == 2, 0.0, 1.0))

    assert player.pulls[0].min() > 1
    assert action.tolist() == [1, 1]


@pytest.mark.slow
def test_formula_for_unplayed_arms_may_be_nan_in_the_first_round():
    def mine(mean, pulls, t):
        return mean + np.sqrt(2.0 * np.log(t) / pulls)

    players = [agent(index_policy(unplayed=unplayed)(mine)) for unplayed in (False, True)]
    first, second = (simulate(COINS, player, horizon=50, replications=4).summary() for player in players)

    assert second["regret"].item() == first["regret"].item()


@pytest.mark.slow
def test_formula_never_sees_zero_pulls_and_is_refused_for_nan():
    invert = numba.njit(lambda pulls: 1.0 / pulls)

    @index_policy
    def mine(pulls):
        return np.sqrt(invert(pulls) - 0.1)

    with pytest.raises(PlayError, match="index is NaN"):
        play(COINS, agent(mine), compiled=False)


@pytest.mark.slow
@pytest.mark.parametrize("tie", ["first", "random"])
@pytest.mark.parametrize("compiled", [False, True])
def test_formula_is_refused_for_nan_between_recorded_rounds(tie, compiled):
    @index_policy
    def mine(mean, pulls, t):
        return np.nan if t == 700 else mean + np.sqrt(2.0 * np.log(t) / pulls)

    with pytest.raises(PlayError, match="index is NaN") as refusal:
        play(COINS, agent(mine, tie=tie), compiled=compiled, horizon=1000)

    assert refusal.value.t == 700


def test_regret_follows_means_that_a_subclass_has_assigned():
    class Turning(Bernoulli):
        def observe(self, t):
            if t == 11:
                self.means[0] = 0.0

    final = simulate(environment(Turning, means=[1.0, 0.25]), agent("etc", m=15), horizon=30, replications=2).summary()

    assert final["regret"][0] == 5 * 0.75 + 10 * 0.25


# --- a user's own kernels


@kernel
def play_arm(arm, t, action):
    action[:] = arm


@kernel
def learn_nothing(t, action, reward, lanes):
    pass


class Constant:
    rounds_in_python = 0

    def __init__(self, problem, streams, *, arm_of_kernel: int):
        self.action = np.zeros(streams.size, dtype=np.int64)
        self.arm_of_kernel = arm_of_kernel

    def act(self, t, context=None):
        Constant.rounds_in_python += 1
        return np.ones_like(self.action)

    def update(self, t, action, feedback):
        pass

    def round_kernels(self, last):
        return RoundKernels(partial(play_arm, self.arm_of_kernel), partial(learn_nothing), self.action)


@pytest.mark.slow
def test_user_kernels_are_used_only_if_consistent_with_the_methods():
    def regret(arm):
        log = simulate(COINS, agent(Constant, arm_of_kernel=arm), horizon=10_000, replications=2)
        return log.summary()["regret"][0]

    assert regret(1) == 0
    assert Constant.rounds_in_python < 5_000

    with pytest.warns(UserWarning, match="other numbers by round 1"):
        assert regret(0) == 0


def test_estimates_that_a_consensus_agent_would_not_use_are_refused():
    class OwnEstimates(lookup("agent", "consensus_ucb").target):
        def estimates(self):
            return 2 * self.statistics

    team = environment("collaborative", n_learners=3, n_bandits=1, n_arms=3)
    with pytest.raises(BadParameter, match=r"OwnEstimates.estimates is never called.*override estimate_statistics"):
        simulate(team, OwnEstimates, horizon=10, replications=2)
