"""The gossip network: spreading times, faults and warnings."""

from __future__ import annotations

import math
import warnings
from functools import partial

import numpy as np
import pytest
from gossip import (
    GOSSIP,
    HORIZON,
    ONE_BANDIT,
    SEED,
    TWO_BANDITS,
    build,
    play,
)

from bandits import Experiment, Streams, agent, environment
from bandits.agents import Gosine
from bandits.network import Design, Network
from bandits.simulation.experiment import Cell
from bandits.simulation.job import SimulationJob

# --- the network


def make_complete_graph(n: int) -> np.ndarray:
    return (np.ones((n, n)) - np.eye(n)) / (n - 1)


def make_offers(n: int, size: int) -> np.ndarray:
    """Return offers in which learner i recommends arm i."""
    return np.repeat(np.arange(n)[:, None], size, axis=1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("n", "group", "phases"),
    [(24, 6, 17.508527), (40, 5, 32.501412), (20, 10, 10.746780), (15, 15, 5.996704), (6, 6, 3.809038)],
)
def test_spreading_time_matches_the_markov_chain(n, group, phases):
    """One of a group is informed: the expected phases until all are, within 4 standard errors."""
    size = 1500
    network = Network(Streams(11, size).network, make_complete_graph(n), 8)
    informed = np.zeros((n, size), dtype=np.int64)
    informed[0] = 1
    spreading_time = np.zeros(size)
    for t in range(1, 400):
        if (spreading_time > 0).all():
            break
        network.pull(t, informed)
        (reply,) = network.arrivals(t)
        informed[:group] |= reply.arm[:group]
        spreading_time[(spreading_time == 0) & informed[:group].all(axis=0)] = t

    assert (spreading_time > 0).all()
    assert abs(spreading_time.mean() - phases) <= 4 * spreading_time.std() / math.sqrt(size)


@pytest.mark.parametrize("wrong", [make_offers(9, 5), make_offers(4, 5).astype(float)])
def test_offers_of_another_shape_or_kind_are_rejected(wrong):
    """Compiled code would write beyond the end of arrays."""
    with pytest.raises(ValueError, match=r"offers must be int64 of shape \(4, 5\), got"):
        Network(Streams(1, 5).network, make_complete_graph(4), 9).pull(1, wrong)


def test_partners_follow_the_gossip_matrix():
    gossip = np.array([[0.0, 0.3, 0.7], [0.5, 0.0, 0.5], [0.0, 0.0, 0.0]])
    size = 20_000
    network = Network(Streams(1, size).network, gossip, 8)

    network.pull(5, make_offers(3, size))
    (reply,) = network.arrivals(5)

    for i in range(2):
        for n in range(3):
            p = gossip[i, n]
            assert abs((reply.sender[i] == n).mean() - p) <= 4.5 * math.sqrt(p * (1 - p) / size)

    assert (reply.sender[2] == -1).all(), "a row of zeros asks nobody"
    assert (reply.arm == reply.sender).all()
    assert network.messages.tolist() == [[1] * size, [1] * size, [0] * size]


def test_active_partners_are_asked_in_proportion_to_the_gossip_matrix():
    size = 5000
    gossip = np.zeros((5, 5))
    gossip[2] = [0.1, 0.2, 0.0, 0.4, 0.3]
    gossip[0, 1] = 1.0
    network = Network(Streams(1, size).network, gossip, 8, active_links=[[[0, 2], [2, 3], [2, 4]]])

    network.pull(1, make_offers(5, size))

    (reply,) = network.arrivals(1)
    assert np.bincount(reply.sender[2]) / size == pytest.approx([1 / 8, 0, 0, 4 / 8, 3 / 8], abs=0.025)


def test_random_pair_is_uniform_over_the_links():
    size = 4000
    network = Network(Streams(1, size).network, 3, 8, active_links="random_pair")

    network.pull(1, make_offers(3, size))

    assert network.messages.mean(axis=1) == pytest.approx([2 / 3] * 3, abs=0.03)


def test_losses_are_independent_between_all_kinds_of_message():
    size = 3000
    network = Network(Streams(1, size).network, 3, 8, loss=0.3)
    offers = make_offers(3, size)
    group = np.tile(np.arange(3), (3, 1))

    network.pull(1, offers)
    network.pull_peer(1, offers, group)
    network.pull_all_peers(1, offers, group)
    network.send(1, offers)

    senders = np.vstack([message.sender.reshape(-1, size) for message in network.arrivals(1) + network.received(1)])
    senders = senders[senders.max(axis=1) >= 0]  # no learner is a peer of itself
    assert (senders < 0).mean(axis=1) == pytest.approx([0.3] * (3 + 3 + 6 + 6), abs=0.04)
    assert np.corrcoef(senders) == pytest.approx(np.eye(18), abs=4.5 / math.sqrt(size))


def test_peers_talk_over_inactive_links():
    network = Network(Streams(1, 2).network, 4, 8, active_links=[[[0, 1]]])

    network.pull_peer(1, make_offers(4, 2), Design(np.arange(4) % 2).groups(2))

    assert network.arrivals(1)[0].arm[:, 0].tolist() == [2, 3, 0, 1]


@pytest.mark.parametrize(("n_arms", "bits"), [(1, 1), (8, 3), (9, 4)])
def test_arm_costs_log2_bits_and_no_reply_costs_nothing(n_arms, bits):
    network = Network(Streams(1, 1).network, 2, n_arms)

    network.pull(1, np.array([[-1], [n_arms - 1]]))

    assert network.bits[:, 0].tolist() == [bits, 0]


def test_next_arrival_is_the_earliest_message_in_transit():
    network = Network(Streams(1, 2).network, 4, 8, delay=3)

    for t in (7, 8):
        network.pull(t, make_offers(4, 2))

    assert [network.find_next_arrival(latest) for latest in (9, 20)] == [9, 10]


def test_delayed_reply_holds_the_offer_of_the_request_round():
    network = Network(Streams(1, 50).network, make_complete_graph(4), 8, delay=3)

    network.pull(7, make_offers(4, 50))
    network.pull(8, make_offers(4, 50) + 4)

    assert [len(network.arrivals(t)) for t in (7, 8, 9)] == [0, 0, 0]
    assert (network.arrivals(10)[0].arm < 4).all()
    assert (network.arrivals(11)[0].arm >= 4).all()
    assert network.arrivals(12) == []


def test_lost_replies_are_counted_and_do_not_arrive():
    size = 5000
    loss = 0.3
    network = Network(Streams(1, size).network, make_complete_graph(4), 8, loss=loss)

    network.pull(7, make_offers(4, size))
    (reply,) = network.arrivals(7)
    lost = (reply.arm == -1).mean()

    assert abs(lost - loss) <= 4.5 * math.sqrt(loss * (1 - loss) / (4 * size))
    assert (network.messages == 1).all()

    lossless = Network(Streams(1, size).network, make_complete_graph(4), 8)
    lossless.pull(7, make_offers(4, size))
    (other,) = lossless.arrivals(7)
    assert (other.arm == reply.arm)[reply.arm >= 0].all(), "loss moves no partner"


def test_messages_stop_at_the_budget():
    network = Network(Streams(1, 9).network, make_complete_graph(4), 8, budget=3)
    arrived = 0
    for t in range(1, 8):
        network.pull(t, make_offers(4, 9))
        arrived += (network.arrivals(t)[0].arm >= 0).sum()

    assert (network.messages == 3).all()
    assert arrived == 3 * 4 * 9


def test_absent_learner_neither_asks_nor_replies():
    network = Network(Streams(1, 500).network, make_complete_graph(4), 8, away=[[1, 5, 6]])

    for t in (4, 5, 6, 7):
        network.pull(t, make_offers(4, 500))
        (reply,) = network.arrivals(t)
        heard = (reply.arm[1] >= 0).any()
        spoke = (reply.arm == 1).any()
        assert (heard, spoke) == ((False, False) if t in (5, 6) else (True, True))
        assert (reply.arm[[0, 2, 3]] >= 0).any(axis=1).all()


@pytest.mark.parametrize("fault", [{"away": [[0, 5, 20]]}, {"splits": [[5, 20, 1]]}], ids=str)
def test_message_is_lost_if_the_link_is_down_on_arrival(fault):
    network = Network(Streams(1, 1).network, make_complete_graph(2), 4, delay=3, **fault)

    for t in (1, 2):
        network.pull(t, make_offers(2, 1))
        network.send(t, make_offers(2, 1))
        network.pull_array(t, make_offers(2, 1))

    for t, arrives in ((4, True), (5, False)):
        assert [(m.sender >= 0).any() for m in network.arrivals(t) + network.received(t)] == [arrives] * 3

    assert (network.messages == 6).all()


def test_forwarded_reply_counts_for_the_receiver():
    network = Network(Streams(0, 3).network, make_complete_graph(12), 8, budget=5)
    groups = Design(np.arange(12) % 2).groups(6)
    received = np.zeros((12, 3), dtype=int)
    for t in range(1, 5):
        network.pull(t, np.zeros((12, 3), dtype=np.int64), hand_over=groups)
        (reply,) = network.arrivals(t)
        received += (reply.receiver == np.arange(12)[:, None, None]).sum(axis=1)

    assert (received == network.messages).all()
    assert received[:2].min() == received.max() == 5, "learners 0 and 1 are in charge of arm 0"


def test_arrays_and_arms_are_pulled_from_the_same_partner():
    network = Network(Streams(1, 50).network, make_complete_graph(4), 8, loss=0.3, delay=2)
    values = np.random.default_rng(0).random((4, 3, 50)).astype(np.float32)
    network.pull_array(7, values, request_bits=5)

    assert (network.bits == 3 * 32 + 5).all()  # three float32 numbers and the request

    network.pull(7, make_offers(4, 50))
    (arms,) = network.arrivals(9)
    (arrays,) = network.received(9)
    assert (arrays.sender[:, 0] == arms.sender).all()
    for (i, b), sender in np.ndenumerate(arms.sender):
        assert (arrays.values[i, 0, :, b] == (values[sender, :, b] if sender >= 0 else 0)).all()


def test_reply_function_sets_the_values_and_the_size():
    network = Network(Streams(1, 9).network, make_complete_graph(4), 8, budget=1)

    for t in (1, 2):
        network.pull_array(t, lambda partner: (10 * partner, partner + 1))
    (first,) = network.received(1)
    (second,) = network.received(2)

    assert (first.values == 10 * first.sender).all()
    assert (network.bits == first.sender[:, 0] + 1).all()
    assert (second.sender == -1).all()


def test_no_message_crosses_a_network_split():
    network = Network(Streams(1, 500).network, make_complete_graph(5), 8, splits=[[5, 6, 2]])

    for t in (4, 5, 6, 7):
        network.pull(t, make_offers(5, 500))
        (reply,) = network.arrivals(t)
        crossed = (reply.arm[:2] >= 2).any() or ((reply.arm[2:] >= 0) & (reply.arm[2:] < 2)).any()
        assert crossed == (t in (4, 7))


def test_groups_are_of_one_bandit_and_the_last_may_be_smaller():
    design = Design(np.array([0, 1, 0, 0, 1, 0, 0]))

    assert design.rank.tolist() == [0, 0, 1, 2, 1, 3, 4]
    assert design.groups(2).tolist() == [[0, 2], [1, 4], [0, 2], [3, 5], [1, 4], [3, 5], [6, -1]]


# --- faults


# a table of cases, which the formatter would spread over a line each
FAULTS = [
    {"loss": 0.5},
    {"loss": 1.0},
    {"delay": 100},
    {"budget": 2},
    {"away": [[0, 1, 150], [3, 100, 300]]},
    {"splits": [[1, 200, 3]]},
    {"loss": 0.2, "delay": 5, "budget": 4, "splits": [[1, 100, 2]]},
]


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS, ids=str)
@pytest.mark.parametrize("name", GOSSIP)
def test_log_under_faults_is_complete_and_independent_of_the_batch(name, fault):
    cell = Cell(TWO_BANDITS.with_parameters(**fault), agent(name), SEED, (1, 50, HORIZON), 6, ("learners",))

    log = SimulationJob(cell, 6).run(0, 6)

    assert log.num_rows == 6 * 3 * 6  # replications, checkpoints, learners
    assert log.equals(SimulationJob(cell, 2).run(0, 6).combine_chunks())
    assert (np.diff(log["regret"].to_numpy().reshape(6, 3, 6), axis=1) >= 0).all()


def test_gosine_without_replies_keeps_the_initial_arms():
    env, player = build(ONE_BANDIT.with_parameters(loss=1.0), agent("gosine"))
    arms = np.sort(player.arms, axis=1)

    play(env, player)

    assert isinstance(player, Gosine)
    assert (np.sort(player.arms, axis=1) == arms).all()


# --- warnings


def list_remarks(env_spec, name, **parameters):
    env, player = build(env_spec, agent(name, **parameters))
    return env.remarks(player)


def test_best_arm_spreads_against_the_arrows():
    """Learner i keeps arm i, and asks learner i + 1. Only learner 0 can hear of arm 1."""
    chain = environment("collaborative", means=[[0.1, 0.9] + [0.1] * 27], network=np.eye(29, k=1))

    (line,) = list_remarks(chain, "gosine")

    assert line.endswith(f"learners {', '.join(map(str, range(2, 26)))} and 3 more (no path of gossip)")


@pytest.mark.parametrize(("sticky_size", "is_warned"), [(15, True), (16, False)])
def test_component_with_random_sticky_sets_may_miss_the_best_arm_in_5_percent(sticky_size, is_warned):
    """A pair misses the best arm with probability (5 / 20)^2 = 0.0625, or (4 / 20)^2 = 0.04."""
    two_pairs = environment("collaborative", n_bandits=1, n_arms=20, network=np.eye(4)[[1, 0, 3, 2]])

    lines = list_remarks(two_pairs, "gosine_context_unaware", sticky="random", sticky_size=sticky_size)

    assert ("learners 0, 1, 2, 3 (no path of gossip)" in "".join(lines)) == is_warned


def test_missing_gossip_path_gives_a_warning():
    ring = environment("collaborative", n_learners=8, n_bandits=4, n_arms=16, network="ring")
    plan = partial(Experiment, name="x", environments=[ring], horizon=9, replications=2)

    with pytest.warns(UserWarning, match=r"bandit 0: learners 4 \(no path of gossip\); bandit 1: learners 5"):
        plan(agents=["gosine_context_unaware"]).cells()

    with warnings.catch_warnings():
        warnings.simplefilter("error")  # agents without sticky sets need no path
        plan(agents=["clustered_thompson", "isolated_ucb", "centralised_ucb"]).cells()


@pytest.mark.parametrize("name", ["gosine_context_aware", "chawla_context_aware"])
def test_non_adjacent_peers_give_a_warning(name):
    (line,) = list_remarks(environment("collaborative", n_learners=8, n_arms=16, network="ring"), name)

    assert line.startswith("peers talk outside the graph, such as learners 0 and 4")
    assert list_remarks(TWO_BANDITS, name) == []


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ({"loss": 1.0}, "expect linear regret on bandit 0: learners 2, 4 (no message arrives)"),
        ({"budget": 0}, "(no message arrives)"),
        ({"budget": 5}, "when its budget of messages ends has linear regret"),
    ],
    ids=str,
)
def test_too_few_messages_give_a_warning(fault, message):
    (line,) = list_remarks(TWO_BANDITS.with_parameters(**fault), "gossip")

    assert message in line


@pytest.mark.parametrize("name", ["gossip", "chawla_context_unaware"])
def test_random_sticky_sets_need_paths_too(name):
    for network, warned in (("ring", True), ("complete", False)):
        env, player = build(environment("collaborative", network=network), agent(name, sticky="random"))
        assert ["linear regret" in line for line in env.remarks(player)] == [True] * warned


def test_sticky_size_is_per_bandit_or_gives_a_warning():
    uneven = environment("collaborative", n_learners=5, n_bandits=2, n_arms=12, assignment=[0, 0, 0, 0, 1])

    _, player = build(uneven, agent("gossip"))
    assert sum(player.keeps(np.full(5, arm))[:, 0].astype(int) for arm in range(12)).tolist() == [3, 3, 3, 3, 12]

    assert "all sticky sets have the 12 arms" in list_remarks(uneven, "chawla_context_unaware")[0]


def test_path_warning_follows_the_agent_gossip_matrix_and_tied_best_arms():
    """Bandits take turns on a ring, and one agent never asks learners of the other; of two best arms, one is enough."""
    alike = environment("collaborative", n_learners=8, means=[[0.1, 0.2, 0.9, 0.3]] * 2, network="ring")

    assert list_remarks(alike, "gosine_context_unaware") == []
    assert "no path of gossip" in list_remarks(alike, "same_bandit_gosine")[0]

    pairs = [[0.0, 1.0, 0.0, 0.0], [1.0, 0.0, 0.0, 0.0], [0.0, 0.0, 0.0, 1.0], [0.0, 0.0, 1.0, 0.0]]
    tied = environment("collaborative", means=[[0.9, 0.1, 0.1, 0.9]], n_learners=4, network=pairs)
    assert list_remarks(tied, "gosine") == []


def test_best_arm_in_no_sticky_set_gives_a_warning():
    means = [[0.1, 0.2, 0.3, 0.9, 0.1, 0.1, 0.1, 0.1], [0.9, 0.1, 0.1, 0.1, 0.2, 0.2, 0.1, 0.1]]
    spec = agent("gosine_context_unaware", sticky_size=1)
    env = environment("collaborative", n_learners=4, means=means)
    with pytest.warns(UserWarning, match=r"bandit 0: learners 0, 2 \(no honest learner keeps arm 3\)"):
        Experiment(name="x", environments=[env], agents=[spec], horizon=9, replications=2).cells()


# --- very long phases


@pytest.mark.parametrize("name", GOSSIP)
def test_phase_length_does_not_overflow(name):
    cells = [
        SimulationJob(Cell(TWO_BANDITS, agent(name, beta=beta), SEED, (60,), 2)).run(0, 2).to_pandas()
        for beta in (11.0, 40.0, 1e6)
    ]

    for column in ("regret", "messages"):  # phase 1 ends in round 1, phase 2 in round 2^beta, and so none before 60
        assert (cells[0][column] == cells[1][column]).all()
        assert (cells[0][column] == cells[2][column]).all()


def test_asynchronous_phase_length_does_not_overflow():
    table = SimulationJob(Cell(TWO_BANDITS, agent("gosine_async", slack=1e300), SEED, (60,), 2)).run(0, 2).to_pandas()

    assert (table["messages"] == 0).all()
