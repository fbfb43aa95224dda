"""The names of papers lead to calls that play, and a search takes several words."""

from __future__ import annotations

import json

import pytest

from bandits import environment, simulate
from bandits.cli.agent_names import read_agents
from bandits.errors import UnknownName
from bandits.registry import lookup
from bandits.text.paper_names import PAPER_NAMES

COINS = environment("bernoulli", means=[0.2, 0.8, 0.5])
CLICKS = environment("linear", n_arms=3, n_features=2, link="logistic", parameter_norm=4.0)
TEAM = environment("multi_agent", of=CLICKS, n_learners=3, network="server")
CHANNELS = environment("channels", n_players=2, means=[0.2, 0.8, 0.5])
BY_FOLDER = {
    "side_observations": environment("graph_feedback", of=COINS, graph="complete"),
    "multi_agent": TEAM,
    "contextual": CLICKS,
    "combinatorial": environment("several_arms", means=[0.2, 0.8, 0.5], n_places=2),
}


def choose_instance(row):
    if "channels" in row.note or row.agent == "musical_chairs":
        return CHANNELS
    if "multi_agent" in row.note:
        return TEAM
    if row.agent == "consensus_ucb":
        return environment("multi_agent", of=COINS, n_learners=3)
    return BY_FOLDER.get(lookup("agent", row.agent).folder, COINS)


def find_agents(bandits, *words):
    return json.loads(bandits("list", "agents", *words, "--json").out)["agents"]


@pytest.mark.parametrize("row", PAPER_NAMES, ids=lambda row: row.names)
def test_call_plays(row):
    log = simulate(choose_instance(row), read_agents([row.call]), horizon=40, replications=2, checkpoints=1)

    assert log.to_pandas()["reward"].min() > 0


def test_every_name_finds_its_call(bandits):
    for row in PAPER_NAMES:
        for name in row.names.split(", "):
            assert row.call in bandits("list", "agents", *name.split()).out, name


def test_json_and_the_explanation_of_an_agent_have_the_call(bandits):
    (found,) = find_agents(bandits, "ts_n")

    assert found["paper_names"][0]["call"] == "each_observation(learner=thompson_beta)"
    assert "TS-N: each_observation(learner=thompson_beta)" in bandits("list", "agents", "each_observation").out


def test_name_of_a_paper_hides_agents_that_only_mention_it(bandits):
    assert [found["name"] for found in find_agents(bandits, "musical", "chairs")] == ["musical_chairs"]


def test_name_of_two_algorithms_finds_both_with_their_authors(bandits):
    out = bandits("list", "agents", "dLinUCB").out

    assert "change_point_linucb (Wu, Iyer and Wang" in out
    assert "d_linucb (Russac" in out


def test_search_takes_several_words_with_or_without_quotes(bandits):
    found = find_agents(bandits, "linear", "thompson")

    assert found == find_agents(bandits, "linear thompson")
    assert "lin_ts" in [entry["name"] for entry in found]
    assert "linucb" not in [entry["name"] for entry in found]


def test_unknown_agent_with_the_name_of_a_paper_gets_the_call():
    with pytest.raises(UnknownName, match=r"Did you mean 'each_observation\(learner=thompson_beta\)'\?"):
        lookup("agent", "TS-N")
