"""Seeds under other names: whether the parameter in the seed's position of a constructor may be the seed."""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from inspect import Parameter
from tokenize import TokenError
from typing import Any

from .binding import is_required

# What people call the number of a replication, in lower case and without underscores.
_REPLICATION_NAME = re.compile(
    r"(instance|run|rep|replica|replicate|replication|repeat|repetition|trial|experiment|exp|sim|simulation|draw"
    r"|reali[sz]ation|stream|worker|job|salt|nonce|entropy|key|rs|rand|random|rng)(id|idx|index|no|num|number)?"
    r"|id|idx|index"
)
# A call that seeds a generator, or a keyword that passes a seed on, up to its value.
_SEEDING_CALL = (
    r"(?:(?:[sS]eed\w*|_rng|Random|RandomState|PCG64|MT19937|Philox|PRNGKey)\([^)]*|(?:seed|random_state)=[^,)\n]*)"
)


def may_be_seed(constructor: Callable[..., Any], parameter: Parameter) -> bool:
    """Return whether a parameter is named like the number of a replication, or the source seeds a generator with it."""
    if not is_required(parameter) and parameter.default is not None and type(parameter.default) is not int:
        return False
    if _REPLICATION_NAME.fullmatch(parameter.name.lower().replace("_", "")):
        return True
    seeding_pattern = re.compile(rf"{_SEEDING_CALL}\b_?{parameter.name}\b")
    return any(seeding_pattern.search(source) for source in _read_sources(constructor))


def _read_sources(constructor: Callable[..., Any]) -> Iterator[str]:
    """Yield the source of a function, or of each method of a class, as far as it is known."""
    while isinstance(constructor, functools.partial):
        constructor = constructor.func
    members = [member for cls in getattr(constructor, "__mro__", ()) for member in vars(cls).values()]
    functions = members or [constructor]
    for function in filter(inspect.isfunction, functions):
        with suppress(OSError, SyntaxError, TokenError):  # no file, or the file was edited since its import
            yield inspect.getsource(function)
