"""Registered names by setting, and the search of ``bandits list``."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable

from ..registry import Entry

# The folders that lead every list: the core settings. experiments/ has the first under its other name.
_FIRST = ("side_observations", "side_information", "multi_agent", "contextual", "stochastic")


def _folder(entry: Entry) -> str:
    """The folder of a built-in entry below agents/, environments/ or experiments/; empty if it has none."""
    parts = entry.origin.split(".")
    return parts[2] if entry.built_in and len(parts) > 3 else ""


def _description(entry: Entry) -> str:
    """First line of the folder's docstring, which has the form "Setting: explanation"."""
    if not _folder(entry):
        return ""
    package = sys.modules.get(".".join(entry.origin.split(".")[:3]))
    return ((package and package.__doc__) or "").partition("\n")[0]


def setting_of(entry: Entry) -> str:
    """The setting that an entry belongs to, such as "Bandits with knapsacks"; empty if it has none."""
    if not entry.built_in:
        return "Plug-ins"
    return _description(entry).partition(":")[0].rstrip(".")


def by_setting(entries: Iterable[Entry]) -> dict[str, list[Entry]]:
    """Group entries by `setting_of`: no setting first, then the core settings, others by name, and plug-ins."""
    order = {folder: i for i, folder in enumerate(("", *_FIRST))}
    groups: dict[str, list[Entry]] = {}
    for entry in sorted(entries, key=lambda e: (not e.built_in, order.get(_folder(e), len(order)), setting_of(e))):
        groups.setdefault(setting_of(entry), []).append(entry)
    return groups


def matching(entries: Iterable[Entry], query: str) -> list[Entry]:
    """Entries that have every word of the query in their name, summary, source or setting."""
    words = _plain(query).split()
    texts = ((e, _plain(f"{e.name} {e.summary} {e.source} {_folder(e)} {_description(e)}")) for e in entries)
    return [entry for entry, text in texts if words and all(word in text for word in words)]


def _plain(text: str) -> str:
    """Lower case and British spelling, without hyphens: "multiagent" finds "multi-agent"."""
    return re.sub("[-_]", "", text.lower()).replace("iz", "is")
