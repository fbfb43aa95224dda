"""Grouped help, the search of ``bandits list``, and ``--verbose``."""

from __future__ import annotations

import logging
import re

import pytest

from bandits.cli import COMMANDS

SMALL = ("run", "quickstart", "--agents", "ucb1", "--horizon", 20, "--replications", 2, "--out", "r", "--json")


def parse_sections(text: str) -> dict[str, list[str]]:
    """The first word of each entry of a help page, by section."""
    _, *parts = re.split(r"^([A-Z][\w ]+):$", text, flags=re.M)
    return {title: re.findall(r"^  ([a-z-]+)", body, re.M) for title, body in zip(parts[::2], parts[1::2], strict=True)}


def test_help_lists_every_command_once_with_a_full_summary(bandits):
    text = bandits("--help").out

    groups = parse_sections(text.partition("Start with")[0])
    assert list(groups) == ["Options", "Explore", "Simulate", "Analyse", "Applications", "Installation"]
    assert sorted(name for title in list(groups)[1:] for name in groups[title]) == sorted(COMMANDS)
    assert "..." not in text.partition("\n")[2]
    assert "?" not in text


@pytest.mark.parametrize("command", ["run", "resume", "tune"])
def test_every_option_of_a_long_command_is_in_a_group(bandits, command):
    groups = parse_sections(bandits(command, "--help").out)

    assert groups["Other"] == ["-h"]
    assert "--backend" in groups["Execution"]


def search_names(bandits, *query):
    return {
        group: {entry["name"] for entry in listed} for group, listed in bandits("list", *query, "--json").json.items()
    }


def test_search_looks_at_names_summaries_sources_and_settings(bandits):
    assert search_names(bandits, "agents", "knapsack") == {"agents": {"primal_dual_bwk", "thompson_lp", "ucb_bwk"}}
    assert {"exp3_ix", "exp3_s"} <= search_names(bandits, "agents", "EXP3-")["agents"]
    assert "lp_tracking" in search_names(bandits, "agents", "side information")["agents"]
    assert "ucb_bwk" in search_names(bandits, "agents", "devanur")["agents"]

    everywhere = search_names(bandits, "all", "decentralized multiagent")
    assert "gosine" in everywhere["agents"]
    assert "collaborative" in everywhere["environments"]


def test_lists_begin_with_the_core_settings(bandits):
    titles = re.findall(r"^agents: (.*) \(\d+\)$", bandits("list", "agents").out, flags=re.M)

    assert titles[:3] == ["Gaussian side information", "Decentralised multi-agent bandits", "Contextual bandits"]


@pytest.mark.parametrize("words", [("--verbose", *SMALL), (*SMALL, "--verbose")])
def test_verbose_logs_on_stderr_while_the_command_runs(bandits, words):
    result = bandits(*words)

    assert result.json
    assert re.search(r"INFO bandits.runs.run: run .*r: 2 cells", result.err)
    assert re.search(r"DEBUG bandits.scheduler.run_jobs: ucb1 on .*replications 0-1", result.err)
    assert (logging.getLogger("bandits").handlers, logging.getLogger("bandits").level) == ([], logging.NOTSET)


def test_quiet_run_logs_nothing(bandits):
    assert bandits(*SMALL, "--quiet").err == ""


def test_list_explains_a_name_without_its_kind(bandits):
    assert bandits("list", "ucb1").out == bandits("list", "agents", "ucb1").out != ""
