"""The methods of a trial as typed protocols, for `supports`. `Trial` describes them for users."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from .batch import Batch
    from .trial_cells import Training


class SupportsRun(Protocol):
    """The one method that every trial has."""

    @abstractmethod
    def run(self, batch: Batch) -> None:
        """Run the replications of the batch."""


class SupportsNeeds(Protocol):
    """A trial that uses trained models."""

    @abstractmethod
    def needs(self) -> Sequence[Training]:
        """Return the models that are trained before the trial."""


class SupportsCheck(Protocol):
    """A trial that depends on something outside, such as a folder of weights."""

    @abstractmethod
    def check(self) -> None:
        """Raise a `UsageError` if it is missing."""
