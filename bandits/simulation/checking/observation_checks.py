"""Validation of the feedback graph and the side observations of a user's environment."""

import copy
from collections.abc import Callable

import numpy as np

from ...errors import PlayError
from ...errors.doubts import add_doubt
from ...fast_paths import is_built_in
from ...feedback_graph import FeedbackGraph, Revealed
from ...numerics.arrays import IntArray
from ...problem import Feedback, Problem, SparseFeedback
from ...protocol import Environment
from .problem_shapes import check_shape

Step = Callable[[int, IntArray], Feedback]

THOROUGH_ROUNDS = 64  # later rounds are checked only for shapes and NaN, which costs little
_TOLERANCE = 1e-9
_ADJACENCY_ADVICE = (
    "a noise level of 0 means an exact observation, and np.inf means none. Pass np.where(adjacency, sd, np.inf), or, "
    "if the zeros are meant, bandits.feedback_graph.FeedbackGraph.of_matrix(matrix)"
)


def check_noise_matrix(problem: Problem) -> None:
    """Check that ``observation_sd`` holds noise levels, and does not look like a multiple of an adjacency matrix.

    Raises:
        ValueError: The matrix has the wrong shape or a negative entry, or is an adjacency matrix.
    """
    noise = vars(problem)["observation_sd"]
    n_arms = problem.n_arms
    if isinstance(noise, FeedbackGraph) and noise.n_arms != n_arms:
        raise ValueError(f"observation_sd is a graph of {noise.n_arms} arms, expected {n_arms}")
    if noise is None or isinstance(noise, FeedbackGraph):
        return

    matrix = np.asarray(noise)
    if matrix.shape != (n_arms, n_arms):
        raise ValueError(f"observation_sd has shape {matrix.shape}, expected {(n_arms, n_arms)}: a row for each arm")
    if (matrix < 0).any():
        raise ValueError("observation_sd has a negative entry, expected noise levels, with np.inf for an unseen arm")

    levels = np.unique(matrix[~np.eye(n_arms, dtype=bool)]).tolist()
    if matrix.dtype == bool or levels == [0, 1]:
        raise ValueError(f"observation_sd is an adjacency matrix, but {_ADJACENCY_ADVICE}")
    if 0 in levels and matrix.any() and np.isfinite(matrix).all():
        raise ValueError(f"observation_sd has zeros and no np.inf: {_ADJACENCY_ADVICE}")


def guard_step(environment: Environment, *, warns: bool = True) -> Step:
    """Return an environment's ``step``, wrapped in a check of the side observations if a user wrote it.

    Args:
        environment: The environment of a batch.
        warns: Whether to warn of implausible observations. True for only one batch of a cell.
    """
    is_tested = type(environment).__module__.startswith("bandits.") and is_built_in(environment.step)
    if is_tested or not environment.problem.has_side_observations:
        return environment.step
    return ValidatedStep(environment.step, environment.problem, warns)


class ValidatedStep:
    """Calls ``step``, and checks the side observations. NaN for an arm that was not seen becomes 0."""

    def __init__(self, step: Step, problem: Problem, warns: bool) -> None:
        assert problem.feedback_graph is not None
        self._step = step
        self._problem = problem
        self._graph = problem.feedback_graph
        self._has_only_loops = bool((self._graph.played == self._graph.seen).all())
        self._warns = warns

    def __call__(self, t: int, action: IntArray) -> Feedback:
        """Play round t."""
        feedback = self._step(t, action)
        if np.shape(getattr(feedback, "reward", 0.0)) != action.shape:
            return feedback  # `RoundValidator` reports a wrong reward

        lanes = action.shape if self._problem.arriving_learner is None else action.shape[1:]
        if isinstance(feedback, SparseFeedback) and feedback.lists is not None:
            check_shape("lists.count", feedback.lists.count, [lanes])
            depth = max(len(feedback.lists.arms), int(np.max(feedback.lists.count)))
            for name in ("arms", "values", "sd"):
                check_shape(f"lists.{name}", getattr(feedback.lists, name), [(depth, *lanes)])
            if action.ndim > 1:
                return feedback
            if t <= THOROUGH_ROUNDS:
                self._check_edges(t, action, feedback.lists)
            if t <= THOROUGH_ROUNDS or not np.isfinite(feedback.lists.values).all():
                self._check_values(action, feedback.lists)
            return feedback
        if action.ndim == 1:
            return self._check_table(t, action, feedback)
        if feedback.observations is not None:
            check_shape("feedback.observations", feedback.observations, [(self._problem.n_arms, *lanes)])
        return feedback

    def _check_table(self, t: int, action: IntArray, feedback: Feedback) -> Feedback:
        """Return the feedback with a table of finite float64."""
        shape = (self._problem.n_arms, action.size)
        table = getattr(feedback, "observations", None)
        if table is None and self._has_only_loops:
            return feedback
        if not isinstance(table, np.ndarray) or table.shape != shape or table.dtype.kind not in "biuf":
            actual = f"{table.dtype} of shape {table.shape}" if isinstance(table, np.ndarray) else f"{table!r:.40}"
            raise PlayError(
                f"the environment declares observation_sd, so its feedback must include observations= of shape "
                f"{shape}, with 0 for the arms not seen, got {actual}"
            )

        values = table.astype(np.float64, copy=False)
        finite = np.isfinite(values)
        is_finite = bool(finite.all())
        if self._problem.why_graph_is_uncertain is None and (t <= THOROUGH_ROUNDS or not is_finite):
            self._check_values(action, Revealed.of_table(self._graph, action, values))
        if is_finite and values is table:
            return feedback

        cleaned = copy.copy(feedback)
        cleaned.observations = np.where(finite, values, 0.0)
        return cleaned

    def _check_edges(self, t: int, action: IntArray, revealed: Revealed) -> None:
        """Refuse revealed arms that are not sorted neighbours: agents traverse the list and the graph together."""
        problem = self._problem
        graph = self._graph if problem.graph_at is None else problem.graph_at(t)
        for b, played in enumerate(action.tolist()):
            revealed_arms = revealed.arms[: revealed.count[b], b].tolist()
            neighbours = graph.seen[graph.edges_of(b * graph.stride + played)].tolist()
            if revealed_arms != sorted(set(revealed_arms).intersection(neighbours)):
                raise PlayError(
                    f"the environment's observations after arm {played} are of the arms {revealed_arms}, expected its "
                    f"neighbours in increasing order, {neighbours}"
                )

    def _check_values(self, action: IntArray, revealed: Revealed) -> None:
        """Refuse non-finite observations, and warn once of a value that the declared distribution cannot produce."""
        values = revealed.values
        is_listed = np.arange(len(values))[:, None] < revealed.count

        if (is_wrong := is_listed & ~np.isfinite(values)).any():
            n, b = np.argwhere(is_wrong)[0]
            refuse_observation(action[b], revealed.arms[n, b], values[n, b])

        if self._problem.reward_range is not None:
            low, high = self._problem.reward_range
            is_wrong = (values < low - _TOLERANCE) | (values > high + _TOLERANCE)
            message = f"an observation of the environment lies outside its reward_range=({low:g}, {high:g})"
        else:
            is_wrong = (values == 0.0) & (revealed.sd > 0.0) & (self._problem.noise_sd is not None)
            message = (
                "an observation of the environment is exactly 0, although it is declared as Gaussian: fill in every "
                "arm that the played arm's row of observation_sd reveals"
            )
        if self._warns and (is_listed & is_wrong).any():
            self._warns = False
            add_doubt(message)


def refuse_observation(played: int, seen: int, value: float) -> None:
    """Raise the `PlayError` for an observation that is NaN or infinite."""
    raise PlayError(
        f"the environment's observation of arm {seen} is {value:g}, expected a number: observation_sd says that arm "
        f"{played} reveals it"
    )
