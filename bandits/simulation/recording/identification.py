"""Best-arm identification: track the recommended arm and the stopping time of each replication."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np

from ...errors import PlayError
from ...interfaces import SupportsBestAction, SupportsBestSingleArm, SupportsGaps, SupportsRecommendation, supports
from ...numerics.arrays import BoolArray, FloatArray, IntArray
from ...numerics.kernels import kernel
from ...protocol import Agent, Environment, Feedback


@kernel
def store_answers(answer: IntArray, t: int, answers: IntArray, samples: IntArray, playing: FloatArray) -> int:
    """Store each replication's first answer, and its round in ``samples``. Return how many still play."""
    n_playing = 0
    for b in range(answer.size):
        if playing[b] > 0.0:
            samples[b] = t
            if answer[b] >= 0:
                answers[b] = answer[b]
                playing[b] = 0.0
        n_playing += playing[b] > 0.0
    return n_playing


def _find_best_arm_method(environment: Environment) -> Callable[[int], IntArray] | None:
    """Return the method that names the right recommendation; None if the environment does not know one."""
    problem = environment.problem
    if problem.n_places is not None:  # the best slate does not say which arm is best
        return None
    if supports(environment, SupportsBestSingleArm):
        return environment.best_single_arm
    if problem.context is not None and problem.context.features is None:  # an action is best for one context only
        return None
    if not supports(environment, SupportsBestAction):
        return None
    return environment.best_action


class Answers:
    """The recommendations (``answer()``) and stopping times of the replications of a batch.

    Args:
        agent: An agent with a method ``answer``.
        environment: The environment. Answers can be judged if the environment has ``best_single_arm``, or
            ``best_action`` and contexts that do not change. With ``gap_of``, several arms may be best.
        size: Number of replications B.
    """

    def __init__(self, agent: SupportsRecommendation, environment: Environment, size: int) -> None:
        self._get_answer = agent.answer
        self._get_best_arm = _find_best_arm_method(environment)
        self._get_gap = None
        if supports(environment, SupportsGaps):
            self._get_gap = environment.gap_of
        self._n_arms = environment.problem.n_arms

        self._answers = np.full(size, -1)
        self._samples = np.zeros(size, dtype=np.int64)
        self._playing = np.ones(size)
        self._n_playing = size
        self._wrong = np.zeros(size, dtype=np.int64)
        self._answer_gap = np.zeros(size)

    @staticmethod
    def of(agent: Agent, environment: Environment, size: int) -> Answers | None:
        """Return the tracker of an agent's recommendations; None if it makes none."""
        if not supports(agent, SupportsRecommendation):
            return None
        return Answers(agent, environment, size)

    def all_given(self, t: int) -> bool:
        """Ask the agent after round t; True once every replication has answered."""
        answer = self._get_answer()
        if not isinstance(answer, np.ndarray) or answer.shape != self._answers.shape or answer.dtype != np.int64:
            raise PlayError(f"answer() must return int64 of shape {self._answers.shape}: an arm, or -1 for undecided")
        if answer.max() >= self._n_arms:
            raise PlayError(f"the agent's answer is arm {answer.max()}, expected -1..{self._n_arms - 1}")

        n_playing = store_answers(answer, t, self._answers, self._samples, self._playing)

        # Judge new answers by the arms of this round.
        if n_playing < self._n_playing and self._get_best_arm is not None:
            just_stopped = (self._samples == t) & (self._answers >= 0)
            if self._get_gap is None:
                self._wrong[just_stopped] = (self._answers != self._get_best_arm(t))[just_stopped]
            else:  # any of several best arms is right
                self._answer_gap[just_stopped] = self._get_gap(t, np.maximum(self._answers, 0))[just_stopped]
                self._wrong[just_stopped] = self._answer_gap[just_stopped] > 0.0
        self._n_playing = n_playing
        return n_playing == 0

    def counted(self, feedback: Feedback) -> Feedback:
        """Return the feedback of a round with zeros for the replications that have answered."""
        return Feedback(feedback.reward * self._playing, feedback.regret * self._playing)

    @property
    def playing(self) -> BoolArray:
        """Mask of the replications that have no answer yet, (B,)."""
        return self._playing > 0.0

    def log(self, t: int, regret: FloatArray | None = None) -> dict[str, Any]:
        """Return the log columns after round t, each (B,). Before an answer, simple regret is ``regret / t``."""
        columns: dict[str, Any] = {"samples": self._samples.copy(), "answer": self._answers.copy()}
        if self._get_best_arm is None:
            return columns
        columns |= {"wrong": self._wrong.copy()}
        if self._get_gap is not None and regret is not None:
            columns |= {"simple_regret": np.where(self.playing, regret / t, self._answer_gap)}
        return columns
