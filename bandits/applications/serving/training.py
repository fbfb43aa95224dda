"""Training of a policy in a simulation: an environment's arms and contexts, converted to those of the policy."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from typing import Any

import numpy as np

from ...errors import BadParameter
from ...interfaces import SupportsMortalArms, SupportsRejection, supports
from ...io.tables.pairs import PairPreparation, add_item_names
from ...numerics.sparse_rows import MOST_FEATURES, SHARED, Entries, SparseRows
from ...problem import Preparation
from ...problem_features import DENSE_CONTEXTS, ONE_ARM_ONE_REWARD, Feature
from ...protocol import BoolArray, Environment, FloatArray, IntArray, Problem, Traits
from ...simulation.observation_checks import guard_step
from ...simulation.specs import Spec
from .cells import Warn
from .observed import repeated
from .scales import rescaler

LAST_WITH_WHOLE_CELLS = "0.5.0"  # the last release in which "a|b" was one category, and a user's id a quantity

_MATCHED_BY_NAME = ONE_ARM_ONE_REWARD | DENSE_CONTEXTS | {Feature.SPARSE_CONTEXTS, Feature.SLEEPING_ARMS}


class Training:
    """The first replication of an environment, with the arms and the scales of a policy.

    Args:
        world: The environment.
        problem: The policy's problem.
        arms: The result of `match_arms`.
        label: The environment's label, for messages.
        warn: Gives a warning once.
    """

    def __init__(self, world: Environment, problem: Problem, arms: IntArray | None, label: str, warn: Warn) -> None:
        self._world = world
        self._step = guard_step(world)
        self._arms = np.arange(problem.n_arms) if arms is None else arms
        self._own_arm = {arm: k for k, arm in enumerate(self._arms.tolist())}
        self._unlisted_reward = Traits.of(world).unlisted_reward
        self._absent = np.full(problem.n_arms, self._unlisted_reward is None)
        self._absent[self._arms] = False

        mine = _get_table(problem)
        theirs = _get_table(world.problem)
        self._convert: Callable[[FloatArray], FloatArray]
        if isinstance(mine, PairPreparation) and isinstance(theirs, PairPreparation):
            self._convert = _PairConverter(mine, theirs, world.problem, self._arms, problem.n_arms, label, warn)
        elif mine and theirs and type(mine) is not type(theirs):
            raise BadParameter(f"only one of {label} and the policy's table has item_features: name the same columns")
        else:
            self._convert = rescaler(mine, world.problem, label, warn)

    def observe(self, t: int) -> tuple[FloatArray | None, BoolArray]:
        """Return the context of round t, and which arms are absent, (K,)."""
        context = self._world.observe(t)
        if self._world.problem.absent is not None:
            self._absent[self._arms] = self._world.problem.absent(t)[:, 0]
        return None if context is None else self._convert(context[..., 0]), self._absent

    def step(self, t: int, arm: int | tuple[int, ...]) -> tuple[float, FloatArray | None, FloatArray | None]:
        """Return the reward, the observations and the costs of an arm or a slate."""
        if isinstance(arm, int):
            if arm not in self._own_arm and self._unlisted_reward is not None:
                return self._unlisted_reward, None, None
            arm = self._own_arm[arm]
        feedback = self._step(t, repeated(arm))
        shown, costs = (None if values is None else values[:, 0] for values in (feedback.observations, feedback.costs))
        return feedback.reward[0], shown, costs


class _PairConverter:
    """Brings the users and the items in the contexts of a table of ratings to the policy's scales and ``arms``."""

    def __init__(
        self,
        mine: PairPreparation,
        theirs: PairPreparation,
        other: Problem,
        arms: IntArray,
        n_arms: int,
        label: str,
        warn: Warn,
    ) -> None:
        self._rescale_user = rescaler(mine, other, label, warn)
        rescale_item = rescaler(mine.items, other.replace(preparation=theirs.items), label, warn)
        items: list[Any] = [*map(rescale_item, theirs.catalogue)]
        self._arms = arms
        self._n_item_features = len(theirs.items.sources) + 1
        self._items: FloatArray | SparseRows
        if isinstance(theirs.catalogue, SparseRows):
            rows = SparseRows(np.cumsum([0, *map(len, items)]), np.concatenate(items), MOST_FEATURES)
            self._items = add_item_names(rows, other.arm_names or ())
        else:
            self._items = np.array(items)
        self._n_arms = n_arms

    def __call__(self, context: FloatArray | Entries) -> FloatArray | Entries:
        if isinstance(self._items, SparseRows):
            return self._convert_pool(context, self._items)
        shown = np.flatnonzero(context[-1])  # the last feature is the product of two constants
        user = context[self._n_item_features - 1 :: self._n_item_features, shown[0]]  # times the item's constant
        products = np.kron(self._rescale_user(user)[:, None], self._items[shown].T)
        converted = np.zeros((len(products), self._n_arms))
        converted[:, self._arms[shown]] = products
        return converted

    def _convert_pool(self, context: Entries, items: SparseRows) -> Entries:
        entries = context[context["value"] != 0]
        is_shared = entries["arm"] == SHARED
        shown = np.unique(entries["arm"][~is_shared])
        shown = shown[self._arms[shown].argsort()]
        pool = items[shown]
        pool.entries["arm"] = self._arms[shown][pool.row]
        return np.concatenate([self._rescale_user(entries[is_shared]), pool.entries])


def match_arms(label: str, other: Problem, problem: Problem) -> IntArray | None:
    """Return the policy's number for each arm of an environment, by their names; None if the numbers are the same.

    Raises:
        BadParameter: The environment has an arm that the policy lacks, or arms cannot be matched.
    """
    mine = problem.arm_names or ()
    theirs = other.arm_names or ()
    number = {name: k for k, name in enumerate(mine)}
    unknown = [name for name in theirs if name not in number]
    moved = [name for k, name in enumerate(theirs) if name in number and mine[k : k + 1] != (name,)]
    if other.n_arms == problem.n_arms and not moved:
        renamed = [k for k, name in enumerate(theirs[: len(mine)]) if mine[k] not in (name, f"arm {k}")]
        if renamed and len(unknown) < len(theirs):
            k = renamed[0]
            warnings.warn(f"'{theirs[k]}' of {label} is played as the policy's arm '{mine[k]}'", stacklevel=3)
        return None

    if theirs and not unknown and len({*theirs}) == len(theirs) and _can_reorder(other) and _can_reorder(problem):
        return np.array([number[name] for name in theirs])
    if 0 < len(unknown) < len(theirs):
        raise BadParameter(
            f"{label} has the arm '{unknown[0]}', which the policy lacks: leave it out, or declare the policy with a "
            "table that has all arms"
        )
    if other.n_arms != problem.n_arms:
        raise BadParameter(
            f"{label} has {other.n_arms} arms, and the policy chooses among {problem.n_arms}: train it on an "
            "environment with as many"
        )
    raise BadParameter(
        f"'{moved[0]}' is arm {theirs.index(moved[0])} of {label}, and arm {number[moved[0]]} of the policy: train it "
        "on an environment with the same arms in the same order"
    )


def _can_reorder(problem: Problem) -> bool:
    """Whether nothing but a table's items depends on the order of the arms."""
    has_items = isinstance(_get_table(problem), PairPreparation)
    has_arm_features = problem.context is not None and problem.context.per_arm
    return problem.why_unsupported(_MATCHED_BY_NAME) is None and has_arm_features == has_items


def reads_whole_cells(problem: Problem, environment: Spec, other: Problem) -> bool:
    """Whether a policy has learnt from the features that `LAST_WITH_WHOLE_CELLS` made of an environment's columns."""
    mine = _get_table(problem)
    theirs = _get_table(other)
    if mine is None or theirs is None:
        return isinstance(theirs, PairPreparation)
    if isinstance(mine, PairPreparation) or mine.separators:
        return False
    numbers = {source.column for source in mine.sources if source.kind == "number"}
    has_id_as_number = bool(environment.parameters.get("user") and numbers - theirs.fills.keys())
    return has_id_as_number or bool(theirs.separators)


def _get_table(problem: Problem) -> Preparation | None:
    return None if problem.preparation is None else problem.preparation()


def check_training(environment: Spec, world: Environment, problem: Problem) -> None:
    """Refuse an environment, built as ``world``, on which a policy for this problem cannot be trained."""
    if supports(world, SupportsRejection):
        raise BadParameter(
            f"{environment.label} replays a log, which has the reward of only one arm in each round: train the "
            "policy on its rows with learn(contexts, arms, rewards), or on a file of Vowpal Wabbit with learn_log"
        )
    if supports(world, SupportsMortalArms):
        raise BadParameter(
            f"{environment.label} replaces arms (mortal arms), which a policy does not support: use an environment "
            "with fixed arms"
        )
    shows = world.problem.feedback_graph
    expected = problem.feedback_graph
    if shows is None or expected is None or shows.n_arms != expected.n_arms:  # `match_arms` reports the last
        return
    same_edges = np.array_equal(shows.start, expected.start) and np.array_equal(shows.seen, expected.seen)
    if world.problem.why_graph_is_uncertain or not same_edges:
        raise BadParameter(
            f"{environment.label} has a different feedback graph from the policy's problem: train it on an "
            "environment with the same graph"
        )
