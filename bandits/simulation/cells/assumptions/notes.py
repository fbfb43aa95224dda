"""The notes of a cell, in the form "assumes X, but Y: remedy", and their warnings."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ....errors import AssumptionWarning, warn_at_caller
from ....text.wording import count
from ...cell import Cell
from ...memo import memoised
from ...specs import Spec
from ...wrappers.shuffled_arms import why_not_shuffled
from .facts import InstanceFacts
from .rules import DECLARED_SCALE, Assumption
from .table import RANDOM_ORDER, TABLE, Row


class Note(NamedTuple):
    """An assumption of a cell's agent that the cell's environment breaks."""

    cell: Cell
    assumption: Assumption
    text: str


def list_notes(cell: Cell, facts: InstanceFacts) -> list[Note]:
    """Return the notes of a cell: for each topic, the first assumption that is broken."""
    notes: dict[str, Note] = {}
    for agent, row in _list_rows(cell.agent):
        assumption = row.assumption
        if assumption.topic in notes or row.is_exempt(agent, facts):
            continue
        if breach := assumption.find_breach(facts):
            remedy = row.remedy.replace(RANDOM_ORDER, _suggest_random_order(facts))
            notes[assumption.topic] = Note(cell, assumption, f"assumes {assumption.statement}, but {breach}: {remedy}")
    return list(notes.values())


def warn_of_notes(notes: Sequence[Note]) -> None:
    """Warn once for each algorithm and assumption, however many cells a sweep has."""
    groups: dict[tuple[str, Assumption], list[Note]] = {}
    for note in notes:
        if note.assumption is not DECLARED_SCALE:  # the constructor has warned, as it does outside a run
            groups.setdefault((note.cell.agent.name, note.assumption), []).append(note)

    for first, *others in groups.values():
        more = f" (and {count(len(others), 'more cell')})" if others else ""
        warn_at_caller(f"{first.cell.label}{more} {first.text}", AssumptionWarning)


@memoised
def _list_rows(agent: Spec) -> list[tuple[Spec, Row]]:
    """Return an agent and the agents inside it, each with its rows of the table."""
    return [(spec, row) for spec in _walk_built_in_agents(agent) for row in TABLE if spec.name in row.agents.split()]


def _walk_built_in_agents(agent: Spec) -> Iterator[Spec]:
    if agent.entries[0].built_in:  # a user's wrapper may change what its inner agent sees
        for value in agent.parameters.values():
            if isinstance(value, Spec):
                yield from _walk_built_in_agents(value)
        yield agent


def _suggest_random_order(facts: InstanceFacts) -> str:
    if why_not_shuffled(facts.problem):
        return "compare on several orders of the arms"
    return "run with shuffle_arms=True"
