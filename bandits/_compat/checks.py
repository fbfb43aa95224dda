"""Adapters for ``bandits.neural.checks``, which is `bandits.checks` and `bandits.neural.tensor_checks` today."""

from __future__ import annotations

from collections.abc import Sequence

from .. import checks
from ..checks import HUGE as HUGE
from ..checks import is_whole as is_whole
from ..neural.tensor_checks import finite as finite
from ..neural.tensor_checks import rank as rank
from ..neural.tensor_checks import same_batch as same_batch


def real(field: str, value: float) -> None:
    checks.real(field, value, most=checks.FLOAT32_MAX)


def positive(field: str, value: float) -> None:
    checks.positive(field, value, most=checks.FLOAT32_MAX)


def not_negative(field: str, value: float, most: float = checks.FLOAT32_MAX) -> None:
    checks.at_least(field, value, 0, most=most)


def probability(field: str, value: float) -> None:
    checks.within(field, value, "[0, 1]")


def share(field: str, value: float, of: str) -> None:
    checks.within(field, value, "(0, 1]", f"it is a fraction of {of}")


def yes_or_no(field: str, value: bool) -> None:
    checks.yes_or_no(field, value)


def text(field: str, value: str) -> None:
    checks.text(field, value)


def choice(field: str, value: str, known: Sequence[str]) -> None:
    checks.choice(field, value, known)


def at_least(field: str, value: int, least: int, why: str = "") -> None:
    checks.count(field, value, least, why)


def seed(field: str, value: int) -> None:
    checks.seed(field, value)


def whole(field: str, value: int, least: int, most: int, why: str = "") -> None:
    checks.whole(field, value, least, most, why)
