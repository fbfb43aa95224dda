"""The choice of the adapter for a class that is being registered."""

from __future__ import annotations

from .agent import build_agent_class
from .environment import build_environment_class
from .forms import is_learner_class, is_plain_agent_class, is_plain_environment_class
from .learner import build_learner_class


def adapt_class(kind: str, name: str, cls: type, is_plain: bool) -> type:
    """Return the adapter of a plain class or a learner. A class on arrays is returned as it is."""
    if kind == "environment":
        return build_environment_class(name, cls) if is_plain or is_plain_environment_class(cls) else cls
    if is_learner_class(cls):
        return build_learner_class(name, cls)
    return build_agent_class(name, cls) if is_plain_agent_class(cls) else cls
