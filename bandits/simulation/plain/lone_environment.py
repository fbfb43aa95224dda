"""One replication of a plain environment, for a stretch of rounds that the replication plays alone.

The methods give the numbers and the errors of `PlainEnvironment`, without the arrays of a batch.
"""

import math
from collections.abc import Mapping
from typing import Any

from ...errors import PlayError
from ...numerics.global_generators import GlobalGenerators
from ...protocol import Feedback, FloatArray, Problem
from ..checking.observation_checks import refuse_observation
from ..checking.validation import compute_context_shape
from ..lanes import copy_extra, read_extras, to_float, to_floats
from .calls import Method, Values
from .offers import EXTRA

UNDECLARED_CONTEXT = (
    "observe returned a context, but none is declared: set problem = Problem(n_arms=..., "
    "context=Context(n_features=..., per_arm=...))"
)


class LoneEnvironment:
    """Calls one object of a plain environment.

    Args:
        instance: The user's object.
        generators: The object's global generators; None if it has none of its own.
        methods: The object's methods, by their listed names.
        problem: The problem.
        extras: The role and the default of each extra that the agent takes.
        needs_outcomes: Whether a round draws ``outcomes``, for the argument ``reward`` or in place of ``step``.

    Attributes:
        observes: Whether the object has a method ``observe``.
    """

    def __init__(
        self,
        instance: object,
        generators: GlobalGenerators | None,
        methods: Mapping[str, Method],
        problem: Problem,
        extras: Mapping[str, Any],
        needs_outcomes: bool,
    ) -> None:
        self.generators = generators
        self.observes = "observe" in methods
        self._instance = instance
        self._calls = {name: methods[name].bind() for name in methods.keys() & {"observe", "outcomes", "step"}}
        self._step = self._calls.get("step")
        self._default_reward = methods["step"].returned.get("reward") if self._step else None
        self._needs_outcomes = needs_outcomes

        self._n_arms = problem.n_arms
        self._context_shape = compute_context_shape(problem, 1)
        self._graph = problem.feedback_graph
        self._extras = [(role, role.removeprefix(EXTRA), default) for role, default in extras.items()]

    def observe(self, values: Values) -> FloatArray | None:
        """Begin a round, and return its context."""
        context = self._calls["observe"](self._instance, values)
        if self._context_shape is not None:
            return to_floats(context, self._context_shape[:-1], "the context from observe")
        if context is not None:
            raise PlayError(UNDECLARED_CONTEXT)
        return None

    def draw_outcomes(self, values: Values) -> FloatArray:
        """Return the means and the rewards of all arms, (2, K)."""
        outcomes = self._calls["outcomes"](self._instance, values)
        if self.generators is not None:
            self.generators.drop_spare_normal()
        return to_floats(outcomes, (2, self._n_arms), "the (means, rewards) from outcomes")

    def step(self, values: Values, outcomes: FloatArray | None = None) -> tuple[float, float]:
        """Play the arm, and return reward and regret. A feedback graph passes the ``outcomes`` that it has drawn."""
        values["reward"] = self._default_reward
        if self._needs_outcomes:
            if outcomes is None:
                outcomes = self.draw_outcomes(values)
            values["reward"] = outcomes.item(1, values["arm"])

        result: Any
        if self._step is None:
            assert outcomes is not None
            result = values["reward"], outcomes[0].max() - outcomes[0, values["arm"]]
        else:
            result = self._step(self._instance, values)

        if type(result) is tuple and len(result) == 2:
            reward, regret = result
        else:
            result = to_feedback(result)
            reward, regret = result.reward, result.regret
        if type(reward) is not float:
            reward = to_float(reward, "the reward from step")
        if type(regret) is not float:
            regret = to_float(regret, "the regret from step")

        if self._graph is not None:
            values["observations"] = self._read_observations(values["arm"], to_feedback(result))
        if self._extras:
            extras = {} if type(result) is tuple else read_extras(result)
            for role, name, default in self._extras:
                values[role] = default if (value := extras.get(name)) is None else copy_extra(value)
        return reward, regret

    def _read_observations(self, arm: int, feedback: Feedback) -> dict[int, float]:
        """Return the side observations that the declared graph reveals."""
        assert self._graph is not None
        row = to_floats(feedback.observations, (self._n_arms,), "the observations from step")
        observations = self._graph.reveal(arm, row)
        for seen, value in observations.items():
            if not math.isfinite(value):
                refuse_observation(arm, seen, value)
        return observations


def to_feedback(result: Any) -> Feedback:
    """Return the result of a plain ``step`` as the feedback of one replication."""
    if isinstance(result, Feedback):
        return result
    if isinstance(result, tuple) and len(result) == 2:
        return Feedback(*result)
    return Feedback(result, math.nan)  # type: ignore[arg-type]  # of one replication
