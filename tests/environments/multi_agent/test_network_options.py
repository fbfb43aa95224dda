"""Network options of both multi-agent environments: weights, faults, delays, and agents that bypass the network."""

import numpy as np
import pytest
from scipy.sparse.csgraph import connected_components

from bandits import Experiment, Streams, agent, environment, simulate
from bandits.errors import BanditsError

COINS = environment("bernoulli", means=[0.2, 0.7, 0.4, 0.1, 0.9, 0.3, 0.5, 0.8])
LAYER = environment("multi_agent", of=COINS, n_learners=4)
COLLABORATIVE = environment("collaborative", n_learners=4, n_bandits=1, n_arms=8)
LATENCIES = [("a", "b", 1), ("a", "c", 7), ("b", "c", 1), ("c", "d", 0), ("d", "a", 2)]


def plan(env_spec, agent_spec):
    return Experiment(name="team", environments=[env_spec], agents=[agent_spec], horizon=10, replications=2).cells()


@pytest.mark.parametrize("team", [LAYER, COLLABORATIVE], ids=lambda spec: spec.name)
def test_weights_of_a_network_are_strengths_or_ignored(team):
    strong, plain = (
        team.with_parameters(network=LATENCIES, weights=w).build(Streams()) for w in ("strength", "ignore")
    )

    assert strong.gossip[[0, 3]].ravel() == pytest.approx([0, 0.1, 0.7, 0.2, 1, 0, 0, 0])
    assert plain.gossip[[0, 3]].ravel() == pytest.approx([0, 1 / 3, 1 / 3, 1 / 3, 0.5, 0, 0.5, 0])
    assert "in proportion to the weights" in strong.note
    assert plain.note == "Network: 4 nodes, 5 edges, undirected."


def test_weights_without_a_meaning_are_strengths_with_a_warning():
    with pytest.warns(UserWarning, match="weights from 0 to 7.*0 is no link"):
        unstated = LAYER.with_parameters(network=LATENCIES)
    assert unstated.identity == LAYER.with_parameters(network=LATENCIES, weights="strength").identity


@pytest.mark.parametrize(
    ("network", "weights", "message"), [("ring", "ignore", "leave it out"), (LATENCIES, "sigma", "'strength' or")]
)
def test_invalid_weights_are_rejected(network, weights, message):
    with pytest.raises(BanditsError, match=message):
        plan(LAYER.with_parameters(network=network, weights=weights), "ucb1")


@pytest.mark.parametrize("team", [LAYER, COLLABORATIVE], ids=lambda spec: spec.name)
def test_message_delay_can_be_set_and_changed(team):
    changed = team.with_parameters(message_delay=2).with_parameters(message_delay=5)

    assert changed.takes("message_delay")
    assert changed.build(Streams()).network.delay == 5
    assert changed.arrivals is None


def test_delayed_rewards_on_collaborative_lead_to_multi_agent():
    with pytest.raises(BanditsError, match="Use multi_agent"):
        COLLABORATIVE.late(delay=5)
    with pytest.raises(BanditsError, match="use multi_agent"):
        plan(COLLABORATIVE.with_parameters(delay="exponential:5"), "ucb1")


@pytest.mark.parametrize(
    ("refused", "advice", "team", "advised"),
    [
        ("centralised", "arrival='cyclic'", LAYER.with_parameters(arrival="cyclic"), "centralised"),
        pytest.param("isolated_ucb", "gossip", LAYER, "gossip", marks=pytest.mark.slow),
        pytest.param("isolated_ucb", "clustered_thompson", LAYER, "clustered_thompson", marks=pytest.mark.slow),
        ("mc_top_m", "single-learner agent", environment("channels", n_players=2, means=[0.2, 0.7, 0.4]), "exp3"),
    ],
)
def test_advice_on_delays_leads_to_delayed_rewards(refused, advice, team, advised):
    with pytest.raises(BanditsError, match=advice):
        plan((LAYER if refused == "centralised" else team).late(delay=5), refused)  # within the horizon of the plan

    log = simulate([team, team.late(delay=20)], advised, horizon=60, replications=4)

    assert log.summary()["regret"].nunique() == 2


@pytest.mark.parametrize("name", ["centralised", "centralised_ucb", "club", "full_sharing"])
def test_agent_that_bypasses_the_network_names_the_faults_without_effect(name):
    team = LAYER.with_parameters(loss=0.5, budget=3, message_delay=1, malicious=[1])
    if name == "club":
        team = team.with_parameters(of="linear(n_arms=3, n_features=2)")
    lies = "" if name == "full_sharing" else ", the lies of malicious learners"

    with pytest.warns(UserWarning, match=f"no effect on it: loss, budget, message_delay{lies}$"):
        plan(team, agent(name))


def test_links_are_active_independently_with_the_given_probability():
    network = LAYER.with_parameters(network="star", active_links=0.2).build(Streams(3, 4000)).network

    network.pull(1, np.zeros((4, 4000), dtype=np.int64))

    has_partner = network.arrivals(1)[0].sender >= 0
    expected = [1 - 0.8**3, 0.2, 0.2, 0.2]  # the hub has three links, and each leaf has one
    assert has_partner.mean(axis=1) == pytest.approx(expected, abs=0.03)


@pytest.mark.parametrize("team", [LAYER, COLLABORATIVE], ids=lambda spec: spec.name)
@pytest.mark.parametrize(
    ("options", "heard"),
    [
        ({"loss": 0.2}, [7.2, 7.2, 7.2, 7.2]),
        ({"budget": 7}, [7, 7, 7, 7]),
        ({"budget": 7, "network": "server"}, [3, 3, 3, 3]),
        ({"away": [[2, 2, 3]]}, [7, 7, 3, 7]),
        ({"splits": [[1, 2, 3]]}, [7, 7, 7, 3]),
        ({"splits": [[1, 3, 1], [3, 3, 3]]}, [0, 5, 5, 4]),
        ({"message_delay": 2}, [3, 3, 3, 3]),
        ({"active_links": [[[0, 1]], [[1, 2], [1, 3]]]}, [2, 4, 1, 1]),
    ],
    ids=str,
)
def test_faults_set_the_number_of_messages_heard(team, options, heard):
    """Without faults, each learner hears three neighbours in each of three rounds."""
    network = team.with_parameters(**options).build(Streams(3, 1000)).network
    arrived = []

    for t in (1, 2, 3):
        network.send(t, np.ones((4, 1000)))
        arrived += [message.values.sum(axis=1) for message in network.received(t)]

    assert sum(arrived).mean(axis=1) == pytest.approx(heard, abs=0.15)


@pytest.mark.parametrize("team", [LAYER, COLLABORATIVE], ids=lambda spec: spec.name)
def test_random_graph_has_the_edge_probability(team):
    spec = team.with_parameters(n_learners=100, network="erdos_renyi", edge_probability=0.15)

    hears = spec.build(Streams(3, 2)).network.hears

    assert hears.sum() / (100 * 99) == pytest.approx(0.15, abs=0.02)


@pytest.mark.parametrize("team", [LAYER, COLLABORATIVE], ids=lambda spec: spec.name)
def test_connect_bandits_gives_one_component_for_each_bandit(team):
    spec = team.with_parameters(n_learners=9, n_bandits=3, network="erdos_renyi", connect_bandits=True)

    env = spec.build(Streams(3, 2))

    within_bandits = env.network.hears & (env.bandit[:, None] == env.bandit)
    assert connected_components(within_bandits)[0] == 3


@pytest.mark.parametrize("team", [LAYER, COLLABORATIVE], ids=lambda spec: spec.name)
def test_peers_is_the_default_group_size_of_consensus(team):
    env = team.with_parameters(n_learners=9, n_bandits=2, peers=3).build(Streams(3, 2))

    player = agent("consensus_ucb").build(env.problem, Streams(3, 2))

    assert player.n.ravel().tolist() == [3, 3, 3, 3, 3, 3, 2, 1, 2]
