"""The interface of an experiment for the scheduler: a list of cells, and a job for each.

Everything that handles runs goes through `Declaration`, for bandit and neural experiments alike.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol

from .jobs import AnyCell, Job
from .settings import Settings

if TYPE_CHECKING:
    import pyarrow as pa

# Returns a file that a class of a cell has written in an earlier run. A plan does not build such a cell.
OutputFinder = Callable[[Any], str | None]


def find_no_output(cell: object) -> None:
    """Let a plan build every cell."""


class Declaration(Protocol):
    """A declared experiment, frozen."""

    @property
    def name(self) -> str:
        """Name of the experiment and of its run folder."""

    @property
    def replications(self) -> int:
        """Number of replications of each cell."""

    @property
    def is_neural(self) -> bool:
        """Whether the cells are trials, and not agents on environments."""

    @property
    def horizon(self) -> int | None:
        """Number of rounds; None for a neural experiment."""

    @property
    def stream_version(self) -> int:
        """Version of the random numbers."""

    def plan(
        self, *, lenient: bool = False, workers: int = 1, find_output: OutputFinder = ...
    ) -> tuple[Sequence[AnyCell], Sequence[Any]]:
        """Return the validated cells, and the pairs that are left out, each with its reason."""

    def describe(self, cells: Sequence[Any]) -> tuple[list[dict[str, Any]], pa.Schema]:
        """Return the rows and the schema of cells.parquet."""

    def jobs(self, cells: Sequence[Any], settings: Settings, batch: int | None) -> list[Job]:
        """Make a job for each cell.

        Args:
            cells: Cells that `plan` returned.
            settings: Devices, and shares of GPUs.
            batch: Replications per batch; None lets each job choose.
        """

    def as_json(self) -> dict[str, Any]:
        """Return the plain data that `bandits.runs.read_declaration` reads back."""

    def replace(self, **changes: Any) -> Declaration:
        """Return a copy with some fields replaced."""

    def moved(self, **paths: str) -> Declaration:
        """Return a copy with other paths for its pre-trained ``model``, ``images`` or ``text``.

        Raises:
            BadParameter: The experiment uses no such model or data.
        """

    def options_for(self, declared: Mapping[str, Any]) -> dict[str, Any] | None:
        """Return the options of `bandits run NAME` that turn this experiment into a declaration; None if none do.

        Args:
            declared: A declaration as `as_json` wrote it, of the same kind.
        """
