"""The rules that every agent keeps in every round: checks of a cell, and of what the agent does when nobody meddles."""

from __future__ import annotations

import math
import pickle
import random
from dataclasses import fields, replace

import numpy as np

from bandits import Feedback, Streams
from bandits.simulation.declaring.experiment import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.specs import Spec

HORIZON, SIZE, SEED = 30, 6, 9
CHECKPOINTS = (1, 2, 3, 5, 10, 20, HORIZON)


def cell_of(env: Spec, spec: Spec, seed: int = SEED, replications: int = 20) -> Cell:
    return Cell(env, spec, seed, CHECKPOINTS, replications, ("pulls",))


def build(cell: Cell, size: int = SIZE, first: int = 0):
    """Environment and agent as a job builds them: each with streams of its own."""
    env = cell.build_environment(Streams(cell.seed, size, first))
    return env, cell.build_agent(env, Streams(cell.seed, size, first))


def shape_of(env) -> tuple[int, ...]:
    """Of actions: (B,), or (N, B) in a population, or (M, B) for lists."""
    rows = env.problem.n_learners or env.problem.n_places
    return (SIZE,) if rows is None else (rows, SIZE)


def play(
    env,
    player,
    rounds=range(1, HORIZON + 1),
    shown=lambda feedback: feedback,
    absorb=None,
    lent=lambda context: context,
):
    """Play and return the actions, int64 (rounds, B).

    ``shown`` is what the agent gets to see of the feedback, ``lent`` of a context.
    """
    actions = []
    for t in rounds:
        context = env.observe(t)
        action = player.act(t, None if context is None else lent(context))
        actions.append(np.array(action))
        feedback = shown(env.step(t, action))
        (absorb or player.update)(t, action, feedback)
    return np.array(actions)


def arrays(feedback: Feedback) -> dict[str, np.ndarray]:
    by_name = {field.name: getattr(feedback, field.name) for field in fields(Feedback)}
    return {name: values for name, values in by_name.items() if values is not None}


def copied(feedback: Feedback) -> Feedback:
    return Feedback(**{name: values.copy() for name, values in arrays(feedback).items()})


def valid_actions(cell: Cell) -> np.ndarray:
    """Play; every action is an int64 array of the right shape with arms in 0..K-1, or -1 for an empty place."""
    env, player = build(cell)
    actions = []
    for t in range(1, HORIZON + 1):
        action = player.act(t, env.observe(t))
        assert type(action) is np.ndarray
        assert action.dtype == np.int64
        assert action.shape == shape_of(env)
        full = env.problem.lists is None and env.problem.prices is None
        assert ((action >= (0 if full else -1)) & (action < env.problem.n_arms)).all()
        actions.append(action.copy())
        player.update(t, action, env.step(t, action))
    return np.array(actions)


def assert_same_log_for_any_batch(cell: Cell, expected: np.ndarray):
    """The first seven where there are no more, two others, and the last one alone."""
    whole = SimulationJob(cell, 20).run(0, 20).combine_chunks()
    fewer = replace(cell, replications=7)
    for job, first, size in ((SimulationJob(fewer, 7), 0, 7), (SimulationJob(cell, 2), 17, 3)):
        same = whole.slice(first * len(CHECKPOINTS), size * len(CHECKPOINTS)).combine_chunks()
        assert job.run(first, size).equals(same), f"{size} from {first} on, in batches of {job.batch}"


def same_in_two_batches(cell: Cell):
    """The log of five replications, whose last two are the same in a batch of their own; the engine checks the arms."""
    log = SimulationJob(cell, 5).run(0, 5)
    assert SimulationJob(cell, 2).run(3, 2).equals(log.slice(3 * len(CHECKPOINTS))), cell.label
    return log


def assert_no_leak(cell: Cell, expected: np.ndarray):
    """Perturb the context, the rewards and the observations of lane 2: the others play as before."""
    env, player = build(cell)
    low, high = env.problem.reward_range or (0.0, 0.0)

    def shown(feedback: Feedback) -> Feedback:
        mine = copied(feedback)
        mine.reward[..., 2] = low + high - mine.reward[..., 2]
        if env.problem.n_places is not None:  # what each place showed is in the range of rewards
            mine.observations[:, 2] = low + high - mine.observations[:, 2]
        elif mine.observations is not None:
            mine.observations[:, 2] *= -1.0
        if mine.costs is not None:
            mine.costs[:, 2] = 1.0 - mine.costs[:, 2]
        return mine

    def lent(context):
        mine = context.copy()
        values = mine["value"] if mine.dtype.names else mine  # a sparse context has fields
        values[..., 2] *= -1.0
        return mine

    others = np.arange(SIZE) != 2
    assert (play(env, player, shown=shown, lent=lent)[..., others] == expected[..., others]).all()


def assert_survives_pickling(cell: Cell, expected: np.ndarray):
    env, player = build(cell)
    play(env, player, range(1, 21))
    assert (play(*pickle.loads(pickle.dumps((env, player))), range(21, HORIZON + 1)) == expected[20:]).all()


def assert_only_looks_at_what_it_is_lent(cell: Cell, expected: np.ndarray):
    """It leaves context, action and feedback as they were, and keeps none of them.

    The environment may reuse its arrays: here they are filled with rubbish once update has returned.
    """
    env, player = build(cell)
    contexts = []  # the one of the round, and what the agent gets of it

    def lent(context):
        contexts[:] = [context, context.copy()]
        return contexts[1]

    def absorb(t, action, feedback):
        mine = copied(feedback)
        originals = [action, *arrays(feedback).values(), *contexts[:1]]
        copies = [action.copy(), *arrays(mine).values(), *contexts[1:]]
        player.update(t, copies[0], mine)
        for before, after in zip(originals, copies, strict=True):
            assert before.tobytes() == after.tobytes()
            after.fill(0 if after is copies[0] else 1e6)

    assert (play(env, player, absorb=absorb, lent=lent) == expected).all()


def assert_regret_and_global_randomness_not_used(cell: Cell, expected: np.ndarray):
    def state():
        return np.random.get_state()[1].tobytes(), np.random.get_state()[2], random.getstate()

    before = state()
    hidden = play(*build(cell), shown=lambda feedback: replace(feedback, regret=feedback.regret * math.nan))
    assert state() == before
    assert (hidden == expected).all()


FOR_VARIANTS = (assert_same_log_for_any_batch, assert_no_leak, assert_survives_pickling)
CHECKS = (*FOR_VARIANTS, assert_only_looks_at_what_it_is_lent, assert_regret_and_global_randomness_not_used)


def keeps(cell: Cell, *checks):
    try:
        expected = valid_actions(cell)
        for check in checks:
            check(cell, expected)
    except Exception as error:
        error.add_note(cell.label)
        raise
