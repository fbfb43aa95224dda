"""The calls of adapters and of the planner that `spellings.refusals` has taken over."""

from collections.abc import Collection
from contextlib import AbstractContextManager, nullcontext

from ...protocol import Problem
from .spellings import Reading, describe_unset_arguments


def describe_edits(reading: Reading, given: Collection[str], fault: str | None = None) -> str:
    """Return the message of a class that is being refused."""
    return fault or describe_unset_arguments(reading, given) or ""


def list_all_edits(
    reading: Reading, given: Collection[str], problem: Problem | None = None
) -> AbstractContextManager[None]:
    """Do nothing, since `read_object` words its own refusals."""
    return nullcontext()
