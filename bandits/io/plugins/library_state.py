"""Bookkeeping in the objects of libraries, which differs between processes although the objects are equal."""

from __future__ import annotations

from typing import Any


def reduce_without_bookkeeping(value: Any) -> tuple[Any, ...] | None:
    """Return an object's reduction for `pickle`, without an address or a seeded hash; None if the object has neither.

    A vectorizer from a file has the same address in every process, and keeps that address: stored keys cover it.
    """
    modules = [cls.__module__ for cls in type(value).__mro__]
    if "transformers.generation.configuration_utils" in modules:
        name = "_original_object_hash"
    elif "sklearn.feature_extraction.text" in modules and _has_address_of_stop_words(vars(value)):
        name = "_stop_words_id"
    else:
        return None

    match value.__reduce_ex__(4):
        case build, arguments, dict(state), *rest if name in state:
            return build, arguments, state | {name: None}, *rest
    return None


def is_unordered_item(item: tuple[Any, ...]) -> bool:
    """Return whether a tuple is the item of a diffusers configuration whose list of names has the order of a set."""
    match item:
        case str("_use_default_values"), list(names):
            return all(type(name) is str for name in names)
    return False


def _has_address_of_stop_words(attributes: dict[str, Any]) -> bool:
    return attributes.get("_stop_words_id") == id(attributes.get("stop_words"))
