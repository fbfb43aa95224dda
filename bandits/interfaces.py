"""Optional methods of agents and environments, as typed protocols.

`bandits.protocol` has the methods that every agent and environment needs. The engine finds those below with
`supports`, so a class need not inherit from anything. If it does, an editor completes the method, the type checker
verifies its signature, and a class that lacks it cannot be constructed:

    class MyAgent(SupportsRecommendation):
        def answer(self) -> IntArray: ...

Shapes use K for arms, B for replications and N for learners.
"""

from __future__ import annotations

import inspect
from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache, partial
from typing import Any, Protocol, TypeGuard, TypeVar

from .errors import BadParameter
from .fast_paths import is_built_in
from .numerics.arrays import BoolArray
from .numerics.streams import Streams
from .protocol import Bound, Feedback, FloatArray, IntArray, Problem, RoundKernels, method

__all__ = [
    "SupportsActiveArms",
    "SupportsActiveSets",
    "SupportsAdjacency",
    "SupportsArmIndex",
    "SupportsBegin",
    "SupportsBestAction",
    "SupportsBestSingleArm",
    "SupportsContextForms",
    "SupportsEstimate",
    "SupportsGaps",
    "SupportsInformedAction",
    "SupportsLeadingArm",
    "SupportsLearnEach",
    "SupportsLogColumns",
    "SupportsLogExport",
    "SupportsLowerBound",
    "SupportsMaskedUpdate",
    "SupportsMoreBounds",
    "SupportsMortalArms",
    "SupportsOutcomes",
    "SupportsPendingPlays",
    "SupportsPhases",
    "SupportsPlayInTurn",
    "SupportsPropensities",
    "SupportsRecommendation",
    "SupportsRejection",
    "SupportsRemarks",
    "SupportsResolve",
    "SupportsRewardEstimates",
    "SupportsRoundKernel",
    "SupportsRoundKernels",
    "SupportsSampleComplexity",
    "SupportsStateSize",
    "SupportsStickyArms",
    "SupportsUpperBound",
    "SupportsUpperBoundOf",
    "SupportsUsers",
    "SupportsWatch",
]

P = TypeVar("P")

_NO_ROUNDS = ("arm", "arms", "action", "actions", "reward", "rewards", "message")  # such a parameter is not meant for t


def supports(holder: object, interface: Callable[..., P]) -> TypeGuard[P]:
    """Return whether an agent or environment, or its class, has the methods of one of the protocols below.

    This is how the engine finds optional methods, so the type checker verifies each of their calls. Unlike with
    ``isinstance``, data under a method's name, such as a counter ``played``, do not count.

    Raises:
        BadParameter: A user's method has such a name, but other parameters.
    """
    if interface is SupportsPhases:  # the one protocol of data, not of methods
        return isinstance(getattr(holder, "phases", None), list | tuple)

    names = vars(interface)["__abstractmethods__"]
    if not all(method(holder, name) for name in names):
        return False
    for name in names:
        if not is_built_in(getattr(holder, name)) and interface.__module__ == __name__:
            _check_signature(holder, interface, name)
    return True


def _check_signature(holder: object, interface: object, name: str) -> None:
    """Refuse a user's method that cannot take the arguments of the protocol's method of that name."""
    function = getattr(holder, name)
    declared = inspect.getattr_static(interface, name)
    takes_self = inspect.ismethod(function)
    if isinstance(holder, type) and not isinstance(declared, staticmethod):  # it will be called on an object
        takes_self |= inspect.isfunction(inspect.getattr_static(holder, name, None))

    function = getattr(function, "__func__", function)
    if inspect.isfunction(function) and (calls := _find_mismatch(declared, function, takes_self, function.__code__)):
        cls = holder if isinstance(holder, type) else type(holder)
        raise BadParameter(
            f"the engine calls a method named {name} as {name}({calls[0]}). If {cls.__name__}.{name}({calls[1]}) is "
            "your own helper, rename it"
        )


@lru_cache(maxsize=256)  # a served policy asks with every request
def _find_mismatch(
    declared: Callable[..., Any], function: Callable[..., Any], takes_self: bool, code: object
) -> tuple[str, str] | None:
    """Return the expected and the actual parameters as texts; None if they fit. A reload changes ``code``."""
    expected = [name for name in inspect.signature(declared).parameters if name != "self"]
    signature = inspect.signature(partial(function, None) if takes_self else function, follow_wrapped=False)
    mismatch = ", ".join(expected), ", ".join(signature.parameters)
    try:
        bound = signature.bind(*expected)
    except TypeError:
        return mismatch
    return mismatch if any(bound.arguments.get(name) == "t" for name in _NO_ROUNDS) else None


# --- agents: best-arm identification


class SupportsRecommendation(Protocol):
    """Best-arm identification: an agent that recommends an arm and stops."""

    @abstractmethod
    def answer(self) -> IntArray:
        """The recommended arm of each replication, int64 (B,), or -1 while undecided.

        The engine calls it after every round. Rounds after a replication's recommendation do not count, and the play
        ends when all replications have one.
        """


class SupportsLeadingArm(Protocol):
    """Best-arm identification: an agent that can be stopped before it is sure."""

    @abstractmethod
    def leading(self) -> IntArray:
        """The arm that looks best so far, int64 (B,). Only ``Policy.leading`` calls it."""


class SupportsPhases(Protocol):
    """Best-arm identification: an agent that looks at rewards only at the end of each phase.

    Attributes:
        phases: Lengths of the phases, as a list or tuple. The neural trials of one phase can run in parallel.
    """

    phases: Sequence[int]


# --- agents: delayed feedback


class SupportsLearnEach(Protocol):
    """Delayed feedback: an agent that takes all rewards of a round in one call."""

    @abstractmethod
    def learn_each(self, t: int, action: IntArray, reward: FloatArray, lanes: IntArray | None = None) -> None:
        """Learn from rewards (n,) one after the other, in the order given.

        ``lanes`` (n,) is the replication of each reward; one can occur several times. It is None if each replication
        has one reward, in order. The call replaces one ``update`` for each reward, unless the agent needs the state of
        the old round (see ``remembers`` of `Abilities`), or a subclass overrides ``update``.
        """


class SupportsMaskedUpdate(Protocol):
    """Delayed feedback: an agent whose state is not in arrays, so that the engine cannot undo an update."""

    @abstractmethod
    def update_some(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Learn only in the replications where ``seen`` (B,) is true."""


class SupportsPendingPlays(Protocol):
    """Delayed feedback: an agent that counts plays whose rewards are pending.

    It must learn from some feedback, and cannot play a multi-agent setting or slates, or declare ``needs_each_value``.
    """

    @abstractmethod
    def played(self, t: int, action: IntArray) -> None:
        """Called after every round, before any ``update``."""


# --- agents: inspection


class SupportsArmIndex(Protocol):
    """Inspection: an index policy. If it also has the arrays ``mean`` and ``pulls``, `draw_indices` can draw it."""

    @abstractmethod
    def index(self, t: int, out: FloatArray) -> None:
        """Write the index of every arm into ``out``, (K, B)."""


class SupportsPropensities(Protocol):
    """Inspection: a randomised agent that computes its probabilities only for a trace, and so has no ``drawn_from``."""

    @abstractmethod
    def propensities(self, t: int) -> FloatArray:
        """The probabilities (K, B) with which ``act`` has just chosen."""


class SupportsEstimate(Protocol):
    """Inspection: an agent with a model of the means, which the environment `labels` scores."""

    @abstractmethod
    def estimate(self) -> FloatArray:
        """The predicted mean of each arm, (K, B)."""


class SupportsRewardEstimates(Protocol):
    """Inspection: an agent that estimates each arm's reward, for ``Policy.estimates``."""

    @abstractmethod
    def estimate_rewards(self, context: Any) -> FloatArray:
        """The mean reward of each arm in a context of ``act``, in the units of the rewards, (K, B); NaN if unknown.

        It must not change what the agent does later.
        """


class SupportsActiveArms(Protocol):
    """Inspection: a multi-agent algorithm whose learners each play a subset of the arms, their active set.

    The environment `collaborative` logs how the best arms spread.
    """

    @abstractmethod
    def holds(self, arm: IntArray) -> BoolArray:
        """Whether the arm named for each learner, (N,), is in its active set: bool (N, B)."""


class SupportsStickyArms(Protocol):
    """Inspection: a multi-agent algorithm whose learners each have a sticky set of arms, which they never drop.

    The environment `collaborative` warns if a best arm cannot reach a learner. It also reads three attributes, if the
    agent has them: ``contacts``, bool (N, N), whom each learner asks outside the gossip matrix; ``sticky_share``, (N,),
    the probability that a random sticky set has a given arm; and ``remarks``, a list of warnings for the user.
    """

    @abstractmethod
    def keeps(self, arm: IntArray) -> BoolArray:
        """Whether the arm named for each learner, (N,), is in its sticky set: bool (N, B)."""


class SupportsActiveSets(SupportsActiveArms, SupportsStickyArms, Protocol):
    """Inspection: a multi-agent algorithm with both active and sticky sets."""


class SupportsUpperBound(Protocol):
    """Inspection: a multi-agent algorithm with a guarantee, which figures of `collaborative` draw."""

    @abstractmethod
    def upper_bound(self, gaps: FloatArray) -> FloatArray | None:
        """Each learner's regret per ln T in the limit, at most, (N,), from the gaps (N, K) of its bandit; or None."""


# --- agents and environments: speed


class SupportsStateSize(Protocol):
    """Speed: an agent whose state is much larger than a few numbers for each arm."""

    @staticmethod
    @abstractmethod
    def state_size(problem: Problem) -> int:
        """Bytes that it reads in every round for each replication. The engine chooses smaller batches by it."""


class SupportsRoundKernels(Protocol):
    """Speed: an agent whose round can be compiled into the loop. Agents from `index_policy` have this already."""

    @abstractmethod
    def round_kernels(self, last: int) -> RoundKernels | None:
        """Kernels that do what ``act`` and ``update`` do, from now to round ``last``; None while it has none.

        A subclass with methods of its own does not inherit them: see `bandits.fast_paths`. A run compares a user's
        kernels with the methods in the first 1,000 rounds, and plays the methods if they differ.
        """


class SupportsRoundKernel(Protocol):
    """Speed: an environment whose round can be compiled into the loop; ``observe`` is then not called every round."""

    @abstractmethod
    def round_kernel(self) -> partial[Any] | None:
        """``step`` as a partial of a kernel, ``step(t, action, reward, regret)``, which writes the last two."""


class SupportsBulkRequests(Protocol):
    """Speed: the fast path of `Policy.act_many`. It is not public: only agents of the package are asked."""

    @abstractmethod
    def for_requests(self, problem: Problem, streams: Streams) -> Any:
        """Return a policy that scores many requests at once with the agent's current model."""


# --- environments: set-up and logging


class SupportsResolve(Protocol):
    """Set-up: an agent or environment with parameters that are files or objects."""

    @staticmethod
    @abstractmethod
    def resolve(parameters: Mapping[str, Any], /) -> Mapping[str, Any]:
        """Replace them by their contents as plain data, when the declaration is made: see `Spec`."""


class SupportsBegin(Protocol):
    """Set-up: an environment that depends on the horizon."""

    @abstractmethod
    def begin(self, horizon: int) -> None:
        """Called once, before the first round."""


class SupportsAdjacency(Protocol):
    """Set-up: an environment that computes the graph of the layer `graph_feedback` from its instance."""

    @abstractmethod
    def adjacency(self) -> BoolArray:
        """Whether the arm of the row reveals the arm of the column: (K, K), or (K, K, B) if replications differ.

        It is called once, after the constructor, if the layer has no ``graph``.
        """


class SupportsContextForms(Protocol):
    """Set-up: an environment that can show the same rounds in several forms, such as dense and sparse."""

    @abstractmethod
    def show_contexts(self, form: str) -> None:
        """Switch to the ``context_form`` of an agent, if there is such a form, and replace ``problem``.

        It is called before the agent is built, and may be called again for another one.
        """


class SupportsWatch(Protocol):
    """Set-up: an environment that reads the agent's state, such as its ``point`` or its estimates."""

    @abstractmethod
    def watch(self, agent: Any) -> None:
        """Called once, with the agent that will play."""


class SupportsRemarks(Protocol):
    """Set-up: an environment that warns about certain agents."""

    @abstractmethod
    def remarks(self, agent: Any) -> Sequence[str]:
        """Warnings about this agent, one line each, which are shown before the run."""


class SupportsLogColumns(Protocol):
    """Logging: an environment or agent with log columns of its own."""

    @abstractmethod
    def log(self, t: int) -> Mapping[str, Any]:
        """Columns by name, each with the shape of a reward, or with a further first axis of any fixed length.

        It is called only in recorded rounds, after ``update``, and the log keeps what it returns. For a total, such as
        the cost so far, add up in ``step``. Unless the log has a row for each learner, an environment's columns are
        summed over learners, and an agent's are averaged. The parameter of an agent's method must be named ``t``.
        """


class SupportsLogExport(Protocol):
    """Logging: an environment that replays logged data, and can export them for off-policy evaluation."""

    @abstractmethod
    def bandit_feedback(self) -> Mapping[str, Any]:
        """The logged data in the format of the package ``obp``."""


# --- environments: dynamics


class SupportsOutcomes(Protocol):
    """Dynamics: an environment that knows what every arm would pay, as the layer `graph_feedback` needs."""

    @abstractmethod
    def outcomes(self, t: int) -> tuple[FloatArray, FloatArray]:
        """The means and the rewards of all arms in round t, both (K, B); the entries of an absent arm are not read.

        It is called between ``observe`` and ``step``, and changes no state. The rewards have the same distribution as
        those of ``step``, but may be other draws. A subclass that overrides ``step`` must override this method, too.
        A wrapper whose inner environment has no such method gives the reason in its attribute ``why_no_outcomes``.
        """


class SupportsPlayInTurn(Protocol):
    """Dynamics: a multi-agent environment in which some learners can play before the others."""

    @abstractmethod
    def play_in_turn(self, t: int, learners: IntArray, arm: IntArray) -> FloatArray:
        """Play the arms (G, B) of some learners (G,), and return their rewards: see `Problem.play_in_turn`."""


class SupportsUsers(Protocol):
    """Dynamics: an environment that draws a user in each round. With `multi_agent`, the users can be the learners.

    Attributes:
        n_users: Number of users.
    """

    n_users: int

    @abstractmethod
    def user(self, t: int) -> IntArray:
        """The user of round t, from 0, int64 (B,). It is called after ``observe``."""


class SupportsRejection(Protocol):
    """Dynamics: an environment that rejects actions, as the replay of logged data does."""

    @abstractmethod
    def refuse(self, t: int, action: IntArray) -> FloatArray | None:
        """Called after the agent has acted; None accepts the action of every replication.

        Otherwise return the context of the round again, with a new one for each replication whose action is rejected.
        The agent is asked again, and chooses as before in the others: see `Agent`. Without contexts it would repeat its
        choice: use `Problem.absent` there.
        """


class SupportsMortalArms(Protocol):
    """Dynamics: an environment whose arms are replaced. Only agents with ``changes_played_arm_only`` can play it."""

    @abstractmethod
    def renewed(self, t: int) -> IntArray | None:
        """The arm that was replaced in each replication, int64 (B,), with -1 for none; or None.

        It is called after ``observe``. Agents forget the old arm; with ``batch_every``, at the end of the batch.
        """


# --- environments: ground truth and lower bounds


class SupportsBestAction(Protocol):
    """Ground truth: lets oracles play, and lets the log say which recommendations are wrong."""

    @abstractmethod
    def best_action(self, t: int) -> IntArray:
        """The best arm of round t, int64 (B,)."""


class SupportsInformedAction(Protocol):
    """Ground truth: an environment whose context does not determine the best arm."""

    @abstractmethod
    def informed_action(self, t: int) -> IntArray:
        """The best arm given only the context, int64 (B,)."""


class SupportsBestSingleArm(Protocol):
    """Ground truth: lets the agent `always` play."""

    @abstractmethod
    def best_single_arm(self, t: int) -> IntArray:
        """The best fixed arm, int64 (B,), the same for every t."""


class SupportsGaps(Protocol):
    """Ground truth: lets any of several best arms count as a right recommendation."""

    @abstractmethod
    def gap_of(self, t: int, action: IntArray) -> FloatArray:
        """The best mean minus the mean of an arm, (B,); beside ``best_single_arm``, means over all contexts."""


class SupportsLowerBound(Protocol):
    """Lower bounds: an environment that knows the least regret of any consistent agent."""

    @abstractmethod
    def bound(self) -> Bound | None:
        """Lower bound on regret of agents that are good on every instance; None if unknown."""


class SupportsMoreBounds(Protocol):
    """Lower bounds: an environment with several bounds on regret."""

    @abstractmethod
    def more_bounds(self) -> Sequence[Bound]:
        """The bounds beside that of ``bound``."""


class SupportsUpperBoundOf(Protocol):
    """Upper bounds: an environment that evaluates an agent's guarantee on its instance."""

    @abstractmethod
    def upper_bound_of(self, agent: Any) -> float | None:
        """The constant of ``regret <= constant * ln T`` in the limit; None if no guarantee applies."""


class SupportsSampleComplexity(Protocol):
    """Lower bounds: an environment that knows the sample complexity of best-arm identification."""

    @abstractmethod
    def fewest_samples(self, delta: float) -> float | None:
        """Lower bound on the mean number of samples at error probability ``delta``; None if unknown."""
