"""Signatures of users' functions, whose annotations may name things that exist only for a type checker."""

import inspect
from annotationlib import Format
from collections.abc import Callable
from typing import Any


def read_signature(function: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
    """Return the signature of a function or class. If an annotation cannot be evaluated, all of them are texts."""
    try:
        return inspect.signature(function, follow_wrapped=follow_wrapped)
    except NameError, AttributeError, TypeError:  # for something that cannot be called, the error comes again
        return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.STRING)
