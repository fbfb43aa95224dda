"""The choice of the adapter for a class that is being registered."""

from __future__ import annotations

from .adapter import Adapter
from .agent import PlainAgent
from .binding import read_class
from .environment import PlainEnvironment
from .forms import find_form
from .learner import PlainLearners
from .roles import Form

_ADAPTERS: dict[Form, type[Adapter]] = {"agent": PlainAgent, "learner": PlainLearners, "environment": PlainEnvironment}


def choose_adapter(kind: str, name: str, cls: type, form: Form | None) -> type:
    """Return the adapter of a plain class. A class on arrays is returned as it is, unless a form is given."""
    form = form or find_form(kind, cls)
    if form is None:
        return cls
    return _ADAPTERS[form].build(name, read_class(cls, form))
