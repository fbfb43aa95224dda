"""Base classes with the default methods of an environment."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar

from bandits.io.tables.files import add_digest
from bandits.protocol import Bound, FloatArray


class BaseEnvironment:
    """An environment without a context, and without a known lower bound of the form ``constant * log(t)``."""

    examples: ClassVar[Sequence[Mapping[str, Any]]]

    def observe(self, t: int) -> FloatArray | None:
        return None

    def bound(self) -> Bound | None:
        return None


class FromTable(BaseEnvironment):
    """An environment whose parameter ``data`` may be a file or a data frame; ``digest`` is filled in automatically."""

    note: str | None = None
    resolve: Callable[[Mapping[str, Any]], dict[str, Any]] = staticmethod(add_digest)

    def _add_to_note(self, *sentences: str | None) -> None:
        self.note = " ".join(filter(None, (self.note, *sentences))) or None


def add_log_digest(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Add the digest of a log. Each record in the default column ``action`` is one arm, as in a named column."""
    features = parameters.get("features")
    has_no_features = isinstance(features, list | tuple) and not features
    return add_digest(parameters, uses_others=not has_no_features, whole=["action"])
