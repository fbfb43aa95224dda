"""The examples of every registered environment, and helpers of the contract tests."""

from __future__ import annotations

from itertools import permutations

import numpy as np
import pytest

from bandits import Problem, Streams, environment
from bandits.registry import entries, lookup
from bandits.simulation.specs import Spec

HORIZON = 50
SIZE = 9
SEED = 5

ENTRIES = [entry for entry in entries("environment") if entry.origin.startswith("bandits.")]
EXAMPLES = [environment(e.name, **parameters) for e in ENTRIES for parameters in getattr(e.target, "examples", ())]

every_environment = pytest.mark.parametrize("entry", ENTRIES, ids=lambda entry: entry.name)
KNOWN = [spec for spec in EXAMPLES if not getattr(lookup("environment", spec.name).target, "regret_unknown", False)]

every_example = pytest.mark.parametrize("spec", EXAMPLES, ids=lambda spec: spec.label)


def build(spec: Spec, size: int = SIZE, first: int = 0, seed: int = SEED):
    env = spec.build(Streams(seed, size, first))
    if hasattr(env, "begin"):
        env.begin(HORIZON)
    return env


def shape_of(env, size: int = SIZE) -> tuple[int, ...]:
    """Return the shape of actions and rewards: (B,), or (N, B) with N learners."""
    n_learners = env.problem.n_learners
    return (size,) if n_learners is None else (n_learners, size)


def any_actions(env, rounds: int = HORIZON, size: int = SIZE, seed: int = 0):
    """Draw random actions, int64: (rounds, size), or (rounds, N, size) for N learners or slate positions."""
    if env.problem.n_places is not None:
        values = np.random.default_rng(seed).random((rounds, env.problem.n_arms, size))
        return np.array([env.problem.best_list(round_values) for round_values in values])
    return np.random.default_rng(seed).integers(env.problem.n_arms, size=(rounds, *shape_of(env, size)))


def choices(env, size: int = SIZE):
    """List every possible action, repeated for all replications and learners."""
    problem = env.problem
    if problem.n_places is None:
        return [np.full(shape_of(env, size), arm) for arm in range(problem.n_arms)]
    slates = permutations(range(problem.n_arms), problem.n_places) if problem.lists is None else problem.lists
    return [np.repeat(np.array(slate)[:, None], size, axis=1) for slate in slates]


def play(env, actions, first_round: int = 1):
    """Play the actions, and return rewards and regrets, float64 (2, rounds, size)."""
    rows = []
    for t, action in enumerate(actions, start=first_round):
        env.observe(t)
        feedback = env.step(t, np.ascontiguousarray(action))
        rows.append((feedback.reward.copy(), feedback.regret.copy()))
    return np.array(rows).swapaxes(0, 1)


def collide(problem: Problem) -> bool:
    """Whether this is a multi-player bandit with collisions: several learners without a network."""
    return problem.n_learners is not None and problem.network is None
