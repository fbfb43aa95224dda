"""Delayed and missing feedback for every registered agent: repeated calls of `act`, and masked updates."""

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
from bandits.simulation.plain.optimiser import OptimiserAgent

HORIZON = 60
SIZE = 6
SEED = 3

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


def rank_environment(env) -> tuple[bool, bool]:
    """A contextual agent plays on contexts, another one without; budgets are for those that play nothing else."""
    problem = env.build(Streams(SEED, 2)).problem
    return problem.budgets is not None, problem.context is None


@cache
def list_environments(population: bool) -> list:
    """Return the multi-agent or the single-agent environments, in the order in which agents try them."""
    kind = [env for env in ENVIRONMENTS if bool(env.build(Streams(SEED, 2)).problem.n_learners) == population]
    return sorted(kind, key=rank_environment)


every_agent = pytest.mark.parametrize("entry", AGENTS, ids=lambda entry: entry.name)


@cache
def list_undelayed_cells(name: str) -> list[Cell]:
    """Each example of the agent on the first environment that it can play."""
    cells = []
    target = registry.lookup("agent", name).target
    environments = list_environments(getattr(target, "plays_population", False))
    for parameters in getattr(target, "examples", ({},)):
        for env in environments:
            cell = Cell(env, agent(name, **parameters), SEED, (HORIZON,), 40)
            with suppress(UnsupportedProblem):
                build(cell, 2)
                cells.append(cell)
                break
    return cells


def list_cells(name: str, **delay_options) -> list[Cell]:
    return [
        replace(cell, environment=cell.environment.with_parameters(**delay_options))
        for cell in list_undelayed_cells(name)
    ]


def build(cell: Cell, size: int, first: int = 0):
    env = cell.build_environment(Streams(SEED, size, first))
    return env, cell.build_agent(env, Streams(SEED, size, first))


def assert_act_is_repeatable(cell: Cell):
    """Calls of `act` with another context must not change the round's action."""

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


def assert_masked_update_skips_lanes(cell: Cell):
    """Replications that learn nothing in a round go on as if `update` had not been called."""
    seen = np.repeat(np.random.default_rng(1).random((HORIZON + 1, SIZE // 2)) < 0.6, 2, axis=1)

    def play(size: int, first: int, update):
        env, player = build(cell, size, first)
        learn = update(player, env.problem)
        actions = []
        for t in range(1, HORIZON + 1):
            action = np.array(player.act(t, env.observe(t)))
            learn(t, action, env.step(t, action))
            actions.append(action)
        return np.array(actions)

    def make_masked_update(player, problem):
        if problem.n_places is not None:  # then NaN says that there is nothing to learn
            return lambda t, action, feedback: player.update(
                t, action, replace(feedback, observations=np.where(seen[t], feedback.observations, np.nan))
            )
        masked_update = MaskedUpdate(player, problem, SIZE)
        return lambda t, action, feedback: masked_update.update(t, action, feedback, seen[t])

    together = play(SIZE, 0, make_masked_update)
    for first in range(0, SIZE, 2):

        def make_plain_update(player, problem, lane=first):
            return lambda t, action, feedback: player.update(t, action, feedback) if seen[t, lane] else None

        assert (play(2, first, make_plain_update) == together[..., first : first + 2]).all()


@pytest.mark.slow
@every_agent
def test_repeated_act_does_not_change_the_actions(entry):
    for cell in list_cells(entry.name):
        if cell.build_environment(Streams(SEED, 2)).problem.play_in_turn is None:
            assert_act_is_repeatable(cell)


@pytest.mark.slow
@every_agent
def test_masked_update_equals_skipping_the_update(entry):
    if not getattr(entry.target, "plays_population", False):  # those gossip as they learn, and play with no delay
        for cell in list_cells(entry.name):
            assert_masked_update_skips_lanes(cell)


@pytest.mark.slow
@every_agent
def test_actions_under_delay_do_not_depend_on_the_batch(entry):
    """Agents and problems that cannot have delayed rewards are rejected."""
    problem = list_cells(entry.name)[0].build_environment(Streams(SEED, 2)).problem
    abilities = entry.abilities

    if abilities.plays_population and (abilities.plays_in_turn or not abilities.takes_delayed_rewards):
        with pytest.raises(UnsupportedProblem, match="delayed"):
            build(list_cells(entry.name, missing=0.2)[0], 2)
        return
    if problem.episode is not None or problem.budgets is not None:
        with pytest.raises(BadParameter, match="cannot be delayed"):
            build(list_cells(entry.name, missing=0.2)[0], 2)
        return

    delays_messages = list_cells(entry.name)[0].environment.takes("delay")
    delay_options = {} if delays_messages else {"delay": "exponential:5"}
    for cell in list_cells(entry.name, missing=0.2, batch_every=2, **delay_options):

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
def test_learn_each_equals_sequential_updates(name, monkeypatch):
    for cell in list_cells(name, delay="exponential:5"):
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


@pytest.mark.parametrize("name", ["delayed_ucb", "delayed_thompson"])
def test_plays_are_outstanding_until_the_reward_arrives_or_is_lost(name):
    """Rewards take up to 7 rounds, and half are lost: all on their way count, and none that is older than 14 rounds."""
    n_arms = 2
    size = 3
    longest = 7
    rng = np.random.default_rng(1)
    player = agent(name, longest_delay=longest).build(Problem(n_arms=n_arms, reward_range=(0.0, 1.0)), Streams(0, size))
    sent = []  # round of the play and of the reward, replication, arm

    for t in range(1, 200):
        action = rng.integers(n_arms, size=size)
        due = np.where(rng.random(size) < 0.5, np.inf, t + rng.integers(longest + 1, size=size))
        player.played(t, action)
        sent += zip([t] * size, due, range(size), action, strict=True)
        lanes, arms = np.array([entry[2:] for entry in sent if entry[1] == t], dtype=np.int64).reshape(-1, 2).T.copy()
        player.learn_each(t, arms, np.zeros(arms.size), lanes)

        waiting, recent = np.zeros((2, n_arms, size))
        for s, arrival, b, k in sent:
            waiting[k, b] += t < arrival < np.inf
            recent[k, b] += s > t - 2 * longest
        assert (waiting <= player.outstanding.plays).all()
        assert (player.outstanding.plays <= recent).all()


class Counts:
    """Plays its arms in turn, counting rounds for all replications at once."""

    def __init__(self, problem, streams) -> None:
        self.n_arms = problem.n_arms
        self.size = streams.size
        self.count = 0

    def act(self, t, context=None):
        return np.full(self.size, self.count % self.n_arms)

    def update(self, t, action, feedback):
        self.count += 1


class CountsActCalls(Counts):
    def act(self, t, context=None):
        self.count += 1
        return super().act(t)


@pytest.mark.parametrize(
    ("broken", "check"), [(Counts, assert_masked_update_skips_lanes), (CountsActCalls, assert_act_is_repeatable)]
)
def test_check_finds_an_agent_that_breaks_the_rule(broken, check):
    register_agent("broken")(broken)

    with pytest.raises(AssertionError):
        check(list_cells("broken")[0])
