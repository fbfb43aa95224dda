"""The fields of a `Spec`, in a base class that the modules below `Spec` can import."""

from abc import abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

from ....names.input_notes import InputNote
from ....names.record import Record
from ....text.labels import LabelParts
from ..typed_values import Form

SpecKind = Literal["agent", "environment", "trial"]


@dataclass(frozen=True, repr=False)
class SpecFields:
    """The data of a `Spec`, which is the only subclass, and describes the fields that users set.

    Attributes:
        changed: Parameters that were changed after the title was set. The title ends with their values.
        defaults: For a spec that was read from a file, the defaults of that time as JSON. None means the current
            defaults.
        version: For a spec that was read from a file, one of the ``former_versions`` of the class. None means the
            current version.
        types: The forms (type records) that restore the values of ``given`` and ``defaults`` for a user's class.
        labels: The labels of parameters that were given as Series, dicts or frames, by parameter and axis. Labels are
            in no key.
        input_notes: By parameter, what is known of a value's original form, such as a warning. Notes are in no key.
        title_parts: The record of a title that is more than the user's text, as after a sweep. It is in no key.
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
    labels: Record = field(default_factory=dict, compare=False)
    input_notes: Mapping[str, InputNote] = field(default_factory=dict, compare=False)
    title_parts: LabelParts | None = field(default=None, compare=False)
    coordinates: Mapping[str, float | str] = field(default_factory=dict, compare=False)

    @staticmethod
    @abstractmethod
    def from_json(kind: SpecKind, data: Mapping[str, Any]) -> SpecFields:
        """Make a `Spec` from the stored form, in which a parameter may hold a nested specification."""


def fill_fields(spec: SpecFields, **values: Any) -> None:
    """Set fields of a frozen specification, to complete its declaration.

    `dataclasses.replace` cannot do this, because it starts the declaration again.
    """
    vars(spec).update(values)


def map_specs(function: Callable[[SpecFields], object], value: Any) -> Any:
    """Return a value with a function applied to every specification, also inside lists, tuples and dicts."""
    if isinstance(value, SpecFields):
        return function(value)
    if type(value) is dict:
        return {key: map_specs(function, item) for key, item in value.items()}
    if type(value) in (list, tuple):
        return type(value)(map_specs(function, item) for item in value)
    return value
