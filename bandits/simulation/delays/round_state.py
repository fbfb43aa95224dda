"""Save the state of a round, so that an agent can learn from its reward after a delay."""

from __future__ import annotations

from collections.abc import Sequence
from functools import reduce
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ...errors import warn_at_caller
from ...fast_paths import is_built_in
from ...numerics.arrays import IntArray
from ...numerics.capture import launch
from ...numerics.kernels import kernel, unsigned
from ...protocol import Abilities, Agent, Problem
from ..state import walk_state
from .schedule import DELAYS


@kernel
def _copy_played(table: NDArray[Any], action: IntArray, played: NDArray[Any]) -> None:
    """Copy the entries of the arms played from a table (n, K, B) to (n, B)."""
    for i in range(len(table)):
        for b in range(action.size):
            played[i, b] = table[i, unsigned(action[b]), b]


class RoundState:
    """Saves the state of a round, and restores it before the delayed update.

    The state is the arrays that the agent names in ``remembers``, or else the context for a second call of `act`.

    Args:
        agent: The agent.
        problem: The agent's problem.

    Attributes:
        played_arm_only: Whether the agent learns from the entries of the played arm alone.
    """

    def __init__(self, agent: Agent, problem: Problem) -> None:
        self._agent = agent
        self._n_arms = problem.n_arms
        abilities = Abilities.of(agent)
        self.played_arm_only = abilities.remembers_played_arm_only
        self._names = abilities.remembers
        if self._names is None and problem.context is None:
            self._names = ()
        paths = (name.split(".") for name in self._names or ())  # a wrapper has dotted paths into its inner agent
        # The object and the attribute name of each remembered array.
        self._where = [(reduce(getattr, holders, agent), name) for *holders, name in paths]
        self._is_act_unchecked = DELAYS in problem.layers  # a simulation of a user's agent

    @property
    def needed(self) -> bool:
        """Whether the agent needs anything of an old round."""
        return self._names != ()

    @property
    def acts_again(self) -> bool:
        """Whether the state is restored by a second call of `act`."""
        return self._names is None

    def notes(self, context: Any, action: IntArray | None = None) -> list[NDArray[Any]]:
        """Return the arrays to save from the round just played. The caller must copy them.

        Args:
            context: The context of the round.
            action: Arms that were played; None keeps what the agent needs to learn from any arm.
        """
        if self._names is None:
            return [context]
        notes = [getattr(holder, name) for holder, name in self._where]
        if action is None or not self.played_arm_only:
            return notes
        return [self._select_played_arm(array, action) for array in notes]

    def _select_played_arm(self, array: NDArray[Any], action: IntArray) -> NDArray[Any]:
        """Reduce an array (.., K, B) to the entries of the arm played, (.., 1, B)."""
        if array.dtype.names or array.shape[-2:-1] != (self._n_arms,):  # a sparse context has no axis of arms
            return array
        table = array.reshape(-1, *array.shape[-2:])
        played = np.empty((len(table), action.size), array.dtype)
        launch(_copy_played, table, action, played)
        return played.reshape(*array.shape[:-2], 1, -1)

    def remind(self, t: int, notes: Sequence[NDArray[Any]]) -> Sequence[NDArray[Any]]:
        """Restore the state for an update in round t from the saved arrays, ``notes``. Return the unused arrays."""
        if self._names is None:
            self._agent.act(t, notes[0])
            if self._is_act_unchecked:
                self._is_act_unchecked = False
                _check_act_is_repeatable(self._agent, t, notes[0])
            return notes[1:]
        for (holder, name), array in zip(self._where, notes, strict=False):
            setattr(holder, name, array)
        return notes[len(self._names) :]


def _check_act_is_repeatable(agent: Agent, t: int, context: Any) -> None:
    """Warn if a user's ``act``, which has just been called, changes the state when it gets the same arguments again."""
    chooser: Any = agent
    while is_built_in(chooser.act) and hasattr(chooser, "agent"):  # a wrapper, such as for slates
        chooser = chooser.agent
    if is_built_in(chooser.act):
        return

    before = _copy_numbers(chooser)
    agent.act(t, context)
    changed = [path for path, numbers in _copy_numbers(chooser).items() if numbers != before.get(path)]
    if changed:
        warn_at_caller(
            f"{type(chooser).__name__}.act changes '{changed[0][0]}' with each call, but delayed feedback calls act "
            "again with the context of each late reward. To be asked once, list what update needs in remembers"
        )


def _copy_numbers(agent: object) -> dict[tuple[Any, ...], bytes]:
    leaves = (leaf for leaf in walk_state(agent) if isinstance(leaf.value, int | float | np.generic | np.ndarray))
    return {leaf.path: np.asarray(leaf.value).tobytes() for leaf in leaves}
