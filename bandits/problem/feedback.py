"""The feedback that an environment returns after each round."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol

import numpy as np

from ..errors import PlayError
from ..feedback_graph import FeedbackGraph, Revealed
from ..numerics.arrays import FloatArray, IntArray


class GraphProblem(Protocol):
    """The part of a `Problem` that says which arms a play reveals."""

    @property
    def feedback_graph(self) -> FeedbackGraph | None:
        """The feedback graph; None if only rewards are observed."""

    @property
    def why_graph_is_uncertain(self) -> str | None:
        """The reason why the graph alone does not tell the observed arms; None if it does."""


@dataclass(slots=True)
class Feedback:
    """The rewards, regret and observations that an environment returns after a round.

    An environment may reuse the arrays in the next round, because a user's agent gets copies.

    Attributes:
        reward: Reward of the action in each replication, shape (B,), or (N, B) for N learners.
        regret: Pseudo-regret of the action: the best mean minus the action's mean; same shape as ``reward``. NaN if it
            is unknown, which the environment declares with ``regret_unknown = True``. Only for the log: agents must not
            read the regret.
        observations: Side observations of each arm, shape (K, B), with 0 where unobserved. For a slate, the outcome at
            each position, shape (M, B), with NaN where unobserved. On other problems, anything that the agent sees.
        costs: Consumption of each resource of `Problem.budgets` in this round, shape (D, B), or any other costs.
        extras: Further values by name, each (.., B) or (.., N, B), which a plain ``update`` takes as arguments.

    Example:
        >>> import numpy as np
        >>> from bandits import Feedback
        >>> means, action = np.array([0.25, 0.75]), np.array([0, 1, 1])  # three replications
        >>> feedback = Feedback(reward=np.array([0.0, 1.0, 0.0]), regret=means.max() - means[action])
        >>> feedback.regret.tolist()
        [0.5, 0.0, 0.0]
    """

    reward: FloatArray
    regret: FloatArray
    observations: FloatArray | None = None
    costs: FloatArray | None = None
    extras: dict[str, Any] | None = field(default=None, kw_only=True)

    if not TYPE_CHECKING:

        def __getattr__(self, name):
            """Find a field of the environment's subclass of `Feedback`, which layers pass on among the extras."""
            if name != "extras" and not name.startswith("_") and name in (self.extras or ()):
                return self.extras[name]
            return object.__getattribute__(self, name)

    def revealed(self, problem: GraphProblem, action: IntArray) -> Revealed:
        """Return the side observations as lists: which arms each replication has observed, and their values.

        Where the environment returns a `SparseFeedback`, this takes no time and makes no array (K, B).

        Args:
            problem: The agent's problem, which must have side observations.
            action: The arms that were played, (B,).
        """
        if problem.feedback_graph is None or self.observations is None:
            raise ValueError("the feedback has no side observations: learn from feedback.reward")
        if reason := problem.why_graph_is_uncertain:
            raise ValueError(f"{reason}, so the environment must say which arms were seen: return a SparseFeedback")
        return Revealed.of_table(problem.feedback_graph, action, self.observations)

    def seen(self, action: IntArray) -> tuple[IntArray, FloatArray, IntArray]:
        """Return the observed positions of a slate (M, B): their arms, outcomes and replications, each (n,)."""
        outcomes = read_slate_outcomes(self, action)
        position, lane = np.nonzero(~np.isnan(outcomes))
        return action[position, lane], outcomes[position, lane], lane.copy()  # contiguous, as kernels expect


def read_slate_outcomes(feedback: Feedback, action: IntArray) -> FloatArray:
    """Return the outcome at each position of a slate, (M, B), and refuse another shape."""
    outcomes = feedback.observations
    if outcomes is None or np.shape(outcomes) != action.shape:
        actual = "is missing" if outcomes is None else f"has shape {np.shape(outcomes)}"
        raise PlayError(f"the environment's feedback.observations {actual}, expected the slate's shape {action.shape}")
    return outcomes


class SparseFeedback(Feedback):
    """`Feedback` whose side observations are lists of the arms seen. ``observations`` is built on demand.

    Args:
        reward, regret, observations, costs, extras: As for `Feedback`.
        lists: The side observations.
        n_arms: Number of arms K.

    Attributes:
        lists: The side observations. None in a copy by ``dataclasses.replace``, which has ``observations`` instead.
    """

    __slots__ = ("_n_arms", "_table", "lists")

    def __init__(
        self,
        reward: FloatArray,
        regret: FloatArray,
        observations: FloatArray | None = None,
        costs: FloatArray | None = None,
        *,
        lists: Revealed | None = None,
        n_arms: int = 0,
        extras: dict[str, Any] | None = None,
    ) -> None:
        self.reward = reward
        self.regret = regret
        self.costs = costs
        self.extras = extras
        self.lists = lists
        self._table = observations
        self._n_arms = n_arms

    @property
    def observations(self) -> FloatArray | None:
        """Side observations of each arm, (K, B), with 0 where unobserved."""
        if self._table is None and self.lists is not None:
            self._table = self.lists.table(self._n_arms)
        return self._table

    @observations.setter
    def observations(self, table: FloatArray | None) -> None:
        self._table = table

    def revealed(self, problem: GraphProblem, action: IntArray) -> Revealed:
        """Return the side observations as lists: see `Feedback.revealed`."""
        if self.lists is None:
            return super().revealed(problem, action)
        return self.lists
