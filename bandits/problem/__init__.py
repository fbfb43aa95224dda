"""The problem description that an agent gets before the first round."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, cached_property, partial
from typing import TYPE_CHECKING, Any, Self

import numpy as np
from numpy.typing import NDArray

from ..errors import BadParameter, UnsupportedProblem
from ..feedback_graph import FeedbackGraph
from ..numerics.arrays import BoolArray, FloatArray, IntArray
from ..numerics.capture import ROUND
from ..numerics.kernels import best_arms, best_of
from ..problem_features import BASIC, Feature, Layer
from .feedback import Feedback as Feedback
from .feedback import SparseFeedback as SparseFeedback
from .preparation import INDICATORS as INDICATORS
from .preparation import Preparation as Preparation
from .preparation import Source as Source

if TYPE_CHECKING:
    from ..network import Design, Inbox, Network
    from ..network.edges import Edges
    from ..structure import Structure


@dataclass(frozen=True, kw_only=True)
class Context:
    """The shape and bounds of the contexts of a contextual bandit, known before the first round.

    Attributes:
        n_features: Number of features d, at least 1.
        per_arm: True if each arm has its own features: contexts have the shape (d, K, B). False if all arms share one
            vector: the shape is (d, B).
        features: The features, if they are the same in every round: shape (d, K, 1) if all replications share them,
            else (d, K, B). None if they change.
        feature_norm: Largest norm L of a feature vector; None if unknown.
        feature_range: Interval that contains every feature; None if unknown.
        parameter_norm: Largest norm S of the parameter of a linear model; None if unknown, or if means are not linear.
        sparse: Whether a context lists only its non-zeros. Such a context is an array (m, B) with the fields ``arm``,
            ``index`` and ``value``, in which a replication's entries end at the first value of 0. ``arm`` is -1 for a
            feature of the round. With ``per_arm``, arms have entries too, and an arm without entries is absent. d is at
            most 2**32, and equals 2**32 if features have names, which are hashed.
        max_nonzeros: The length m of an environment's sparse contexts. The requests of a `Policy` have any length.
        shape: The shape of the array whose entries are the d features, in C order and in the user's units, such as
            (C, H, W) for images. Torch agents get contexts in this shape. None for a plain vector of features.

    Example:
        >>> from bandits import Context, Problem
        >>> context = Context(n_features=5, per_arm=True, feature_norm=1.0)
        >>> Problem(n_arms=10, context=context).context.n_features
        5
    """

    n_features: int
    per_arm: bool
    features: FloatArray | None = None
    feature_norm: float | None = None
    feature_range: tuple[float, float] | None = None
    parameter_norm: float | None = None
    sparse: bool = False
    max_nonzeros: int | None = None
    shape: tuple[int, ...] | None = None

    def n_bytes(self, n_arms: int) -> int:
        """Return the size of one replication's context."""
        if self.sparse:
            return 16 * (self.max_nonzeros or 1)
        return 8 * self.n_features * (n_arms if self.per_arm else 1)


class GrowingArms:
    """An `Arms.absent` for action sets that only grow, so that an absent arm has never been played.

    Any agent can call this object. An agent whose fast path ignores ``absent`` can `subscribe` instead, and keep absent
    arms in a state in which they never win.

    Args:
        absent: The arms that are absent at first, bool (K, B).
    """

    def __init__(self, absent: BoolArray) -> None:
        self._absent = absent
        self._captured = absent.copy()  # changes in place, whereas an agent may keep the mask of an earlier round
        self._callbacks: list[Callable[[BoolArray, BoolArray], None]] = []

    def __call__(self, t: int) -> BoolArray:
        """Return the arms that are absent now, bool (K, B)."""
        return self._captured if t is ROUND else self._absent

    def subscribe(self, callback: Callable[[BoolArray, BoolArray], None]) -> None:
        """Call ``callback(absent, added)``, both bool (K, B), now and whenever arms are added."""
        self._callbacks.append(callback)
        callback(self._absent, np.zeros_like(self._absent))

    def add(self, arms: BoolArray) -> None:
        """Make these arms available from now on, bool (K, B)."""
        if (added := arms & self._absent).any():
            self._absent = self._absent & ~added
            self._captured[:] = self._absent
            for callback in self._callbacks:
                callback(self._absent, added)


@dataclass(frozen=True, kw_only=True)
class Arms:
    """The action space of a problem.

    Attributes:
        n_arms: Number of arms K.
        arm_names: The name of each arm, such as a class or a column of a table; None if arms have only numbers.
            Names are for policies and their users: ``shuffle_arms`` does not reorder them.
        arm_values: The number that each arm stands for, such as a parameter to tune, shape (K,), or several, such as
            the embedding of a text, (K, n); None if arms have no numbers.
        arm_groups: The group of each arm, such as the class that a classifier predicts, int64 (K,); None if there are
            none.
        structure: Prior knowledge about the means, such as a Lipschitz constant; None if there is none.
        box: Lower and upper bound of each coordinate, (d, 2), if an action is a point. There is then one arm, and the
            agent chooses the point: see ``chooses_points`` of `Abilities`. None if an action is an arm.
        absent: Sleeping arms: ``absent(t)`` marks the arms that are unavailable in round t, as bool (K, B), or (K, 1)
            if replications do not differ. Only agents with ``leaves_out_arms = True`` can play such a problem. None if
            all arms are always available.
        n_options: Number of options N of a dueling bandit, where an arm is a pair: arm ``i N + j`` compares option i
            with option j, and the feedback, a "preference", is 1 if i is preferred, else 0. None if an arm is one
            option.
        n_places: Slate size M, if an action is a slate of different arms, the best first: int64 (M, B), with -1 for an
            empty position. `Feedback.observations` (M, B) then has the outcome at each position, and NaN at unobserved
            positions; ``reward_range`` applies to a single arm. None if an action is one arm.
        lists: The feasible slates (super-arms), (S, M), padded with -1; None if any M different arms are feasible.
        looks: Examination probability of each position, (M,), non-increasing; None if it is not known.
        prices: Price of each arm, (K,), in an assortment problem, where at most one arm of a slate is bought; else
            None.
    """

    n_arms: int
    arm_names: tuple[str, ...] | None = None
    arm_values: FloatArray | None = None
    arm_groups: IntArray | None = None
    structure: Structure | None = None
    box: FloatArray | None = None
    absent: Callable[[int], BoolArray] | None = None
    n_options: int | None = None
    n_places: int | None = None
    lists: IntArray | None = None
    looks: FloatArray | None = None
    prices: FloatArray | None = None

    def __post_init__(self) -> None:
        if self.structure is not None and getattr(self.structure, "n_arms", None) != self.n_arms:
            raise BadParameter(f"structure must be a Structure({self.n_arms}, ...), got {self.structure!r:.80}")

    def best_list(self, values: FloatArray) -> IntArray:
        """Return the best slate for these values of the arms: (K, B) to int64 (M, B), the largest value first."""
        if self.lists is None:
            return best_arms(values, self.n_places or 1)
        return best_of(values, self.lists)


class _NoiseMatrix:
    """Descriptor of the field ``observation_sd``, which converts a sparse graph to a matrix only when read."""

    def __set__(self, rewards: Rewards, matrix_or_graph: FloatArray | FeedbackGraph | None) -> None:
        vars(rewards)["observation_sd"] = matrix_or_graph

    def __get__(self, rewards: Rewards | None, owner: type) -> FloatArray | None:
        if rewards is None:
            return None
        if reason := rewards.why_graph_is_uncertain:
            raise UnsupportedProblem(
                f"needs a fixed noise matrix, but {reason}: in a plain class, let select_arm or update take adjacency, "
                "in place of the constructor; on arrays, read problem.feedback_graph and feedback.revealed"
            )
        matrix_or_graph: FloatArray | FeedbackGraph | None = vars(rewards)["observation_sd"]
        if isinstance(matrix_or_graph, FeedbackGraph):
            return rewards._matrix
        return matrix_or_graph


class _EdgeProbability:
    """Descriptor of the field ``edge_probability``, which gives one number, and refuses to stand for a matrix."""

    def __set__(self, rewards: Rewards, number_or_matrix: float | Edges) -> None:
        vars(rewards)["edge_probability"] = number_or_matrix

    def __get__(self, rewards: Rewards | None, owner: type) -> float:
        if rewards is None:
            return 1.0
        if rewards._has_unequal_edges:
            raise UnsupportedProblem(
                "reads problem.edge_probability as one number, but each edge has its own probability: use "
                "problem.list_edge_probabilities(), which has an entry for each edge of problem.feedback_graph"
            )
        probability: float = vars(rewards)["edge_probability"]
        return probability


@dataclass(frozen=True, kw_only=True)
class Rewards:
    """The feedback model of a problem: rewards, side observations and resource costs.

    Attributes:
        feedback: Meaning of `Feedback.reward`. "reward" is the reward of the arm played. Environments may use other
            words, such as "preference"; then an agent that learns must list that word in ``learns_from`` of
            `Abilities`.
        noise_sd: Standard deviation of each arm's Gaussian reward noise, given the context, shape (K,); None if rewards
            are not Gaussian or the noise is unknown.
        reward_range: Interval that contains every reward; None if rewards are unbounded.
        family: The exponential family of all arms' rewards, if it is "exponential", "gamma", "poisson" or "pareto";
            else None. Gaussian rewards have ``noise_sd`` instead, and Bernoulli rewards have ``reward_range``.
        family_parameter: The parameter that all arms share: the shape of gamma rewards, or the minimum of Pareto
            rewards.
        observation_sd: Noise matrix of side observations (the weighted feedback graph), shape (K, K). Playing the arm
            of the row reveals the arm of the column with Gaussian noise of this standard deviation; infinity means that
            the column's arm is not observed. Bernoulli observations have their sub-Gaussian constant, 1/2. None if only
            rewards are observed. The field also accepts a sparse `FeedbackGraph`; the matrix is then built on first
            access. `feedback_graph` is the sparse form of either. Reading the matrix raises `UnsupportedProblem` where
            it would mislead: with an ``edge_probability`` below 1, or with ``graph_at``.
        edge_probability: Probability that an edge between different arms fires, independently of all others. Self-loops
            always fire. An agent finds out which edges fired after it has played, from `Feedback.revealed`. If edges
            differ in their probability, reading this field raises `UnsupportedProblem`: `list_edge_probabilities`
            works in both cases.
        graph_at: A time-varying graph: ``graph_at(t)`` is the `FeedbackGraph` of round t, which the agent may know
            before it plays; a stack if replications differ. `feedback_graph` then has every edge that a round may have.
            None if the graph is fixed.
        adjacency_at: Set beside ``graph_at`` if the graph of a round is known only during that round.
            ``adjacency_at(t)`` is bool (K, K, B), or (K, K, N, B) with ``context_per_learner``.
        varying_loops: The arms of a time-varying graph that may observe themselves in only some rounds.
        noise_is_nominal: Whether the true noise may differ from ``noise_sd`` and ``observation_sd`` by a factor.
        budgets: For bandits with knapsacks, the budget of each resource until the horizon, (D,). A round consumes at
            most 1 of each resource, as `Feedback.costs` reports, and the last arm skips the round. None if playing
            costs nothing.
        n_items: Number of items, such as test questions, on which every arm has a score; None if rewards are not from
            such a set. See ``shares_items`` of `Abilities`.
        extra_names: Returns the names of the values in the feedback beside reward and regret. The engine sets this
            field for users' agents, which may read such values.
    """

    feedback: str = "reward"
    noise_sd: FloatArray | None = None
    reward_range: tuple[float, float] | None = None
    family: str | None = None
    family_parameter: float | None = None
    if TYPE_CHECKING:
        observation_sd: _NoiseMatrix = field(default=_NoiseMatrix())
        edge_probability: _EdgeProbability = field(default=_EdgeProbability())
    else:  # as signatures show them; the descriptors are set below the class
        observation_sd: FloatArray | FeedbackGraph | None = field(default=None, repr=False, compare=False)
        edge_probability: float = field(default=1.0, repr=False, compare=False)
    graph_at: Callable[[int], FeedbackGraph] | None = None
    adjacency_at: Callable[[int], BoolArray] | None = None
    varying_loops: tuple[int, ...] = ()
    noise_is_nominal: bool = False
    budgets: FloatArray | None = None
    n_items: int | None = None
    extra_names: Callable[[], Collection[str]] | None = field(default=None, compare=False, repr=False)

    @property
    def has_side_observations(self) -> bool:
        """Whether there is a feedback graph. This check builds no dense matrix."""
        return vars(self)["observation_sd"] is not None

    @cached_property
    def feedback_graph(self) -> FeedbackGraph | None:
        """The feedback graph with its noise levels, as sparse rows; None if only rewards are observed."""
        matrix_or_graph = vars(self)["observation_sd"]
        if matrix_or_graph is None or isinstance(matrix_or_graph, FeedbackGraph):
            return matrix_or_graph
        return FeedbackGraph.of_matrix(matrix_or_graph)

    @cached_property
    def _matrix(self) -> FloatArray | None:
        if self.feedback_graph is None:
            return None
        return self.feedback_graph.matrix()

    @property
    def _has_unequal_edges(self) -> bool:
        return isinstance(vars(self)["edge_probability"], tuple)

    def list_edge_probabilities(self, graph: FeedbackGraph | None = None) -> FloatArray:
        """Return the probability that each edge of a graph fires, (E,); by default, each edge of `feedback_graph`."""
        graph = graph or self.feedback_graph
        return np.empty(0) if graph is None else graph.probabilities(vars(self)["edge_probability"])

    @property
    def why_edges_fail(self) -> str | None:
        """The reason why an edge of a round's graph may not fire; None if all edges always fire."""
        if self._has_unequal_edges:
            return "each edge of the feedback graph fires with its own probability"
        if self.edge_probability < 1.0:
            return f"the edges of the feedback graph fire with probability {self.edge_probability:g}"
        return None

    @property
    def why_graph_is_uncertain(self) -> str | None:
        """The reason why a play may not reveal all its neighbours in `feedback_graph`; None if it always does."""
        if self.graph_at is not None:
            return "the feedback graph changes from round to round"
        return self.why_edges_fail

    def replace(self, **changes: Any) -> Self:
        """Return a copy with other values in some fields. Unlike ``dataclasses.replace``, it makes no noise matrix."""
        if all(name in vars(self) and vars(self)[name] is value for name, value in changes.items()):
            return self  # immutable, so a copy in every batch would be wasted
        for name in ("observation_sd", "edge_probability"):
            changes.setdefault(name, vars(self)[name])
        return replace(self, **changes)

    def follow_adjacency(self, adjacency_at: Callable[[int], BoolArray]) -> Self:
        """Return a copy whose graph of round t has the edges of `feedback_graph` that ``adjacency_at(t)`` marks."""
        assert self.feedback_graph is not None
        graph_at = partial(_select_round_graph, self.feedback_graph, adjacency_at)
        return self.replace(adjacency_at=adjacency_at, graph_at=graph_at)

    @property
    def unseen_rewards(self) -> IntArray:
        """Arms whose own reward is not always shown when they are played; the reward in the feedback is then 0."""
        if self.feedback_graph is None:
            return np.empty(0, dtype=np.int64)
        is_unseen = np.isinf(self.feedback_graph.own_sd)
        is_unseen[list(self.varying_loops)] = True
        return np.flatnonzero(is_unseen)


def _select_round_graph(union: FeedbackGraph, adjacency_at: Callable[[int], BoolArray], t: int) -> FeedbackGraph:
    return union.select_edges(adjacency_at(t))


if not TYPE_CHECKING:
    Rewards.observation_sd = _NoiseMatrix()
    Rewards.edge_probability = _EdgeProbability()


@dataclass(frozen=True, kw_only=True)
class Population:
    """The multi-agent part of a problem: N learners, whose actions and rewards are (N, B).

    Attributes:
        n_learners: Number of learners N.
        network: The gossip network, which is the only way for learners to exchange messages.
        design: The assignment of learners to bandits, for setting up arms and peer groups.
        bandit: The bandit that each learner plays, shape (N,). Only for agents with ``knows_bandits = True``.
        play_in_turn: ``play_in_turn(t, learners, arm)`` plays the arms (G, B) of some learners (G,) before the others
            and returns their rewards. `Agent.act` must then return the same arms. Only for agents with
            ``plays_in_turn = True``.
        context_per_learner: Whether each learner has its own context: contexts then end in (N, B), not in (B,).
            ``absent`` and side observations have such an axis, too, where they differ between learners.
        arriving_learner: ``arriving_learner(t)`` is the one learner that plays in round t, int64 (B,). Contexts are
            this learner's. The actions of the others are ignored, and their rewards are 0. None if all learners play.
        active_learners: ``active_learners(t)`` marks the learners that play in round t, bool (N, B). The actions of the
            others are ignored, and their rewards are 0. None if all learners play, or one arrives.
        arrival_share: The share of the rounds in which each learner is expected to play, (N,); None if all learners
            play in every round, or if the shares are unknown.
        max_plays: Set for the copy of an agent that plays only in some rounds. Its ``horizon`` is the expected number
            of its rounds, and it may have to play up to ``max_plays`` rounds.
        allows_idle: Whether a learner may sit out a round, with the arm -1.
        inbox: Lists the rewards that reach the learners in a round. The engine sets this field.
    """

    n_learners: int | None = None
    network: Network | None = None
    design: Design | None = None
    bandit: IntArray | None = None
    play_in_turn: Callable[[int, IntArray, IntArray], FloatArray] | None = None
    context_per_learner: bool = False
    arriving_learner: Callable[[int], IntArray] | None = None
    active_learners: Callable[[int], BoolArray] | None = None
    arrival_share: FloatArray | None = None
    max_plays: int | None = None
    allows_idle: bool = False
    inbox: Inbox | None = None

    @property
    def all_learners_play(self) -> bool:
        """Whether every learner is due in every round."""
        return self.arriving_learner is None and self.active_learners is None

    def mask_idle(self, t: int, action: IntArray) -> IntArray:
        """Return the action of round t with -1 for the learners that do not play in that round."""
        if self.active_learners is not None:
            return np.where(self.active_learners(t), action, -1)
        if self.arriving_learner is None:
            return action
        return np.where(np.arange(len(action))[:, None] == self.arriving_learner(t), action, -1)


@dataclass(frozen=True, kw_only=True)
class Truth:
    """Oracle information, only for agents with ``is_oracle = True``; a field is None where unknown.

    Attributes:
        best_action: Returns the best action of a round.
        informed_action: Returns the best action given only the context of a round, if it differs from the best.
        best_single_arm: Returns the best fixed arm: the one with the largest mean reward over all contexts.
    """

    best_action: Callable[[int], IntArray] | None = None
    informed_action: Callable[[int], IntArray] | None = None
    best_single_arm: Callable[[int], IntArray] | None = None


@dataclass(frozen=True, kw_only=True)
class Problem(Truth, Population, Rewards, Arms):
    """The description of a bandit problem that an agent gets before the first round. It does not include the means.

    An environment stores the description in its attribute ``problem``. All fields are keyword-only, and only ``n_arms``
    is required. Besides the attributes below, a problem inherits these fields, which the base classes in
    `bandits.problem` describe:

    - `Arms`: ``arm_names``, ``arm_values``, ``arm_groups``, ``box``, ``absent``, ``n_options``, ``n_places``,
      ``lists``, ``looks``, ``prices``, ``structure``.
    - `Rewards`: ``feedback``, ``family``, ``family_parameter``, ``observation_sd``, ``edge_probability``,
      ``graph_at``, ``adjacency_at``, ``varying_loops``, ``noise_is_nominal``, ``budgets``, ``n_items``,
      ``extra_names``.
    - `Population`: ``n_learners``, ``network``, ``design``, ``bandit``, ``play_in_turn``, ``context_per_learner``,
      ``arriving_learner``, ``active_learners``, ``arrival_share``, ``max_plays``, ``allows_idle``, ``inbox``.
    - `Truth`: ``best_action``, ``informed_action``, ``best_single_arm``.

    Attributes:
        n_arms: Number of arms K.
        reward_range: Interval that contains every reward; None if rewards are unbounded.
        noise_sd: Standard deviation of each arm's Gaussian noise, shape (K,), or one number for all arms; None if it
            is unknown or not Gaussian.
        context: Shape and bounds of the contexts; None if there are none.
        episode: Episode length of a Markov decision process, in which an action changes the next state. The context is
            then the state, one of d, as a one-hot vector. A context with a ``shape`` is a vector of observations
            instead, whose last entry is 1 once the episode has ended, and else 0. The state is reset in the first round
            of each episode. None if a round does not depend on earlier actions.
        horizon: Number of rounds T. Only for agents with ``uses_horizon = True``, else None.
        preparation: Returns how the contexts were made from the columns of a table; None if there is no table.
        info: Further information for agents, by name; built-in agents ignore it. A value, such as a tree, holds for the
            whole run. A function of the round t, such as a variance, returns an array whose last axis is the
            replication; agents may call the function in ``act`` and ``update`` of that round. None if there is none.
        layers: The layers between the environment and the agent, from the outside in. The engine sets this field.

    Example:
        >>> from bandits import Problem
        >>> problem = Problem(n_arms=3, reward_range=(0.0, 1.0))
        >>> problem.n_arms, problem.context
        (3, None)
    """

    context: Context | None = None
    episode: int | None = None
    horizon: int | None = None
    preparation: Callable[[], Preparation] | None = field(default=None, compare=False, repr=False)
    info: Mapping[str, Any] | None = field(default=None, compare=False, repr=False)
    layers: tuple[Layer, ...] = field(default=(), compare=False, repr=False)

    if TYPE_CHECKING:  # in a frozen subclass, mypy would read the fields with the types that they are set with
        observation_sd: _NoiseMatrix = field(default=_NoiseMatrix())
        edge_probability: _EdgeProbability = field(default=_EdgeProbability())

    @property
    def _arm_sd(self) -> FloatArray | None:
        """``noise_sd`` with an entry for each arm, as kernels need it. The field stays as the environment gave it."""
        if self.noise_sd is None:
            return None
        sd = np.asarray(self.noise_sd)
        if sd.shape == (self.n_arms,):
            return sd
        if sd.size not in (1, self.n_arms):
            raise BadParameter(f"noise_sd has shape {sd.shape}, expected {(self.n_arms,)}, or one number for all arms")
        return np.full(self.n_arms, sd.ravel(), dtype=np.float64)

    @cached_property
    def features(self) -> frozenset[Feature]:
        """The features of the problem, such as slates or sleeping arms: see `bandits.problem_features`."""
        values = vars(self)  # bypasses the descriptors, which would make a sparse graph dense
        features = {
            feature
            for feature, name, default in _list_feature_fields()
            if values[name] is not default and (default is None or values[name] != default)
        }
        if self.noise_sd is not None and len(np.unique(self.noise_sd)) > 1:
            features.add(Feature.UNEQUAL_NOISE)
        if isinstance(self.info, Mapping) and any(map(callable, self.info.values())):
            features.add(Feature.ROUND_INFO)

        if self.context is not None:
            if self.context.per_arm:
                features.add(Feature.ARM_CONTEXTS)
            if self.context.features is not None:
                features.add(Feature.FIXED_CONTEXTS)
            if self.context.sparse:
                features.add(Feature.SPARSE_CONTEXTS)
        return frozenset(features)

    def why_unsupported(self, handled: Collection[Feature], reasons: Mapping[Feature, str] | None = None) -> str | None:
        """Return the reason why code that handles only some features cannot work on this problem; None if it can.

        Args:
            handled: The features that the code handles, in addition to the basic features.
            reasons: Messages for unhandled features. The default is like "does not support slates".
        """
        unhandled = self.features.difference(BASIC, handled)
        if not unhandled:
            return None
        for feature in Feature:  # in the order of their definition, so that the message is always the same
            if feature in unhandled:
                return (reasons or {}).get(feature, f"does not support {feature.noun}")
        return None

    def add_layer(self, layer: Layer) -> Self:
        """Return the problem of an agent that plays inside a further layer."""
        return self.replace(layers=(*self.layers, layer))

    def raw_column(self, name: str, context: FloatArray) -> NDArray[Any]:
        """Return a column of the table as it was before standardisation, for contexts (d, B).

        Numbers, rounded to 13 digits, and words have the shape (B,). Lists and text embeddings have the shape (n, B),
        for the n entries that vary. A missing number is NaN.

        Raises:
            UnsupportedProblem: The contexts do not come from this column of a table, or the column is hashed or holds
                times.
        """
        if self.preparation is None:
            raise UnsupportedProblem(f"the contexts are from no table with a column '{name}': use them as they are")
        return self.preparation().raw_column(name, context)


def pad_slates(lists: Sequence[Sequence[int]] | IntArray, n_arms: int, n_places: int = 0) -> IntArray:
    """Return the feasible slates as rows of one length, (S, M), padded with -1; M is at least ``n_places``.

    Raises:
        ValueError: A slate is not a list of distinct arms, or there is no slate.
    """
    slates = [[int(arm) for arm in row if arm != -1] for row in lists]
    for number, arms in enumerate(slates):
        if not arms or len(set(arms)) < len(arms) or not set(arms) <= set(range(n_arms)):
            raise ValueError(f"lists[{number}] must name different arms from 0 to {n_arms - 1}, got {[*lists[number]]}")
    if not slates:
        raise ValueError("lists must hold at least one list of arms")

    longest = max(n_places, *map(len, slates))
    return np.array([[*arms, *[-1] * (longest - len(arms))] for arms in slates], dtype=np.int64)


@cache
def _list_feature_fields() -> list[tuple[Feature, str, object]]:
    """Return each feature with the name and the default of each of its fields."""
    fields = Problem.__dataclass_fields__
    return [(feature, name, fields[name].default) for feature in Feature for name in feature.fields]
