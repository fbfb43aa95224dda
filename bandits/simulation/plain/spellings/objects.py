"""The reading of the first object of a plain class, which decides what the class alone leaves open."""

from collections.abc import Callable, Collection
from dataclasses import replace
from typing import Any

from ....errors import BadParameter, UnsupportedProblem
from ....protocol import Problem
from ...checking.binding_notes import report
from ..calls import MissingMember
from ..offers import list_unoffered_roles
from ..problems import read_problem
from .classes import Reading
from .decisions import list_ignored_hooks, list_notes
from .defaults import check_arm_count, check_dimension, fills_synonyms, list_constructor_doubts
from .own_names import check_helper_answer, has_helper_answer, has_learners, shares_propensities
from .refusals import explain_constructor_error, explain_missing_streams, refuse_unfit

Construct = Callable[[Reading], Any]
Start = Callable[[Reading, Problem], object]


@explain_missing_streams()
def read_object(
    reading: Reading,
    construct: Construct,
    problem: Problem | None = None,
    *,
    parameters: Collection[str] = (),
    start: Start = lambda reading, problem: None,
) -> Reading:
    """Return the reading of an adapter's first object, and report each guess.

    Args:
        reading: The reading of the class.
        construct: Constructs the adapter's objects by a reading, and returns the first object.
        problem: The problem of an agent or learner. An environment declares its own, and an optimiser has none.
        parameters: The parameters that the user has set.
        start: Starts the adapter with a reading and the problem, and raises if the object cannot play so.

    Raises:
        BadParameter: The meaning of a name is unknown or in doubt, or a method is missing.
        UnsupportedProblem: The object needs a value that the problem does not offer.
    """
    if faults := list(list_constructor_doubts(reading.make, reading.constructor, problem)):
        refuse_unfit(reading, reading.make, problem, parameters, faults)
    if problem is not None and {"act", "update"} <= reading.methods.keys() and not fills_synonyms.get():
        _check_dimension(reading)  # before a problem without features would leave the agent out

    try:
        first = construct(reading)
    except Exception as error:
        explain_constructor_error(reading, problem, parameters, error)
        raise

    if reading.form == "environment":
        return _read_environment(reading, first, start, parameters)
    if problem is not None:
        return _read_player(reading, first, start, problem, parameters)

    reading = _fit(reading, first, None, parameters)
    report(list_notes(reading, first))
    return reading


def _read_player(reading: Reading, first: object, start: Start, problem: Problem, given: Collection[str]) -> Reading:
    """Read the first object of an agent or learner."""
    reading = _fit(reading, first, problem, given)
    reading = replace(reading, ignored_hooks=tuple(list_ignored_hooks(reading, first)))
    if reading.form == "agent" and not fills_synonyms.get():
        _check_dimension(reading)
        if reading.methods["act"].call.names.keys() <= {"t"}:
            check_arm_count(reading.make, reading.constructor, first, given, problem.n_arms)
    start(reading, problem)

    if has_helper_answer(first, reading.form):
        check_helper_answer(first)
    report(list_notes(reading, first, list_unoffered_roles(problem)))
    return replace(reading, shares_propensities=shares_propensities(first))


def _read_environment(reading: Reading, first: object, start: Start, given: Collection[str]) -> Reading:
    """Read the first object of an environment."""
    reading = replace(reading, has_learners=has_learners(first))
    try:
        problem = read_problem(first, reading.has_learners)
    except MissingMember as error:
        refuse_unfit(reading, first, None, given, [str(error)])
        raise

    reading = _fit(reading, first, problem, given)
    reading = replace(reading, ignored_hooks=tuple(list_ignored_hooks(reading, first)))
    start(reading, problem)
    report(list_notes(reading, first))
    return reading


def _fit(reading: Reading, instance: object, problem: Problem | None, given: Collection[str]) -> Reading:
    try:
        return reading.fit(instance, problem)
    except BadParameter, UnsupportedProblem:
        refuse_unfit(reading, instance, problem, given)
        raise


def _check_dimension(reading: Reading) -> None:
    roles = [role for key in ("act", "update") for role in reading.methods[key].call.names]
    check_dimension(reading.make, reading.constructor, roles)
