"""Servers, time-varying links and delayed rewards of learners; DisLinUCB and CLUB against their formulas."""

import numpy as np
import pytest
from scipy.sparse.csgraph import connected_components

from bandits import Streams, agent, environment, simulate, step_through
from bandits.agents.multi_agent.consensus_ucb import ConsensusUCB
from bandits.errors import UnsupportedProblem
from bandits.network import Design, Network
from bandits.network.edges import Edges

LINEAR = environment("linear", n_arms=6, n_features=3, sd=0.3)
COINS = environment("bernoulli", means=[0.2, 0.5, 0.8])


def make_team(of, n_learners=5, **parameters):
    return environment("multi_agent", of=of, n_learners=n_learners, **parameters)


def make_network(size=6, **parameters):
    return Network(Streams(3, size).network, 5, 8, **parameters)


def make_payload():
    return np.random.default_rng(0).random((5, 2, 6))


def test_one_random_pair_averages_in_each_round():
    network = make_network(active_links="random_pair")
    mixed = network.mixer().mix(1, make_payload())

    for lane in range(6):
        pair = network.messages[:, lane] == 1
        expected = make_payload()[..., lane]
        expected[pair] = expected[pair].mean(axis=0)
        assert pair.sum() == 2
        assert mixed[..., lane] == pytest.approx(expected)


def test_learner_asks_only_over_active_links():
    network = make_network(size=400, active_links=[[[0, 1], [0, 3]], [[2, 4]]])

    for t, partners in (1, [{1, 3}, {0}, {-1}, {0}, {-1}]), (2, [{-1}, {-1}, {4}, {-1}, {2}]):
        network.pull(t, np.zeros((5, 400), dtype=np.int64))
        assert [set(row) for row in network.arrivals(t)[0].sender] == partners


def test_server_averages_with_two_messages_for_each_learner():
    network = make_network(relayed=True, away=[[4, 1, 1]])
    mixed = network.mixer().mix(1, make_payload())

    assert mixed[0] == pytest.approx(make_payload()[:4].mean(axis=0))
    assert (mixed[4] == make_payload()[4]).all()
    # two messages of two float64 numbers; learner 4 is away
    assert network.bits[:, 0].tolist() == [256, 256, 256, 256, 0]


@pytest.mark.parametrize("parameters", [{"relayed": True}, {"active_links": 0.4}], ids=str)
def test_mixing_keeps_the_sum_under_faults(parameters):
    mixer = make_network(loss=0.3, delay=1, **parameters).mixer()
    values = make_payload()
    for t in range(1, 241):
        values = mixer.mix(t, values)

    assert values[0] == pytest.approx(make_payload().mean(axis=0))


def test_relayed_message_counts_twice():
    network = make_network(relayed=True, budget=3)
    for t in (1, 2):
        network.pull(t, np.zeros((5, 6), dtype=np.int64))

    assert (network.messages == 2).all()
    assert (network.bits == 6).all()


@pytest.mark.parametrize(
    ("use", "messages", "bits_each"),
    [
        (lambda network: network.send(1, make_payload()), 4, 128),
        (lambda network: network.pull_array(1, make_payload(), request_bits=5), 1, 128 + 5),
        (lambda network: network.charge(np.full((5, 1), 3), 7), 3, 7),
    ],
    ids=["send", "pull_array", "charge"],
)
def test_relayed_array_counts_twice(use, messages, bits_each):
    network = make_network(relayed=True)

    use(network)

    assert (network.messages == 2 * messages).all()
    assert (network.bits == 2 * messages * bits_each).all()


def test_learners_split_from_the_server_have_no_relay():
    network = make_network(relayed=True, splits=[[1, 1, 3]])

    network.send(1, np.ones((5, 6)))

    assert network.received(1)[0].values[..., 0].sum(axis=1).tolist() == [2, 2, 2, 0, 0]


@pytest.mark.parametrize(
    ("faults", "sent", "arrived"),
    [
        ({}, [3, 0, 3, 3, 3], [3, 0, 3, 3, 3]),
        ({"budget": 2}, [2, 0, 2, 2, 2], [2, 0, 2, 2, 2]),
        ({"splits": [[2, 3, 3]]}, [3, 0, 3, 1, 1], [3, 0, 3, 1, 1]),
        ({"away": [[2, 5, 9]], "delay": 2}, [3, 0, 3, 3, 3], [3, 0, 2, 3, 3]),
    ],
    ids=str,
)
def test_faults_stop_uploads(faults, sent, arrived):
    network = make_network(**faults)
    server = network.connect_server()
    sizes = np.tile([[7], [-1], [9], [0], [4]], 6)

    uploads = sum(server.upload(t, sizes) for t in (1, 2, 3))

    assert uploads[:, 0].tolist() == arrived
    assert network.messages[:, 0].tolist() == sent
    assert (network.bits == network.messages * sizes).all()


def test_uploads_and_downloads_are_lost_independently():
    server = make_network(size=2000, loss=0.3).connect_server()
    sizes = np.full((5, 2000), 8)

    up = server.upload(1, sizes)
    down = server.download(1, sizes)

    assert [up.mean(), down.mean(), (up & down).mean()] == pytest.approx([0.7, 0.7, 0.49], abs=0.02)


def test_server_averages_each_group_after_two_delays():
    """Learner 4 is away when the download arrives, and is left out."""
    groups = Design(np.array([0, 1, 0, 1, 1])).groups(3)
    mixer = make_network(relayed=True, delay=3, away=[[4, 7, 7]]).mixer(groups)
    values = make_payload()

    *waiting, mixed = (mixer.mix(t, values) for t in range(1, 8))

    assert (np.array(waiting) == values).all()
    assert mixed == pytest.approx((values + values[[2, 3, 0, 1, 4]]) / 2)
    assert mixer.exchanged()[:, 0].tolist() == [True, True, True, True, False]
    assert mixer.weights[1] == pytest.approx([0, 1 / 3, 0, 1 / 3, 1 / 3])


class Adder:
    """A server that replies with the sum of all messages so far."""

    def __init__(self, view):
        self.total = 0

    def receive(self, t, sender, message):
        self.total += message

    def send(self, t):
        return self.total


class Reporter:
    """A learner that sends 1 in every round, and records all calls."""

    server = Adder

    def __init__(self, view):
        self.contexts = []
        self.learnt = []
        self.heard = []

    def act(self, t, context):
        self.contexts.append(context)
        return 0

    def update(self, t, arm, reward, context):
        self.learnt.append((t, reward, context))

    def send(self, t):
        return 1

    def receive(self, t, sender, message):
        self.heard.append((sender, message))


def test_plain_learners_receive_server_messages_and_delayed_rewards_with_contexts():
    rounds = list(step_through(make_team(LINEAR, network="server", delay=2), Reporter, horizon=4))

    learner = rounds[-1].agent[3]
    assert learner.heard == [(5, 5), (5, 10), (5, 15), (5, 20)]
    assert [each[:2] for each in learner.learnt] == [(3, rounds[0].reward[3]), (4, rounds[1].reward[3])]
    assert (learner.learnt[0][2] == rounds[0].context[..., 3]).all()
    assert (learner.contexts[1] == rounds[1].context[..., 3]).all()


def test_learners_that_communicate_know_only_the_rewards_that_are_due():
    *_, last = step_through(make_team(COINS, delay=7), "consensus_ucb", horizon=20)

    assert last.agent.statistics[:, 0, :, 0].sum() == pytest.approx(5 * 13)  # five learners, 20 - 7 rounds

    *_, last = step_through(make_team(COINS, delay=7), "clustered_thompson", horizon=20)
    assert last.agent._learners.own[:5, 0].sum() == 5 * 13


def test_consensus_ucb_cycles_through_the_arms_until_each_arm_has_a_reward():
    rounds = list(step_through(make_team("bernoulli(means=[0, 0, 1])", delay=4), "consensus_ucb", horizon=8))

    assert [played.action[0] for played in rounds] == [0, 1, 2, 0, 1, 2, 0, 2]
    pulls, sums = rounds[-1].agent.estimate_statistics().swapaxes(0, 1)  # of rounds 1 to 4
    assert pulls[0, :, 0] == pytest.approx([2, 1, 1])
    assert sums[0, :, 0] == pytest.approx([0, 0, 1])


def test_subclass_does_not_see_delayed_rewards_early():
    class Peeking(ConsensusUCB):
        def update(self, t, action, feedback):
            self.latest = feedback.reward
            super().update(t, action, feedback)

    with pytest.raises(UnsupportedProblem, match="takes_delayed_rewards"):
        simulate(make_team(COINS, delay=7), Peeking, horizon=20, replications=2)


def compute_linucb_index(statistic, context, alpha, ridge=1.0):
    """Return the index of each arm. ``statistic`` is the Gram matrix, with ``sum of r x`` as a fourth column."""
    solved = np.linalg.solve(statistic[:, :3] + ridge * np.eye(3), context)
    mean = statistic[:, 3] @ solved
    width = np.sqrt((solved * context).sum(axis=0))
    return mean + alpha * width


def list_plays(played):
    """Yield the learner, its context, its arm and the statistic of each play of a round."""
    for learner in np.flatnonzero(played.action >= 0):
        context = played.context if played.context.ndim == 2 else played.context[..., learner]
        x = context[:, played.action[learner]]
        yield learner, context, played.action[learner], np.outer(x, [*x, played.reward[learner]])


@pytest.mark.parametrize("arrival", ["all", "random"])
@pytest.mark.parametrize("parameters", [{}, {"alpha": 1.4, "ridge": 0.3}], ids=str)
def test_dis_linucb_matches_the_reference(arrival, parameters):
    spec = agent("dis_linucb", threshold=2, **parameters)
    alpha = parameters.get("alpha", 0.3)  # by default, the noise level
    ridge = parameters.get("ridge", 1.0)
    shared = np.zeros((3, 4))
    new = np.zeros((5, 3, 4))
    counts = np.zeros(5)
    messages = 0

    for played in step_through(make_team(LINEAR, arrival=arrival), spec, horizon=80):
        for learner, context, arm, statistic in list_plays(played):
            index = compute_linucb_index(shared + new[learner], context, alpha, ridge)
            assert index[arm] == pytest.approx(index.max())
            new[learner] += statistic
            counts[learner] += 1

        gram = shared[:, :3] + ridge * np.eye(3)
        log_growth = np.log(np.linalg.det(gram + new[..., :3]) / np.linalg.det(gram))
        if (counts * log_growth > 2).any():
            shared += new.sum(axis=0)
            new[:] = counts[:] = 0
            messages += 10  # five uploads and five downloads

    network = played.environment.network
    assert network.messages[:, 0].sum() == messages > 30
    assert (network.bits == 64 * (6 + 3) * network.messages).all()  # a symmetric 3 x 3 matrix and a vector


@pytest.mark.parametrize(("horizon", "messages"), [(1, [0, 0, 0, 0, 0]), (2, [0, 2, 2, 2, 2])])
def test_dis_linucb_synchronises_only_if_a_trigger_reaches_the_server(horizon, messages):
    team = make_team(LINEAR, arrival="cyclic", away=[[0, 1, 9]])

    *_, last = step_through(team, agent("dis_linucb", threshold=0), horizon=horizon)

    assert last.environment.network.messages[:, 0].tolist() == messages


@pytest.mark.parametrize(("arrival", "plays_per_learner"), [("all", 40), ("random", 8)])
@pytest.mark.parametrize(("shared", "n_parameters"), [(False, 3), (True, 6 * 3)])
def test_dis_linucb_default_threshold_matches_the_formula(arrival, plays_per_learner, shared, n_parameters):
    """D = T log(N T) / (d N), for T plays of each of N = 5 learners."""
    team = make_team(LINEAR.with_parameters(shared=shared), arrival=arrival)

    *_, last = step_through(team, "dis_linucb", horizon=40)

    expected = plays_per_learner * np.log(5 * plays_per_learner) / (n_parameters * 5)
    assert last.agent.threshold == pytest.approx(expected)


def test_dis_linucb_shares_a_play_after_the_upload_and_download_delays():
    """With threshold 0, a play of round s reaches the other learners at the end of round s + 2 delay."""
    horizon = 30
    delay = 3
    team = make_team(LINEAR, message_delay=delay)
    statistics = np.zeros((horizon + 1, 5, 3, 4))  # by round and learner

    for played in step_through(team, agent("dis_linucb", alpha=1.7, threshold=0), horizon=horizon):
        first_unshared = max(0, played.t - 2 * delay)
        shared = statistics[:first_unshared].sum(axis=(0, 1))
        unshared = statistics[first_unshared:].sum(axis=0)

        for learner, context, arm, statistic in list_plays(played):
            index = compute_linucb_index(shared + unshared[learner], context, 1.7)
            assert index[arm] == pytest.approx(index.max())
            statistics[played.t, learner] = statistic


def get_first_graph(club):
    """Return the adjacency matrix of the users before any edge is deleted."""
    clusters = club.clusters
    return Edges(clusters.start, clusters.partner, np.ones(clusters.partner.size)).to_dense() > 0


@pytest.mark.parametrize("parameters", [{}, {"alpha": 0.8, "alpha2": 0.6, "ridge": 0.3, "degree": 4}], ids=str)
def test_club_matches_the_reference(parameters):
    team = make_team(LINEAR, 6, n_bandits=3, arrival="random")
    alpha = parameters.get("alpha", 0.3)  # by default, the noise level
    alpha2 = parameters.get("alpha2", 0.7)
    ridge = parameters.get("ridge", 1.0)
    statistics = np.zeros((6, 3, 4))
    counts = np.zeros(6)
    kept = np.ones((6, 6), dtype=bool)

    for played in step_through(team, agent("club", **parameters), horizon=250):
        ((user, context, arm, statistic),) = list_plays(played)
        first_graph = get_first_graph(played.agent)
        n_clusters, cluster = connected_components(first_graph & kept)
        pooled = statistics[cluster == cluster[user]].sum(axis=0)
        index = compute_linucb_index(pooled, context, alpha * np.sqrt(np.log(played.t + 1)), ridge)
        assert index[arm] == pytest.approx(index.max())

        statistics[user] += statistic
        counts[user] += 1
        theta = np.linalg.solve(statistics[..., :3] + ridge * np.eye(3), statistics[..., 3:])[..., 0]
        width = np.sqrt((1 + np.log(1 + counts)) / (1 + counts))
        far = np.linalg.norm(theta - theta[user], axis=1) > alpha2 * (width + width[user])
        kept[user, far] = kept[far, user] = False
        assert (played.agent.clusters.kept[0] == kept[first_graph]).all()

    assert 1 < n_clusters < 6


@pytest.mark.parametrize(("degree", "most_neighbours"), [(2, 2), (7, 6), (29, 29)])
def test_club_begins_with_a_connected_graph_of_bounded_degree(degree, most_neighbours):
    (played,) = step_through(make_team(LINEAR, 30, arrival="random"), agent("club", degree=degree), horizon=1)

    graph = get_first_graph(played.agent)

    assert (graph == graph.T).all()
    assert graph.sum(axis=1).max() == most_neighbours
    assert connected_components(graph)[0] == 1


def test_constant_synchronisation_is_pooled_linucb_with_a_model_for_each_arm():
    shared = LINEAR.with_parameters(shared=True)
    federated = simulate(
        make_team(shared, arrival="random"), "dis_linucb(alpha=1, threshold=0)", horizon=60, replications=3
    )
    pooled = simulate(shared, "linucb_disjoint(alpha=1)", horizon=60, replications=3)

    assert federated.summary()["regret"].item() == pytest.approx(pooled.summary()["regret"].item())
