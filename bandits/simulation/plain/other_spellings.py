"""Other spellings of plain classes: every guess about a class whose names are not those of the reference.

Released programs rely on these guesses: synonyms, positions, the source text, a trial round and a second call of the
constructor. They are frozen, so add no rule here. `binding` imports this module only for a class that needs a guess,
and the run says what was decided.
"""

from __future__ import annotations

import dis
import functools
import inspect
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import nullcontext, suppress
from inspect import Parameter
from itertools import pairwise
from tokenize import TokenError
from typing import Any, NamedTuple

import numpy as np

from ...behaviour import Behaviour
from ...errors import BadParameter, UnsupportedProblem
from ...protocol import Problem, method
from ..checking.used_names import list_class_functions
from .calls import (
    Call,
    find_method,
    format_signature,
    is_required,
    list_parameters,
    list_positional_names,
    may_be_count,
    select_positional,
    takes_unnamed,
)
from .roles import METHOD_SYNONYMS, ROLES, is_name_for_role, list_roles

Roles = dict[str, str]  # the role of each parameter that the engine fills, by the parameter's name

_COUNT_ROLES = ("n_arms", "horizon", "n_features")
_CONTROL_THEORY = {"k": "t", "u": "arm"}  # the roles in step(k, u)
_DIMENSION_NAMES = ("d", "dim", "dims", "dimension", "dimensions")  # of the features, or of a vector over the arms
_STREAM_ATTRIBUTES = ("size", "instance", "reward", "context")  # of `Streams`, and of no generator
_SHORT_FOR_SEED = re.compile(r"_.*|s|rs|key|rep|replication|run|unused|ignored")  # only in the seed's position
_HYPERPARAMETER = re.compile(r"c|eps|epsilon|alpha|beta|gamma|delta|eta|tau|sigma|lam|lambda_|lr|temperature|window")
# What people call the number of a replication, in lower case and without underscores
_REPLICATION_NAME = re.compile(
    r"(instance|run|rep|replica|replicate|replication|repeat|repetition|trial|experiment|exp|sim|simulation|draw"
    r"|reali[sz]ation|stream|worker|job|salt|nonce|entropy|key|rs|rand|random|rng)(id|idx|index|no|num|number)?"
    r"|id|idx|index"
)
# A call that seeds a generator, or a keyword that passes a seed on, up to its value
_SEEDING_CALL = (
    r"(?:(?:[sS]eed\w*|_rng|Random|RandomState|PCG64|MT19937|Philox|PRNGKey)\([^)]*|(?:seed|random_state)=[^,)\n]*)"
)


# --- Synonyms and positions


def match_synonyms(parameters: Sequence[Parameter], roles: Sequence[str]) -> Roles:
    """Return the roles that the parameters have by their names.

    Among several candidates for a role, a required parameter wins, and then a word beats a single letter. A tie leaves
    the role unassigned.
    """

    def rank(parameter: Parameter) -> tuple[bool, bool]:
        return not is_required(parameter), len(parameter.name) == 1

    role_by_name = {}
    for role in roles:
        candidates = sorted((p for p in parameters if is_name_for_role(role, p.name)), key=rank)
        if len(candidates) == 1 or (candidates and rank(candidates[0]) < rank(candidates[1])):
            role_by_name[candidates[0].name] = role
    return role_by_name


def _expand_parameters(function: Callable[..., Any], order: Sequence[str]) -> list[Parameter]:
    """Return the parameters of a function. ``*args``, or no signature at all, stands for the documented order."""
    named = list_parameters(function)
    if takes_unnamed(function):
        assigned_roles = match_synonyms(select_positional(named), order).values()
        n = len(select_positional(named))
        named[n:n] = [Parameter(role, Parameter.POSITIONAL_ONLY) for role in order[n:] if role not in assigned_roles]
    return named


# --- Methods


def guess_method_name(holder: object, listed: str) -> str | None:
    """Return the name under which an agent has ``select_arm`` or ``update``; None if it has no such method."""
    names = [name for name in METHOD_SYNONYMS[listed] if callable(getattr(holder, name, None))]
    if len(names) > 1:
        cls = holder if isinstance(holder, type) else type(holder)
        raise BadParameter(f"{cls.__name__} has both {names[0]} and {names[1]}: name one of them {listed}")
    return names[0] if names else None


def guess_call(
    function: Callable[..., Any], order: Sequence[str], named_roles: Sequence[str] = (), known: Mapping[str, str] = {}
) -> Call:
    """Give a method's parameters their roles by synonyms, and else by position where the order leaves no doubt.

    Args:
        function: A method of the user's object.
        order: The roles in their documented order, such as ``("arm", "reward")``.
        named_roles: Further roles, which no position gives.
        known: The roles of some parameters, which the caller has decided.

    Raises:
        BadParameter: A parameter without a default has no role.
    """
    parameters = _expand_parameters(function, order)
    order = [role for role in order if role not in known.values()]
    named_roles = [role for role in named_roles if role not in (*order, *known.values())]
    undecided = [p for p in parameters if p.name not in known]
    roles = match_synonyms(undecided, [*order, *named_roles])
    positional = select_positional(undecided)
    if len(positional) >= len(order):
        roles = _drop_accidental_roles(roles, positional, order)
        for parameter, role in zip(positional, order, strict=False):
            is_unassigned = roles.get(parameter.name) in (None, "features")  # the x of update(arm, x) is the reward
            if is_unassigned and role not in roles.values():
                roles[parameter.name] = role

    unknown = [p.name for p in undecided if is_required(p) and p.name not in roles]
    if unknown:
        valid_names = ", ".join([*order, *(role for role in named_roles if ROLES[role].meaning)])
        raise BadParameter(
            f"{format_signature(function)} has the parameter '{unknown[0]}', whose meaning is unknown: give it a "
            f"default, or one of the names {valid_names}"
        )
    return Call.of(parameters, {**roles, **known})


def _drop_accidental_roles(roles: Roles, positional: Sequence[Parameter], order: Sequence[str]) -> Roles:
    """Return the roles except where a parameter's name matches a role only by accident.

    In ``update(index, reward, k=1)``, the option ``k`` is not the arm, since ``index`` would then get no value. In
    ``step(k, u)`` of control theory, ``k`` is the round.
    """
    documented = dict(zip(order, positional, strict=False))
    if {p.name: role for role, p in documented.items()} == _CONTROL_THEORY:
        return dict(_CONTROL_THEORY)

    required = {p.name for p in positional if is_required(p)}
    unfilled = {role for role, p in documented.items() if p.name in required and p.name not in roles}
    return {
        name: role
        for name, role in roles.items()
        if name in required or role not in unfilled or re.search("arm|action|reward", name, re.IGNORECASE)
    }


def guess_environment_call(function: Callable[..., Any], order: Sequence[str], known: Mapping[str, str]) -> Call:
    """Guess the call of ``step``, ``observe`` or ``best_action``, in which the round comes before the action."""
    positional = select_positional(_expand_parameters(function, order))
    if sum(is_required(p) for p in positional if p.name not in known) > len(order):
        order = ("t", *order)
    call = guess_call(function, order, ("t",), known)
    return call if call.names.get("t") == "t" else call.without({"t"} - call.required)


class LearnerMethod(NamedTuple):
    """A learner's ``act`` or ``update``, with what a guess must know of the class and its problem.

    Attributes:
        function: The method.
        order: The roles in their documented order.
        named_roles: The further roles that the method can take.
        known: The roles of some parameters, which the caller has decided.
        has_context: Whether the problem has a context.
        context_name: For ``update``, the name of the context in ``act``.
        sends: Whether the class has ``send`` and ``receive``, as every learner had up to release 0.6.0.
    """

    function: Callable[..., Any]
    order: Sequence[str]
    named_roles: Sequence[str]
    known: Mapping[str, str]
    has_context: bool
    context_name: str | None
    sends: bool


def guess_learner_call(learner: LearnerMethod, behaviour: Behaviour) -> Call:
    """Guess the call of a learner's method. The context may have any name.

    Raises:
        UnsupportedProblem: A parameter without a default has an unknown name, and there is no context.
    """
    function, order = learner.function, learner.order
    parameters = [p for p in _expand_parameters(function, order) if p.name not in learner.known]
    words = [p for p in parameters if len(p.name) > 1 or p.name == "t"]
    roles = match_synonyms(words, [*order, *learner.named_roles])

    # Releases up to 0.6.0 passed the first arguments by position, so they stay there unless words say otherwise.
    by_position = dict(zip((p.name for p in select_positional(parameters)), order, strict=False))
    has_all_positions = len(by_position) == len(order)
    uses_positions = behaviour.learners_fall_back_on_positions or not behaviour.learners_bind_by_name
    may_be_positional = learner.sends and has_all_positions and uses_positions
    leading = by_position
    if not has_all_positions or any(roles.get(word, role) != role for word, role in by_position.items()):
        leading = match_synonyms(parameters, order)
        lacks_play = any(role not in leading.values() for role in order if role != "t")
        is_misplaced = any(name != role and name in list_roles("update") for name, role in by_position.items())
        if may_be_positional and lacks_play and not is_misplaced:
            leading = by_position
    known = {**learner.known, **{word: role for word, role in roles.items() if role not in order}, **leading}

    unknown = next((p.name for p in parameters if is_required(p) and p.name not in known), None)
    if unknown and "context" not in known.values():
        is_usual = unknown == learner.context_name or is_name_for_role("features", unknown)
        if not learner.has_context and not is_usual and not (may_be_positional and leading == by_position):
            raise UnsupportedProblem(
                f"'{unknown}' of {format_signature(function)} gets no value: the environment has no context, and no "
                "entry of that name in the extras of its feedback. Return such an entry, or remove the parameter"
            )
        known[unknown] = "context"

    call = guess_call(function, order, learner.named_roles, known)
    if behaviour.learners_keep_options and "t" in call.names and not _may_be_round(call.names["t"], parameters):
        return call.without(["t"])
    return call


def _may_be_round(name: str, parameters: Sequence[Parameter]) -> bool:
    """Return whether a learner's parameter may be the round, and not an option such as ``epsilon=0.1``."""
    position, parameter = next((i, p) for i, p in enumerate(parameters) if p.name == name)
    default = parameter.default
    if name == "t" or is_required(parameter):
        return True
    if is_name_for_role("t", name):  # but step=0.1 is a step size
        return default is None or (isinstance(default, int | float) and default in (-1, 0, 1))
    placeholders = (-1, 0, 1) if position == 0 else (0,)
    is_placeholder = default is None or (type(default) is int and default in placeholders)
    return is_placeholder and not _HYPERPARAMETER.fullmatch(name)


def check_update_names(function: Callable[..., Any], call: Call, problem: Problem, takes_context: bool) -> None:
    """Refuse an agent's ``update`` if a parameter may have two meanings on this problem.

    Args:
        function: The method.
        call: The guessed roles of its parameters.
        problem: The agent's problem.
        takes_context: Whether the agent's ``select_arm`` takes a context.
    """
    signature = format_signature(function)
    if "loss" in call.required:
        raise BadParameter(
            f"{signature} takes a {call.names['loss']}, but environments give rewards, of which more is better: name "
            "the parameter reward, and convert it, such as by 1 - reward"
        )

    arm_name = call.names.get("arm", "")
    if takes_context and is_name_for_role("features", arm_name):
        raise BadParameter(
            f"'{arm_name}' of {signature} may be the arm or its features: name it arm, context or chosen_features"
        )

    reward_name = call.names.get("reward")
    if problem.has_side_observations and reward_name in ("rewards", "values", "payoffs"):
        raise BadParameter(
            f"'{reward_name}' of {signature} may be the reward of the arm played or the side observations: name it "
            "reward, or observations for a dict from arm to value"
        )
    if problem.n_places is not None and reward_name in ("rewards", "values", "payoffs", "clicks"):
        raise BadParameter(
            f"'{reward_name}' of {signature} may be the reward of the slate or the outcome at each position: name it "
            "reward or observations"
        )


# --- Constructors


class ConstructorGuess(NamedTuple):
    """The reading of a constructor.

    Attributes:
        parameters: All parameters, also those behind ``*args`` and ``**kwargs``.
        roles: The roles of the parameters that the engine fills.
        is_in_order: Whether the constructor begins in the documented order, such as ``(n_arms, seed)``.
        undecided: The parameters that are read otherwise if the user sets one of them.
        question: The message for a parameter that may be the seed or an option; None if there is no doubt.
    """

    parameters: list[Parameter]
    roles: Roles
    is_in_order: bool
    undecided: Collection[str] = ()
    question: str | None = None


def guess_constructor(
    make: Callable[..., Any], order: Sequence[str], named_roles: Sequence[str], given: Collection[str]
) -> ConstructorGuess:
    """Guess the roles of a constructor's parameters.

    The parameter in the seed's position may be the seed under another name, such as ``run_id``. If the user sets that
    parameter, it is an ordinary parameter. Otherwise the parameter gets the seed if the constructor could not be called
    in any other way. If both readings work, the user is asked.

    Args:
        make: The class, or a function that returns an object.
        order: The roles in their documented order, which ends with the seed.
        named_roles: Further roles, which no position gives.
        given: The parameters that the user has set.
    """
    expanded = _expand_parameters(make, order)
    positional = select_positional(expanded)
    if _has_documented_order(positional, order, named_roles):
        return ConstructorGuess(expanded, _assign_by_position(positional, order, named_roles), is_in_order=True)

    available_roles = [*order, "rng", *named_roles]
    parameters = list_parameters(make)
    parameters += _list_inherited_parameters(make, parameters, available_roles)
    by_name = ConstructorGuess(parameters, _assign_by_name(parameters, available_roles), is_in_order=False)
    if not _may_have_documented_order(make, expanded, order, named_roles):
        return by_name

    undecided = {p.name: p for p in positional[: len(order)] if p.name not in by_name.roles}
    if not undecided.keys().isdisjoint(given):
        return by_name._replace(undecided=undecided)
    if any(map(is_required, undecided.values())):
        return ConstructorGuess(expanded, _assign_by_position(positional, order, named_roles), True, undecided)

    seed = positional[len(order) - 1]
    question = (
        f"'{seed.name}' of {format_signature(make)} may be the seed, which differs between replications, or a "
        f"parameter that they share: rename it seed, or pass {seed.name}={seed.default}"
    )
    return by_name._replace(undecided=undecided, question=question)


def _assign_by_position(positional: Sequence[Parameter], order: Sequence[str], named_roles: Sequence[str]) -> Roles:
    """Return the roles of a constructor in the documented order, after which a default marks an option."""
    roles = {p.name: role for p, role in zip(positional, order, strict=False)}
    seed = positional[len(order) - 1].name
    if is_name_for_role("rng", seed):
        roles[seed] = "rng"
    return match_synonyms([p for p in positional[len(order) :] if is_required(p)], named_roles) | roles


def _assign_by_name(parameters: Sequence[Parameter], available_roles: Sequence[str]) -> Roles:
    """Return the roles of any other constructor."""
    roles = match_synonyms(parameters, available_roles)
    for parameter in parameters:
        if roles.get(parameter.name) in _COUNT_ROLES and not may_be_count(parameter):  # T=0.1 is a temperature
            del roles[parameter.name]
    return roles


def _list_inherited_parameters(
    make: Callable[..., Any], declared: Sequence[Parameter], available_roles: Sequence[str]
) -> list[Parameter]:
    """Return the parameters of base classes that a class passes on with ``**kwargs``, if they add a role."""
    inherited: list[Parameter] = []
    constructors = [vars(cls)["__init__"] for cls in getattr(make, "__mro__", ()) if "__init__" in vars(cls)]
    for constructor, base_constructor in pairwise(filter(inspect.isfunction, constructors)):
        if not inspect.getfullargspec(constructor).varkw:
            break
        known = [*declared, *inherited]
        assigned_roles = _assign_by_name(known, available_roles).values()
        missing = [role for role in available_roles if role not in assigned_roles]
        candidates = [p for p in list_parameters(base_constructor) if p.name not in {other.name for other in known}]
        inherited += [
            p.replace(kind=p.KEYWORD_ONLY) for p in candidates if p.name in _assign_by_name(candidates, missing)
        ]
    return inherited


def _has_documented_order(positional: Sequence[Parameter], order: Sequence[str], named_roles: Sequence[str]) -> bool:
    """Return whether the first parameters have the documented order, perhaps under other names."""
    if len(positional) < len(order):
        return False
    seed = positional[len(order) - 1]
    is_seed = is_name_for_role("seed", seed.name) or is_name_for_role("rng", seed.name)
    is_short = _SHORT_FOR_SEED.fullmatch(seed.name) and (is_required(seed) or seed.default in (None, 0))
    if not is_seed and not is_short:
        return False

    role_by_name = match_synonyms(positional, [*order, *named_roles])
    if not is_seed and "seed" in role_by_name.values():
        return False
    return _fits_before_seed(positional, order, role_by_name)


def _may_have_documented_order(
    make: Callable[..., Any], parameters: Sequence[Parameter], order: Sequence[str], named_roles: Sequence[str]
) -> bool:
    """Return whether a constructor has the documented order if the parameter in the seed's position is the seed."""
    positional = select_positional(parameters)
    if len(positional) < len(order):
        return False
    seed = positional[len(order) - 1]
    role_by_name = _assign_by_name(parameters, [*order, "rng", *named_roles])
    if seed.name in role_by_name or {"seed", "rng"} & set(role_by_name.values()):
        return False
    return _fits_before_seed(positional, order, role_by_name) and _may_be_seed(make, seed)


def _fits_before_seed(positional: Sequence[Parameter], order: Sequence[str], role_by_name: Roles) -> bool:
    """Return whether the first parameters may have the roles that come before the seed in the documented order."""
    for parameter, role in zip(positional, order[:-1], strict=False):
        if parameter.name in role_by_name:
            fits = role_by_name[parameter.name] == role
        else:
            is_hyperparameter = _HYPERPARAMETER.fullmatch(parameter.name) or not may_be_count(parameter)
            is_role_taken = any(role_by_name.get(p.name) == role and is_required(p) for p in positional)
            fits = not is_hyperparameter and not is_role_taken
        if not fits:
            return False
    return True


def _may_be_seed(constructor: Callable[..., Any], parameter: Parameter) -> bool:
    """Return whether a parameter is named like the number of a replication, or the source seeds a generator with it."""
    if not is_required(parameter) and parameter.default is not None and type(parameter.default) is not int:
        return False
    if _REPLICATION_NAME.fullmatch(parameter.name.lower().replace("_", "")):
        return True
    seeding_pattern = re.compile(rf"{_SEEDING_CALL}\b_?{parameter.name}\b")
    return any(seeding_pattern.search(source) for source in _read_sources(constructor))


def _read_sources(constructor: Callable[..., Any]) -> Iterator[str]:
    """Yield the source of a function, or of each method of a class, as far as it is known."""
    while isinstance(constructor, functools.partial):
        constructor = constructor.func
    members = [member for cls in getattr(constructor, "__mro__", ()) for member in vars(cls).values()]
    functions = members or [constructor]
    for function in filter(inspect.isfunction, functions):
        with suppress(OSError, SyntaxError, TokenError):  # no file, or the file was edited since its import
            yield inspect.getsource(function)


def retry_with_seed(construct: Callable[[], Any], error: Exception) -> Any:
    """Call a constructor with a number as its ``rng``, as in ``random.Random(rng)``, after a generator has failed.

    Raises:
        Exception: The first ``error``, unless the constructor has accepted the number and then failed on its own.
    """
    with suppress(AttributeError, TypeError):  # the constructor wants a generator after all
        return construct()
    raise error


# --- The dimension d of a constructor (d, seed)

Trial = Callable[[], tuple[Any, Any, Any]]  # returns a spare object, its global generators or None, and its binding


def is_dimension(name: str) -> bool:
    """Return whether the name of a constructor's parameter may count the arms as well as the features."""
    return name.lower() in _DIMENSION_NAMES


def counts_arms(with_arms: Trial, with_features: Trial, problem: Problem) -> bool | None:
    """Return whether ``d`` is the number of arms, by a round on spare objects; None if both readings work."""
    roles = _try_one_round(with_arms, problem)
    if roles is None or roles & {"n_arms", "features", "arm_features", "chosen_features"}:
        return False
    if problem.context is None or "context" not in roles:
        return True
    if problem.context.n_features == problem.n_arms:
        return False
    return True if _try_one_round(with_features, problem) is None else None


def _try_one_round(build: Trial, problem: Problem) -> set[str] | None:
    """Play one round on a spare object if its methods take a ``context``, to see whether its shapes fit.

    Returns:
        The roles that the object's methods take, with "n_arms" if it has ``initialize``; None after an error.
    """
    try:
        policy, generators, binding = build()
        select, learn = binding.methods["act"], binding.methods["update"]
        roles = {*select.call.names, *learn.call.names}
        if problem.context is not None and "context" in roles:
            shape = (problem.context.n_features, problem.n_arms)[: 1 + problem.context.per_arm]
            values = {"t": 1, "context": np.ones(shape), "available": list(range(problem.n_arms)), "absent": []}
            with generators or nullcontext():
                arm = select.call(getattr(policy, select.name), values)
                learn.call(getattr(policy, learn.name), values | {"arm": arm, "reward": 0.5})
    except Exception:  # a true fault shows again when the class is played
        return None
    return roles | {"n_arms"} if method(policy, "initialize") else roles


# --- The form of a class whose signatures leave it open


def is_learner(cls: type) -> bool:
    """Return whether a class is a learner whose only required argument, the view, has another name."""
    parameters = list_parameters(cls)
    names = list_positional_names(cls)
    takes_only_view = len(names) == 1 and any(map(is_required, parameters)) and not hasattr(cls, "initialize")
    takes_role = any(is_name_for_role(role, name) for role in list_roles("agent") for name in names)
    return takes_only_view and not takes_role and _list_update_names(cls)[:3] == ["t", "arm", "reward"]


def is_plain_agent(cls: type) -> bool:
    """Return whether a class is a plain agent, and not a class on arrays whose ``streams`` have another name."""
    names = list_positional_names(cls)
    if names and is_name_for_role("n_arms", names[0]):
        return True
    return "reward" in _list_update_names(cls) and not _reads_streams(cls, names)


def is_plain_environment(cls: type) -> bool:
    """Return whether a class is a plain environment, although its methods would also fit a class on arrays."""
    names = list_positional_names(cls)
    if _reads_streams(cls, names[:1]):
        return False
    takes_seed = any(is_name_for_role(role, name) for role in list_roles("environment") for name in names)
    return takes_seed or sum(map(is_required, select_positional(_expand_parameters(cls, ("seed",))))) != 1


def _list_update_names(cls: type) -> list[str]:
    update = find_method(cls, "update")
    return [] if update is None else list_positional_names(update)


def _reads_streams(cls: type, names: Sequence[str]) -> bool:
    """Return whether a class uses one of these variables as `Streams`, as in ``rng.reward``.

    An attribute that stores such a variable counts, too, and so does a parent's variable ``streams``.
    """
    steps = [step for function in list_class_functions(cls) for step in dis.get_instructions(function)]
    aliases = [*names, "streams"]
    for position, step in enumerate(steps):
        if step.opname == "STORE_ATTR" and _find_stored_variable(steps, position) in (*names, "streams"):
            aliases.append(step.argval)

    return any(
        first.argval in aliases and second.opname == "LOAD_ATTR" and second.argval in _STREAM_ATTRIBUTES
        for first, second in pairwise(steps)
    )


def _find_stored_variable(steps: Sequence[dis.Instruction], position: int) -> object:
    """Return the name ``x`` of the assignment ``self.a = x`` that ends at a position."""
    loaded = steps[position - 1].argval
    if isinstance(loaded, tuple):  # from Python 3.13 on, one instruction loads both variables
        return loaded[0]
    return steps[position - 2].argval
