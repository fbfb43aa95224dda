"""Former versions of the active-learning environments, for stored runs and experiments pinned to a release."""

from __future__ import annotations

from bandits.registry import former_version

from .failures import Failures
from .labels import Labels


@former_version(0, last_release="0.3.0")
class FailuresV0(Failures):
    """Identifiers and row numbers were features."""

    _keeps_identifiers = True


@former_version(0, last_release="0.3.0")
class LabelsV0(Labels):
    """Identifiers and row numbers were features."""

    _keeps_identifiers = True
