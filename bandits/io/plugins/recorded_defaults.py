"""The defaults of a user's code as a run records them: without secrets and data sets, since folders get published."""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any

from .secret_digests import is_credential, is_secret, list_secrets

SECRET = "<secret default>"
_MAX_VALUES = 500  # of a default that is recorded in full; 20 characters of a text count as one value
_NAMED_TEXT = re.compile(r"""\b(\w+)['"]?(?:=|: )b?['"]([^'"]{4,})""")  # a parameter, field or item in a repr
_VOCABULARY_TOKEN = re.compile(r"\w*token=.{,19}", re.IGNORECASE)  # such as mask_token=[MASK]


def _holds_secret(name: str, value: object, secrets: Sequence[str]) -> bool:
    """Return whether a value shows one of the secrets, a URL with a password, or a text under a credential's name."""
    if value is None or isinstance(value, int | float):
        return False
    text = repr(value)
    if is_secret("", text) or any(repr(secret)[1:-1] in text for secret in secrets):
        return True
    pairs = (pair for pair in _NAMED_TEXT.findall(f"{name}={text}") if not _VOCABULARY_TOKEN.fullmatch("=".join(pair)))
    return any(is_secret(*pair) and is_credential(*pair) for pair in pairs)


def format_default(name: str, value: object) -> str:
    """Return the beginning of a default's repr, or `SECRET`."""
    return SECRET if _holds_secret(name, value, list_secrets()) else f"{value!r:.40}"


def hide_secrets(defaults: Mapping[str, Any]) -> dict[str, Any]:
    """Return defaults, which are JSON data, with `SECRET` in place of each text that holds a secret."""
    secrets = list_secrets() if defaults else []

    def hide(name: str, data: Any) -> Any:
        if isinstance(data, dict):
            return {hide("", key): hide(key, part) for key, part in data.items()}
        if not isinstance(data, list):
            return SECRET if _holds_secret(name, data, secrets) else data
        with suppress(TypeError, ValueError):  # bytes are stored as a list of numbers
            return SECRET if _holds_secret("", bytes(data), secrets) else data
        return [hide(name, part) for part in data]

    return {name: hide(name, data) for name, data in defaults.items()}


def describe_large(value: Any) -> str | None:
    """Return the type and size of a large value, without reading all of the value; None for a small value."""
    pending = [value]
    count = 0
    while pending and count <= _MAX_VALUES:
        part = pending.pop()
        count += 1
        if isinstance(shape := getattr(part, "shape", None), tuple):
            count += math.prod(filter(None, shape))
        elif isinstance(part, str):
            count += len(part) // 20
        elif isinstance(part, dict | list | tuple):
            pending += islice(part.values() if isinstance(part, dict) else part, _MAX_VALUES)

    size = f" of shape {value.shape}" if hasattr(value, "shape") else ""
    return f"<large {type(value).__name__}{size}>" if count > _MAX_VALUES else None
