"""The methods of a trial as typed protocols, for `supports`. `Trial` has the description for users.

`SupportsNeeds` stands beside `Training`, in `cells`.
"""

from __future__ import annotations

from abc import abstractmethod
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from ..batch import Batch


class SupportsRun(Protocol):
    """The one method that every trial has."""

    @abstractmethod
    def run(self, batch: Batch) -> None:
        """Run the replications of the batch."""


class SupportsCheck(Protocol):
    """A trial that depends on something outside, such as a folder of weights."""

    @abstractmethod
    def check(self) -> None:
        """Raise a `UsageError` if the dependency is missing."""
