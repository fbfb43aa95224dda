"""Former versions of the active-learning environments, for stored runs and experiments pinned to a release."""

from __future__ import annotations

from bandits import former_version

from .failures import Failures
from .labels import Labels


@former_version(0, last_release="0.3.0")
class FailuresV0(Failures):
    """Version 0, which uses identifiers and row numbers as features."""

    _keeps_identifiers = True


@former_version(0, last_release="0.3.0")
class LabelsV0(Labels):
    """Version 0, which uses identifiers and row numbers as features."""

    _keeps_identifiers = True
