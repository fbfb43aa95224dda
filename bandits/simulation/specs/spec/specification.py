"""The class `Spec`: the public interface of a declaration. The modules beside it do the work."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from ....errors import BadParameter
from ....errors.tracebacks import trim_method_errors
from ....interfaces import SupportsLogExport, SupportsRecommendation, supports
from ....names.matching import Labels
from ....numerics.streams import Streams
from ....plugins.secret_digests import mark_secrets, restore_secrets
from ....registry import Entry
from ....system.secret_filter import hide_secrets
from ....text.label_json import import_label
from ...delays.schedule import Arrivals
from ...memo import memoised
from ..classes import read_parameters
from ..library_values import CODECS, Codec
from ..values import format_for_label, to_json_data
from . import construction, keys, nesting, resolution, stored_form, texts
from .changes import add_coordinates, add_delays, change_parameters, set_title
from .entry import list_aliases, select_entry
from .fields import SpecFields, SpecKind
from .given import read_given


@trim_method_errors
@dataclass(frozen=True, repr=False)
class Spec(SpecFields):
    """An agent, environment or trial with its parameters.

    The engine fills the fields that are not listed here, for stored runs.

    Attributes:
        kind, name: The kind and the registered name.
        given: Parameters that were given, as plain data; also ``version``, if one was asked for.
        title: Name in tables and figures, or None; see `named`.
        groups: The groups of an experiment that the spec belongs to; see `in_group`.
        coordinates: The user's own axes of tables and figures; see `with_coordinates`.
        release: The release whose versions the classes must have; see `Experiment`.
    """

    def __post_init__(self) -> None:
        """Replace files and third-party objects by their contents, so that later changes to them have no effect."""
        read_given(self)
        nesting.check_nesting(self)

    def __repr__(self) -> str:
        """Return the call that makes this spec."""
        return hide_secrets(texts.format_declaration(self))

    if not TYPE_CHECKING:  # a type checker would accept any attribute

        def __getattr__(self, name: str) -> object:
            """Give advice if the spec is mistaken for the agent or environment that it describes."""
            if advice := texts.advise_on_attribute(vars(self).get("kind"), name):
                raise AttributeError(advice)
            return object.__getattribute__(self, name)

    def __getstate__(self) -> dict[str, Any]:
        """Pickle as plain data."""
        return resolution.export_state(self)

    # --- Parameters and versions

    @property
    def parameters(self) -> dict[str, Any]:
        """All parameters, checked against the constructor of the class that is registered now, defaults filled in.

        Raises:
            UnknownName, BadParameter: There is no such agent or environment, or it has no such parameter.
        """
        return resolution.resolve_parameters(self).data

    @property
    def declared(self) -> dict[str, Any]:
        """The `parameters` as JSON data, without any that were added after the spec was stored."""
        return resolution.list_declared(self)

    @property
    def _recorded(self) -> dict[str, Any]:
        """`declared` with marks in place of secrets."""
        return resolution.list_recorded(self)

    @property
    def _played(self) -> dict[str, Any]:
        """All values that the constructor gets, as JSON data. `declared` omits some defaults, so that old keys stay."""
        return resolution.list_played(self)

    def takes(self, parameter: str) -> bool:
        """Return whether the constructor has a parameter. `parameters` omits ``later_parameters`` at defaults."""
        return list_aliases(self).get(parameter, parameter) in read_parameters(select_entry(self).target)

    @property
    def identity(self) -> list[Any]:
        """The spec's part of a cell's key: name, parameters, versions and types."""
        return mark_secrets(keys.compute_identity(self))

    @property
    def versions(self) -> dict[str, int]:
        """The versions by name: of the class, of a built-in parent, and of nested agents."""
        return keys.list_versions(self)

    @property
    def entries(self) -> list[Entry]:
        """The registry entry, followed by the entries of nested agents and environments."""
        return resolution.list_entries(self)

    @property
    def built_in(self) -> bool:
        """Whether the class and all nested agents come with the package, not from a plug-in or script."""
        return resolution.is_built_in(self)

    @property
    def gives_answers(self) -> bool:
        """Whether this is a best-arm identification agent, which stops and recommends an arm."""
        return supports(select_entry(self).target, SupportsRecommendation)

    # --- Layers

    @property
    def inner_environment(self) -> Spec | None:
        """The environment that this layer wraps; None if the spec is not a layer."""
        return nesting.get_inner_environment(self)

    @property
    def layers(self) -> list[Spec]:
        """This specification, followed by the environments that it wraps, from the outside in."""
        inner = self.inner_environment
        return [self] if inner is None else [self, *inner.layers]

    @property
    def arm_labels(self) -> Labels | None:
        """The labels of the arms in the parameters of these `layers`; None if no parameter had any."""
        return construction.select_arm_labels(self)

    @property
    @memoised
    def arrivals(self) -> Arrivals | None:
        """The delays of an environment's feedback, which any one of its `layers` may state; None if it is immediate.

        Raises:
            BadParameter: Two layers state delays.
        """
        accepted = read_parameters(select_entry(self).target)
        delay_parameters = {name: value for name, value in self.parameters.items() if name not in accepted}
        outer = Arrivals.of(delay_parameters) if delay_parameters else None
        inner = None
        if self.inner_environment:
            inner = self.inner_environment.arrivals
        if outer and inner:
            raise BadParameter(f"{self.label} has delayed or missing rewards in two layers: state them in one")
        return outer or inner

    # --- Titles, coordinates and groups

    @property
    def label(self) -> str:
        """The title, or the name with the parameters that were given: ``ucb1(c=4)``."""
        return str(texts.format_label(self))

    @property
    def full_label(self) -> str:
        """Like `label`, with every number of every list."""
        return str(texts.format_full_label(self))

    def named(self, title: str) -> Spec:
        """Return a copy with a title for tables, figures and reports: ``environment(...).named("E12")``.

        The title changes no key and no number.

        Raises:
            BadParameter: The title is empty, or longer than one line.
        """
        if not isinstance(title, str) or not title.strip() or not title.isprintable():
            raise BadParameter(f"a title must be one line of text, got {title!r}")
        return dataclasses.replace(self, title=title.strip(), changed={}, title_parts=None)

    def with_coordinates(self, **coordinates: float | str) -> Spec:
        """Return a copy with further coordinates: numbers or texts that ``against`` and `Log.pivot` take as axes.

        A run stores the coordinates, which change no key and no number. A layer, and an agent with an inner agent, also
        has the coordinates of the specification inside.

        Raises:
            BadParameter: A value is no finite number and no line of text.

        Example:
            >>> from bandits import environment, simulate
            >>> means = {n: [0.6] * n + [0.3] * (4 - n) for n in (1, 2)}
            >>> worlds = [environment("bernoulli", means=means[n]).with_coordinates(optimal_arms=n) for n in means]
            >>> simulate(worlds, "ucb1", horizon=20, replications=2).pivot("optimal_arms").columns.tolist()
            [1, 2]
        """
        return add_coordinates(self, coordinates)

    def in_group(self, *groups: str) -> Spec:
        """Return a copy that belongs to these groups, to give the environments of an experiment their own agents.

        An agent plays the environments that share a group with it. An agent without a group plays every environment,
        and an environment without one is played by every agent. Groups change no key and no number. Agents that
        share no environment may share a title, and are then one curve in a figure against a coordinate.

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

    # --- Copies with other parameters or releases

    def with_parameters(self, **changes: Any) -> Spec:
        """Return a copy with other parameters. The title shows the changes, as in ``E12(sigma=2)``.

        A parameter among the ``alternatives`` of the class replaces the other alternatives. A name with a dot, such as
        ``of.n_arms``, is a parameter of a nested environment or agent.
        """
        return change_parameters(self, changes)

    def late(self, **arrivals: Any) -> Spec:
        """Return a copy with delayed feedback, as given by these parameters of `Arrivals`.

        Raises:
            BadParameter: The environment has its own parameter with one of these names.
        """
        return add_delays(self, arrivals)

    def pin(self, release: str | None) -> Spec:
        """Return a copy that is pinned to a release, or to no release for None."""
        if release == self.release:
            return self
        return dataclasses.replace(self, release=release)

    # --- Construction and storage

    def build(self, *arguments: Any) -> Any:
        """Construct the agent ``(problem, streams)``, the environment ``(streams)`` or the trial ``()``.

        Raises:
            BadParameter: The constructor refused a parameter's value, or ran out of memory.
            UnsupportedProblem: The agent cannot play the environment.
        """
        return construction.call_constructor(self, arguments)

    def bandit_feedback(self) -> dict[str, Any]:
        """Export the log of an environment such as ``logged`` in the format of the package ``obp``."""
        environment = self.build(Streams()) if self.kind == "environment" else None
        if not supports(environment, SupportsLogExport):
            raise BadParameter(f"{self.kind} {self.label} has no log to export: use environment('logged', data=...)")
        return dict(environment.bandit_feedback())

    def as_json(self) -> dict[str, Any]:
        """Return the declaration as plain data, for `from_json`. Marks take the place of secrets."""
        return mark_secrets(stored_form.write_fields(self))

    @staticmethod
    def from_json(kind: SpecKind, data: Mapping[str, Any]) -> Spec:
        """Read back what `as_json` wrote. Defaults that have changed since then stay as they were."""
        restored = {name: restore_secrets(data[name]) for name in ("parameters", "types") if name in data}
        spec = Spec(**stored_form.read_fields(kind, {**data, **restored}))
        if data.get("groups"):
            spec = spec.in_group(*data["groups"])
        if data.get("own_coordinates"):
            spec = add_coordinates(spec, data["own_coordinates"])
        if data.get("title") is None:
            return spec
        spec = spec.named(data["title"])
        return set_title(spec, import_label(data["title_parts"])) if "title_parts" in data else spec


to_json_data.register(Spec, Spec.as_json)
format_for_label.register(Spec, lambda spec: spec.label)
CODECS["spec"] = Codec(  # for parameters that are not annotated as `Spec`, and for lists of agents
    accepts=lambda value: isinstance(value, Spec),
    take_apart=lambda spec: (spec.label, spec.kind, stored_form.drop_remarks(spec.as_json())),
    assemble=lambda _, kind, data: Spec.from_json(kind, data),
)
