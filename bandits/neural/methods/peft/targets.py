"""The options of peft that name layers, matched as peft matches them. peft ignores a name that matches nothing."""

import re
from collections.abc import Collection, Mapping
from typing import Any

from bandits.errors import BadParameter
from bandits.text.wording import join_first_names


def is_excluded(matrix: str, options: Mapping[str, Any]) -> bool:
    """Return whether ``exclude_modules`` names a stacked matrix or its module. peft applies it only to layers."""
    excluded = options.get("exclude_modules") or ()
    names = (matrix, matrix.rpartition(".")[0])
    if isinstance(excluded, str):
        return any(re.fullmatch(excluded, name) for name in names)
    return any(_matches(entry, names) for entry in excluded)


def check_targets(adapted: Any, modules: Collection[str], weights: Collection[str], options: Mapping[str, Any]) -> None:
    """Refuse the names in the options that peft has not obeyed.

    Args:
        adapted: The model that peft has returned.
        modules: The names of the modules before the adaptation.
        weights: Likewise the names of the parameters.
        options: The options that the user has set.
    """
    matrices = getattr(adapted.base_model, "targeted_parameter_names", [])
    targeted = [*getattr(adapted.base_model, "targeted_module_names", []), *matrices]
    config = adapted.peft_config["default"]

    listed = _list_names(options, "target_modules")
    if matrices:  # peft takes the former names of experts, such as w1, out of the list
        listed = [name for name in listed if name in config.target_modules]
    unmatched = [("target_modules", name) for name in listed if not _matches(name, modules)]
    unmatched += [
        ("target_parameters", name)
        for name in _list_names(options, "target_parameters")
        if not _matches(name, matrices)
    ]
    if matrices:
        excluded = _list_names(options, "exclude_modules")
        unmatched += [("exclude_modules", name) for name in excluded if not _matches(name, [*modules, *weights])]
        for option in ("rank_pattern", "alpha_pattern"):
            patterns = _list_names(options, option)
            unmatched += [(option, key) for key in patterns if not _matches_pattern(key, targeted)]

    if unmatched:
        option, name = unmatched[0]
        endings = dict.fromkeys(".".join(each.split(".")[-2:]) for each in targeted)
        raise BadParameter(
            f"{option} has '{name}', which matches nothing in this model: remove it. Adapted are "
            f"{join_first_names([*endings], 'and')}. Name the stacked matrices of experts in target_parameters"
        )
    if ignored := [name for name in matrices if is_excluded(name, options)]:
        raise BadParameter(f"exclude_modules names {ignored[0]}, which is also a target: remove it from the targets")


def _list_names(options: Mapping[str, Any], option: str) -> list[str]:
    """Return the names that an option lists; none if the option is a regular expression."""
    names = options.get(option) or ()
    return [] if isinstance(names, str) else [*names]


def _matches(entry: str, names: Collection[str]) -> bool:
    return any(f".{name}".endswith(f".{entry}") for name in names)


def _matches_pattern(key: str, names: Collection[str]) -> bool:
    return any(re.match(rf"(.*\.)?({key})$", name) for name in names)
