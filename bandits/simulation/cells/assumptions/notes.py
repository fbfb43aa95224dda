"""The notes of a cell, in the form "assumes X, but Y" or "assumes X, but Y: remedy", and their warnings.

Advice on the two forms of a neural baseline is given here too. It concerns no instance, and so is not stored.
"""

from __future__ import annotations

import warnings
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from ....errors import AdviceWarning, AssumptionWarning, warn_at_caller
from ....text.wording import count
from ...cell import Cell
from ...memo import memoised
from ...specs import Spec
from ...wrappers.shuffled_arms import why_not_shuffled
from .facts import InstanceFacts
from .rules import OWN_OBJECTIVE, Assumption
from .table import ALL_LEARNERS, RANDOM_ORDER, TABLE, Row

_BASELINE_FORMS = (("neural_ucb", "neural_ucb_auto"), ("neural_thompson", "neural_thompson_auto"))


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
        is_removed = agent.given.get(row.parameter) is not None or agent.given.get(row.switch)
        if assumption.topic in notes or is_removed or row.is_exempt(agent, facts):
            continue
        if breach := assumption.find_breach(facts):
            remedies = ", or ".join(_list_remedies(row, facts))
            text = f"assumes {assumption.statement}, but {breach}: {remedies}".removesuffix(": ")
            notes[assumption.topic] = Note(cell, assumption, text)
    return list(notes.values())


def are_notes_shown() -> bool:
    """Return whether the warning filters let `warn_of_notes` reach the user."""
    for action, message, category, module, _ in warnings.filters:
        if issubclass(AssumptionWarning, category) and not (message or module):
            return action != "ignore"
    return True


def warn_of_notes(notes: Sequence[Note]) -> None:
    """Warn once for each algorithm and assumption, however many cells a sweep has."""
    groups: dict[tuple[str, Assumption], list[Note]] = {}
    for note in notes:
        groups.setdefault((note.cell.agent.name, note.assumption), []).append(note)

    for first, *others in groups.values():
        more = f" (and {count(len(others), 'more cell')})" if others else ""
        warn_at_caller(f"{first.cell.label}{more} {first.text}", AssumptionWarning)


def advise_both_forms(cells: Sequence[Cell]) -> None:
    """Advise both forms of each neural baseline of which only one form plays."""
    agents = {id(cell.agent): cell.agent for cell in cells}.values()  # many cells share a spec
    names = {spec.name for agent in agents for spec in _walk_built_in_agents(agent)}
    for plain, auto in _BASELINE_FORMS:
        if (plain in names) != (auto in names):
            advice = (
                f"{plain} and {auto} have this project's training, not the paper's. {auto} is better on images, but a "
                f"tuned {plain} often wins elsewhere: run both, each with a tuned scale, beside linucb_auto"
            )
            with suppress(AdviceWarning):  # advice stops no run, even where warnings are errors
                warn_at_caller(advice, AdviceWarning)


@memoised
def _list_rows(agent: Spec) -> list[tuple[Spec, Row]]:
    """Return an agent and the agents inside it, each with its rows of the table."""
    return [(spec, row) for spec in _walk_built_in_agents(agent) for row in TABLE if _is_listed(spec, row, agent)]


def _is_listed(agent: Spec, row: Row, outermost: Spec) -> bool:
    if row.assumption is OWN_OBJECTIVE and agent is not outermost:  # a wrapper decides whose rewards are pooled
        return False
    if row.agents == ALL_LEARNERS:
        return bool(agent.entries[0].abilities.learns_from)
    return agent.name in row.agents.split()


def _walk_built_in_agents(agent: Spec) -> Iterator[Spec]:
    if agent.entries[0].built_in:  # a user's wrapper may change what its inner agent sees
        for value in agent.parameters.values():
            if isinstance(value, Spec):
                yield from _walk_built_in_agents(value)
        yield agent


def _list_remedies(row: Row, facts: InstanceFacts) -> Iterator[str]:
    """Yield the remedies of a row that the environment allows."""
    if row.parameter:
        yield f"set {row.parameter}"
    if row.switch:
        yield f"set {row.switch}=True"
    match row.remedy if row.does_remedy_help(facts) else None:
        case str(name) if name == RANDOM_ORDER and not why_not_shuffled(facts.problem):
            yield "run with shuffle_arms=True"
        case str(name) if name != RANDOM_ORDER and facts.can_play(name):
            yield f"use {name}"
        case {**values}:
            yield from (f"set {name}={value!r}".replace("e-0", "e-") for name, value in values.items())
