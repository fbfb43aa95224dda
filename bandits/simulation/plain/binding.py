"""The binding of a plain class: its form, its methods, and the value that each of their arguments gets.

`read_class` reads a class once, and the adapters and the compiler play by the `Binding` that it returns. The rules:

1. An argument with a listed name of `roles` gets that value, in any order. So does an argument of ``update`` that is
   named after an entry of `Feedback.extras`.
2. Any other argument keeps its default. In a constructor, it is a parameter that users set.
3. If the problem does not offer a value, the argument keeps its default, too; without one, the pair is left out.

Released programs need four exceptions, and the run names each argument that an exception affects:

- After ``(n_arms, seed)``, an argument with a default stays a parameter, and ``reset()`` is not called.
- Beside ``rng``, a ``seed`` with a number as its default stays a parameter: it may fix the instance.
- In an agent's ``select_arm`` and ``update``, a ``t`` or ``adjacency`` with a default keeps that default.
- A learner's ``arm_features`` have the layout of ``context``, (d, K).

A signature with a synonym, or with an unknown name in the place of a missing one, goes to `other_spellings`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from inspect import Parameter
from typing import Any

from ...behaviour import Behaviour
from ...errors import BadParameter, UnsupportedProblem
from ...interfaces import find_optional_methods
from ...protocol import Problem
from ..checking.used_names import is_own_helper
from . import offers
from .calls import (
    Call,
    Method,
    find_method,
    is_required,
    list_parameters,
    list_positional_names,
    may_be_count,
    select_positional,
    takes_any_keyword,
    takes_unnamed,
)
from .helpers import is_helper
from .messaging import SIGNATURES, can_send
from .roles import ALIASES, BASIC_HOOKS, HOOKS, LEADING, VIEW_FIELDS, Form, is_name_for_role, list_roles

_CURRENT = Behaviour().binding
_WITHOUT_ROUND = ("bound", "begin")  # optional methods that are called before the first round


@dataclass(frozen=True)
class Constructor:
    """The arguments of a constructor, or of a factory function.

    Attributes:
        call: The roles of the arguments that the engine fills.
        parameters: The other arguments.
        is_in_order: Whether the constructor begins in the documented order, such as ``(n_arms, seed)``.
        undecided: The arguments whose reading depends on whether the user sets them.
        question: The message for an argument that may be the seed or a parameter; None if there is no doubt.
    """

    call: Call
    parameters: tuple[Parameter, ...]
    is_in_order: bool = True
    undecided: tuple[str, ...] = ()
    question: str | None = None


@dataclass(frozen=True, eq=False)
class Binding:
    """The reading of a plain class.

    Attributes:
        make: The class, or a function that returns an object.
        form: The form of the class.
        behaviour: The `Behaviour.binding` of the release that applies.
        given: The arguments of `Constructor.undecided` that the user has set.
        constructor: The arguments of the constructor.
        methods: The methods that the engine calls. An agent's ``select_arm`` has the key "act". Before `fit`, this has
            only what the class itself shows, as for a problem that offers every value.
    """

    make: Callable[..., Any]
    form: Form
    behaviour: Behaviour
    given: tuple[str, ...]
    constructor: Constructor
    methods: Mapping[str, Method]

    def fit(self, instance: object, problem: Problem | None) -> Binding:
        """Return the binding for an object on its problem, which decides the extras and the kind of action.

        Raises:
            BadParameter: The meaning of an argument is unknown, or a method is missing.
            UnsupportedProblem: A method needs a value that the problem does not offer.
        """
        methods = _read_hooks(instance, self.form, self.behaviour)
        _READERS[self.form](instance, methods, self, problem)
        return replace(self, methods=methods)

    def names_role(self, name: str, role: str) -> bool:
        """Return whether a method of the class has an argument with the name of a role, or with a synonym."""
        return _has_synonym(list_parameters(find_method(self.make, name)), [role])

    def calls_reset(self, holder: object) -> bool:
        """Return whether the engine calls ``reset()`` after the constructor, for an object or its class."""
        reset = find_method(holder, "reset")
        if reset is None or list_parameters(reset) or self.form == "learner":
            return False
        if not self.constructor.is_in_order:
            return True
        # Up to 0.7.0, (n_arms, rng) counted as (n_arms, seed), so a class may have a helper reset() of its own.
        begins_with_rng = self.form == "agent" and self.constructor.call.positional[1] == "rng"
        return begins_with_rng and self.behaviour.resets_after_rng and not is_own_helper(holder, "reset")


def read_class(
    make: Callable[..., Any], form: Form, behaviour: Behaviour = _CURRENT, given: Collection[str] = ()
) -> Binding:
    """Read a plain class, or a function that returns its objects.

    Args:
        make: The class or function.
        form: The form of the class.
        behaviour: The `Behaviour.binding` of the release that applies.
        given: The parameters that the user has set.

    Raises:
        BadParameter: ``make`` is not callable, or a learner lacks its view or a method.
    """
    if not callable(make):
        got = type(make).__name__
        raise BadParameter(
            f"make must be a function that returns a new object for each replication, got one {got}: give "
            f"lambda {', '.join(LEADING[form])}: {got}(...)"
        )

    constructor = _read_view(make) if form == "learner" else read_constructor(make, form, behaviour, given)
    methods: dict[str, Method] = {}
    binding = Binding(
        make, form, behaviour, tuple(n for n in constructor.undecided if n in given), constructor, methods
    )
    if isinstance(make, type):
        methods |= _read_hooks(make, form, behaviour)
        with suppress(BadParameter, UnsupportedProblem, ValueError):  # an object or a problem may supply the rest
            _READERS[form](make, methods, binding, None)
    return binding


# --- Constructors


def read_constructor(
    make: Callable[..., Any], form: Form, behaviour: Behaviour, given: Collection[str], without: tuple[str, ...] = ()
) -> Constructor:
    """Read the constructor of an agent, environment or optimiser, as if the roles ``without`` did not exist."""
    order = LEADING[form]
    listed = list_roles(form, without=without)
    parameters = list_parameters(make)
    undecided: Collection[str] = ()
    question = None

    # First the arguments that every release has filled.
    if _has_listed_constructor(make, order, listed):
        leading = list_positional_names(make)[: len(order)]
        is_in_order = leading in ([*order], [*order[:-1], "rng"])
        named = [p for p in parameters if p.name in listed]
        roles = {p.name: p.name for p in named if _was_always_filled(p, leading, is_in_order)}
    else:
        from .other_spellings import guess_constructor

        named_roles = [role for role in listed if role not in (*order, "rng")]
        parameters, roles, is_in_order, undecided, question = guess_constructor(make, order, named_roles, given)
    roles |= {p.name: p.name for p in parameters if p.name == "world_rng" and p.name in listed}

    # Up to 0.7.0, the other listed names were parameters. So they still are if the user sets them.
    unfilled = [p for p in parameters if p.name in listed and p.name not in roles]
    if behaviour.fills_all_listed_names:
        filled_roles = set(roles.values())
        added = [p.name for p in unfilled if not _is_exception(p, form, filled_roles, is_in_order)]
        roles |= {name: name for name in added if name not in given}

    others = tuple(p for p in parameters if p.name not in roles)
    undecided = dict.fromkeys([*undecided, *(p.name for p in unfilled)])
    return Constructor(Call.of(parameters, roles), others, is_in_order, tuple(undecided), question)


def _has_listed_constructor(make: Callable[..., Any], order: Sequence[str], listed: Sequence[str]) -> bool:
    """Return whether a constructor has no synonym, and no other name that may stand for a role by its position."""
    parameters = list_parameters(make)
    unlisted = [p for p in parameters if p.name not in listed]
    leading = [p for p in select_positional(parameters)[: len(order)] if p.name not in listed]
    if takes_unnamed(make) or takes_any_keyword(make) or _has_synonym(unlisted, listed):
        return False
    return not any(may_be_count(p) or (isinstance(p.default, float) and p.default == 0) for p in leading)


def _was_always_filled(parameter: Parameter, leading: Sequence[str], is_in_order: bool) -> bool:
    """Return whether releases up to 0.7.0 filled a constructor's argument with a listed name."""
    if not is_in_order:
        return parameter.name not in ("n_arms", "horizon", "n_features") or may_be_count(parameter)
    is_needed = is_required(parameter) and parameter.kind is not parameter.KEYWORD_ONLY
    return parameter.name in leading or (is_needed and parameter.name not in ("seed", "rng"))


def _is_exception(parameter: Parameter, form: Form, filled: Collection[str], is_in_order: bool) -> bool:
    """Return whether a constructor's argument stays a parameter despite its listed name: see the top of this file."""
    if parameter.name in filled:  # a synonym has the role
        return True
    if is_required(parameter):
        return False
    if is_in_order and form != "environment" and "seed" in filled:
        return True
    is_second_seed = parameter.name in ("seed", "rng") and ("seed" in filled or "rng" in filled)
    return is_second_seed and parameter.default is not None


def _read_view(learner: Any) -> Constructor:
    """Read the constructor of a learner, whose first argument is its view, after a check of its methods."""
    sends = find_optional_methods(learner, SIGNATURES) or isinstance(getattr(learner, "server", None), type)
    missing = [name for name in ("act", "update", *(SIGNATURES if sends else ())) if not find_method(learner, name)]
    if missing:
        raise BadParameter(
            f"the learner {learner.__name__} has no method {missing[0]}: it needs act(t) and update(t, arm, reward), "
            "and for messages both send(t) and receive(t, sender, message)"
        )

    parameters = list_parameters(learner)
    names = list_positional_names(learner)
    if not names and not takes_unnamed(learner):
        raise BadParameter(f"the learner {learner.__name__} needs a constructor __init__(self, view, *, parameters...)")
    view = names[0] if names else "view"
    call = Call(("view",), {}, {"view": view}, frozenset({"view"}))
    others = tuple(p for p in parameters if p.name != view)
    return Constructor(call, others, undecided=tuple(p.name for p in others if p.name in VIEW_FIELDS))


# --- Methods. A reader adds them to ``methods``; without a problem, it reads the class for any problem.


def _read_agent(holder: object, methods: dict[str, Method], binding: Binding, problem: Problem | None) -> None:
    """Read ``select_arm`` and ``update`` of an agent."""
    name = _find_method_name(holder, "select_arm", "select_arm(), which returns an arm")
    function = find_method(holder, name) or getattr(holder, name)
    choice = read_call(function, (), offers.list_offered_roles("act", problem), offers.match_graph(function))
    methods["act"] = offers.fit_choice(name, function, _without_optional_round(choice), problem)

    name = _find_method_name(holder, "update", "update(arm, reward)")
    function = find_method(holder, name) or getattr(holder, name)
    order = (offers.find_action_role(function, problem), "reward")
    named_roles = offers.list_offered_roles("update", problem)
    extras = offers.match_graph(function) | offers.match_extras(function, problem)
    if (call := _match_listed(function, order, named_roles, extras)) is None:
        from .other_spellings import check_update_names, guess_call

        call = _restore_listed(guess_call(function, order, named_roles, extras), function, order, binding.behaviour)
        if problem is not None:
            check_update_names(function, call, problem, not offers.CONTEXT_ROLES.isdisjoint(methods["act"].call.names))
    methods["update"] = offers.fit_update(name, function, _without_optional_round(call.without(["loss"])), problem)


def read_initialize(holder: object, constructor: Constructor) -> Method | None:
    """Return the method ``initialize(n_arms)`` of an agent whose constructor does not take the number of arms."""
    function = find_method(holder, "initialize")
    if function is None or "n_arms" in constructor.call.names:
        return None
    return Method("initialize", read_call(function, ("n_arms",)))


def _without_optional_round(call: Call) -> Call:
    return call.without({"t"} - call.required)


def _find_method_name(holder: object, listed: str, description: str) -> str:
    """Return the name under which an agent has ``select_arm`` or ``update``."""
    if callable(getattr(holder, listed, None)):
        return listed

    from .other_spellings import guess_method_name

    if name := guess_method_name(holder, listed):
        return name
    raise BadParameter(f"{type(holder).__name__} needs a method {description}")


def _read_learner(holder: object, methods: dict[str, Method], binding: Binding, problem: Problem | None) -> None:
    """Read ``act`` and ``update`` of a learner."""
    sends = can_send(holder)
    for name, order in (("act", ("t",)), ("update", ("t", "arm", "reward"))):
        function = find_method(holder, name)
        unoffered = ("features", "arm_features", "loss")
        named_roles = [role for role in offers.list_offered_roles(name, problem) if role not in unoffered]
        known = offers.match_extras(function, problem) if name == "update" else {}
        if problem is None or problem.has_side_observations or problem.context is None:  # else it may name the context
            known = offers.match_graph(function) | known
        if binding.behaviour.learners_get_arm_features and any(
            p.name == "arm_features" for p in list_parameters(function)
        ):
            known.setdefault("arm_features", "features")  # the layout of the context

        if (call := _match_listed(function, order, named_roles, known)) is None:
            from .other_spellings import LearnerMethod, guess_learner_call

            has_context = problem is None or problem.context is not None
            context_name = methods["act"].call.names.get("context") if name == "update" else None
            description = LearnerMethod(function, order, named_roles, known, has_context, context_name, sends)
            call = _restore_listed(
                guess_learner_call(description, binding.behaviour), function, order, binding.behaviour
            )
        methods[name] = offers.fit_learner_method(name, function, call, problem)


def _read_environment(holder: object, methods: dict[str, Method], binding: Binding, problem: Problem | None) -> None:
    """Read ``step``, ``observe`` and ``best_action`` of an environment."""
    action = offers.find_action_role(find_method(holder, "step"), problem, is_system=True)
    has_outcomes = "outcomes" in methods and action == "arm"
    for name, order in (("step", (action,)), ("observe", ()), ("best_action", ())):
        if (function := find_method(holder, name)) is None:
            continue

        reward = next((p for p in list_parameters(function) if p.name == "reward" and name == "step"), None)
        if reward and is_required(reward) and not has_outcomes:
            raise ValueError("step takes the reward that outcomes() draws: add that method, or remove the parameter")
        takes_reward = reward and (
            is_required(reward) or (has_outcomes and binding.behaviour.step_gets_optional_reward)
        )
        known = {"reward": "reward"} if takes_reward else {}

        if (call := _match_listed(function, order, ("t",), known)) is None:
            from .other_spellings import guess_environment_call

            call = _restore_listed(
                guess_environment_call(function, order, known), function, ("t", *order), binding.behaviour
            )
        # A reward with a default is passed only if a layer has drawn the outcomes.
        defaults = {"reward": reward.default} if reward and takes_reward and not is_required(reward) else {}
        methods[name] = Method(name, call, defaults)

    if "step" not in methods and not has_outcomes:
        raise ValueError(f"{type(holder).__name__} needs a method step(arm), which returns the reward")


def _read_optimiser(holder: object, methods: dict[str, Method], binding: Binding, problem: Problem | None) -> None:
    """Read ``ask`` and ``tell`` of an optimiser, if it has both."""
    ask, tell = (find_method(holder, name) or getattr(holder, name, None) for name in ("ask", "tell"))
    if ask and tell:
        methods["ask"] = Method("ask", read_call(ask, ()))
        methods["tell"] = Method("tell", read_call(tell, ("point", "value"), ("maximised",)))


_READERS = {
    "agent": _read_agent,
    "learner": _read_learner,
    "environment": _read_environment,
    "optimiser": _read_optimiser,
}


def _read_hooks(holder: object, form: Form, behaviour: Behaviour) -> dict[str, Method]:
    """Read the optional methods. With other arguments than those of `HOOKS`, a method is the user's helper."""
    hooks = {}
    for name, needed in HOOKS.get(form, {}).items():
        function = find_method(holder, name)
        if function is None or not (behaviour.calls_further_hooks or name in BASIC_HOOKS):
            continue

        parameters = list_parameters(function)
        listed = [*needed, *([] if name in _WITHOUT_ROUND else ["t"])]
        if (form, name) == ("environment", "log") and behaviour.log_gets_estimate:
            listed.append("estimate")
        roles = {p.name: p.name for p in parameters if p.name in listed}
        if needed and len(roles) < len(parameters):
            from .other_spellings import match_synonyms

            roles = match_synonyms(parameters, needed) | roles

        fits = len(set(roles.values())) == len(parameters) and set(needed) <= set(roles.values())
        if fits and not is_helper(holder, name, roles.values(), behaviour):
            hooks[name] = Method(name, Call.of(parameters, roles))
    return hooks


def read_call(
    function: Callable[..., Any],
    order: Sequence[str],
    named_roles: Sequence[str] = (),
    known: Mapping[str, str] | None = None,
) -> Call:
    """Return the call of a method whose documented arguments are ``order``, and that can also take ``named_roles``."""
    known = known or {}
    if (call := _match_listed(function, order, named_roles, known)) is not None:
        return call

    from .other_spellings import guess_call

    return guess_call(function, order, named_roles, known)


def _match_listed(
    function: Callable[..., Any], order: Sequence[str], named_roles: Sequence[str], known: Mapping[str, str]
) -> Call | None:
    """Return the call that fills a method's listed names; None if the method has another spelling.

    Args:
        function: The method.
        order: The roles of the documented signature, such as ``("arm", "reward")``.
        named_roles: The further roles that the method can take.
        known: The roles of some parameters, such as extras, which the caller has decided.
    """
    offered = [*order, *named_roles]
    listed = {role: role for role in offered if role not in offers.UNLISTED_ROLES}
    listed |= {alias: role for alias, role in ALIASES.items() if role in offered}
    parameters = list_parameters(function)
    roles = {p.name: listed[p.name] for p in parameters if p.name in listed} | dict(known)

    unlisted = [p for p in parameters if p.name not in roles]
    has_open_position = not set(order) <= set(roles.values()) and bool(select_positional(unlisted))
    is_repeated = len(set(roles.values())) < len(roles)
    if has_open_position or is_repeated or takes_unnamed(function):
        return None
    if any(map(is_required, unlisted)) or _has_synonym(unlisted, offered):
        return None
    return Call.of(parameters, roles)


def _restore_listed(guess: Call, function: Callable[..., Any], order: Sequence[str], behaviour: Behaviour) -> Call:
    """Give each name of ``order`` its own value, if a guess gave that value to an option or to no argument."""
    if not behaviour.fills_all_listed_names or takes_unnamed(function):
        return guess
    parameters = list_parameters(function)
    roles = {name: role for role, name in guess.names.items()}
    for parameter in parameters:
        name = parameter.name
        if name in order and name not in guess.required and not roles.get(name, "").startswith(offers.EXTRA):
            roles = {other: role for other, role in roles.items() if role != name} | {name: name}
    return Call.of(parameters, roles)


def _has_synonym(parameters: Sequence[Parameter], roles: Sequence[str]) -> bool:
    return any(is_name_for_role(role, p.name) for p in parameters for role in roles)
