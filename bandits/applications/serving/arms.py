"""Changing arm sets in serving: sleeping arms for one request, and arms that are added later."""

from collections import deque
from collections.abc import Callable, Iterable, Mapping, Set
from functools import partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ...errors import BadParameter, UnsupportedProblem
from ...problem_features import Feature
from ...protocol import Agent, BoolArray, FloatArray, IntArray, Problem
from ...simulation.playing.loop import MIN_LANES
from ...simulation.state import walk_state
from .batches import convert_each
from .knowledge import export_state, import_state, is_array, is_plain, list_changes
from .objects.adapters import find_adapter, lend_objects, set_objects_aside
from .ownership import Owner, Ownership

# Problem features that store no data for each arm, and so allow new arms.
_EXTENSIBLE = frozenset(
    {Feature.CONTEXTS, Feature.ARM_CONTEXTS, Feature.SPARSE_CONTEXTS}
    | {Feature.SLATES, Feature.OTHER_FEEDBACK, Feature.ITEMS}
)


class Absence:
    """Sleeping arms: a copy of the agent, ``twin``, that can leave out arms and chooses in the agent's place.

    Args:
        problem: The policy's problem.
        build: Builds an untrained agent for a given problem.

    Raises:
        UnsupportedProblem: The agent cannot leave out arms.
    """

    def __init__(self, problem: Problem, build: Callable[[Problem], Agent]) -> None:
        self._mask = np.zeros((problem.n_arms, MIN_LANES), dtype=np.bool_)
        self.twin = build(problem.replace(absent=self._get_mask))

    def _get_mask(self, t: int) -> BoolArray:
        return self._mask

    def follow(self, agent: Agent) -> None:
        """Copy the agent's state to the twin, except a plain object, and flags that say whether arms can be absent."""
        if agent is self.twin:
            return
        with set_objects_aside(agent), set_objects_aside(self.twin):
            import_state({path: value for path, value in export_state(agent).items() if _is_state(value)}, self.twin)

    def mark(self, absent: BoolArray) -> None:
        """Make the twin leave out the arms in the mask ``absent`` (K,)."""
        self._mask[:] = absent[:, None]

    def clear(self) -> None:
        """Let the twin choose among all arms again."""
        self._mask[:] = False

    def play(self, agent: Agent, t: int, context: FloatArray | None, absent: BoolArray) -> IntArray:
        """Call `choose` for a round that is played. The agent's plain object chooses itself, and may change."""
        with lend_objects(agent, self.twin):
            return self.choose(agent, t, context, absent)

    def choose(self, agent: Agent, t: int, context: FloatArray | None, absent: BoolArray) -> IntArray:
        """Return the twin's choice in round t without the absent arms, (K,). The agent does not change."""
        self.mark(absent)
        self.follow(agent)
        action = self.twin.act(t, context)
        self.clear()

        arms = np.flatnonzero(absent).tolist()
        if not set(arms).isdisjoint(np.ravel(action).tolist()):
            raise BadParameter(f"absent leaves too few arms to fill a slate, got {arms}")
        return action


def make_absent_mask(absent: Iterable[Any], n_arms: int) -> BoolArray | None:
    """Convert the absent arms of one request, as numbers or as K booleans, to a mask (K,); None if there are none.

    Raises:
        BadParameter: ``absent`` has an invalid arm, or lists all arms.
    """
    if not _is_list(absent):
        raise BadParameter(f"absent must be a list of arms, such as [0, 3], got {absent!r:.80}")
    if isinstance(absent, np.ndarray) and absent.dtype == np.bool_ and absent.shape == (n_arms,) and not absent.all():
        return absent if absent.any() else None

    arms = [*absent]
    if not arms:
        return None

    booleans = [isinstance(arm, bool | np.bool_) for arm in arms]
    mask = np.zeros(n_arms, dtype=np.bool_)
    if all(booleans) and len(arms) == n_arms:
        mask[:] = arms
    elif not any(booleans) and all(isinstance(arm, int | np.integer) and 0 <= arm < n_arms for arm in arms):
        mask[arms] = True
    else:
        mask[:] = True  # invalid entries get the error below

    if mask.all():
        plain_arms = [arm.item() if isinstance(arm, np.generic) else arm for arm in arms]
        raise BadParameter(f"absent must list some, but not all, of the arms 0 to {n_arms - 1}, got {plain_arms!r:.80}")
    return mask if mask.any() else None


def make_absent_masks(absent: Any, n: int, n_arms: int) -> BoolArray | None:
    """Convert the absent arms of n requests, one list for all or one for each, to (n, K); None if there are none."""
    if hasattr(absent, "to_numpy"):
        absent = absent.to_numpy()
    is_mask = isinstance(absent, np.ndarray) and absent.dtype == np.bool_ and absent.shape == (n, n_arms)
    if is_mask and not absent.all(axis=1).any():  # else the checks below name the row
        return absent if absent.any() else None

    if _is_list(absent):
        absent = [*absent]
    if not isinstance(absent, list) or not is_per_request(absent):
        mask = make_absent_mask(absent, n_arms)
        if mask is None:
            return None
        return np.broadcast_to(mask, (n, n_arms))

    if len(absent) != n:
        raise BadParameter(f"absent must have a list of arms for each of {n:,} requests, got {len(absent):,}")
    masks = np.zeros((n, n_arms), dtype=np.bool_)
    for i, mask in enumerate(convert_each("absent", partial(_make_request_mask, n_arms), absent)):
        if mask is not None:
            masks[i] = mask
    return masks if masks.any() else None


def is_per_request(absent: Any) -> bool:
    """Return whether a collection of absent arms has an entry for each request, and is not one list for all."""
    return getattr(absent, "ndim", 1) > 1 or any(map(_is_list, absent))


def _make_request_mask(n_arms: int, absent: Any) -> BoolArray | None:
    """Call `make_absent_mask`, but refuse K zeros and ones, which could mean either a mask or the arms 0 and 1."""
    if _is_list(absent):
        absent = [*absent]
        bits = (isinstance(arm, int | np.integer) and not isinstance(arm, bool) and arm in (0, 1) for arm in absent)
        if len(absent) == n_arms and all(bits):
            raise BadParameter("a mask must hold booleans, got 0 and 1: convert it with .astype(bool)")
    return make_absent_mask(absent, n_arms)


def _is_list(value: object) -> bool:
    return isinstance(value, Iterable) and not isinstance(value, str | Mapping) and getattr(value, "ndim", 1) > 0


def add_arms(problem: Problem, n_arms: int) -> Problem:
    """Return the problem with more arms. The new arms get default names and the noise level of arm 0.

    Raises:
        BadParameter: ``n_arms`` is not above the current number, or the problem has data for each arm.
    """
    if not isinstance(n_arms, int | np.integer) or n_arms <= problem.n_arms:
        raise BadParameter(f"n_arms must be an integer above the current {problem.n_arms} arms, got {n_arms!r}")
    if reason := problem.why_unsupported(_EXTENSIBLE):
        raise BadParameter(f"cannot add arms: with_arms {reason}. Declare a new problem that describes all arms")

    noise = problem._arm_sd
    if noise is not None:
        noise = np.full(n_arms, noise[0])
    names = problem.arm_names
    if names:
        names = (*names, *(f"arm {k}" for k in range(problem.n_arms, n_arms)))
    return problem.replace(n_arms=int(n_arms), arm_names=names, noise_sd=noise)


def transfer_state(agent: Agent, initial: Agent, new: Agent, *, grows: bool) -> None:
    """Copy an agent's learnt state to a new agent that has more arms or another budget.

    Args:
        agent: The agent that has learnt.
        initial: The same agent before round 1. A user's attribute that has not changed since counts as a constant.
        new: The agent for the other problem.
        grows: Whether arrays grow as the agent learns.

    Raises:
        UnsupportedProblem: The new agent has no room for a part of the state.
    """
    ownership = Ownership(agent)
    state = export_state(agent, public=True)
    initial_state = export_state(initial, public=True)
    changed = list_changes(state, initial_state)
    learnt = {path: state[path] for path in changed if ownership.find_owner(path) is Owner.USER}
    public = {path: value for path, value in state.items() if "/_" not in f"/{path}"}

    smaller = initial_state if grows else None
    import_state(learnt | pad_state(public | learnt, export_state(new), smaller), new)
    if lost := sorted(learnt.keys() - export_state(new).keys()) or _list_changed_collections(agent, initial):
        raise UnsupportedProblem(
            f"the agent's state {lost[0]!r:.60} cannot be moved to another problem: keep what it learns in arrays"
        )


def _list_changed_collections(agent: object, initial: object) -> list[str]:
    """Return the sets and deques in which a plain object has learnt something. `export_state` leaves them out."""
    if (adapter := find_adapter(agent)) is None or (unchanged := find_adapter(initial)) is None:
        return []
    before = {leaf.path: repr(leaf.value) for leaf in walk_state(unchanged.objects_of(0)[0])}
    leaves = (leaf for leaf in walk_state(adapter.objects_of(0)[0]) if isinstance(leaf.value, Set | deque))
    return ["/".join(map(str, leaf.path)) for leaf in leaves if repr(leaf.value) != before.get(leaf.path)]


def pad_state(
    knowledge: Mapping[str, Any], current: Mapping[str, Any], smaller: Mapping[str, Any] | None = None
) -> dict[str, NDArray[Any]]:
    """Pad an agent's arrays to the shapes of an agent with more arms, using the new agent's initial values.

    Args:
        knowledge: The state of the agent.
        current: The state of a new agent with more arms.
        smaller: The state of a new agent with the old number of arms; given if arrays grow during learning. An array
            whose initial shape does not depend on the number of arms is then not padded.

    Raises:
        UnsupportedProblem: An array does not fit into the new agent's array.
    """
    padded = {}
    for path, value in knowledge.items():
        new = current.get(path)
        if not isinstance(value, np.ndarray) or not isinstance(new, np.ndarray):
            continue
        if smaller and path in smaller and np.shape(smaller[path]) == new.shape:
            padded[path] = value
            continue

        if value.ndim != new.ndim or any(a > b for a, b in zip(value.shape, new.shape, strict=True)):
            raise UnsupportedProblem(
                f"cannot add arms: the agent's state '{path}' cannot be extended. Train a new policy"
            )
        padded[path] = new.copy()
        padded[path][tuple(map(slice, value.shape))] = value
    return padded


def _is_state(value: object) -> bool:
    return is_array(value) or (is_plain(value) and not isinstance(value, bool))
