"""The interface of an experiment for the scheduler: a list of cells, and a job for each.

Everything that handles runs goes through `Declaration`, for bandit and neural experiments alike.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol

from .jobs import AnyCell, Job
from .settings import Settings

if TYPE_CHECKING:
    import pyarrow as pa


class Declaration(Protocol):
    """A declared experiment, frozen."""

    @property
    def name(self) -> str:
        """Names the run folder."""

    @property
    def replications(self) -> int:
        """Number of replications of each cell."""

    @property
    def horizon(self) -> int | None:
        """Number of rounds; None where there are none."""

    @property
    def stream_version(self) -> int:
        """Version of the random numbers."""

    def plan(self, *, lenient: bool = False, workers: int = 1) -> tuple[Sequence[AnyCell], Sequence[Any]]:
        """The cells, checked, and the pairs left out, as dataclasses that say why."""

    def describe(self, cells: Sequence[Any]) -> tuple[list[dict[str, Any]], pa.Schema]:
        """What cells.parquet says of them: its rows and its schema."""

    def jobs(self, cells: Sequence[Any], settings: Settings, batch: int | None) -> list[Job]:
        """A job for each cell."""

    def as_json(self) -> dict[str, Any]:
        """Plain data that `bandits.runs.read_declaration` reads back."""

    def replace(self, **changes: Any) -> Declaration:
        """A copy with some fields replaced."""

    def moved(self, **paths: str) -> Declaration:
        """The same where its pre-trained ``model``, ``images`` or ``text`` have other paths.

        Raises:
            BadParameter: It uses none.
        """

    def options_for(self, declared: Mapping[str, Any]) -> dict[str, Any] | None:
        """What `bandits run NAME` must be told to run a declaration; None if this experiment cannot become it.

        Args:
            declared: A declaration as `as_json` wrote it, of the same kind.
        """
