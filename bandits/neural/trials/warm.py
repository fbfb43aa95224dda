"""Imports that the workers of a neural run preload once: torch alone would take each of them three seconds."""

from __future__ import annotations

from contextlib import suppress

with suppress(Exception):  # what is broken is reported where it is needed
    from ..training import trained  # noqa: F401 - and look for trained models
    from . import job as trial_job  # noqa: F401 - workers run it
