"""Every registered environment is bit-identical in any batch, and has independent replications."""

from __future__ import annotations

import pickle

import numpy as np
import pytest
from environment_examples import (
    HORIZON,
    SEED,
    SIZE,
    any_actions,
    build,
    collide,
    every_example,
    play,
)

from bandits import agent
from bandits.simulation.experiment import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.specs import Spec


@every_example
def test_seed_determines_the_feedback(spec: Spec):
    actions = any_actions(build(spec))
    first, repeated, other = (play(build(spec, seed=seed), actions) for seed in (SEED, SEED, SEED + 2**32))

    assert first.tobytes() == repeated.tobytes()
    assert first.tobytes() != other.tobytes()


@pytest.mark.slow
@every_example
def test_any_window_of_replications_gives_the_same_bits(spec: Spec):
    env = build(spec)
    actions = any_actions(env)
    whole = play(env, actions)

    for first, size in ((0, 2), (1, 3), (7, 2), (3, 6)):
        window = np.s_[..., first : first + size]
        part = play(build(spec, size, first), actions[window])
        assert part.tobytes() == np.ascontiguousarray(whole[window]).tobytes(), f"{size} from {first}"


@pytest.mark.slow
@every_example
def test_replications_are_not_copies_of_each_other(spec: Spec):
    env = build(spec)
    actions = any_actions(env, 4 * HORIZON)
    same = np.repeat(actions[..., :1], SIZE, axis=-1) if collide(env.problem) else np.zeros_like(actions)
    changes = env.problem.episode or env.problem.absent  # what an arm brings depends on what was played
    reward, _ = play(env, actions if changes else same)

    assert len({column.tobytes() for column in reward.T.copy()}) == SIZE


@pytest.mark.slow
@every_example
def test_job_is_independent_of_batch_size(spec: Spec):
    problem = build(spec).problem
    special = {problem.feedback == "label": "leverage_sampling", problem.box is not None: "random_search"}
    all_learners_play = problem.n_learners is not None and problem.arriving_learner is None
    player = agent(special.get(True, "isolated_ucb" if all_learners_play else "uniform"))
    cell = Cell(spec, player, SEED, tuple(range(1, HORIZON + 1)), 20, ("pulls",))
    whole = SimulationJob(cell, 20).run(0, 20).combine_chunks()

    for batch, first, n in ((1, 0, 2), (1, 19, 1), (2, 13, 5), (7, 0, 20), (None, 0, 20)):
        same = whole.slice(first * HORIZON, n * HORIZON).combine_chunks()
        assert SimulationJob(cell, batch).run(first, n).combine_chunks().equals(same), f"batches of {batch}"


@pytest.mark.slow
@every_example
def test_actions_of_one_replication_do_not_affect_others(spec: Spec):
    env = build(spec)
    n_arms = env.problem.n_arms
    actions = any_actions(env)
    changed = actions.copy()
    changed[..., 4] = (actions[..., 4] + 1) % n_arms
    before = play(env, actions)
    after = play(build(spec), changed)
    others = np.arange(SIZE) != 4

    assert np.array_equal(before[..., others], after[..., others], equal_nan=True)
    assert n_arms == 1 or (before[1, ..., 4] != after[1, ..., 4]).any()


@pytest.mark.slow
@every_example
def test_environment_continues_identically_after_pickling(spec: Spec):
    env = build(spec)
    actions = any_actions(env)
    play(env, actions[:17])
    copy = pickle.loads(pickle.dumps(env))
    rest = play(env, actions[17:], 18)
    same = play(copy, actions[17:], 18)

    assert rest.tobytes() == same.tobytes()
    assert rest.tobytes() == np.ascontiguousarray(play(build(spec), actions)[:, 17:]).tobytes()


@every_example
def test_step_does_not_modify_the_action(spec: Spec):
    env = build(spec)

    for t, action in enumerate(any_actions(env), start=1):
        before = action.copy()
        env.observe(t)
        env.step(t, action)
        assert (action == before).all()


@every_example
def test_environment_does_not_use_the_global_generator(spec: Spec):
    before = np.random.get_state()[1].copy()
    env = build(spec)
    play(env, any_actions(env))

    assert (np.random.get_state()[1] == before).all()
