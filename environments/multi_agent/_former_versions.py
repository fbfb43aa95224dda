"""Former versions of the multi-agent environments, for stored runs and for experiments that are pinned to a release."""

from __future__ import annotations

from bandits.registry import former_version

from .collaborative import Collaborative


@former_version(1, last_release="0.4.0")
class CollaborativeV1(Collaborative):
    """The same numbers as version 2, under other keys."""


@former_version(0, last_release="0.3.0")
class CollaborativeV0(Collaborative):
    """Random graphs connect each bandit's learners, and a message under way arrives."""

    _always_connects_bandits = True
    _cuts_in_transit = False
