"""Guarantees and warnings follow the consequences that the network declares for its faults."""

import inspect

import pytest

from bandits import Streams, agent, environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.network import Network
from bandits.network.faults import FAULTS

TEAM = environment("collaborative", n_learners=4, n_bandits=1, n_arms=8)
EXAMPLES = {"loss": 0.2, "budget": 9, "away": [[1, 2, 5]], "splits": [[2, 5, 1]], "active_links": 0.7}
OTHER_OPTIONS = "stream gossip n_arms delay adversary cuts_in_transit relayed max_exchanges joins is_drawn"


def inspect_team(name, **options):
    """Return an agent's guarantee and warnings."""
    team = TEAM.with_parameters(**options).build(Streams(0, 2))
    player = agent(name).build(team.problem, Streams(0, 2))
    return team.upper_bound_of(player), " ".join(team.remarks(player))


def test_every_option_of_the_network_is_a_declared_fault_or_known_to_be_none():
    assert inspect.signature(Network).parameters.keys() - set(OTHER_OPTIONS.split()) == FAULTS.keys()
    for name in FAULTS:
        assert TEAM.with_parameters(**{name: EXAMPLES[name]}).build(Streams(0, 2)).network.faults == [name]


def test_only_faults_that_keep_the_links_keep_a_guarantee():
    kept = [name for name, value in EXAMPLES.items() if inspect_team("gosine", **{name: value})[0]]

    assert kept == ["loss", "away", "splits"]


def test_guarantee_and_warnings_follow_the_declaration_and_not_the_name(monkeypatch):
    monkeypatch.setitem(FAULTS, "loss", FAULTS["budget"]._replace(partitions=True))

    guarantee, gossip_warnings = inspect_team("gosine", loss=0.2)
    _, consensus_warnings = inspect_team("dducb", loss=0.2)

    assert guarantee is None
    assert "linear regret" in gossip_warnings
    assert "cut off" in consensus_warnings
    assert "during a split" in consensus_warnings


def test_refusal_of_acceleration_names_the_fault_in_force():
    with pytest.raises(UnsupportedProblem, match="unstable with active_links:"):
        simulate(TEAM.with_parameters(active_links=0.7), agent("dducb", accelerated=True), horizon=5)
