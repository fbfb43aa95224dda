"""Tests that break things on purpose: disks, processes, files.

CI tries a few faults with fixed seeds; ``make chaos`` (which sets ``CHAOS=long``) tries many, and ends with
a table of what was tried.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Iterator

import pytest

LONG = os.environ.get("CHAOS") == "long"


@pytest.fixture
def tries() -> Callable[[int, int], int]:
    """``tries(short, long)``: how many faults to try in this mode."""
    return lambda short, long: long if LONG else short


@pytest.fixture
def tally(record_property) -> Callable[[str, bool], None]:
    """``tally(fault, survived)``: count one fault for the table, then let the test assert."""
    return lambda fault, survived: record_property("chaos", (fault, bool(survived)))


@pytest.fixture(scope="module")
def small_parts() -> Iterator[None]:
    """Cells get several parts, and runs begin at once: nobody looks again and again at what code there is."""
    from bandits.runs import run as runs
    from bandits.runs.tracking import staleness
    from bandits.scheduler import task_queue

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("bandits.runs.tracking.provenance.read_versions", lambda: {"bandits": "test"})
        code = runs.list_code_hashes()
        patch.setattr(task_queue, "MAX_ROWS", 12)
        patch.setattr(runs, "list_code_hashes", lambda facts=None: code)
        patch.setattr(staleness, "is_same_engine", lambda facts: True)
        patch.setattr(runs, "read_commit", lambda: None)
        yield


def pytest_terminal_summary(terminalreporter) -> None:
    """Print the table: fault, times tried, survived, lost."""
    seen = Counter(
        value
        for reports in terminalreporter.stats.values()
        for report in reports
        if getattr(report, "when", None) == "call"
        for name, value in report.user_properties
        if name == "chaos"
    )
    if not LONG or not seen:
        return
    faults = sorted({fault for fault, _ in seen})
    width = max(map(len, faults))
    terminalreporter.section("chaos")
    terminalreporter.write_line(f"{'fault':{width}}  tried  survived  lost")
    for fault in faults:
        survived, lost = seen[fault, True], seen[fault, False]
        terminalreporter.write_line(f"{fault:{width}}  {survived + lost:5}  {survived:8}  {lost:4}")
