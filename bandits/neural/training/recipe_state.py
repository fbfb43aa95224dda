"""The state of a user's recipe, as a hash for the keys of its models. Within a process, only an edit changes it."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

import torch

from ...errors import AdviceWarning, warn_at_caller
from ...io.plugins.files import hash_plugins
from ...io.plugins.fingerprint import Fingerprint, fingerprint, fingerprint_in_process, list_values
from ...io.plugins.secret_digests import key_digest
from ...simulation.declaring.definitions import list_user_recipes
from ..randomness import randomness_kept
from .recipe import Recipe

_NO_FINGERPRINT = (
    "recipe '{}' has no fingerprint, so its models are trained again in each process: do not let the recipe call eval, "
    "or read a global object such as an open file or a lock"
)


class _Use(NamedTuple):
    """A recipe's state, values and pattern of time stamps before a use, and its code after that use."""

    state: str
    values: list[bytes]
    stamp: re.Pattern[bytes]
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
        began = time.time()
        recipe = load()
        stamp = _compile_time_stamp(began, time.time())
        state = self.hash_state(recipe)
        use = _Use(state, list_values(recipe) if state else [], stamp, self.hash_state(recipe, load))

        last = self._last_uses.get(name)
        if last and last.state != state and not _is_edited(last, use, load):
            self._initial_states[state] = last.state
            use = use._replace(state=last.state)

        try:
            yield recipe
        finally:
            self._last_uses[name] = use._replace(code=self.hash_state(recipe, load))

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
            if load is None:  # the function is in no key
                warn_at_caller(_NO_FINGERPRINT.format(recipe.name), AdviceWarning)
            digest = str(self._fingerprint_with_teachers(target, fingerprint_in_process).digest)
        return self._initial_states.get(digest, digest)

    def _fingerprint_with_teachers(self, target: object, take: Callable[[object], Fingerprint]) -> Fingerprint:
        code = take(target)
        if self._cache_module in code.installed:  # the recipe may ask for any other model, such as a teacher
            return take((target, [other.target for _, other in sorted(list_user_recipes().items())]))
        return code


def _is_edited(old: _Use, new: _Use, load: Callable[[], Recipe]) -> bool:
    """Return whether two recipes differ in more than time stamps, and values that each construction renews."""
    if old.code != new.code or not new.values or len(old.values) != len(new.values):
        return True

    changed = [i for i, value in enumerate(new.values) if value != old.values[i]]
    changed = [i for i in changed if old.stamp.sub(b"", old.values[i]) != new.stamp.sub(b"", new.values[i])]
    if not changed:
        return False

    try:
        first, second = _list_seeded_values(load), _list_seeded_values(load)
        return any(first[i] == second[i] for i in changed)
    except Exception:  # a constructor may refuse to run again, as when its folder exists
        return True


def _list_seeded_values(load: Callable[[], Recipe]) -> list[bytes]:
    with randomness_kept(torch.device("cpu"), 0):
        return list_values(load())


def _compile_time_stamp(began: float, ended: float) -> re.Pattern[bytes]:
    """Return a pattern for the moments of an interval: seconds since 1970, or a time of day after an optional date."""
    seconds = range(int(began), int(ended) + 2)  # a reading may be rounded up
    moments = [convert(second) for convert in (time.localtime, time.gmtime) for second in seconds]
    stamps = {time.strftime(r"(%Y\D?%m\D?%d\D?)?%H[-:_h]?%M([-:_m]?\d\d)?", moment) for moment in moments}
    return re.compile(rf"({'|'.join([*map(str, seconds), *stamps])})(\.\d+)?".encode())
