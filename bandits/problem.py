"""What an agent may know of its environment before the first round, and what it sees after each."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from .numerics.arrays import FloatArray, IntArray
from .numerics.kernels import best_arms, best_of

if TYPE_CHECKING:
    from .network import Design, Network

__all__ = ["Arms", "Context", "Feedback", "Population", "Problem", "Rewards", "Truth", "lists_of"]


@dataclass(frozen=True, kw_only=True)
class Context:
    """What an agent may know about contexts before the first round.

    Attributes:
        n_features: Number of features d, at least 1.
        per_arm: True if each arm has its own features: contexts have the shape (d, K, B). False if all arms share one
            vector: the shape is (d, B).
        features: The features, if they are the same in every round: shape (d, K, 1) if all replications share them,
            else (d, K, B). None if they change.
        feature_norm: Largest norm L of a feature vector; None if unknown.
        feature_range: Interval that contains every feature; None if unknown.
        parameter_norm: Largest norm S of the parameter of a linear model; None if unknown, or if means are not linear.
    """

    n_features: int
    per_arm: bool
    features: FloatArray | None = None
    feature_norm: float | None = None
    feature_range: tuple[float, float] | None = None
    parameter_norm: float | None = None


@dataclass(frozen=True, kw_only=True)
class Arms:
    """The arms of a problem, and what an action can be.

    Attributes:
        n_arms: Number of arms K.
        arm_values: The number that each arm stands for, such as a parameter to tune, shape (K,), or several, such as
            the embedding of a text, (K, n); None if arms have no numbers.
        arm_groups: Which group each arm belongs to, such as what a classifier takes it for, int64 (K,); None if there
            are none.
        box: Lowest and highest value of each coordinate, (d, 2), if an action is a point. There is then one arm, and
            the agent says the point: see ``chooses_points`` of `Abilities`. None if an action is an arm.
        absent: ``absent(t)`` says which arms are not there in round t: bool, (K, B), or (K, 1) if replications do not
            differ. Agents without ``leaves_out_arms = True`` cannot play this. None if all arms are always there.
        n_options: Number of options N, if an arm is a pair of them: arm ``i N + j`` compares option i with option j,
            and the feedback, a "preference", is 1 if i is preferred, else 0. None if an arm is one option.
        n_places: Number of places M, if an action is a list of different arms, the best first: int64 (M, B), with -1
            for an empty place. `Feedback.observations` (M, B) then says what each place showed, and NaN where nobody
            looked; ``reward_range`` is that of one arm. None if an action is one arm.
        lists: The lists that are allowed, (S, M), filled up with -1; None if any M different arms are one.
        looks: Probability that somebody looks at each place, (M,), not increasing; None if it is not known.
        prices: What each arm brings if it is bought, (K,), where a visitor buys one of a list at most; else None.
    """

    n_arms: int
    arm_values: FloatArray | None = None
    arm_groups: IntArray | None = None
    box: FloatArray | None = None
    absent: Callable[[int], NDArray[np.bool_]] | None = None
    n_options: int | None = None
    n_places: int | None = None
    lists: IntArray | None = None
    looks: FloatArray | None = None
    prices: FloatArray | None = None

    def best_list(self, values: FloatArray) -> IntArray:
        """The list to play if the arms had these values: (K, B) to int64 (M, B), the largest value first."""
        return best_arms(values, self.n_places or 1) if self.lists is None else best_of(values, self.lists)


@dataclass(frozen=True, kw_only=True)
class Rewards:
    """What an agent sees after a round.

    Attributes:
        feedback: Meaning of `Feedback.reward`. "reward" is the reward of the arm played. Environments may use other
            words, such as "preference"; then only agents that learn from this play them: see `Abilities`.
        noise_sd: Standard deviation of each arm's Gaussian reward noise, given the context, shape (K,); None if rewards
            are not Gaussian or the noise is unknown.
        reward_range: Interval that contains every reward; None if rewards are unbounded.
        observation_sd: Side observations, shape (K, K). Playing the arm of the row shows the arm of the column with
            Gaussian noise of this standard deviation; infinity means that it is not shown. None if only rewards are
            seen.
        budgets: How much of each resource may be spent until the horizon, (D,). A round spends at most 1 of each, as
            `Feedback.costs` says, and the last arm is to skip the round. None if playing costs nothing.
    """

    feedback: str = "reward"
    noise_sd: FloatArray | None = None
    reward_range: tuple[float, float] | None = None
    observation_sd: FloatArray | None = None
    budgets: FloatArray | None = None

    @property
    def unseen_rewards(self) -> IntArray:
        """Arms whose own reward is not shown when they are played; their reward in the feedback is 0."""
        if self.observation_sd is None:
            return np.empty(0, dtype=np.int64)
        return np.flatnonzero(np.isinf(np.diag(self.observation_sd)))


@dataclass(frozen=True, kw_only=True)
class Population:
    """Learners who play at the same time; all None for a single learner.

    Attributes:
        n_learners: Number of learners N.
        network: The only way for learners to exchange messages.
        design: What the designer of a population knows when assigning arms and peers.
        bandit: The bandit that each learner plays, shape (N,). Only for agents with ``knows_bandits = True``.
        play_in_turn: ``play_in_turn(t, learners, arm)`` plays the arms (G, B) of some learners (G,) before the others
            and returns their rewards. `Agent.act` must then return the same arms. Only for agents with
            ``plays_in_turn = True``.
    """

    n_learners: int | None = None
    network: Network | None = None
    design: Design | None = None
    bandit: IntArray | None = None
    play_in_turn: Callable[[int, IntArray, IntArray], FloatArray] | None = None


@dataclass(frozen=True, kw_only=True)
class Truth:
    """What only agents with ``is_oracle = True`` are told; None if the environment does not know it.

    Attributes:
        best_action: Returns the best action of a round.
        informed_action: Returns the best action that the context of a round can tell, if it differs from the best.
        best_single_arm: Returns the arm that brings most if it is played in every round, whatever the context.
    """

    best_action: Callable[[int], IntArray] | None = None
    informed_action: Callable[[int], IntArray] | None = None
    best_single_arm: Callable[[int], IntArray] | None = None


@dataclass(frozen=True, kw_only=True)
class Problem(Truth, Population, Rewards, Arms):
    """What an agent may know about its environment, in one object. This does not include the means.

    Attributes:
        context: Facts about contexts; None if there are none.
        episode: Rounds of an episode, if an action changes the state of the next round: a Markov decision process. The
            context is then the state, one of d, as a vector with a single 1. The first round of an episode starts
            anew. None if what happens in a round does not depend on earlier actions.
        horizon: Number of rounds T. Only for agents with ``uses_horizon = True``, else None.
    """

    context: Context | None = None
    episode: int | None = None
    horizon: int | None = None


def lists_of(lists: Sequence[Sequence[int]] | IntArray, n_arms: int, n_places: int = 0) -> IntArray:
    """Allowed lists as rows of one length, (S, M), filled up with -1; M is at least ``n_places``.

    Raises:
        ValueError: One of them is no list of different arms, or there is none.
    """
    named = [[int(arm) for arm in row if arm != -1] for row in lists]
    for number, arms in enumerate(named):
        if not arms or len(set(arms)) < len(arms) or not set(arms) <= set(range(n_arms)):
            raise ValueError(f"lists[{number}] must name different arms from 0 to {n_arms - 1}, got {[*lists[number]]}")
    if not named:
        raise ValueError("lists must hold at least one list of arms")
    longest = max(n_places, *map(len, named))
    return np.array([[*arms, *[-1] * (longest - len(arms))] for arms in named], dtype=np.int64)


@dataclass(slots=True)
class Feedback:
    """What the environment returns after a round.

    The environment may reuse the arrays in the next round: copy what you keep.

    Attributes:
        reward: Reward of the action in each replication, shape (B,), or (N, B) in a population.
        regret: Pseudo-regret of the action: best mean minus its mean; same shape as ``reward``. NaN if nobody knows. It
            is for the log. Agents must not read it, and a test checks that they do not.
        observations: What each arm showed, shape (K, B), and 0 if nothing; for a list, what each place showed, shape
            (M, B), and NaN if nobody looked. None without either.
        costs: What the round has spent of each resource of `Problem.budgets`, shape (D, B); None without budgets.
    """

    reward: FloatArray
    regret: FloatArray
    observations: FloatArray | None = None
    costs: FloatArray | None = None

    def seen(self, action: IntArray) -> tuple[IntArray, FloatArray, IntArray]:
        """Of a list (M, B), what was seen: arms, what they showed, and their replications, each (n,)."""
        assert self.observations is not None  # lists have them
        place, lane = np.nonzero(~np.isnan(self.observations))
        return action[place, lane], self.observations[place, lane], lane.copy()  # contiguous, as kernels expect
