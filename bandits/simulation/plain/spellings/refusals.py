"""The refusal of a class that lacks the methods of its form, or has arguments that nothing fills.

One message has all such faults, and a wrapper with which the class plays unchanged.
"""

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager

import numpy as np

from ....errors import BadParameter, BanditsError, UnsupportedProblem, with_user_line
from ....protocol import Problem, method
from ....system.scopes import set_within
from ....text.wording import join_names
from ...checking.binding_notes import collected_notes
from ..calls import format_signature, is_required, list_parameters, select_positional
from ..forwarding import Forwarded
from ..notes import name_class
from ..offers import CONTEXT_ROLES, NeedsListedName
from ..roles import LEADING, is_name_for_role, list_roles
from ..wrapper_template import CONTEXT_SHAPES, NUMBERING, describe_wrapper
from .classes import Reading
from .decisions import list_guesses
from .defaults import list_constructor_doubts, takes_count

_TEXTBOOK_PROBLEM = Problem(n_arms=2, horizon=2)  # stands for a problem that is not yet known
_STREAM_ATTRIBUTES = ("size", "instance", "reward", "context", "agent")  # of `Streams`, and of no generator


def describe_unset_arguments(reading: Reading, given: Collection[str]) -> str | None:
    """Return the refusal of a constructor that cannot be called with these parameters; None if it can.

    A missing parameter after a ``*`` is no reason by itself, since it is reported like that of a built-in class.
    """
    constructor = reading.constructor
    unset = [p for p in constructor.parameters if p.name not in (*given, "problem", "streams") and is_required(p)]
    if not unset and constructor.question is None:
        return None

    errors = _list_method_errors(reading, reading.make, None)
    if not (errors or constructor.question or select_positional(unset)):
        return None

    faults = [constructor.question] if constructor.question else []
    faults += [_describe_unset(reading, [p.name for p in unset])] if unset else []
    if reading.form == "agent":
        with set_within(collected_notes, {}):
            faults += list_constructor_doubts(reading.make, constructor, _TEXTBOOK_PROBLEM)
    return _format_refusal(reading, reading.make, None, given, [*faults, *map(str, errors)])


def refuse_unfit(
    reading: Reading, holder: object, problem: Problem | None, given: Collection[str], faults: Sequence[str] = ()
) -> None:
    """Refuse a class or object with some known faults, or whose methods cannot be bound.

    Raises:
        BadParameter: There is such a fault.
        UnsupportedProblem: The only fault is a synonym of the context, which may suit another problem.
    """
    errors = _list_method_errors(reading, holder, problem)
    is_wrong = bool(faults) or not all(isinstance(error, UnsupportedProblem) for error in errors)
    if is_wrong or any(isinstance(error, NeedsListedName) for error in errors):
        error_class = BadParameter if is_wrong else UnsupportedProblem
        raise error_class(_format_refusal(reading, holder, problem, given, [*faults, *map(str, errors)]))


def explain_constructor_error(
    reading: Reading, problem: Problem | None, given: Collection[str], error: Exception
) -> None:
    """Refuse a class whose constructor has failed, if the binding may be the cause, or the class cannot play anyway.

    Raises:
        BadParameter: That is so. The message begins with the constructor's error.
    """
    faults = [with_user_line(error)]
    if (name := _find_eliminated(reading)) and not isinstance(error, BanditsError):
        faults.append(f"'{name}' of {format_signature(reading.make)} got the number of arms: else pass {name}=...")
    errors = _list_method_errors(reading, reading.make, problem)
    if faults[1:] or not all(isinstance(other, UnsupportedProblem) for other in errors):
        refuse_unfit(reading, reading.make, problem, given, faults)

    names = reading.constructor.call.names
    filled = names.values()
    inherited = [p.name for p in list_parameters(reading.make) if isinstance(p, Forwarded) and p.name in filled]
    if inherited and isinstance(error, TypeError):
        raise BadParameter(
            f"{faults[0]}. The engine passes {join_names(inherited, 'and')} through **kwargs. If {name_class(reading)} "
            "sets such an argument of its parent itself, name the other arguments in place of **kwargs"
        ) from error

    # As from random.Random(rng), RandomState(rng), or scikit-learn's check of a random state
    if "rng" in names and (isinstance(error, TypeError) or (isinstance(error, ValueError) and "seed" in str(error))):
        remedy = f"'{names['rng']}' gets a NumPy generator: for a number, name it seed"
        raise BadParameter(f"{faults[0]}. {remedy}") from error


@contextmanager
def explain_missing_streams() -> Iterator[None]:
    """Name the remedy for a class on arrays that has asked for ``rng``, and uses that generator as its streams."""
    try:
        yield
    except AttributeError as error:
        if not isinstance(error.obj, np.random.Generator) or error.name not in _STREAM_ATTRIBUTES:
            raise
        raise BadParameter(f"{with_user_line(error)}. For a class on arrays, name the argument streams") from error


def list_advice(reading: Reading) -> Iterator[str]:
    """Yield the conventions that a class from elsewhere may have broken, after an error in its first rounds."""
    if guesses := list_guesses(reading, reading.make):
        yield f"{name_class(reading)}: the engine reads {join_names(guesses, 'and')}. {NUMBERING}"
    if method(reading.make, "initialize") and (reading.form != "agent" or "n_arms" in reading.constructor.call.names):
        yield f"The engine does not call {name_class(reading)}.initialize: call it in the constructor, or in a wrapper."
    if any(CONTEXT_ROLES & bound.call.names.keys() for bound in reading.methods.values()):
        yield CONTEXT_SHAPES


def _list_method_errors(reading: Reading, holder: object, problem: Problem | None) -> list[Exception]:
    """Return the error of each method. A function, or a class that delegates, shows its methods only in an object."""
    if holder is reading.make and (not isinstance(holder, type) or hasattr(holder, "__getattr__")):
        return []
    with set_within(collected_notes, {}):
        return reading.make_reader(holder, problem).list_errors()


def _find_eliminated(reading: Reading) -> str | None:
    """Return the constructor's argument that gets the number of arms by elimination; None if there is none."""
    name = reading.constructor.call.names.get("n_arms")
    return None if name is None or is_name_for_role("n_arms", name) else name


def _describe_unset(reading: Reading, names: Sequence[str]) -> str:
    unused = []
    if reading.form != "learner":
        roles = dict.fromkeys([*LEADING[reading.form], *list_roles(reading.form)])
        unused = [role for role in roles if role not in reading.constructor.call.names]
    subject = "parameter" if len(names) == 1 else "parameters"
    quoted = join_names([f"'{name}'" for name in names], "and")
    values = ", ".join(f"{name}=..." for name in names)
    listed = f". The engine fills the names {', '.join(unused)}" if unused else ""
    return f"{format_signature(reading.make)} needs the {subject} {quoted}: pass {values}{listed}"


def _format_refusal(
    reading: Reading, holder: object, problem: Problem | None, given: Collection[str], faults: Sequence[str]
) -> str:
    constructor = reading.constructor
    roles: dict[str, str | None] = {name: role for role, name in constructor.call.names.items()}
    if name := _find_eliminated(reading):
        roles[name] = None
    if not takes_count(reading.make, constructor):
        roles |= {name: None for name, role in constructor.unfilled.items() if role in ("n_arms", "n_features")}

    context = None if problem is None else problem.context
    wrapper = describe_wrapper(reading.make, reading.form, holder, roles, given, context=context)
    faults = list(dict.fromkeys(faults))
    if len(faults) == 1:
        return f"{faults[0]}\n\n{wrapper}"
    lines = "".join(f"\n  - {fault}" for fault in faults)
    return f"{name_class(reading)} cannot play as a plain {reading.form}:{lines}\n\n{wrapper}"
