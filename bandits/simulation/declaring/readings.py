"""The parameters of a declaration, as each release has read them.

Files, Series and graphs become plain data when an environment is declared, so that later changes to them have no
effect. But the pin is known only when the experiment is made. So input that releases read differently is read in each
of their ways at once, and the pin selects a result. Run folders store only the selected result.
"""

from __future__ import annotations

import warnings
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Any

from ...active_pin import under_pin
from ...errors import UsageError
from ...version import RELEASES, __version__

Reading = Mapping[str, Any]  # the fields given, types, labels and input_notes of a `Spec`
Readings = Mapping[str, Reading]  # by the last release with that reading; empty if all releases agree


def collect_readings(read: Callable[[str], Reading], releases: Collection[str], known: Readings) -> Readings:
    """Read a declaration under each pin that may change the result.

    A release that refuses the input is left out, and so gets the reading of a later release.

    Args:
        read: Reads the declaration for a release, whose pin is active during the call.
        releases: The releases that may differ from their successors. A reading may reveal further such releases.
        known: The readings that exist already.
    """
    if not releases:
        return {}

    readings = dict(known)
    pending = {__version__, *releases}
    for release in reversed(RELEASES):
        if release in pending and release not in readings:
            with under_pin(release) as dependence, warnings.catch_warnings(action="ignore"), suppress(UsageError):
                reading = read(release)
                if not dependence.needs_later_release:
                    readings[release] = reading
            pending |= dependence.releases
    return readings


def select_reading(readings: Readings, release: str | None) -> Reading:
    """Return the reading of a release, or the present reading for None; no fields if all releases agree."""
    selected: Reading = {}
    for later in reversed(RELEASES):
        selected = readings.get(later, selected)
        if release in (later, None):
            break
    return selected
