"""The attributes that a user's agent has set for each pending round, and their form in a policy file."""

import io
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ...errors import BindingWarning, PolicyFileError, warn_at_caller
from ...protocol import Agent, IntArray
from ...simulation.attribute_paths import matches_path
from ...simulation.checking.choice_state import ChoiceState, Lending
from ...simulation.delays.round_state import find_user_agent, read_array_state
from ...simulation.plain.agent import PlainAgent
from ...simulation.plain.late_rewards import Choice, copy_choice, lend_choice
from .knowledge import is_array, is_plain

_CHECKED_CHOICES = 256  # as many as in the probe of a simulation
_CONTAINERS: dict[str, Any] = {"list": list, "tuple": tuple, "set": set, "dict": dict}


class PendingChoices:
    """Keeps the attributes of a served agent's choices until their rewards arrive.

    The arrays that an agent on arrays lists in ``remembers`` are kept by `RoundState` instead.

    Attributes:
        by_round: The attributes of each pending round.
    """

    def __init__(self, agent: object) -> None:
        self.by_round: dict[int, Choice] = {}
        self._holder = find_user_agent(agent)
        self._state = ChoiceState(is_declared=True)
        self._checked_choices = 0
        if isinstance(self._holder, PlainAgent):
            self._state = self._holder.read_choice_state()
            (self._holder,) = self._holder.objects_of(0)
        elif self._holder is not None:
            self._state = read_array_state(self._holder)

    def ask(self, agent: Agent, t: int, context: Any) -> IntArray:
        """Return the agent's choice. The first choices also show whether the inferred attributes are complete."""
        if self._state.is_declared or self._checked_choices == _CHECKED_CHOICES:
            return agent.act(t, context)

        self._checked_choices += 1
        before = self._state.freeze(self._holder)
        action = agent.act(t, context)
        self._state.compare(self._holder, before)
        return action

    def keep(self, t: int) -> None:
        """Keep the attributes of the round that has just been played."""
        if self._state.attributes or self._state.refusal:
            self.by_round[t] = copy_choice(self._holder, self._state)

    def drop(self, t: int) -> None:
        """Forget a round."""
        self.by_round.pop(t, None)

    def announce_late_reward(self, t: int) -> None:
        """Say once what a late reward restores, or raise `BadParameter` if the class leaves that open."""
        if t not in self.by_round:
            return
        self._state.check(is_late=True, is_unordered=False)
        note, self._state.note = self._state.note, None
        if note:
            warn_at_caller(note, BindingWarning)

    def lend(self, t: int) -> AbstractContextManager[None]:
        """Give the agent the attributes of round t inside a ``with`` block."""
        return lend_choice(self._holder, self.by_round[t]) if t in self.by_round else nullcontext()

    def export(self) -> tuple[list[Any], NDArray[np.uint8]]:
        """Return the pending choices as JSON data, and the bytes of their arrays.

        Raises:
            PolicyFileError: An attribute holds something other than numbers, texts, arrays and containers of these.
        """
        pool = io.BytesIO()

        def encode(value: Any, name: str) -> Any:
            if is_plain(value):
                return value
            if is_array(value):
                offset = pool.tell()
                np.save(pool, value, allow_pickle=False)
                return {"array" if isinstance(value, np.ndarray) else "number": offset}
            if type(value) not in _CONTAINERS.values():
                raise PolicyFileError(
                    f"the policy cannot be saved while rounds wait for rewards: its choices set '{name}' to a "
                    f"{type(value).__name__}. Keep a number or an array there, such as the index of that object"
                )
            parts = value.items() if isinstance(value, dict) else value
            return {type(value).__name__: [encode(part, name) for part in parts]}

        rows = [
            [t, [[path, lending, encode(value, path[-1])] for path, lending, value in choice]]
            for t, choice in self.by_round.items()
        ]
        return rows, np.frombuffer(pool.getvalue(), dtype=np.uint8)

    def restore(self, rows: list[Any], data: NDArray[np.uint8]) -> None:
        """Take the result of `export`."""
        pool = io.BytesIO(data.tobytes())

        def decode(value: Any) -> Any:
            if not isinstance(value, Mapping):
                return value
            ((kind, content),) = value.items()
            if kind in _CONTAINERS:
                return _CONTAINERS[kind](map(decode, content))
            pool.seek(content)
            array = np.load(pool, allow_pickle=False)
            return array if kind == "array" else array[()]

        for t, choice in rows:
            self.accept(t, [(tuple(path), Lending(lending), decode(value)) for path, lending, value in choice])

    def accept(self, t: int, choice: Choice) -> None:
        """Keep a choice from a file, with only those attributes that the class itself sets."""
        self.by_round[t] = [row for row in choice if any(matches_path(row[0], each) for each in self._state.attributes)]
