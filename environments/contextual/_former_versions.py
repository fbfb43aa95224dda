"""Former versions of the contextual environments, for stored runs and experiments pinned to a release."""

from __future__ import annotations

from bandits.registry import former_version

from .classification import Classification
from .scored import Scored


@former_version(0, last_release="0.3.0")
class ClassificationV0(Classification):
    """Identifiers and row numbers were features."""

    _keeps_identifiers = True


@former_version(1, last_release="0.5.0")
class ScoredV1(Scored):
    """Absent items had features, ids were quantities, "a|b" was one category, and [0, 0, 1] had the labels 0 and 1."""

    _version = 1
