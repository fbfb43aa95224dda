"""What late and missing feedback rests on, for every registered agent: it may be asked twice, and need not learn."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from functools import cache

import numpy as np
import pytest

from bandits import Problem, Streams, agent, environment, register_agent, registry
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.neural.agents import TorchAgent
from bandits.registry import entries
from bandits.simulation.cell import Cell
from bandits.simulation.delays.masked_update import MaskedUpdate
from bandits.simulation.wrappers.external_optimiser import OptimiserAgent

HORIZON, SIZE, SEED = 60, 6, 3

AGENTS = [
    entry
    for entry in entries("agent")
    if entry.origin.startswith("bandits.") and not issubclass(entry.target, OptimiserAgent | TorchAgent)
]  # those have tests of their own: test_optimisers, test_torch_contract
ENVIRONMENTS = [
    environment(entry.name, **parameters)
    for entry in entries("environment")
    if entry.origin.startswith("bandits.")
    for parameters in getattr(entry.target, "examples", ())
]


def last_resort(env) -> tuple[bool, bool]:
    """A contextual agent plays on contexts, another one without; budgets are for those that play nothing else."""
    problem = env.build(Streams(SEED, 2)).problem
    return problem.budgets is not None, problem.context is None


@cache
def environments_for(population: bool) -> list:
    """Those of populations, or the others, in the order in which agents try them."""
    kind = [env for env in ENVIRONMENTS if bool(env.build(Streams(SEED, 2)).problem.n_learners) == population]
    return sorted(kind, key=last_resort)


every_agent = pytest.mark.parametrize("entry", AGENTS, ids=lambda entry: entry.name)


@cache
def plain_cells(name: str) -> list[Cell]:
    """Each example of the agent on the first environment that it can play."""
    cells, target = [], registry.lookup("agent", name).target
    environments = environments_for(getattr(target, "plays_population", False))
    for parameters in getattr(target, "examples", ({},)):
        for env in environments:
            cell = Cell(env, agent(name, **parameters), SEED, (HORIZON,), 40)
            with suppress(UnsupportedProblem):
                build(cell, 2)
                cells.append(cell)
                break
    return cells


def cells_of(name: str, **late) -> list[Cell]:
    return [replace(cell, environment=cell.environment.with_parameters(**late)) for cell in plain_cells(name)]


def build(cell: Cell, size: int, first: int = 0):
    env = cell.build_environment(Streams(SEED, size, first))
    return env, cell.build_agent(env, Streams(SEED, size, first))


def assert_may_be_asked_twice(cell: Cell):
    """With another context in between."""

    def play(times: int):
        env, player = build(cell, SIZE)
        actions = []
        for t in range(1, HORIZON + 1):
            context = env.observe(t)
            for _ in range(times - 1):
                other = np.array(player.act(t, None if context is None else np.ascontiguousarray(context[..., ::-1])))
            action = np.array(player.act(t, context))
            assert times == 1 or (other == action).all() or not getattr(player, "ignores_context", False)
            player.update(t, action, env.step(t, action))
            actions.append(action)
        return np.array(actions)

    assert (play(3) == play(1)).all()


def assert_need_not_learn(cell: Cell):
    """Replications that learn nothing in a round go on as if `update` had not been called."""
    seen = np.repeat(np.random.default_rng(1).random((HORIZON + 1, SIZE // 2)) < 0.6, 2, axis=1)

    def play(size: int, first: int, update):
        env, player = build(cell, size, first)
        learn, actions = update(player, env.problem), []
        for t in range(1, HORIZON + 1):
            action = np.array(player.act(t, env.observe(t)))
            learn(t, action, env.step(t, action))
            actions.append(action)
        return np.array(actions)

    def some(player, problem):
        if problem.n_places is not None:  # then NaN says that there is nothing to learn
            return lambda t, action, feedback: player.update(
                t, action, replace(feedback, observations=np.where(seen[t], feedback.observations, np.nan))
            )
        masked_update = MaskedUpdate(player, problem, SIZE)
        return lambda t, action, feedback: masked_update.update(t, action, feedback, seen[t])

    together = play(SIZE, 0, some)
    for first in range(0, SIZE, 2):

        def all_or_none(player, problem, lane=first):
            return lambda t, action, feedback: player.update(t, action, feedback) if seen[t, lane] else None

        assert (play(2, first, all_or_none) == together[..., first : first + 2]).all()


@pytest.mark.slow
@every_agent
def test_it_may_be_asked_twice_in_a_round(entry):
    for cell in cells_of(entry.name):
        if cell.build_environment(Streams(SEED, 2)).problem.play_in_turn is None:
            assert_may_be_asked_twice(cell)


@pytest.mark.slow
@every_agent
def test_it_stays_as_it_is_where_it_learns_nothing(entry):
    if not getattr(entry.target, "plays_population", False):  # those gossip as they learn, and play with no delay
        for cell in cells_of(entry.name):
            assert_need_not_learn(cell)


@pytest.mark.slow
@every_agent
def test_it_plays_on_with_rewards_that_are_late_or_missing(entry):
    """The same arms in any batch."""
    problem = cells_of(entry.name)[0].build_environment(Streams(SEED, 2)).problem
    can = entry.abilities
    if can.plays_population and (can.plays_in_turn or not can.takes_delayed_rewards):
        with pytest.raises(UnsupportedProblem, match="delayed"):
            build(cells_of(entry.name, missing=0.2)[0], 2)
        return
    if problem.episode is not None or problem.budgets is not None:
        with pytest.raises(BadParameter, match="cannot be delayed"):
            build(cells_of(entry.name, missing=0.2)[0], 2)
        return

    delays_messages = cells_of(entry.name)[0].environment.takes("delay")
    late = {} if delays_messages else {"delay": "exponential:5"}
    for cell in cells_of(entry.name, missing=0.2, batch_every=2, **late):

        def play(size: int, first: int, cell=cell):
            env, player = build(cell, size, first)
            actions = []
            for t in range(1, HORIZON + 1):
                action = np.array(player.act(t, env.observe(t)))
                player.update(t, action, env.step(t, action))
                actions.append(action)
            return np.array(actions)

        assert (play(2, 2) == play(SIZE, 0)[..., 2:4]).all()


@pytest.mark.parametrize("name", [entry.name for entry in AGENTS if hasattr(entry.target, "learn_each")])
def test_it_learns_from_several_rewards_at_once_as_from_one_after_the_other(name, monkeypatch):
    for cell in cells_of(name, delay="exponential:5"):
        env, fast = build(cell, SIZE)
        with monkeypatch.context() as patch:
            patch.setattr("bandits.simulation.delays.agent.find_learn_each", lambda agent: None)
            _, slow = build(cell, SIZE)
        for t in range(1, HORIZON + 1):
            env.observe(t)
            action = np.array(fast.act(t))
            assert (slow.act(t) == action).all()
            feedback = env.step(t, action)
            for player in (fast, slow):
                player.update(t, action, feedback)


def test_plays_are_outstanding_until_their_reward_has_arrived_or_is_lost():
    """Rewards take up to 7 rounds, and half are lost: all on their way count, and none that is older than 14 rounds."""
    n_arms, size, longest, rng = 2, 3, 7, np.random.default_rng(1)
    it = agent("delayed_ucb", longest_delay=longest).build(
        Problem(n_arms=n_arms, reward_range=(0.0, 1.0)), Streams(0, size)
    )
    sent = []  # round of the play and of the reward, replication, arm
    for t in range(1, 200):
        action = rng.integers(n_arms, size=size)
        due = np.where(rng.random(size) < 0.5, np.inf, t + rng.integers(longest + 1, size=size))
        it.played(t, action)
        sent += zip([t] * size, due, range(size), action, strict=True)
        lanes, arms = np.array([entry[2:] for entry in sent if entry[1] == t], dtype=np.int64).reshape(-1, 2).T.copy()
        it.learn_each(t, arms, np.zeros(arms.size), lanes)
        waiting, recent = np.zeros((2, n_arms, size))
        for s, arrival, b, k in sent:
            waiting[k, b] += t < arrival < np.inf
            recent[k, b] += s > t - 2 * longest
        assert (waiting <= it.outstanding.plays).all()
        assert (it.outstanding.plays <= recent).all()


class Counts:
    """Plays its arms in turn, counting rounds for all replications at once."""

    def __init__(self, problem, streams) -> None:
        self.n_arms, self.size, self.count = problem.n_arms, streams.size, 0

    def act(self, t, context=None):
        return np.full(self.size, self.count % self.n_arms)

    def update(self, t, action, feedback):
        self.count += 1


class CountsQuestions(Counts):
    def act(self, t, context=None):
        self.count += 1
        return super().act(t)


@pytest.mark.parametrize(
    ("broken", "check"), [(Counts, assert_need_not_learn), (CountsQuestions, assert_may_be_asked_twice)]
)
def test_the_check_finds_an_agent_that_breaks_the_rule(broken, check):
    register_agent("broken")(broken)
    with pytest.raises(AssertionError):
        check(cells_of("broken")[0])
