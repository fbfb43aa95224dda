"""The class `Spec`: a registered name with its parameters and version, its label, its key and its stored form."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from inspect import isfunction
from typing import TYPE_CHECKING, Any, Literal

from ...active_pin import get_pin, under_pin
from ...behaviour import Behaviour
from ...errors import BadParameter, BanditsError, UsageError, location_of, with_location
from ...interfaces import SupportsLogExport, SupportsRecommendation, supports
from ...labels.alignment import LABELS, Record, get_arm_labels
from ...labels.matching import Labels, to_names
from ...numerics.streams import Streams
from ...problem import Problem
from ...registry import Entry, find, lookup
from ...version import __version__
from ..delays.schedule import Arrivals
from . import releases
from .class_names import name_class
from .classes import advise_on_constructor, list_parameters_of_type, read_parameters, read_type_hints
from .hints import split_union
from .library_values import CODECS, Codec
from .memo import memoised
from .parameters import (
    Resolved,
    complete_parameters,
    erase_types,
    make_arguments,
    normalise_form_for_key,
    outline_value,
    restore_value,
    store_given,
)
from .readings import Reading, Readings, collect_readings, select_reading
from .spec_texts import advise_on_attribute, format_call, format_value
from .typed_values import Form, Typed, list_forms, split_value
from .values import format_for_label, format_parameters, read_call, to_json_data, to_plain_data

SpecKind = Literal["agent", "environment", "trial"]

INNER = "of"  # the parameter in which a layer, such as multi_agent, takes its environment
MAX_NESTING = 8  # the text of each level in a cell's key doubles the escapes of the inner levels


@dataclass(frozen=True, repr=False)
class Spec:
    """An agent, environment or trial with its parameters.

    Attributes:
        kind, name: The kind and the registered name.
        given: Parameters that were given, as plain data; also ``version``, if one was asked for.
        title: Name in tables and figures, or None; see `named`.
        changed: Parameters that were changed after the title was set. The title ends with their values.
        defaults: For a spec that was read from a file, the defaults of that time as JSON. None means the current
            defaults.
        version: For a spec that was read from a file, one of the ``former_versions`` of the class. None means the
            current version.
        groups: The groups of an experiment that the spec belongs to; see `in_group`.
        types: The forms (type records) that restore the values of ``given`` and ``defaults`` for a user's class.
        release: The release whose versions, defaults and types of parameters apply; see `Experiment`.
        former_key: Whether the key omits the version of the parent class, as in some stored runs.
        keeps_types: Whether ``release`` leaves the types of parameters alone, as in what release 0.6.0 stored.
        labels: The labels of parameters that were given as Series, dicts or frames, by parameter and axis. Labels are
            in no key.
        stored_by: For a plain class that a release up to 0.7.0 has stored, that release. Its binding then applies,
            whatever ``release`` says, and is not part of the key.
        readings: The given parameters as each release reads them, for `pin`; None before they are read.
    """

    kind: SpecKind
    name: str
    given: Mapping[str, Any]
    title: str | None = None
    changed: Mapping[str, Any] = field(default_factory=dict, compare=False)
    defaults: Mapping[str, Any] | None = field(default=None, compare=False)
    version: int | None = None
    groups: tuple[str, ...] = ()
    types: Mapping[str, Form] = field(default_factory=dict)
    release: str | None = None
    former_key: bool = False
    keeps_types: bool = field(default=False, compare=False)
    labels: Record = field(default_factory=dict, compare=False)
    stored_by: str | None = None
    readings: Readings | None = field(default=None, compare=False)

    def __post_init__(self) -> None:
        """Replace files and third-party objects by their contents, so that later changes to them have no effect.

        Errors are deferred until the parameters are needed: a worker, or ``resume``, may load an experiment's file
        without the data files, and gets the parameters from elsewhere.

        Raises:
            BadParameter: Agents or environments are nested more than `MAX_NESTING` deep.
        """
        if find(self.kind, self.name) is not None:  # a trial may be declared before its own file is imported
            original = self._reading
            with under_pin(self.release) as dependence, suppress(UsageError):
                self._store_given()
            if self.readings is None:
                self._store_readings(partial(self._declare_again, original), original["given"], dependence.releases)
        if _measure_nesting(self) > MAX_NESTING:
            nested = "environments" if self.inner_environment else "agents"
            raise BadParameter(f"{self.kind} '{self.name}' nests {nested} more than {MAX_NESTING} deep: use fewer")

    def __repr__(self) -> str:
        """Return the call that makes this spec."""
        values = [f"{name}={format_value(data, self.types.get(name))}" for name, data in self.given.items()]
        if self.version is not None and "version" not in self.given:
            values.append(f"version={self.version}")
        text = f"{self.kind}({', '.join([repr(self.name), *values])})"
        if self.title is not None:
            text += f".named({self.title!r})"
        if self.groups:
            text += f".in_group({', '.join(map(repr, self.groups))})"
        return text

    if not TYPE_CHECKING:  # a type checker would accept any attribute

        def __getattr__(self, name: str) -> object:
            """Give advice if the spec is mistaken for the agent or environment that it describes."""
            if advice := advise_on_attribute(vars(self).get("kind"), name):
                raise AttributeError(advice)
            return object.__getattribute__(self, name)

    def __getstate__(self) -> dict[str, Any]:
        """Pickle as plain data. Each process reads the defaults of a user's class itself."""
        self._store_new_values()
        resolved = vars(self).get("_last_resolved")
        if resolved and not resolved.is_built_in:
            resolved = None
        return vars(self) | {"_last_resolved": resolved}

    def _store_given(self) -> None:
        """Turn the given values into data and forms, and nested agents and environments into specifications."""
        entry = self._entry
        labels = {LABELS: self.labels} if self.labels else {}
        with under_pin(self.release):
            names = _list_nested(entry, self.given)
            nested = {name: _read_nested_spec(entry, name, self.given[name]) for name in names}
            stored = store_given(entry, {**self.given, **nested, **labels}, {**self.types, **dict.fromkeys(nested)})
        vars(self)["labels"] = stored.pop(LABELS, Typed({})).data
        vars(self)["given"] = {name: value.data for name, value in stored.items()}
        vars(self)["types"] = {**self.types, **{name: value.form for name, value in stored.items()}}

    @property
    def _reading(self) -> Reading:
        return {"given": self.given, "types": self.types, "labels": self.labels}

    def _read_as(self, release: str) -> Spec:
        """Return a copy that has no pin, and only the reading of a release."""
        return dataclasses.replace(self, release=None, readings={}, **select_reading(self.readings or {}, release))

    def _declare_again(self, original: Reading, release: str, values: Mapping[str, Any]) -> Spec:
        return dataclasses.replace(self, release=None, readings={}, **{**original, "given": values})

    def _store_readings(
        self, declare: Callable[[str, Mapping[str, Any]], Spec], values: Mapping[str, Any], differing: Iterable[str]
    ) -> None:
        """Fill `readings`.

        Args:
            declare: Makes this specification again, from a release and the values.
            values: The values that the user has just given.
            differing: The releases that may read the parameters differently, apart from nested specifications.
        """
        nested = {
            name: value
            for name, value in values.items()
            if isinstance(value, Spec) or list_forms(self.types.get(name), "spec")
        }
        used_up = {name: self.given.get(name) for name, value in values.items() if isinstance(value, Iterator)}

        def read(release: str) -> Reading:
            read_again = _map_specs(lambda inner: inner._read_as(release) if inner.readings else inner, nested)
            spec = declare(release, {**values, **read_again, **used_up})
            spec._store_given()  # raises a deferred error
            return spec._reading

        inner_specs: list[Spec] = []
        _map_specs(inner_specs.append, nested)
        differing = set(differing).union(*(inner.readings or () for inner in inner_specs))
        pin = self.release or get_pin()
        known = {} if pin else {__version__: self._reading}
        readings = collect_readings(read, differing, known)
        vars(self).update(select_reading(readings, pin), readings=readings)

    def _store_new_values(self) -> None:
        """Store the values of a user's class that was registered after the declaration, or raise a deferred error."""
        if self.given.keys() - self.types.keys() and self._is_user_defined:
            self._store_given()

    @property
    def _is_user_defined(self) -> bool:
        entry = find(self.kind, self.name)
        return entry is not None and not entry.built_in

    @property
    def parameters(self) -> dict[str, Any]:
        """All parameters, checked against the constructor of the class that is registered now, defaults filled in.

        Raises:
            UnknownName, BadParameter: There is no such agent or environment, or it has no such parameter.
        """
        return self._resolved.data

    @property
    @memoised
    def _resolved(self) -> Resolved:
        """All parameters with their forms, cached while the class and its defaults stay the same."""
        entry = self._entry
        resolved: Resolved | None = vars(self).get("_last_resolved")
        if resolved is None or not resolved.is_current(entry):
            self._store_new_values()
            self._store_given()  # this restores each value once, as a check
            resolved = vars(self)["_last_resolved"] = Resolved(entry, self._complete_parameters(entry))
        return resolved

    def _complete_parameters(self, entry: Entry) -> dict[str, Typed]:
        arguments = dict(self.given)
        if self._asks_for_version:
            del arguments["version"]

        defaults = {}
        if self.release is not None:
            if entry.built_in:
                defaults = Behaviour(self.release).get_former_defaults(entry.kind, entry.name)
            if isinstance(arguments.get("digest"), str):
                arguments["digest"] = releases.pin_digest(arguments["digest"], self.release)
        if self.defaults is not None:  # a declaration from a file goes on with the defaults of its time
            defaults = {**getattr(entry.target, "former_defaults", {}), **self.defaults}

        given = self._pin_types(self._attach_forms(arguments))  # first, because annotations convert plain data
        complete = self._pin_types(complete_parameters(entry, given, self._attach_forms(defaults)))
        for name, value in complete.items():
            if self.release is not None and list_forms(value.form, "spec"):
                complete[name] = split_value(_pin_specs(restore_value(entry, name, value), self))
        for name in _list_nested(entry, complete):
            if inner := _read_nested_spec(entry, name, complete[name].data):
                if self.release is not None:
                    inner = dataclasses.replace(_pin_specs(inner, self), former_key=self.former_key)
                if self.stored_by is not None:
                    inner = dataclasses.replace(inner, stored_by=self.stored_by)
                _ = inner.parameters  # raises the errors of the nested spec now
                complete[name] = Typed(inner)
        return complete

    def pin(self, release: str | None) -> Spec:
        """Return a copy that is pinned to a release, or to no release for None."""
        if release == self.release:
            return self
        reading = select_reading(self.readings or {}, release)
        return dataclasses.replace(
            self, release=release, former_key=False, keeps_types=False, stored_by=None, **reading
        )

    def mark_stored(self, release: str) -> Spec:
        """Return the spec with the binding that its plain classes had in the release that has stored the spec."""
        if self.stored_by is None and releases.implies_binding(release):
            with suppress(UsageError):  # the mistake is reported when the spec is played
                marked = dataclasses.replace(self, stored_by=release)
                return marked if any(entry.is_plain for entry in marked.entries) else self
        return self

    @property
    def _has_plain_parameters(self) -> bool:
        return not (Behaviour(self.release).parameters_keep_types or self.keeps_types)

    def _pin_types(self, values: dict[str, Typed]) -> dict[str, Typed]:
        return erase_types(self._entry, values) if self._has_plain_parameters else values

    def _attach_forms(self, values: Mapping[str, Any]) -> dict[str, Typed]:
        return {name: Typed(data, self.types.get(name)) for name, data in values.items()}

    def takes(self, parameter: str) -> bool:
        """Return whether the constructor has a parameter. `parameters` omits ``later_parameters`` at defaults."""
        return self._aliases.get(parameter, parameter) in read_parameters(self._entry.target)

    @property
    def _aliases(self) -> dict[str, str]:
        """The stored name of each parameter that has a second spelling."""
        pairs = self._get_class_attribute("parameter_aliases")
        return {alias: name for alias, name in pairs if alias not in read_parameters(self._entry.target)}

    @property
    def declared(self) -> dict[str, Any]:
        """The `parameters` as JSON data, without any that were added after the spec was stored."""
        current = self._resolved.json_data | {name: _format_with_defaults(inner) for name, inner in self._inner.items()}
        if self.defaults is None:
            return current
        stored_defaults = {name: value for name, value in self.defaults.items() if name not in self.given}
        stored_parameters = {
            name: value for name, value in current.items() if name in self.given or name in stored_defaults
        }
        return stored_parameters | stored_defaults

    @property
    def _declared_forms(self) -> dict[str, Form]:
        """The forms of the `declared` parameters that have one."""
        forms = {name: value.form for name, value in self._resolved.values.items() if value.form}
        return {name: form for name, form in forms.items() if self.defaults is None or name in self.types}

    @property
    @memoised
    def identity(self) -> list[Any]:
        """The spec's part of a cell's key: name, parameters, versions and types."""
        identity: list[Any] = [self.name, self._drop_naming_parameters(self.declared)]
        versions = [self._entry.version, *self._nested_versions]
        if not releases.versions_differ(self._entry, self.parameters) or self.version == versions[0] == 0:
            versions[0] = 1  # the version has no effect here, or a stored run has version 0 under this key
        if set(versions) != {1}:  # so that cells of the first version keep their keys
            identity += versions
        if details := self._key_details:
            identity.append(details)
        return identity

    @property
    def _nested_versions(self) -> list[int]:
        """The versions of the nested agents and environments for the key, in the order of `entries`."""
        versions = []
        for inner in self._inner.values():
            versions += [releases.find_nested_version(inner._entry, inner.parameters), *inner._nested_versions]
        return versions

    @property
    def _key_details(self) -> dict[str, Any]:
        """The part of `identity` that only users' classes have: types, the parent's version, and the binding."""
        if self._entry.built_in and not self.types and not self._inner:
            return {}

        forms = self._drop_naming_parameters(self._declared_forms)
        details: dict[str, Any] = {name: normalise_form_for_key(form) for name, form in forms.items()}
        details |= {name: inner._key_details or None for name, inner in self._inner.items()}
        if not self.former_key and releases.versions_differ(self._entry, self.parameters):
            details["parent version"] = releases.find_parent_version(self._entry)
        details["the binding"] = self._binding_changes or None
        return {name: detail for name, detail in details.items() if detail is not None}

    @property
    @memoised
    def versions(self) -> dict[str, int]:
        """The versions by name: of the class, of a built-in parent, and of nested agents."""
        inner = {name: version for spec in self._inner.values() for name, version in spec.versions.items()}
        if self._binding_changes:  # so that no table pools these cells with those of another binding
            inner[f"binding of {self.name}"] = self._entry.target.binding.behaviour.binding_version
        return inner | releases.list_versions(self._entry, self.parameters)

    @property
    @memoised
    def _binding_changes(self) -> dict[str, str]:
        """The part of a plain class's binding that differs from the binding which older keys imply."""
        return self._entry.target.list_changes() if self._entry.is_plain and self.stored_by is None else {}

    def _drop_naming_parameters(self, parameters: Mapping[str, Any]) -> dict[str, Any]:
        """Leave out the ``naming_parameters`` that the registered class lists."""
        naming = self._get_class_attribute("naming_parameters")
        return {name: value for name, value in parameters.items() if name not in naming}

    def _get_class_attribute(self, name: str) -> tuple[Any, ...]:
        """Return a class attribute that lists parameters; empty if it is missing or the class is not registered."""
        entry = find(self.kind, self.name)
        return tuple(getattr(entry and entry.target, name, ()))

    @property
    @memoised
    def entries(self) -> list[Entry]:
        """The registry entry, followed by the entries of nested agents and environments."""
        return [self._entry, *(entry for inner in self._inner.values() for entry in inner.entries)]

    @property
    @memoised
    def _entry(self) -> Entry:
        """The registry entry, with the class of the requested version, and for a plain class, of its binding."""
        requested = None
        if self._asks_for_version:
            requested = to_plain_data(self.given["version"])
        version = self.version if requested is None else requested
        entry = releases.select_version(lookup(self.kind, self.name), version, self.release)
        if not entry.is_plain:
            return entry
        return dataclasses.replace(entry, target=entry.target.rebind(self.stored_by or self.release, self.given))

    @property
    def _asks_for_version(self) -> bool:
        """Whether ``version`` was given, and is not a parameter of the constructor."""
        return "version" in self.given and "version" not in read_parameters(lookup(self.kind, self.name).target)

    @property
    @memoised
    def _inner(self) -> dict[str, Spec]:
        """The agents and environments among the parameters, by the parameter's name."""
        names = list_parameters_of_type(self._entry.target, Spec)
        return {name: value for name in names if isinstance(value := self.parameters.get(name), Spec)}

    @property
    def inner_environment(self) -> Spec | None:
        """The environment that this layer wraps; None if the spec is not a layer."""
        inner = self.given.get(INNER)
        if isinstance(inner, Spec) and inner.kind == "environment":
            return inner
        return None

    @property
    def layers(self) -> list[Spec]:
        """This specification, followed by the environments that it wraps, from the outside in."""
        inner = self.inner_environment
        return [self] if inner is None else [self, *inner.layers]

    @property
    def arm_labels(self) -> Labels | None:
        """The labels of the arms in the parameters of these `layers`; None if no parameter had any."""
        labels = get_arm_labels(self.labels)
        inner = self.inner_environment
        if inner is None or to_names(labels or ()) or self._is_user_defined:  # a user's layer may reorder the arms
            return labels
        return inner.arm_labels or labels

    @property
    @memoised
    def arrivals(self) -> Arrivals | None:
        """The delays of an environment's feedback, which any one of its `layers` may state; None if it is immediate.

        Raises:
            BadParameter: Two layers state delays.
        """
        accepted = read_parameters(self._entry.target)
        delay_parameters = {name: value for name, value in self.parameters.items() if name not in accepted}
        outer = Arrivals.of(delay_parameters) if delay_parameters else None
        inner = None
        if self.inner_environment:
            inner = self.inner_environment.arrivals
        if outer and inner:
            raise BadParameter(f"{self.label} has delayed or missing rewards in two layers: state them in one")
        return outer or inner

    @property
    @memoised
    def built_in(self) -> bool:
        """Whether the class and all nested agents come with the package, not from a plug-in or script."""
        return all(entry.origin.startswith("bandits.") for entry in self.entries)

    @property
    def gives_answers(self) -> bool:
        """Whether this is a best-arm identification agent, which stops and recommends an arm."""
        return supports(self._entry.target, SupportsRecommendation)

    @property
    def label(self) -> str:
        """The title, or the name with the parameters that were given: ``ucb1(c=4)``."""
        if self.title is not None:
            return self.title
        parameters = self._drop_naming_parameters(self.given)
        if parameters:
            return f"{self.name}({format_parameters(parameters)})"
        return self.name

    @property
    def full_label(self) -> str:
        """Like `label`, with every number of every list."""
        if self.title is not None:
            return self.title
        parameters = self._drop_naming_parameters(self.given)
        return format_call(self.name, {name: _format_full_value(value) for name, value in parameters.items()})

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
        """Return whether the groups of an agent and an environment let them play: see `in_group`."""
        if not self.groups or not other.groups:
            return True
        return not set(self.groups).isdisjoint(other.groups)

    def with_parameters(self, **changes: Any) -> Spec:
        """Return a copy with other parameters. The title shows the changes, as in ``E12(sigma=2)``.

        A parameter among the ``alternatives`` of the class replaces the other alternatives. A name with a dot, such as
        ``of.n_arms``, is a parameter of a nested environment or agent.
        """
        with under_pin(self.release) as dependence:
            copy = self._change_parameters(changes)
        differing = dependence.releases.union(self.readings or ())
        copy._store_readings(
            lambda release, values: self._read_as(release)._change_parameters(values), changes, differing
        )
        return copy

    def _change_parameters(self, changes: Mapping[str, Any]) -> Spec:
        alternatives = set(self._get_class_attribute("alternatives"))
        replaced = alternatives if alternatives & changes.keys() else set()
        replaced |= {name for alias, name in self._aliases.items() if alias in changes}
        if self.kind == "environment" and "data" in changes and not self._is_user_defined:
            replaced.add("digest")  # the digest belongs to the former table

        remaining = {name: value for name, value in self.given.items() if name not in replaced}
        types = {name: form for name, form in self.types.items() if name not in {*changes, *replaced}}
        labels = {name: axes for name, axes in self.labels.items() if name not in {*changes, *replaced}}
        given = self._apply_changes(remaining, changes)
        copy = dataclasses.replace(self, given=given, types=types, labels=labels, readings={})

        if self._is_user_defined:
            changes = {name: outline_value(value) for name, value in changes.items()}
        else:  # the text of a function has its address, so show the data that `resolve` has made of the function
            functions = {name: copy.given.get(name, value) for name, value in changes.items() if isfunction(value)}
            changes = {**changes, **functions}
        vars(copy)["changed"] = {**self.changed, **changes}
        if self.title:
            base_title = self.title.removesuffix(f"({format_parameters(self.changed)})")
            vars(copy)["title"] = base_title + f"({format_parameters(copy.changed)})"
        return copy

    def _apply_changes(self, arguments: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
        """Return the given parameters with the changes applied. A dotted name changes a nested specification."""
        changed = dict(arguments) | {path: value for path, value in changes.items() if "." not in path}
        for path, value in changes.items():
            name, dot, rest = path.partition(".")
            if not dot:
                continue
            inner = None
            if name in list_parameters_of_type(self._entry.target, Spec):
                inner = _read_nested_spec(self._entry, name, changed.get(name) or self.parameters.get(name))
            if inner is None:
                raise BadParameter(f"cannot set {path}: {self.label} has no agent or environment as its '{name}'")
            changed[name] = inner.with_parameters(**{rest: value})
        return changed

    def late(self, **arrivals: Any) -> Spec:
        """Return a copy with delayed feedback, as given by these parameters of `Arrivals`.

        Raises:
            BadParameter: The environment has its own parameter with one of these names.
        """
        accepted = read_parameters(self._entry.target)
        for name in arrivals:
            if name in accepted:
                reason = f"it has its own parameter '{name}'. Rename that parameter in its class"
                if self._aliases.get("message_delay") == name:
                    reason = "it only has a message_delay. Use multi_agent(of=bernoulli(means=[...]), n_learners=...)"
                raise BadParameter(f"rewards of {self.label} cannot be delayed: {reason}")
        return self.with_parameters(**arrivals)

    def build(self, *arguments: Any) -> Any:
        """Construct the agent ``(problem, streams)``, the environment ``(streams)`` or the trial ``()``.

        Raises:
            BadParameter: The constructor refused a parameter's value, or ran out of memory.
            UnsupportedProblem: The agent cannot play the environment.
        """
        entry = self._entry
        parameters = make_arguments(entry, self._resolved.values)
        try:
            with under_pin(self.stored_by or self.release):
                return _name_arms(entry.target(*arguments, **parameters), self.arm_labels)
        except BanditsError as error:
            raise type(error)(f"{self.kind} {self.label}: {error}") from error
        except (ValueError, TypeError) as error:
            location = ""
            if not entry.origin.startswith("bandits."):
                location = location_of(error)
            remedy = advise_on_constructor(self.kind, entry.target, arguments, parameters)
            raise BadParameter(f"{self.kind} {self.label}: {error}{location}{remedy}") from error
        except MemoryError as error:
            raise BadParameter(
                f"{self.kind} {self.label} needs more memory than is available: use fewer arms, features or learners"
            ) from error
        except (Exception, SystemExit) as error:
            if self.kind == "agent":
                raise  # fails only this agent's cells, and is reported with them
            raise BadParameter(f"{self.kind} {self.label}: {with_location(error)}") from error

    def bandit_feedback(self) -> dict[str, Any]:
        """Export the log of an environment such as ``logged`` in the format of the package ``obp``."""
        environment = self.build(Streams()) if self.kind == "environment" else None
        if not supports(environment, SupportsLogExport):
            raise BadParameter(f"{self.kind} {self.label} has no log to export: use environment('logged', data=...)")
        return dict(environment.bandit_feedback())

    def as_json(self) -> dict[str, Any]:
        """Return the declaration as plain data, for `from_json`."""
        self._store_new_values()
        types = {name: form for name, form in self.types.items() if form}
        declared: dict[str, Any] = {"name": self.name, "parameters": to_json_data(self.given)}
        with suppress(UsageError):  # the mistake is reported when the spec is played
            declared["defaults"] = {name: v for name, v in self.declared.items() if name not in self.given}
            types |= {name: form for name, form in self._declared_forms.items() if form}
            if self._has_plain_parameters and not self.built_in:
                declared["plain_parameters"] = True

        optional = {
            "title": self.title,
            "version": self.version,
            "groups": list(self.groups) or None,
            "types": types or None,
            "release": self.release,
            "labels": self.labels or None,
            "stored_by": self.stored_by,
        }
        return declared | {name: value for name, value in optional.items() if value is not None}

    @staticmethod
    def from_json(kind: SpecKind, data: Mapping[str, Any]) -> Spec:
        """Read back what `as_json` wrote. Defaults that have changed since then stay as they were."""
        copied_fields = ("defaults", "version", "release", "labels", "stored_by")
        known_fields = ("name", "parameters", "title", "groups", "types", "plain_parameters", *copied_fields)
        check_known_fields(data, known_fields, f"{kind} '{data['name']}'")
        for name in data.keys() & {"release", "stored_by"}:
            releases.check_release(data[name])

        types = dict.fromkeys(data["parameters"]) | data.get("types", {})
        optional = {name: data[name] for name in copied_fields if name in data}
        optional["keeps_types"] = "release" in data and not data.get("plain_parameters")
        spec = Spec(kind, data["name"], data["parameters"], types=types, readings={}, **optional)
        if data.get("groups"):
            spec = spec.in_group(*data["groups"])
        if data.get("title") is None:
            return spec
        return spec.named(data["title"])


to_json_data.register(Spec, Spec.as_json)
format_for_label.register(Spec, lambda spec: spec.label)
CODECS["spec"] = Codec(  # for parameters that are not annotated as `Spec`, and for lists of agents
    accepts=lambda value: isinstance(value, Spec),
    take_apart=lambda spec: (spec.label, spec.kind, spec.as_json()),
    assemble=lambda _, kind, data: Spec.from_json(kind, data),
)


def check_known_fields(data: Mapping[str, Any], known: Iterable[str], what: str) -> None:
    """Refuse a stored declaration with unknown fields: ignoring a field would change the results.

    Args:
        data: The stored declaration.
        known: The fields that this version reads.
        what: Name of the declaration, for the message.

    Raises:
        BadParameter: A field is unknown.
    """
    if unknown := sorted(data.keys() - set(known)):
        raise BadParameter(f"{what} has '{unknown[0]}', which this version does not know")


def parse_spec(kind: SpecKind, text: str) -> Spec | None:
    """Read a specification such as ``ucb1(c=1)``; return None if the text has another form.

    Raises:
        BadParameter: The text is nested too deeply.
    """
    try:
        name, parameters = read_call(text)
    except BadParameter:
        raise
    except ValueError:
        return None
    return Spec(kind, name, parameters)


def _name_arms(built: Any, labels: Labels | None) -> Any:
    """Add the labels of the parameters to the problem of an environment whose arms have no names. Return ``built``."""
    if labels is None or to_names(labels) is None:
        return built
    problem = vars(built).get("problem")
    if isinstance(problem, Problem) and problem.arm_names is None and problem.n_arms == len(labels):
        built.problem = problem.replace(arm_names=labels)
    return built


def _measure_nesting(spec: Spec) -> int:
    """Return the nesting depth of a specification, which is 1 without nested specs."""
    return 1 + max((_measure_nesting(value) for value in spec.given.values() if isinstance(value, Spec)), default=0)


def _pin_specs(value: Any, outer: Spec) -> Any:
    """Return a value with every specification pinned like ``outer``."""
    return _map_specs(partial(dataclasses.replace, release=outer.release, keeps_types=outer.keeps_types), value)


def _map_specs(function: Callable[[Spec], object], value: Any) -> Any:
    """Return a value with a function applied to every specification, also inside lists, tuples and dicts."""
    if isinstance(value, Spec):
        return function(value)
    if type(value) is dict:
        return {key: _map_specs(function, item) for key, item in value.items()}
    if type(value) in (list, tuple):
        return type(value)(_map_specs(function, item) for item in value)
    return value


def _list_nested(entry: Entry, parameters: Mapping[str, object]) -> list[str]:
    """Return the names of the parameters that take agents or environments."""
    return [name for name in list_parameters_of_type(entry.target, Spec) if name in parameters]


def find_nested_kind(outer: str, parameter: str) -> Literal["agent", "environment"]:
    """Return what a parameter that is annotated as `Spec` takes, in a class of the kind ``outer``."""
    if outer == "environment" and parameter == INNER:
        return "environment"
    return "agent"


def _read_nested_spec(outer: Entry, parameter: str, value: Any) -> Spec | None:
    """Return the value of a parameter that takes an agent or an environment.

    Args:
        outer: The class that has the parameter.
        parameter: Name of the parameter.
        value: A `Spec`, a text, a class, or the output of `Spec.as_json`; None if the parameter is optional.
    """
    kind = find_nested_kind(outer.kind, parameter)
    optional = type(None) in split_union(read_type_hints(outer.target)[parameter])
    if (value is None and optional) or (isinstance(value, Spec) and value.kind == kind):
        return value

    if isinstance(value, type):
        return Spec(kind, name_class(kind, value), {})
    if isinstance(value, Mapping) and {"name", "parameters"} <= value.keys():
        return Spec.from_json(kind, to_plain_data(value))  # to_plain_data limits the depth
    if isinstance(value, str) and (inner := parse_spec(kind, value)):
        return inner

    actual = f"the {value.kind} {value.label}" if isinstance(value, Spec) else f"{value!r:.200}"
    example = "bernoulli(means=[0.3, 0.6])"
    if kind == "agent":
        example = "ucb1(c=1.0)"
    raise BadParameter(
        f"{outer.kind} '{outer.name}': {parameter} must be an {kind}, such as {example}, got {actual}",
        parameter=parameter,
    )


def _format_full_value(value: Any) -> str:
    if isinstance(value, Spec):
        return value.full_label
    return json.dumps(to_json_data(value))


def _format_with_defaults(spec: Spec) -> str:
    """Return a nested specification with all its parameters, as text that `read_call` reads."""
    return format_call(spec.name, {name: repr(value) for name, value in sorted(spec.declared.items())})
