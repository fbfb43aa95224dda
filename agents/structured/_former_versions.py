"""Former versions of the agents for structured means, for stored runs, saved policies and pinned experiments."""

from __future__ import annotations

from typing import Any

from bandits import former_version
from bandits.fast_paths import keeps_compiled_loop
from bandits.numerics.streams import Streams
from bandits.protocol import Problem

from .imed_ub import IMEDUB
from .osub import OSUB
from .structured_index import StructuredIndex


@former_version(1, last_release="0.7.0")
@keeps_compiled_loop
class OSUBV1(OSUB):
    """By default, the search starts at a random arm, without an opening."""

    def __init__(
        self, problem: Problem, streams: Streams, *, c: float = 0.0, opening: bool = False, **shared: Any
    ) -> None:
        super().__init__(problem, streams, c=c, opening=opening, **shared)


@former_version(1, last_release="0.7.0")
@keeps_compiled_loop
class IMEDUBV1(IMEDUB):
    """By default, the search starts at a random arm, without an opening."""

    def __init__(self, problem: Problem, streams: Streams, *, opening: bool = False, **shared: Any) -> None:
        super().__init__(problem, streams, opening=opening, **shared)


@former_version(1, last_release="0.7.0")
class StructuredIndexV1(StructuredIndex):
    """Unimodal means are trusted fully, so a rare run stays in a flat tail."""

    _unimodal_doubt = 0.0
