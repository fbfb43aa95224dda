"""Validate and normalise the fields of an experiment: sizes, checkpoints, and lists of agents and environments."""

import operator
import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations
from typing import Any

import numpy as np

from ...errors import BadParameter
from .conversion import as_spec
from .spec.fields import SpecKind
from .spec.specification import Spec
from .values import FLAG_WORDS

MAX_HORIZON = 2**32 - 1  # rounds fill one 32-bit word of the random counter
MAX_REPLICATIONS = 2**31 - 1  # the log numbers replications with 32 bits


def check_common_fields(name: str, replications: Any, seed: Any) -> dict[str, Any]:
    """Check the fields that bandit and neural experiments share, and return the numeric fields."""
    if not re.fullmatch(r"[A-Za-z0-9_][A-Za-z0-9_.-]*", name):
        raise BadParameter(f"an experiment's name must consist of letters, digits, _ . and -, got {name!r}")
    return {
        "replications": check_integer("replications", replications, 1, MAX_REPLICATIONS),
        "seed": check_integer("seed", seed, 0, 2**64 - 1),
    }


def make_log_spaced_rounds(horizon: int, count: int) -> tuple[int, ...]:
    """Return ``min(count, horizon)`` distinct rounds up to the horizon, as even in log t as integers allow."""
    if count < 1:
        raise BadParameter(f"checkpoints must be at least 1, got {count}")
    rounds = [1]
    for n_remaining in range(min(count, horizon) - 1, 0, -1):
        # the next point of the even grid from here to the horizon, but at least one round further
        grid_point = round(rounds[-1] * (horizon / rounds[-1]) ** (1.0 / n_remaining))
        rounds.append(min(max(rounds[-1] + 1, grid_point), horizon - n_remaining + 1))
    return (*rounds[:-1], horizon)


def check_specs(kind: SpecKind, specs: Any, experiment: str) -> tuple[Spec, ...]:
    """Return the agents, environments or trials of an experiment as a tuple; a single one needs no list."""
    if isinstance(specs, Mapping):
        raise BadParameter(
            f"{kind}s must be a list, got a dict: write [{kind}(name, **parameters).named(title), ...], or pass "
            "list(...) of its keys or values"
        )
    if not isinstance(specs, Iterable) or isinstance(specs, str):
        specs = [specs]
    checked = tuple(as_spec(kind, spec) for spec in specs)
    if not checked:
        raise BadParameter(f"experiment '{experiment}' has no {kind}s: give it at least one")
    if (title := _find_duplicate_title(checked)) is not None:
        raise BadParameter(f"two {kind}s of '{experiment}' are called '{title}': give each its own title")
    return checked


def _find_duplicate_title(specs: Sequence[Spec]) -> str | None:
    """Return the first title that is also another spec's label, or None. Without titles, no label is built."""
    titles = [spec.title for spec in specs if spec.title is not None]
    if not titles:
        return None
    distinct = {id(spec): spec for spec in specs}.values()
    label_counts = Counter(label for spec in distinct for label in {spec.label, spec.full_label})
    repeated = (title for title in titles if label_counts[title] > 1)
    return next((title for title in repeated if not _may_share_title(title, distinct)), None)


def _may_share_title(title: str, specs: Iterable[Spec]) -> bool:
    """Return whether the specifications with this label are titled agents in separate groups."""
    namesakes = [spec for spec in specs if title in (spec.label, spec.full_label)]
    are_titled_agents = all(spec.kind == "agent" and spec.title for spec in namesakes)
    return are_titled_agents and not any(first.meets(second) for first, second in combinations(namesakes, 2))


def check_integer(name: str, value: Any, low: int, high: int) -> int:
    """Return a value of any integer type but bool as an int, if it lies from ``low`` to ``high``."""
    is_integer = hasattr(value, "__index__") and not isinstance(value, bool | np.bool_)
    if not is_integer or not low <= operator.index(value) <= high:
        raise BadParameter(f"{name} must be a whole number from {low} to {high}, got {value!r}")
    return operator.index(value)


def read_flag(name: str, value: Any) -> Any:
    """Return a truth value. A text such as "false", which Python counts as true, has the value that it names."""
    if not isinstance(value, str):
        return value
    if value.strip().lower() not in FLAG_WORDS:
        raise BadParameter(f"{name} must be True or False, got {value!r}")
    return FLAG_WORDS[value.strip().lower()]


def read_checkpoints(asked: Any) -> int | tuple[int, ...]:
    """Validate the requested checkpoints, ``asked``: a count or a list of rounds.

    `Experiment.recorded_rounds` later checks the rounds against the horizon.
    """
    if isinstance(asked, Iterable) and not isinstance(asked, str):
        return tuple(check_integer("a checkpoint", t, 1, MAX_HORIZON) for t in asked)
    return check_integer("checkpoints", asked, 1, MAX_HORIZON)
