"""Former versions of the contextual environments, for stored runs and experiments pinned to a release."""

from __future__ import annotations

from bandits import former_version

from .classification import Classification
from .scored import Scored


@former_version(0, last_release="0.3.0")
class ClassificationV0(Classification):
    """Version 0, which uses identifiers and row numbers as features."""

    _keeps_identifiers = True


@former_version(1, last_release="0.5.0")
class ScoredV1(Scored):
    """Version 1, which encodes tables differently.

    Absent items keep their features, and user and item ids count as numbers. A cell "a|b" is one category. A cell
    [0, 0, 1] lists the labels 0 and 1, instead of an indicator for each arm.
    """

    _version = 1
