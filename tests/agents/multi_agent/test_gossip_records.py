"""The records of clustered Thompson sampling: encoding, publication and bounded tables."""

from __future__ import annotations

import numpy as np
import pytest
from gossip import SIZE, build

from bandits import Streams, agent, environment
from bandits.agents.multi_agent._bit_strings import read_gamma, read_statistics, write_gamma, write_statistics
from bandits.agents.multi_agent._records import Records
from bandits.network import Network

AGENT = agent("clustered_thompson")
COINS = environment("collaborative", n_learners=8, n_bandits=2, n_arms=12)
NOISY = COINS.with_parameters(rewards="gaussian", sd=0.5)


def test_request_and_reply_have_the_documented_encoding():
    """Learner 1 has 2 successes in 5 pulls of arm 2. Learner 0 has played nothing."""
    network = Network(Streams(0, 1).network, 1 - np.eye(2), 3)
    records = Records(network, 3, gaussian=False, factor=1.2)
    pulls, sums = np.zeros((2, 2, 3, 1))
    pulls[1, 2] = 5
    sums[1, 2] = 2
    records.request(1, pulls, sums)
    (message,) = network.received(1)
    expected = "1 1 010 1 1 011 1 00101 010 0 0".replace(" ", "")  # as in the docstring of the module
    written = np.unpackbits(message.values[0, 0, :, 0], bitorder="little")

    assert "".join(map(str, written)).rstrip("0") == expected.rstrip("0")
    assert network.bits[:, 0].tolist() == [3 + len(expected), 3 + 2]


@pytest.mark.parametrize(
    ("total", "code", "decoded"), [(-2.1, "1 00111", -2.25), (0.8, "0 011", 0.75), (0.1, "0 1", 0)]
)
def test_gaussian_sum_is_sent_in_eighths_of_a_standard_error(total, code, decoded):
    """Nine pulls have the code 0001001, and steps of 3/8."""
    message = np.zeros(4, dtype=np.uint8)

    length = write_statistics(message, 0, 9.0, total, True)

    written = np.unpackbits(message, bitorder="little")[:length]
    assert "".join(map(str, written)) == "0001001" + code.replace(" ", "")
    assert read_statistics(message, 0, True) == (9, decoded, length)


@pytest.mark.slow
@pytest.mark.parametrize("offset", range(8))
def test_gamma_code_of_every_length_fills_a_message_to_its_last_byte(offset):
    for n_digits in range(1, 62):
        x = 0x1A6C_9E35_B7D2_4F81 >> (61 - n_digits)
        expected = "0" * (offset + n_digits - 1) + f"{x:b}"
        message = np.zeros((len(expected) + 7) // 8, dtype=np.uint8)

        assert write_gamma(message[:-1], offset, x) == len(expected)
        assert not message.any(), "a code that does not fit is only counted"

        write_gamma(message, offset, x)

        assert "".join(map(str, np.unpackbits(message, bitorder="little"))) == expected.ljust(8 * message.size, "0")
        assert read_gamma(message, offset) == (x, len(expected))


def make_listening_records(n_learners, most_slots=None):
    """Return a network in which only learner 0 asks, and always asks learner 1, and the records of two arms."""
    gossip = np.zeros((n_learners, n_learners))
    gossip[0, 1] = 1
    network = Network(Streams(0, 1).network, gossip, 2)
    return network, Records(network, 2, gaussian=False, factor=1.0, most_slots=most_slots)


@pytest.mark.parametrize(
    ("most_slots", "request_code", "reply_code"),
    [
        (None, "010 011 011 011", "010 1 010 1 1 010 1 011 00 0 0"),
        (4, "011 010 010 010", "010 1 010 1 0 1 010 1 011 00 0 0"),
    ],
    ids=["unbounded", "bounded"],
)
def test_second_reply_has_only_the_changed_entry(most_slots, request_code, reply_code):
    network, records = make_listening_records(5, most_slots)
    pulls, sums = np.zeros((2, 5, 2, 1))

    for t, pulls_of_partner in (1, [5, 1]), (2, [5, 3]):
        network.bits[:] = 0
        pulls[1, :, 0] = pulls_of_partner
        records.request(t, pulls, sums)
        records.receive(t)

    assert network.bits[0, 0] == len((request_code + reply_code).replace(" ", ""))
    assert records.tables.pulls[0, 0, 1].tolist() == [5, 3]


@pytest.mark.parametrize(("cluster_size", "wanted"), [(0, 12), (8, 8), (26, 2)])
def test_freshest_records_replace_the_oldest_outside_the_cluster(cluster_size, wanted):
    """A learner wants 3/8 of 32 slots, less half a slot for each member of the cluster, but at least 1/16."""
    _, records = make_listening_records(70, most_slots=32)
    tables = records.tables
    held = list(range(2, 33))  # the authors, from the oldest record to the freshest
    offered = list(range(33, 64))
    records.epoch = 31
    tables.author[0, :2, 1:] = [held[::-1], offered[::-1]]
    tables.version[0, :2, 1:] = np.arange(31, 0, -1)
    tables.in_cluster[0, 0] = np.isin(tables.author[0, 0], held[:cluster_size])

    records.request(1, *np.zeros((2, 70, 2, 1)))
    records.receive(1)

    survivors = held[:cluster_size] + held[cluster_size + wanted :]
    assert sorted(tables.author[0, 0]) == [0, *survivors, *offered[-wanted:]]


@pytest.mark.parametrize(("n_learners", "n_slots"), [(8, 8), (70, 64)])
def test_table_holds_at_most_64_records(n_learners, n_slots):
    env, player = build(COINS.with_parameters(n_learners=n_learners), AGENT)

    assert player.in_cluster.shape == (SIZE, n_learners, n_slots)
    assert player.state_size(env.problem) == 8 * n_learners * 12 * (3 * n_slots + 24)  # three tables of 12 arms


@pytest.mark.parametrize(
    ("parameters", "request_rounds"),
    [
        ({}, [10, 12, 14, 16, 18, 21, 24, 27, 31, 35, 40]),
        ({"first_phase": 3, "growth": 1.7, "republish": 2.5}, [3, 6, 11, 19, 33]),
    ],
    ids=str,
)
def test_learners_publish_grown_entries_at_geometric_times(parameters, request_rounds):
    env, player = build(NOISY, AGENT.with_parameters(**parameters))
    tables = player.records.tables
    sample, published = np.zeros((2, 2, 12))  # pulls and sums of learner 5 in replication 1

    for t in range(1, 41):
        action = player.act(t)
        feedback = env.step(t, action)
        player.update(t, action, feedback)

        sample[:, action[5, 1]] += 1, feedback.reward[5, 1] / 0.5  # in units of the standard deviation
        if t in request_rounds:
            has_grown = sample[0] >= parameters.get("republish", 1.5) * published[0]
            published[:, has_grown] = sample[:, has_grown]

        assert (env.network.messages == sum(s <= t for s in request_rounds)).all()
        assert (tables.pulls[1, 5, 5] == published[0]).all()
        assert tables.sums[1, 5, 5] == pytest.approx(published[1])


def test_forger_with_a_bounded_table_impersonates_all_learners_in_turn():
    env, _ = build(COINS.with_parameters(n_learners=7, malicious=[2], attack="forge"), AGENT)
    records = Records(env.network, 12, gaussian=False, factor=1.0, most_slots=4)
    pulls = np.random.default_rng(0).integers(1, 9, (7, 12, SIZE)).astype(float)
    victims = []

    for t in (1, 2):
        records.request(t, pulls, pulls // 2)
        victims += records.tables.author[0, 2, 1:].tolist()

    assert sorted(victims) == [0, 1, 3, 4, 5, 6]
    assert (records.tables.pulls[0, 2] == pulls[2, :, 0]).all()
    assert (records.tables.sums[0, 2] == pulls[2, :, 0] // 2).all()
    assert (records.tables.changed[0, 2] == 2).all()


@pytest.mark.parametrize("gaussian", [False, True])
@pytest.mark.parametrize("faults", [{}, {"loss": 0.4, "delay": 3}], ids=str)
def test_every_known_record_was_published_by_the_author(faults, gaussian):
    rng = np.random.default_rng(2)
    ring = (np.roll(np.eye(5), 1, 0) + np.roll(np.eye(5), -1, 0)) / 2
    records = Records(Network(Streams(0, 2).network, ring, 4, **faults), 4, gaussian=gaussian, factor=1.2)
    tables = records.tables
    own = np.arange(5)
    pulls, sums = np.zeros((2, 5, 4, 2))
    history = [np.zeros((2, 2, 5, 4))]

    for t in range(1, 81):
        new_pulls = rng.integers(0, 3, pulls.shape) * (t <= 40)
        pulls += new_pulls
        sums += rng.normal(0, np.sqrt(new_pulls)) if gaussian else rng.binomial(new_pulls, 0.5)

        records.request(t, pulls, sums)
        records.receive(t)

        history.append(np.array([tables.pulls[:, own, own], tables.sums[:, own, own]]))
        assert (1.2 * history[-1][0] >= pulls.transpose(2, 0, 1)).all()
        for (b, i, author), version in np.ndenumerate(tables.version):
            published_pulls, published_sums = history[version][:, b, author]
            assert (tables.pulls[b, i, author] == published_pulls).all()
            rounding_error = np.sqrt(published_pulls) / 16 if gaussian else 0
            assert (np.abs(tables.sums[b, i, author] - published_sums) <= rounding_error).all()

    assert (tables.version == tables.version[:, own, own][:, None]).all(), "in the end, all know the newest"


@pytest.mark.parametrize("faults", [{}, {"loss": 0.3, "delay": 3}], ids=str)
def test_bounded_table_holds_published_records_and_keeps_cluster_members(faults):
    rng = np.random.default_rng(3)
    network = Network(Streams(0, 2).network, 1 - np.eye(40), 3, **faults)
    records = Records(network, 3, gaussian=False, factor=1.0, most_slots=20)
    tables = records.tables
    pulls = np.zeros((40, 3, 2))
    history = [pulls.copy()]

    for t in range(1, 31):
        pulls += rng.integers(0, 3, pulls.shape)
        history.append(pulls.copy())
        tables.in_cluster[:, :, 1] = tables.version[:, :, 1] > 0
        members = tables.author[tables.in_cluster]

        records.request(t, pulls, pulls // 2)
        records.receive(t)

        assert (tables.author[tables.in_cluster] == members).all()
        b, i, slot = np.nonzero(tables.version)
        author = tables.author[b, i, slot]
        assert len(set(zip(b, i, author, strict=True))) == author.size
        published = np.array(history)[tables.changed[b, i, slot], author[:, None], np.arange(3), b[:, None]]
        assert (tables.pulls[b, i, slot] == published).all()
        if not faults:
            assert (published == np.array(history)[tables.version[b, i, slot], author, :, b]).all(), "records are whole"

    assert (tables.version > 0).all()
