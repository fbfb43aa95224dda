"""Contract checks for every agent: valid actions, batch independence, pickling, and no use of hidden information."""

from __future__ import annotations

import math
import pickle
import random
from dataclasses import fields, replace

import numpy as np

from bandits import Feedback, Streams
from bandits.simulation.experiment import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.specs import Spec

HORIZON = 30
SIZE = 6
SEED = 9
CHECKPOINTS = (1, 2, 3, 5, 10, 20, HORIZON)


def cell_of(env: Spec, spec: Spec, seed: int = SEED, replications: int = 20) -> Cell:
    return Cell(env, spec, seed, CHECKPOINTS, replications, ("pulls",))


def build(cell: Cell, size: int = SIZE, first: int = 0):
    """Build the environment and the agent with separate streams, as a job does."""
    env = cell.build_environment(Streams(cell.seed, size, first))
    return env, cell.build_agent(env, Streams(cell.seed, size, first))


def shape_of(env) -> tuple[int, ...]:
    """Return the shape of actions: (B,), or (N, B) with N learners, or (M, B) for slates."""
    rows = env.problem.n_learners or env.problem.n_places
    return (SIZE,) if rows is None else (rows, SIZE)


def play(
    env,
    player,
    rounds=range(1, HORIZON + 1),
    edit_feedback=lambda feedback: feedback,
    update=None,
    edit_context=lambda context: context,
):
    """Play and return the actions, int64 (rounds, B).

    The agent sees the results of ``edit_feedback`` and ``edit_context``. ``update`` replaces the agent's method.
    """
    actions = []
    for t in rounds:
        context = env.observe(t)
        action = player.act(t, None if context is None else edit_context(context))
        actions.append(np.array(action))
        feedback = edit_feedback(env.step(t, action))
        (update or player.update)(t, action, feedback)
    return np.array(actions)


def list_arrays(feedback: Feedback) -> dict[str, np.ndarray]:
    by_name = {field.name: getattr(feedback, field.name) for field in fields(Feedback)}
    return {name: values for name, values in by_name.items() if values is not None}


def copy_feedback(feedback: Feedback) -> Feedback:
    return Feedback(**{name: values.copy() for name, values in list_arrays(feedback).items()})


def valid_actions(cell: Cell) -> np.ndarray:
    """Play and return the actions: int64 arrays of the right shape, with arms in 0..K-1 or -1 for an empty position."""
    env, player = build(cell)
    actions = []
    for t in range(1, HORIZON + 1):
        action = player.act(t, env.observe(t))
        assert type(action) is np.ndarray
        assert action.dtype == np.int64
        assert action.shape == shape_of(env)
        fills_every_position = env.problem.lists is None and env.problem.prices is None
        lowest = 0 if fills_every_position else -1
        assert ((action >= lowest) & (action < env.problem.n_arms)).all()
        actions.append(action.copy())
        player.update(t, action, env.step(t, action))
    return np.array(actions)


def assert_same_log_for_any_batch(cell: Cell, expected: np.ndarray):
    """Compare a batch of 20 replications with a run of only 7, and with the last 3 in batches of 2 and 1."""
    whole = SimulationJob(cell, 20).run(0, 20).combine_chunks()
    fewer = replace(cell, replications=7)
    for job, first, size in ((SimulationJob(fewer, 7), 0, 7), (SimulationJob(cell, 2), 17, 3)):
        expected_rows = whole.slice(first * len(CHECKPOINTS), size * len(CHECKPOINTS)).combine_chunks()
        assert job.run(first, size).equals(expected_rows), f"{size} from {first} on, in batches of {job.batch}"


def same_in_two_batches(cell: Cell):
    """Return the log of five replications, after checking that a separate batch reproduces the last two."""
    log = SimulationJob(cell, 5).run(0, 5)
    assert SimulationJob(cell, 2).run(3, 2).equals(log.slice(3 * len(CHECKPOINTS))), cell.label
    return log


def assert_no_leak(cell: Cell, expected: np.ndarray):
    """Perturb the context, the rewards and the observations of lane 2: the others play as before."""
    env, player = build(cell)
    low, high = env.problem.reward_range or (0.0, 0.0)

    def perturb_feedback(feedback: Feedback) -> Feedback:
        perturbed = copy_feedback(feedback)
        perturbed.reward[..., 2] = low + high - perturbed.reward[..., 2]
        if env.problem.n_places is not None:  # the observation of each position is in the range of rewards
            perturbed.observations[:, 2] = low + high - perturbed.observations[:, 2]
        elif perturbed.observations is not None:
            perturbed.observations[:, 2] *= -1.0
        if perturbed.costs is not None:
            perturbed.costs[:, 2] = 1.0 - perturbed.costs[:, 2]
        return perturbed

    def perturb_context(context):
        perturbed = context.copy()
        values = perturbed["value"] if perturbed.dtype.names else perturbed  # a sparse context has fields
        values[..., 2] *= -1.0
        return perturbed

    actions = play(env, player, edit_feedback=perturb_feedback, edit_context=perturb_context)

    others = np.arange(SIZE) != 2
    assert (actions[..., others] == expected[..., others]).all()


def assert_survives_pickling(cell: Cell, expected: np.ndarray):
    if any(entry.is_plain for entry in (*cell.environment.entries, *cell.agent.entries)):
        return  # the class of an adapter is made at registration, and pickle cannot import it

    env, player = build(cell)
    play(env, player, range(1, 21))

    restored_env, restored_player = pickle.loads(pickle.dumps((env, player)))

    assert (play(restored_env, restored_player, range(21, HORIZON + 1)) == expected[20:]).all()


def assert_only_looks_at_what_it_is_lent(cell: Cell, expected: np.ndarray):
    """Check that the agent neither changes nor keeps the arrays of context, action and feedback.

    An environment may reuse arrays, so this check overwrites them once ``update`` has returned.
    """
    env, player = build(cell)
    contexts = []  # the round's context, and the agent's copy

    def copy_context(context):
        contexts[:] = [context, context.copy()]
        return contexts[1]

    def update_and_overwrite(t, action, feedback):
        feedback_copy = copy_feedback(feedback)
        originals = [action, *list_arrays(feedback).values(), *contexts[:1]]
        copies = [action.copy(), *list_arrays(feedback_copy).values(), *contexts[1:]]
        player.update(t, copies[0], feedback_copy)
        for before, after in zip(originals, copies, strict=True):
            assert before.tobytes() == after.tobytes()
            after.fill(0 if after is copies[0] else 1e6)

    assert (play(env, player, update=update_and_overwrite, edit_context=copy_context) == expected).all()


def assert_regret_and_global_randomness_not_used(cell: Cell, expected: np.ndarray):
    def read_global_state():
        return np.random.get_state()[1].tobytes(), np.random.get_state()[2], random.getstate()

    before = read_global_state()

    actions = play(*build(cell), edit_feedback=lambda feedback: replace(feedback, regret=feedback.regret * math.nan))

    assert read_global_state() == before
    assert (actions == expected).all()


FOR_VARIANTS = (assert_same_log_for_any_batch, assert_no_leak, assert_survives_pickling)
CHECKS = (*FOR_VARIANTS, assert_only_looks_at_what_it_is_lent, assert_regret_and_global_randomness_not_used)


def keeps(cell: Cell, *checks):
    """Check that the cell's agent plays valid actions and passes the checks. A failure names the cell."""
    try:
        expected = valid_actions(cell)
        for check in checks:
            check(cell, expected)
    except Exception as error:
        error.add_note(cell.label)
        raise
