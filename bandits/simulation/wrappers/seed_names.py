"""Seeds under other names: whether the parameter in the seed's position of a constructor may be the seed."""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from inspect import Parameter
from typing import Any

from .binding import is_required

# What people call the number of a replication, in lower case and without underscores.
_REPLICATION = re.compile(
    r"(instance|run|rep|replica|replicate|replication|repeat|repetition|trial|experiment|exp|sim|simulation|draw"
    r"|reali[sz]ation|stream|worker|job|salt|nonce|entropy|key|rs|rand|random|rng)(id|idx|index|no|num|number)?"
    r"|id|idx|index"
)
# A call that seeds a generator, or a keyword that passes a seed on, up to its value.
_SEEDING = (
    r"(?:(?:[sS]eed\w*|_rng|Random|RandomState|PCG64|MT19937|Philox|PRNGKey)\([^)]*|(?:seed|random_state)=[^,)\n]*)"
)


def may_be_seed(make: Callable[..., Any], parameter: Parameter) -> bool:
    """Return whether a parameter is named like the number of a replication, or the source seeds a generator with it."""
    if not is_required(parameter) and parameter.default is not None and type(parameter.default) is not int:
        return False
    if _REPLICATION.fullmatch(parameter.name.lower().replace("_", "")):
        return True
    use = re.compile(rf"{_SEEDING}\b_?{parameter.name}\b")
    return any(use.search(source) for source in _read_sources(make))


def _read_sources(make: Callable[..., Any]) -> Iterator[str]:
    """Yield the source of a function, or of each method of a class, as far as it is known."""
    while isinstance(make, functools.partial):
        make = make.func
    functions = [member for cls in getattr(make, "__mro__", ()) for member in vars(cls).values()] or [make]
    for function in filter(inspect.isfunction, functions):
        with suppress(OSError):  # typed into an interpreter
            yield inspect.getsource(function)
