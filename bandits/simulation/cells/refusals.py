"""The reason why a pair is left out, in which every recommended agent was built on the same environment."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from ...errors import UnsupportedProblem
from ...errors.doubts import silence_warnings
from ...numerics.streams import Streams
from ...protocol import Environment
from ...text.recommendations import check_recommendations
from ..cell import Cell
from ..declaring.conversion import as_spec


def explain_refusal(cell: Cell, environment: Environment, refusal: BaseException) -> str:
    """Return the text of a refusal, without the recommended agents that cannot play either.

    The agent is built a second time. The first attempt tests no candidates, because the engine may still rescale.
    """
    if isinstance(refusal, UnsupportedProblem):
        with check_recommendations(partial(can_play, cell, environment)), silence_warnings():
            refusal = _find_error(cell, environment) or refusal
    return str(refusal.__cause__ or refusal)


def can_play(cell: Cell, environment: Environment, name: str) -> bool:
    """Return whether the agent of this name, which may have parameters, can take the place of a cell's agent."""
    with silence_warnings():
        return _find_error(replace(cell, agent=as_spec("agent", name)), environment) is None


def _find_error(cell: Cell, environment: Environment) -> Exception | None:
    try:
        cell.build_agent(environment, Streams(cell.seed, 2))
    except Exception as error:
        return error
    return None
