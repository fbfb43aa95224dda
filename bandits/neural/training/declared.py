"""Declaration of a training recipe by its settings alone.

    register_recipe("my_net", Declared({"steps": 1000, ...}, load=MyRecipe, summary="..."))

So what a trial needs is checked before anything runs, and without torch; the recipe's code is loaded when a model is
asked for.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ...errors import BadParameter, did_you_mean
from ...registry import lookup


@dataclass(frozen=True)
class Declared:
    """Metadata of a recipe, available without loading its code.

    Attributes:
        settings: Every setting with its value.
        load: Returns the recipe (`bandits.neural.training.recipe.Recipe`); may import torch.
        summary: One line that says what it is.
        check: Called with all settings of a training; raises `BadParameter` if one cannot have its value.
        needs: Models that its data come from, for all settings of a training: recipes, and what differs from theirs.
    """

    settings: Mapping[str, Any]
    load: Callable[[], Any]
    summary: str = ""
    check: Callable[[Mapping[str, Any]], None] = lambda settings: None
    needs: Callable[[Mapping[str, Any]], Sequence[tuple[str, Mapping[str, Any]]]] = lambda settings: ()


def changed(recipe: str, changes: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings of a registered recipe, with these changes.

    Raises:
        UnknownName: There is no such recipe.
        BadParameter: It has no such setting, or one that cannot have this value.
    """
    declared: Declared = lookup("recipe", str(recipe)).target
    for name in changes:
        if name not in declared.settings:
            raise BadParameter(
                f"recipe '{recipe}' has no setting '{name}'.{did_you_mean(str(name), declared.settings)} "
                f"It has: {', '.join(declared.settings)}"
            )
    settings = {**declared.settings, **changes}
    declared.check(settings)
    return settings
