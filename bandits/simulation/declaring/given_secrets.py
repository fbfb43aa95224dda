"""The warning of a credential that is given as a parameter, and so is published with the results."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress

from ...errors import AdviceWarning, warn_at_caller
from ...io.plugins.secret_digests import is_evident_secret
from .specification import Spec


def warn_of_given_secrets(specs: Iterable[Spec]) -> None:
    """Warn once of each parameter that holds a credential. The warning has no label, for a label shows the value."""
    for path in dict.fromkeys(path for spec in specs for path in _find_secrets(spec.name, spec)):
        with suppress(AdviceWarning):  # advice stops no run, even where warnings are errors
            warn_at_caller(
                f"the parameter {path} seems to hold a secret, and run folders, reports and tables show every given "
                "value. Read the secret from os.environ in the body of your constructor instead",
                AdviceWarning,
            )


def _find_secrets(path: str, value: object) -> Iterator[str]:
    """Yield the dotted names of the secrets in a value, also inside dicts, lists and nested specifications."""
    if isinstance(value, Spec):
        yield from _find_secrets(path, value.given)
    elif isinstance(value, Mapping):
        for name, item in value.items():
            yield from _find_secrets(path if is_evident_secret("", str(name)) else f"{path}.{name}", item)
    elif isinstance(value, list | tuple) and value and not isinstance(value[0], int | float):  # arrays may be large
        for item in value:
            yield from _find_secrets(path, item)
    elif isinstance(value, str) and is_evident_secret(path, value):
        yield path
