"""Pre-run check that the second value of a plain environment's ``step`` is a regret.

Two copies of some replications play random arms. The first copy shows which arms have large values, and the second copy
shows what these arms pay. The arms of the copies are independent, so a standard score measures the evidence, also where
the means change over time. With contexts, the arms of the two copies are compared in the rounds with the same context.
"""

import ast
import inspect
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import NamedTuple

import numpy as np

from ...errors.doubts import silence_warnings
from ...numerics.streams import Streams
from ...protocol import FloatArray, IntArray
from ..checking.used_names import parse_function
from ..plain.environment import PlainEnvironment, is_plain_environment
from ..specs import Spec

_SIZES = ((4, 64), (32, 1000))  # lanes and rounds: the small sample clears most environments
_MAX_SECONDS = 1.0  # of each copy: a slow environment gives less evidence
_OVERWHELMING = 6.0  # a standard score that chance reaches once in a billion checks
_CLEAR = 3.0  # a standard score that suffices to accept an environment
_MIN_PAIRS = 20  # of different arms on the same context
_CHECKED_INSTANCES = 3  # of a class get the large sample: a sweep may have thousands
_REMEDY = (
    "Return the regret there, which is the best mean minus the played arm's mean, or return only the reward. If the "
    "value is your regret, as with costs or risk, return bandits.Feedback(reward, regret)"
)

_passed: defaultdict[object, set[str]] = defaultdict(set)  # the instances that have passed, by class and horizon


class _Sample(NamedTuple):
    """Some rounds of a batch, each array (T, B). A context is given by the sum of its entries, and is else NaN."""

    arms: IntArray
    rewards: FloatArray
    values: FloatArray
    contexts: FloatArray


def why_not_regret(spec: Spec, seed: int, horizon: int) -> str | None:
    """Return why the second value of an environment's ``step`` is no regret, with the remedies; None if it may be."""
    target = spec.entries[0].target
    if spec.entries[0].built_in or not is_plain_environment(target):
        return None
    passed = _passed[target, horizon]
    instance = repr(spec.identity)
    if instance in passed:
        return None

    sizes = _SIZES if len(passed) < _CHECKED_INSTANCES else _SIZES[:1]
    with suppress(Exception), silence_warnings(), np.errstate(all="ignore"):  # a true fault shows again in the run
        if fault := _find_fault(lambda lanes: spec.build(Streams(seed, lanes)), horizon, sizes):
            return f"the second value of step counts as the regret, but {fault}. {_REMEDY}"
    passed.add(instance)
    return None


def _find_fault(build: Callable[[int], PlainEnvironment], horizon: int, sizes: Sequence[tuple[int, int]]) -> str | None:
    fault = None
    for lanes, rounds in sizes:
        start = time.monotonic()
        environment = build(lanes)
        # A `Feedback` says that the regret is meant. Several learners have no reward of an arm.
        if environment._returns_feedback or environment.regret_unknown or environment.problem.n_learners:
            return None
        if _names_reward_second(environment.binding.make):
            return "it is named reward, and the reward must come first"
        first = _play_random_arms(environment, lanes, horizon, rounds, 0)
        second = _play_random_arms(build(lanes), lanes, horizon, len(first.arms), 1)
        first = _Sample._make(array[: len(second.arms)] for array in first)

        n_arms = environment.problem.n_arms
        is_pair = (first.contexts == second.contexts) & (first.arms != second.arms)
        if is_pair.sum() >= _MIN_PAIRS:
            values, rewards = (first.values - second.values)[is_pair], (first.rewards - second.rewards)[is_pair]
            if _standardise(values * rewards) < -_CLEAR:
                return None
            fault = _describe_pairs(values, rewards)
        elif np.array_equal(first.values, second.values):
            fault = _describe_equal_values(first, second, n_arms)
        elif _score(_average_by_arm(first.values, first.arms, n_arms), second) < -_CLEAR:
            return None
        else:
            fault = _describe_wrong_order(first, second, n_arms)
        if time.monotonic() - start > _MAX_SECONDS / 4:  # the large sample has many more objects to construct
            break
    return fault


def _names_reward_second(make: object) -> bool:
    """Return whether ``step`` always returns a pair such as ``state, reward``, which no sample would show."""
    step = getattr(make, "step", make)
    step = inspect.unwrap(step) if callable(step) else step
    trees = parse_function(step) if inspect.isfunction(step) else []
    results = [node.value for tree in trees for node in ast.walk(tree) if isinstance(node, ast.Return)]
    pairs = [[*map(ast.unparse, result.elts)] if isinstance(result, ast.Tuple) else [] for result in results]
    return bool(pairs) and all(pair[1:] in (["reward"], ["self.reward"]) and "reward" not in pair[0] for pair in pairs)


def _play_random_arms(environment: PlainEnvironment, lanes: int, horizon: int, rounds: int, seed: int) -> _Sample:
    shape = (min(rounds, horizon, environment.most_rounds or horizon), lanes)
    problem = environment.problem
    rng = np.random.default_rng(seed)
    arms = rng.integers(problem.n_arms, size=shape)
    environment.begin(horizon)

    deadline = time.monotonic() + _MAX_SECONDS
    results = []
    for t, arm in enumerate(arms, start=1):
        context = environment.observe(t)
        if problem.absent is not None:
            arm[:] = np.where(problem.absent(t), -1.0, rng.random((problem.n_arms, lanes))).argmax(axis=0)
        feedback = environment.step(t, arm)
        context_sum = np.full(lanes, np.nan) if context is None else context.reshape(-1, lanes).sum(axis=0)
        results.append((feedback.reward, feedback.regret, context_sum))
        if time.monotonic() > deadline:
            break
    return _Sample(arms[: len(results)], *np.stack(results, axis=1))


def _describe_pairs(values: FloatArray, rewards: FloatArray) -> str | None:
    """Describe a fault in the differences between two arms on the same context."""
    if not values.any() and np.count_nonzero(rewards) >= _MIN_PAIRS:
        return "it is equal on all arms, whose rewards differ on the same context"
    if _standardise(values * rewards) > _OVERWHELMING:
        return "it is larger on the arms that pay more"
    return None


def _describe_equal_values(first: _Sample, second: _Sample, n_arms: int) -> str | None:
    if _score(_average_by_arm(first.rewards, first.arms, n_arms), second) > _OVERWHELMING:
        return "it is equal on all arms, whose rewards clearly differ"
    return None


def _describe_wrong_order(first: _Sample, second: _Sample, n_arms: int) -> str | None:
    """Describe values that rise with the reward. Under costs or constraints, only some arms break the order."""
    means = _average_by_arm(first.values, first.arms, n_arms)
    if not _score(means, second) > _OVERWHELMING:
        return None

    # The arms of rank 0 are optimal if the values are regrets. Compare what the arms of each later rank pay.
    ranks = np.stack([np.unique(lane.round(9), return_inverse=True)[1] for lane in means.T], axis=1)
    scores = [_score(np.where(np.isin(ranks, (0, rank)), means, np.nan), second) for rank in range(1, ranks.max() + 1)]
    has_optimal_arm = np.isclose(means, 0.0).any()
    if any(score < -_CLEAR for score in scores) or (has_optimal_arm and not scores[0] > _OVERWHELMING):
        return None
    return "it is larger on the arms that pay more"


def _average_by_arm(values: FloatArray, arms: IntArray, n_arms: int) -> FloatArray:
    """Return the mean of each arm in each lane, (K, B); NaN for an arm that was not played."""
    lanes = zip(arms.T, values.T, strict=True)
    return np.stack([np.bincount(arm, value, n_arms) / np.bincount(arm, None, n_arms) for arm, value in lanes], axis=1)


def _score(weights: FloatArray, sample: _Sample) -> float:
    """Return the standard score of the covariance between the rewards and a weight of each arm, (K, B) with NaN."""
    played = np.take_along_axis(weights, sample.arms, axis=0)
    is_used = np.isfinite(played)

    def centre(values: FloatArray) -> FloatArray:
        mean = np.where(is_used, values, 0.0).sum(axis=0) / is_used.sum(axis=0)
        return np.where(is_used & ~np.isclose(values, mean, rtol=1e-9, atol=0.0), values - mean, 0.0)

    return _standardise(centre(played) * centre(sample.rewards))


def _standardise(products: FloatArray) -> float:
    """Return the standard score of a sum whose terms have the mean 0 by chance."""
    return float(np.nan_to_num(products.sum() / np.sqrt((products**2).sum())))
