"""Imports that the workers of a run with torch agents preload once: torch alone would take each of them seconds."""

from __future__ import annotations

from contextlib import suppress

with suppress(Exception):  # what is broken is reported where it is needed
    from . import job, networks, optimiser, replay  # noqa: F401 - workers run them
