"""Every system gives the numbers of the README, and the pinned numbers of the three core settings."""

from __future__ import annotations

import runpy

import pytest
import snippets

from bandits.registry import find

pytestmark = pytest.mark.slow

CORE_AGENTS = ["lp_tracking", "information_index", "gosine", "clustered_thompson", "linucb", "linucb_auto"]


def test_readme_examples_print_the_shown_output(tmp_path, monkeypatch):
    monkeypatch.setenv("COLUMNS", "120")
    reader = snippets.Reader(snippets.ROOT / "README.md", tmp_path, {})

    outputs = [(block.expected, printed) for block, printed in reader.follow() if block.expected]

    assert outputs
    assert [printed for expected, printed in outputs if not snippets.matches(expected, printed)] == []


@pytest.mark.parametrize("name", CORE_AGENTS)
def test_core_agent_gives_the_pinned_numbers(name):
    pinned_tests = runpy.run_path(str(snippets.ROOT / "tests/agents/test_pinned_numbers.py"))
    entry = find("agent", name)
    problems = pinned_tests["list_candidate_problems"](entry)
    pinned = pinned_tests["read_pinned_numbers"](entry, entry.version)

    played = {label: pinned_tests["play"](entry, problems[label]) for label in pinned}

    assert pinned
    assert played == pinned
