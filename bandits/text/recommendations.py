"""The agents that a refusal recommends. In the plan of a run, these are only agents that can play the environment."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from .wording import join_names

_can_play: ContextVar[Callable[[str], bool] | None] = ContextVar("can_play", default=None)


def recommend(*agents: str) -> str:
    """Return the names of agents for a message, as in ``f"use {recommend('ucb1', 'imed')}"``."""
    if (can_play := _can_play.get()) is not None:
        with check_recommendations(None):  # a candidate's own refusal is never shown
            agents = tuple(filter(can_play, agents))
    return join_names(agents, "or") if agents else "another agent"


@contextmanager
def check_recommendations(can_play: Callable[[str], bool] | None) -> Iterator[None]:
    """Let `recommend` leave out the agents that fail this test, inside the block."""
    token = _can_play.set(can_play)
    try:
        yield
    finally:
        _can_play.reset(token)
