"""Former versions of the episodic agents, for stored runs and for experiments that are pinned to a release."""

from __future__ import annotations

from bandits import former_version

from .ucbvi import UCBVI
from .ucbvi_practical import PracticalUCBVI


@former_version(1, of=UCBVI, last_release="0.1.0")
class UCBVIV1(PracticalUCBVI):
    """Version 1 of `ucbvi`, which is today's `ucbvi_practical`."""
