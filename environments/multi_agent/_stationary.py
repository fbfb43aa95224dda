"""Stationary Bernoulli or Gaussian bandits, played for all learners by one kernel."""

import numpy as np

from bandits.numerics.arrays import empty
from bandits.numerics.capture import launch
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, Feedback, FloatArray, IntArray, Problem

from ..stochastic.bernoulli import bernoulli_lai_robbins
from ..stochastic.gaussian import gaussian_lai_robbins
from ._bandits import Bandits
from ._rewards import Instance, Outcome, draw_noise, pay_learners, play_round


class StationaryBandits(Bandits):
    """Bandits with independent arms of fixed means, which all learners play in every round.

    Args:
        streams: Random streams of the batch.
        means: Shape (M, K), or (M, K, B) if each replication draws its own.
        sd: Standard deviation of Gaussian rewards; None for Bernoulli rewards.
        bandit: The bandit of each learner, (N,).

    Attributes:
        is_drawn: Whether each replication has its own means.
        gaps: Shape (M, K, 1) or (M, K, B).
    """

    def __init__(self, streams: Streams, means: FloatArray, sd: float | None, bandit: IntArray) -> None:
        self.bandit = bandit
        self.is_drawn = means.ndim == 3
        self._means = np.ascontiguousarray(np.atleast_3d(means))
        self._sd = sd
        self.gaps = self._means.max(axis=1, keepdims=True) - self._means

        n_arms = means.shape[1]
        if sd is None:
            self.problem = Problem(n_arms=n_arms, reward_range=(0.0, 1.0), allows_idle=True)
        else:
            self.problem = Problem(n_arms=n_arms, noise_sd=np.full(n_arms, sd), allows_idle=True)

        shape = (bandit.size, streams.size)
        self._key = streams.reward.key
        self._all_learners = np.arange(bandit.size)
        self._instance = Instance(self._means, self._means.max(axis=1), bandit, -1.0 if sd is None else float(sd))
        self._outcome = Outcome(empty(shape), empty(shape), empty(shape))
        self._feedback = Feedback(self._outcome.reward, self._outcome.regret)
        self._round_of_noise = 0

    def is_capturable(self) -> bool:
        return True

    def step(self, t: int, action: IntArray) -> Feedback:
        launch(play_round, self._key, t, action, self._all_learners, *self._instance, *self._outcome)
        self._round_of_noise = t
        return self._feedback

    def play_early(self, t: int, learners: IntArray, arm: IntArray) -> FloatArray:
        if t != self._round_of_noise:
            draw_noise(self._key, t, self._sd is not None, self._outcome.noise)
            self._round_of_noise = t

        reward = np.empty(arm.shape)
        pay_learners(self._instance, learners, self._outcome.noise, np.maximum(arm, 0), reward, np.empty(arm.shape))
        return reward

    def draw_noise(self, t: int) -> FloatArray:
        """Return the noise that `step` gives the learners in round t, (N, B)."""
        noise = np.empty_like(self._outcome.noise)
        draw_noise(self._key, t, self._sd is not None, noise)
        return noise

    def pay(self, noise: FloatArray, arm: IntArray) -> FloatArray:
        """Return the rewards of all learners for this noise and these arms, all (N, B)."""
        reward = np.empty(arm.shape)
        pay_learners(self._instance, self._all_learners, noise, arm, reward, np.empty(arm.shape))
        return reward

    def get_means(self, t: int) -> FloatArray:
        return self._means[self.bandit]

    def best_action(self, t: int) -> IntArray:
        best = self._means.argmax(axis=1)[self.bandit]
        return np.broadcast_to(best, self._feedback.reward.shape).copy()

    def mark_best_arms(self, t: int) -> BoolArray:
        is_best: BoolArray = (self.gaps == 0.0)[self.bandit]
        return is_best

    def compute_bound(self, played: IntArray) -> FloatArray:
        return self._to_constants([self._compute_terms(lane)[played].sum() for lane in range(self._means.shape[2])])

    def compute_unaware_bound(self, honest: BoolArray) -> FloatArray:
        """Return the context-unaware lower bound on group regret per log T; ``honest`` is (N,).

        Each honest learner must distinguish the best arms of all bandits by its own plays.
        """
        constants: list[float] = []
        for lane in range(self._means.shape[2]):
            best_arms = np.unique(self._means[:, :, lane].argmax(axis=1))
            constants.append(self._compute_terms(lane)[:, best_arms][self.bandit[honest]].sum())
        return self._to_constants(constants)

    def _to_constants(self, by_lane: list[float]) -> FloatArray:
        """Return `Bound.constants`: (1, B) if each replication has its own means, else (1,)."""
        if self.is_drawn:
            return np.array([by_lane])
        return np.array(by_lane)

    def _compute_terms(self, lane: int) -> FloatArray:
        """Return the regret per log T of each bandit's arms in a lane, shape (M, K)."""
        means = np.ascontiguousarray(self._means[:, :, lane])
        if self._sd is None:
            return bernoulli_lai_robbins(means.T).T
        return gaussian_lai_robbins(means.T, np.full(means.shape[1], self._sd)).T
