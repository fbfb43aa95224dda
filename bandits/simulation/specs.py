"""Specifications of agents, environments and trials: a registered name with its parameters.

    agent("ucb1", c=2.0)
    environment("bernoulli", means=[0.9, 0.8]).named("easy")

Parameters are the keyword-only arguments of the constructor; their annotations say which values are allowed. A
declaration is plain data (numbers, words, lists). It is stored in run.json, hashed into the key of a cell, and sent to
workers. A class that also accepts files or objects has a static method ``resolve``, which replaces them by their
contents when the declaration is made. So the run does not need the file later, and does not notice if it changes.

A parameter that is annotated as `Spec` is itself an agent, as in ``agent("gossip", learner=agent("ucb1", c=1))``. It
can also be given as text, ``"ucb1(c=1)"``. Its parameters, defaults and version count like those of the outer one.

Parameters that a class lists in ``naming_parameters``, such as the names of arms, change no result. They are stored,
but are no part of keys and labels.
"""

from __future__ import annotations

import dataclasses
import inspect
import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from typing import Any, Literal

from ..errors import BadParameter, BanditsError, UsageError, did_you_mean, location_of, with_location
from ..interfaces import SupportsLogExport, SupportsRecommendation, SupportsResolve, supports
from ..numerics.streams import Streams
from ..registry import Entry, find, lookup
from .classes import constructor_advice, former_versions, keywords, known_hints, type_hints
from .delays.schedule import Arrivals
from .hints import coerced, options
from .values import alike, inside, key_of, plain, read_call, short, written

__all__ = ["Spec", "SpecKind", "agent", "alike", "environment", "key_of", "only_known", "plain", "written"]

SpecKind = Literal["agent", "environment", "trial"]

MAX_NESTING = 8  # agents in each other: the text of each level in a cell's key doubles the escapes of those inside


@dataclass(frozen=True)
class Spec:
    """An agent, environment or trial with its parameters.

    Attributes:
        kind, name: Its kind and its registered name.
        given: Parameters that were given.
        title: Name in tables and figures, if it has one; see `named`.
        changed: Parameters that were changed since then, which the title ends with.
        defaults: Of a declaration that was read from a file, the defaults of that time, as `written`. None stands for
            those of today.
        version: Of a declaration that was read from a file, one of the ``former_versions`` of its class. None stands
            for that of today.
        groups: Groups of an experiment that it belongs to; see `in_group`.
    """

    kind: SpecKind
    name: str
    given: Mapping[str, Any]
    title: str | None = None
    changed: Mapping[str, Any] = field(default_factory=dict, compare=False)
    defaults: Mapping[str, Any] | None = field(default=None, compare=False)
    version: int | None = None
    groups: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        """Replace files and third-party objects by their contents, now, whatever becomes of them.

        What fails is reported once the parameters are needed: a worker, or ``resume``, loads an experiment's file
        without the files that it names, and has its parameters from elsewhere.

        Raises:
            BadParameter: Agents are nested more than `MAX_NESTING` deep.
        """
        if find(self.kind, self.name) is not None:  # a trial may be declared before its own file is imported
            with suppress(UsageError):
                vars(self)["given"] = _without_files(self)
        if _nesting(self) > MAX_NESTING:
            raise BadParameter(f"{self.kind} '{self.name}' nests agents more than {MAX_NESTING} deep: use fewer")

    @property
    def parameters(self) -> dict[str, Any]:
        """All parameters, checked against the constructor of the class that is registered now, defaults filled in.

        Raises:
            UnknownName, BadParameter: There is no such agent or environment, or it has no such parameter.
        """
        entry = find(self.kind, self.name)
        # A notebook may register another class under the name. Its id stands for it, since a class may not pickle.
        definition = None if entry is None or entry.built_in else id(entry.target)
        if "_parameters" not in vars(self) or definition not in (None, vars(self)["_definition"]):
            vars(self)["given"] = _without_files(self)
            vars(self).update(_parameters=_resolve(self), _definition=definition)
        parameters: dict[str, Any] = vars(self)["_parameters"]
        return parameters

    def takes(self, parameter: str) -> bool:
        """Whether it has this parameter: `parameters` lacks later ones that have their defaults."""
        return parameter in keywords(self._entry.target)

    @property
    def declared(self) -> dict[str, Any]:
        """Its `parameters` as `written`, without those that later versions have added."""
        known = self._written_parameters() | {name: _spelt_out(inner) for name, inner in self._inner.items()}
        if self.defaults is None:
            return known
        then = {name: value for name, value in self.defaults.items() if name not in self.given}
        return {name: value for name, value in known.items() if name in self.given or name in then} | then

    def _written_parameters(self) -> dict[str, Any]:
        """Return its `parameters` as `written`. They are kept, for every cell asks several times."""
        parameters = self.parameters
        if vars(self).get("_written", (None,))[0] is not parameters:
            vars(self)["_written"] = (parameters, written(parameters))
        known: dict[str, Any] = vars(self)["_written"][1]
        return known

    def __getstate__(self) -> dict[str, Any]:
        """Travel to workers without a second copy of the parameters."""
        return {name: value for name, value in vars(self).items() if name != "_written"}

    @property
    def identity(self) -> list[Any]:
        """Its part of a cell's key: name, parameters and versions."""
        identity: list[Any] = [self.name, self._without_names(self.declared)]
        versions = [entry.version for entry in self.entries]
        differs = getattr(self._entry.target, "differs_between_versions", None)
        if differs is not None and not differs(self.parameters):
            versions[0] = 1  # all its versions play these parameters alike, so the cell keeps its first key
        if max(versions) > 1:  # so that cells of the first version keep their keys
            identity += versions
        return identity

    def _without_names(self, parameters: Mapping[str, Any]) -> dict[str, Any]:
        """Leave out the ``naming_parameters`` of its class."""
        naming = self._class_attribute("naming_parameters")
        return {name: value for name, value in parameters.items() if name not in naming}

    def _class_attribute(self, name: str) -> tuple[str, ...]:
        """Return a list of parameters that its class declares; empty also if the class is not registered yet."""
        entry = find(self.kind, self.name)
        return tuple(getattr(entry and entry.target, name, ()))

    @property
    def entries(self) -> list[Entry]:
        """Its registry entry, followed by those of the agents among its parameters."""
        return [self._entry, *(entry for inner in self._inner.values() for entry in inner.entries)]

    @property
    def _entry(self) -> Entry:
        """Its registry entry; of a former version, with the class that plays that one today."""
        entry = lookup(self.kind, self.name)
        if self.version in (None, entry.version):
            return entry
        former = former_versions(entry.target)
        if self.version not in former:
            raise BadParameter(f"{self.kind} '{self.name}' has version {entry.version}, and cannot play {self.version}")
        return dataclasses.replace(entry, target=former[self.version], version=self.version)

    @property
    def _inner(self) -> dict[str, Spec]:
        """The agents among its parameters, by the names of these."""
        names = _agent_keywords(self._entry.target)
        return {name: value for name in names if isinstance(value := self.parameters.get(name), Spec)}

    @property
    def arrivals(self) -> Arrivals | None:
        """The delays of an environment's feedback; None if it is immediate."""
        own = keywords(self._entry.target)
        others = {name: value for name, value in self.parameters.items() if name not in own}
        return Arrivals.of(others) if others else None

    @property
    def built_in(self) -> bool:
        """True if it comes with the package; False if it, or an agent in it, comes from a plug-in or script."""
        return all(entry.origin.startswith("bandits.") for entry in self.entries)

    @property
    def gives_answers(self) -> bool:
        """Whether it is a best-arm identification agent, which stops and recommends an arm."""
        return supports(self._entry.target, SupportsRecommendation)

    @property
    def label(self) -> str:
        """The title, or the name with the parameters that were given: ``ucb1(c=4)``."""
        if self.title is not None:
            return self.title
        shown = self._without_names(self.given)
        return f"{self.name}({inside(shown)})" if shown else self.name

    @property
    def full_label(self) -> str:
        """Like `label`, with every number of every list."""
        if self.title is not None:
            return self.title
        return _call(self.name, {name: _in_full(value) for name, value in self._without_names(self.given).items()})

    def named(self, title: str) -> Spec:
        """Return a copy with a title for tables, figures and reports: ``environment(...).named("E12")``.

        The title changes no key and no number.

        Raises:
            BadParameter: The title is empty, or longer than one line.
        """
        if not isinstance(title, str) or not title.strip() or not title.isprintable():
            raise BadParameter(f"a title must be one line of text, got {title!r}")
        return dataclasses.replace(self, title=title.strip(), changed={})

    def in_group(self, *groups: str) -> Spec:
        """Return a copy that belongs to these groups, to give the environments of an experiment their own agents.

        An agent plays the environments that share a group with it. An agent without a group plays every environment,
        and an environment without one is played by every agent. Groups change no key and no number.

        Raises:
            BadParameter: No group is given, or one is not a name.

        Example:
            >>> from bandits import Experiment, agent, environment
            >>> arms = environment("bernoulli", means=[0.3, 0.6]).named("arms").in_group("plain")
            >>> users = environment("linear", n_arms=3, n_features=2).named("users").in_group("contextual")
            >>> agents = [agent("ucb1").in_group("plain"), agent("linucb").in_group("contextual")]
            >>> study = Experiment(name="two", environments=[arms, users], agents=agents, horizon=100, replications=2)
            >>> [cell.label for cell in study.cells()]
            ['ucb1 on arms', 'linucb on users']
        """
        if not groups or not all(isinstance(group, str) and group for group in groups):
            raise BadParameter(f"in_group needs one or more names, as in in_group('a', 'b'), got {list(groups)!r:.80}")
        return dataclasses.replace(self, groups=groups)

    def meets(self, other: Spec) -> bool:
        """Whether the groups of an agent and an environment let them play: see `in_group`."""
        if not self.groups or not other.groups:
            return True
        return not set(self.groups).isdisjoint(other.groups)

    def with_parameters(self, **changes: Any) -> Spec:
        """Return a copy with other parameters. The title shows them, as in ``E12(sigma=2)``.

        A parameter among the ``alternatives`` of the class replaces the others of these.
        """
        alternatives = set(self._class_attribute("alternatives"))
        replaced = alternatives if alternatives & changes.keys() else set()
        kept = {name: value for name, value in self.given.items() if name not in replaced}
        changed = {**self.changed, **changes}
        title = self.title
        if title:
            title = title.removesuffix(f"({inside(self.changed)})") + f"({inside(changed)})"
        return dataclasses.replace(self, given={**kept, **changes}, title=title, changed=changed)

    def late(self, **arrivals: Any) -> Spec:
        """Return a copy with delayed feedback, as given by these parameters of `Arrivals`.

        Raises:
            BadParameter: One of them is a parameter of the environment itself, and means something else.
        """
        own = keywords(self._entry.target)
        for name in arrivals:
            if name in own:
                raise BadParameter(
                    f"rewards of {self.label} cannot be delayed: it has its own parameter '{name}'. To change that, "
                    f"use --set {self.name}.{name}={arrivals[name]}"
                )
        return self.with_parameters(**arrivals)

    def build(self, *arguments: Any) -> Any:
        """Construct the agent ``(problem, streams)``, the environment ``(streams)`` or the trial ``()``.

        Raises:
            BadParameter: The constructor refused a parameter's value, or ran out of memory.
            UnsupportedProblem: The agent cannot play the environment.
        """
        entry = self._entry
        own = keywords(entry.target)
        parameters = {name: value for name, value in self.parameters.items() if name in own}  # without the delays
        # tuples, so that a constructor cannot change the declaration's own lists
        parameters |= {name: tuple(value) for name, value in parameters.items() if isinstance(value, list)}
        try:
            return entry.target(*arguments, **parameters)
        except BanditsError as error:
            raise type(error)(f"{self.kind} {self.label}: {error}") from error
        except (ValueError, TypeError) as error:
            where = "" if entry.origin.startswith("bandits.") else location_of(error)
            remedy = constructor_advice(self.kind, entry.target, arguments, parameters)
            raise BadParameter(f"{self.kind} {self.label}: {error}{where}{remedy}") from error
        except MemoryError as error:
            raise BadParameter(
                f"{self.kind} {self.label} needs more memory than is available: use fewer arms, features or learners"
            ) from error
        except (Exception, SystemExit) as error:
            if self.kind == "agent":
                raise  # costs its own cells only, and is reported with them
            raise BadParameter(f"{self.kind} {self.label}: {with_location(error)}") from error

    def bandit_feedback(self) -> dict[str, Any]:
        """Export the log of an environment such as ``logged`` in the format of the package ``obp``."""
        built = self.build(Streams()) if self.kind == "environment" else None
        if not supports(built, SupportsLogExport):
            raise BadParameter(f"{self.kind} {self.label} has no log to export: use environment('logged', data=...)")
        return dict(built.bandit_feedback())

    def as_json(self) -> dict[str, Any]:
        """The declaration as plain data, for `from_json`."""
        declared: dict[str, Any] = {"name": self.name, "parameters": written(self.given)}
        with suppress(UsageError):  # the mistake is reported when it is played
            declared["defaults"] = {name: v for name, v in self.declared.items() if name not in self.given}
        optional = {"title": self.title, "version": self.version, "groups": list(self.groups) or None}
        return declared | {name: value for name, value in optional.items() if value is not None}

    @staticmethod
    def from_json(kind: SpecKind, data: Mapping[str, Any]) -> Spec:
        """Read back what `as_json` wrote. Defaults that have changed since then stay as they were."""
        only_known(data, ("name", "parameters", "defaults", "title", "version", "groups"), f"{kind} '{data['name']}'")
        spec = Spec(kind, data["name"], data["parameters"], defaults=data.get("defaults"), version=data.get("version"))
        if data.get("groups"):
            spec = spec.in_group(*data["groups"])
        return spec if data.get("title") is None else spec.named(data["title"])


written.register(Spec, Spec.as_json)
short.register(Spec, lambda spec: spec.label)


def only_known(data: Mapping[str, Any], known: Iterable[str], what: str) -> None:
    """Refuse a declaration that says more than this version understands: it would play something else.

    Args:
        data: The stored declaration.
        known: The fields that this version reads.
        what: Its subject, for the message.

    Raises:
        BadParameter: It has another field.
    """
    if unknown := sorted(data.keys() - set(known)):
        raise BadParameter(f"{what} has '{unknown[0]}', which this version does not know")


def agent(name: str | type, **parameters: Any) -> Spec:
    """Specify an agent by its registered name or its class, and its parameters.

    Args:
        name: Registered name; ``bandits list agents`` shows all. Or a class of your own: an agent on arrays, a plain
            class or a learner. If it is not registered yet, it is now: ``MyUCB`` as ``my_ucb``.
        **parameters: Keyword arguments of the agent's constructor; ``bandits list agents NAME`` shows them.

    Returns:
        A `Spec`, for `simulate`, `Experiment` or `Policy`. It holds no state: the engine builds an agent for each
        batch. The name and the parameters are checked when the specification is first used.

    Example:
        >>> from bandits import agent
        >>> agent("ucb1", c=0.5).label
        'ucb1(c=0.5)'
        >>> agent("ucb1", c=0.5).named("UCB").label
        'UCB'
    """
    return Spec("agent", _name_of("agent", name), parameters)


def environment(name: str | type, **parameters: Any) -> Spec:
    """Specify an environment by its registered name and parameters.

    Args:
        name: Registered name; ``bandits list environments`` shows all. Or a class of your own, as for `agent`.
        **parameters: Keyword arguments of the environment's constructor; ``bandits list environments NAME`` shows
            them. For delayed, batched or missing feedback, add ``delay``, ``batch_every``, ``missing`` or ``window``.

    Returns:
        A `Spec`, for `simulate` or `Experiment`. It holds no state: the engine builds an environment for each batch.
        The name and the parameters are checked when the specification is first used.

    Example:
        >>> from bandits import environment
        >>> environment("bernoulli", means=[0.9, 0.8]).label
        'bernoulli(means=[0.9, 0.8])'
        >>> environment("bernoulli", means=[0.9, 0.8], delay=100).parameters["delay"]
        100.0
    """
    return Spec("environment", _name_of("environment", name), parameters)


def _name_of(kind: Literal["agent", "environment"], given: object) -> str:
    """Return the name of an agent or environment that is given by its name or its class."""
    if isinstance(given, str):
        return given
    if not isinstance(given, type):
        remedy = f"pass the class itself and its parameters, as in {kind}({type(given).__name__}, ...)"
        if isinstance(given, Spec):
            remedy = "to change the parameters of a specification, use its method with_parameters"
        elif callable(given):
            remedy = "make a class of a formula with @index_policy" if kind == "agent" else "use external_environment"
        raise BadParameter(f"{kind}(...) takes a name or a class, got {given!r:.60}: {remedy}")
    from .class_names import name_class  # here, for the wrappers that it imports are seldom needed

    return name_class(kind, given)


def as_spec(kind: SpecKind, given: object) -> Spec:
    """Return the specification of an agent or environment that is given as one, as a class, or as a text.

    Raises:
        BadParameter: It is none of these.
    """
    if isinstance(given, Spec) and given.kind == kind:
        return given
    if kind != "trial" and isinstance(given, type):
        return Spec(kind, _name_of(kind, given), {})
    if kind != "trial" and isinstance(given, str) and (spec := from_text(kind, given)):
        return spec
    raise BadParameter(f"{kind}s must be declared with {kind}(...), got {given!r:.80}")


def from_text(kind: SpecKind, text: str) -> Spec | None:
    """Read a specification such as ``ucb1(c=1)``; return None if the text has another form.

    Raises:
        BadParameter: It is nested too deeply.
    """
    try:
        name, parameters = read_call(text)
    except BadParameter:
        raise
    except ValueError:
        return None
    return Spec(kind, name, parameters)


def _nesting(spec: Spec) -> int:
    """Return the largest number of specifications in each other, this one included."""
    return 1 + max((_nesting(value) for value in spec.given.values() if isinstance(value, Spec)), default=0)


def _without_files(spec: Spec) -> dict[str, Any]:
    """Apply the class's ``resolve``, if it has one, to what was given.

    Raises:
        UnknownName: There is no such agent or environment, yet.
        BadParameter: A file cannot be read, or an object is not what it should be.
    """
    target = spec._entry.target
    try:
        resolved = target.resolve(spec.given) if supports(target, SupportsResolve) else spec.given
        given = {name: plain(value) for name, value in resolved.items()}
        if spec.kind == "environment" and "delay" not in keywords(target):  # else the name means something of its own
            given = Arrivals.resolve(given)
    except (ValueError, TypeError, OverflowError) as error:
        raise BadParameter(f"{spec.kind} '{spec.name}': {error}") from error
    return given | {name: _as_agent(spec, name, given[name]) for name in _agent_keywords(target) if name in given}


def _resolve(spec: Spec) -> dict[str, Any]:
    """Check given parameters against the constructor's keyword-only ones and fill in the defaults."""
    target = spec._entry.target
    accepted = keywords(target)
    hints = known_hints(target)
    if spec.kind == "environment":  # arrivals are listed only where they are given: other cells keep their keys
        late = {name: p for name, p in keywords(Arrivals).items() if name not in accepted}
        accepted = accepted | {name: p for name, p in late.items() if name in spec.given}
        hints = {**type_hints(Arrivals), **hints}
    for name in spec.given:
        if name not in accepted:
            known = f"It has: {', '.join(accepted) or 'none'}."
            if name in inspect.signature(target).parameters.keys() - {"problem", "streams"}:
                known = f"Write it after a star, as in __init__(self, ..., *, {name}): parameters are keyword-only."
            raise BadParameter(
                f"{spec.kind} '{spec.name}' has no parameter '{name}'.{did_you_mean(name, accepted)} {known}",
                parameter=name,
            )
    resolved = {}
    stored_defaults = {}  # a declaration from a file goes on with the defaults of its time
    if spec.defaults is not None:
        stored_defaults = {**getattr(target, "former_defaults", {}), **spec.defaults}
    for name, parameter in accepted.items():
        where = f"{spec.kind} '{spec.name}': {name}"
        if name in spec.given:
            resolved[name] = coerced(plain(spec.given[name]), hints.get(name, Any), where, name)
        elif name in stored_defaults and stored_defaults[name] != written(parameter.default):
            resolved[name] = coerced(stored_defaults[name], hints.get(name, Any), where, name)
        elif parameter.default is parameter.empty:
            raise BadParameter(f"{spec.kind} '{spec.name}' needs the parameter '{name}'", parameter=name, missing=True)
        else:
            resolved[name] = plain(parameter.default)
    for name in getattr(target, "later_parameters", ()):  # listed only where they change something, too
        # A subclass inherits the tuple, whichever parameters it has.
        if name in resolved and resolved[name] == plain(accepted[name].default):
            del resolved[name]
    for name in resolved.keys() & _agent_keywords(target):
        if inner := _as_agent(spec, name, resolved[name]):
            resolved[name] = inner
            _ = inner.parameters  # its mistakes show with those of the outer one
    try:
        json.dumps(written(resolved))
    except (TypeError, ValueError) as error:
        raise BadParameter(
            f"{spec.kind} '{spec.name}': parameters must be numbers, strings, booleans, null or lists of them ({error})"
        ) from error
    return resolved


def _agent_keywords(target: Any) -> list[str]:
    """Return the names of the parameters that take agents."""
    return _hinted_agents(target) if known_hints(target) else []


@cache
def _hinted_agents(target: Any) -> list[str]:
    return [name for name, hint in type_hints(target).items() if Spec in options(hint)]


def _as_agent(outer: Spec, parameter: str, value: Any) -> Spec | None:
    """Return the value of a parameter that takes an agent.

    Args:
        outer: The specification that has the parameter.
        parameter: Its name.
        value: A `Spec`, a text, a class, or the output of `Spec.as_json`; None if the parameter is optional.
    """
    optional = type(None) in options(type_hints(outer._entry.target)[parameter])
    if (value is None and optional) or (isinstance(value, Spec) and value.kind == "agent"):
        return value
    if isinstance(value, type):
        return agent(value)
    if isinstance(value, Mapping) and {"name", "parameters"} <= value.keys():
        return Spec.from_json("agent", value)
    if isinstance(value, str) and (inner := from_text("agent", value)):
        return inner
    got = f"the {value.kind} {value.label}" if isinstance(value, Spec) else f"{value!r:.200}"
    raise BadParameter(
        f"{outer.kind} '{outer.name}': {parameter} must be an agent, such as ucb1(c=1.0), got {got}",
        parameter=parameter,
    )


def _in_full(value: Any) -> str:
    return value.full_label if isinstance(value, Spec) else json.dumps(written(value))


def _spelt_out(spec: Spec) -> str:
    """Return an agent with all its parameters, as text that `read_call` reads."""
    return _call(spec.name, {name: repr(value) for name, value in sorted(spec.declared.items())})


def _call(name: str, values: Mapping[str, str]) -> str:
    return f"{name}({', '.join(f'{key}={value}' for key, value in values.items())})" if values else name
