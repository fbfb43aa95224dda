"""The state of a user's recipe, as a hash for the keys of its models. Within a process, only an edit changes it."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import date
from io import IOBase
from pathlib import PurePath
from typing import NamedTuple

import torch

from ...errors import AdviceWarning, warn_at_caller
from ...io.plugins.files import hash_plugins
from ...io.plugins.fingerprint import Fingerprint, fingerprint, fingerprint_in_process
from ...io.plugins.secret_digests import key_digest
from ...simulation.declaring.definitions import list_user_recipes
from ..randomness import randomness_kept
from .recipe import Recipe

_RECENT_S = 60  # a constructor may note the time, and then load its data


class _Use(NamedTuple):
    """The hashes of a loaded recipe: its state and its attributes before a use, and its code after that use."""

    state: str
    attributes: dict[str, str | None]
    code: str


class RecipeStates:
    """The states of the recipes that this process has used.

    Args:
        cache_module: The module through which a recipe can ask for other models.
    """

    def __init__(self, cache_module: str) -> None:
        self._cache_module = cache_module
        self._initial_states: dict[str, str] = {}  # by the state in which a recipe has left itself
        self._last_uses: dict[str, _Use] = {}  # by the registered name of the recipe

    @contextmanager
    def load_recipe(self, name: str, load: Callable[[], Recipe]) -> Iterator[Recipe]:
        """Yield a new recipe for one use. A start time or a log that the constructor renews is no edit."""
        recipe = load()
        state = self.hash_state(recipe)
        attributes = _hash_attributes(recipe) if state else {}

        last = self._last_uses.get(name)
        if last and last.state != state and last.code == self.hash_state(recipe, load):
            changed = {key for key, _ in attributes.items() ^ last.attributes.items()}
            if not changed or changed <= _find_volatile_attributes(load):
                self._initial_states[state] = last.state
                state = last.state

        try:
            yield recipe
        finally:
            self._last_uses[name] = _Use(state, attributes, self.hash_state(recipe, load))

    @contextmanager
    def track_state(self, recipe: Recipe) -> Iterator[str]:
        """Yield the hash of a recipe's state. The recipe's own changes in the block, as to a counter, are no edit."""
        state = self.hash_state(recipe)
        try:
            yield state
        finally:
            self._initial_states[self.hash_state(recipe)] = state

    def hash_state(self, recipe: Recipe, load: Callable[[], Recipe] | None = None) -> str:
        """Hash a recipe with its attributes, and all code and globals that it reads; empty for a built-in recipe.

        If ``load`` is given, that function is hashed in place of the attributes.
        """
        module = type(recipe).__module__
        if module.startswith("bandits."):
            return ""

        target: object = recipe if load is None else (type(recipe), load)
        code = self._fingerprint_with_teachers(target, fingerprint)
        digest = (code.redacted or key_digest(code.digest)) if code.has_secret else code.digest  # logs hold the key

        if not (digest := digest or hash_plugins(module)):
            warn_at_caller(
                f"recipe '{recipe.name}' has no fingerprint, so its models are trained again in each process: do not "
                "let the recipe call eval, or read a global object such as an open file or a lock",
                AdviceWarning,
            )
            digest = str(self._fingerprint_with_teachers(target, fingerprint_in_process).digest)
        return self._initial_states.get(digest, digest)

    def _fingerprint_with_teachers(
        self, target: object, take_fingerprint: Callable[[object], Fingerprint]
    ) -> Fingerprint:
        code = take_fingerprint(target)
        if self._cache_module in code.installed:  # the recipe may ask for any other model, such as a teacher
            return take_fingerprint((target, [other.target for _, other in sorted(list_user_recipes().items())]))
        return code


def _find_volatile_attributes(load: Callable[[], Recipe]) -> set[str]:
    """Return the attributes that differ between two recipes with the same seed, or that show the present time."""
    recipes = []
    for _ in range(2):
        with randomness_kept(torch.device("cpu"), 0):
            recipes.append(load())

    first, second = map(_hash_attributes, recipes)
    return {name for name in second if second[name] != first.get(name) or _shows_time(getattr(recipes[1], name))}


def _shows_time(value: object) -> bool:
    """Return whether a value holds a reading of a coarse clock, which does not advance between two constructions."""
    now = time.time()
    if isinstance(value, int | float):
        return abs(now - value) < _RECENT_S
    if not isinstance(value, str | PurePath | date | IOBase):
        return False
    moments = [convert(moment) for convert in (time.localtime, time.gmtime) for moment in (now, now - _RECENT_S)]
    patterns = [time.strftime("%H[-:_h]?%M|%y[-_]?%m[-_]?%d", moment) for moment in moments]
    return any(re.search(pattern, str(value)) for pattern in [*patterns, str(int(now) // 1000)])


def _hash_attributes(recipe: Recipe) -> dict[str, str | None]:
    names = list(getattr(recipe, "__dict__", ()))
    names += [slot for cls in type(recipe).__mro__ for slot in vars(cls).get("__slots__", ())]
    return {name: fingerprint_in_process(getattr(recipe, name)).digest for name in names if hasattr(recipe, name)}
