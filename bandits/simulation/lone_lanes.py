"""The interface of an environment whose replications can play alone, for `playing.stretches`."""

from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from ..numerics.global_generators import GlobalGenerators


class Lane(Protocol):
    """One replication of an environment. ``values`` holds the arguments of the present round, by their roles.

    Attributes:
        observes: Whether a round begins with `observe`.
        generators: The global generators of a user's object; None if there are none but the caller's.
    """

    observes: bool
    generators: GlobalGenerators | None

    def observe(self, values: dict[str, Any]) -> Any:
        """Return the context of the round ``values["t"]``, or None."""

    def step(self, values: dict[str, Any]) -> tuple[float, float]:
        """Play ``values["arm"]``, put observations and extras into ``values``, and return reward and regret."""


class Lanes(NamedTuple):
    """The replications of a batch's environment.

    Attributes:
        items: A `Lane` for each replication.
        lockstep_rounds: The first rounds, whose further checks need the whole batch.
        prepare: Computes the rounds of a stretch in advance; None if the lanes call a user's objects.
        max_rounds: The length of the longest stretch that can be prepared.
    """

    items: Sequence[Lane]
    lockstep_rounds: int = 0
    prepare: Callable[[range], None] | None = None
    max_rounds: int = 2**31


class SupportsLanes(Protocol):
    """A plain environment, or a built-in layer around one."""

    @abstractmethod
    def _split_lanes(self, extras: Mapping[str, Any]) -> Lanes | None:
        """Return the lanes, given the role and the default of each extra; None if a round needs the whole batch."""
