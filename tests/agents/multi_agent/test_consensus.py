"""Array messages, consensus mixing, and the consensus agents."""

from __future__ import annotations

import math

import numpy as np
import pytest
from gossip import SEED, STREAMS, TWO_BANDITS, build, play
from numpy.polynomial.chebyshev import Chebyshev

from bandits import Feedback, Streams, agent, environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.network import Network
from bandits.simulation.experiment import Cell
from bandits.simulation.job import SimulationJob

KITE = np.array([[0, 1, 0, 0], [1, 0, 1, 1], [0, 1, 0, 1], [0, 1, 1, 0]])  # degrees 1, 3, 2, 2
METROPOLIS = np.array([[9, 3, 0, 0], [3, 3, 3, 3], [0, 3, 5, 4], [0, 3, 4, 5]]) / 12
FAULTS = [{"loss": 0.4}, {"delay": 3}, {"budget": 7}, {"away": [[1, 2, 9]]}, {"splits": [[1, 9, 2]]}]
AGENTS = ["consensus_ucb", "consensus_thompson", "dducb"]
CYCLE = environment("collaborative", n_learners=25, means=[[1.0] + [0.8] * 16], rewards="gaussian", network="ring")
RING_OF_FIVE = environment(
    "collaborative", n_learners=5, means=[[0.9, 0.5, 0.2]], rewards="gaussian", sd=0.7, network="ring"
)


def make_network(size=5, edges=KITE, **faults):
    return Network(Streams(1, size).network, edges / edges.sum(axis=1, keepdims=True).clip(1), 10, **faults)


def make_payload(size=5):
    return np.random.default_rng(0).random((4, 2, 3, size))


# --- arrays


def test_array_reaches_all_neighbours_unchanged_after_the_delay():
    network = make_network(delay=2)
    values = make_payload()
    sent = values.copy()

    network.send(1, values)
    values[:] = 0  # the sender reuses its buffer; the message must not change

    assert network.received(1) == network.received(2) == []
    (message,) = network.received(3)
    assert message.sender[:, :, 0].tolist() == [[1, -1, -1], [0, 2, 3], [1, 3, -1], [1, 2, -1]]
    assert (message.values[1] == sent[[0, 2, 3]]).all()
    assert message.values.sum(axis=1) == pytest.approx(np.tensordot(KITE, sent, 1))


@pytest.mark.parametrize(("dtype", "width"), [(np.float64, 64), (np.float16, 16), (np.int8, 8), (np.bool_, 1)])
def test_message_size_follows_the_dtype(dtype, width):
    network = make_network()
    network.send(1, make_payload().astype(dtype))

    assert network.messages[:, 0].tolist() == [1, 3, 2, 2]
    assert (network.bits == 6 * width * network.messages).all()


def test_offer_outside_the_arms_is_rejected():
    with pytest.raises(ValueError, match=rf"offers must be arms 0..9, or -1 for no reply, got {2**61}: .*send"):
        make_network().pull(1, np.full((4, 5), 2**61))


def test_arrays_are_lost_independently_and_still_counted():
    network = make_network(4000, loss=0.3)
    network.send(1, np.ones((4, 4000)))
    (message,) = network.received(1)

    assert ((message.sender >= 0) == message.values).all()
    there = message.values[0, 0]
    back = message.values[1, 0]
    assert [there.mean(), (there * back).mean()] == pytest.approx([0.7, 0.49], abs=0.035)
    assert (network.messages.T == [1, 3, 2, 2]).all()


@pytest.mark.parametrize(
    ("fault", "heard"),
    [({"away": [[1, 1, 1]]}, [0, 0, 1, 1]), ({"splits": [[1, 1, 2]]}, [1, 1, 1, 1]), ({"budget": 2}, [1, 2, 2, 2])],
)
def test_outages_splits_and_budgets_stop_arrays(fault, heard):
    network = make_network(**fault)
    network.send(1, np.ones((4, 5)))

    assert (heard == network.received(1)[0].values.sum(axis=1).T).all()
    assert (heard == network.messages.T).all()


def test_routed_messages_are_charged_to_the_receiver_along_links_only():
    network = make_network()
    sizes = np.full((4, 4, 5), -1)  # by receiver, sender and replication
    sizes[1, 0] = 7
    sizes[1, 3] = 0
    sizes[0, 3] = 9  # there is no such link

    arrives = network.route(1, sizes)

    assert np.argwhere(arrives[..., 0]).tolist() == [[1, 0], [1, 3]]
    assert network.messages[:, 0].tolist() == [0, 2, 0, 0]
    assert network.bits[:, 0].tolist() == [0, 7, 0, 0]


def test_arrays_of_another_shape_are_rejected():
    with pytest.raises(ValueError, match=r"shape \(4, ..., 5\), got \(3, 4, 5\): put the learner first"):
        make_network().send(1, np.ones((3, 4, 5)))


# --- mixing


def test_mixing_multiplies_by_the_metropolis_weights():
    network = make_network()
    values = make_payload()
    mixer = network.mixer()

    assert mixer.weights == pytest.approx(METROPOLIS)
    assert mixer.mix(1, values) == pytest.approx(np.tensordot(METROPOLIS, values, 1))
    assert (6 * 64 * KITE.sum(axis=1) == network.bits.T).all()

    powers = [np.linalg.matrix_power(METROPOLIS, s) for s in range(1, 200)]
    assert mixer.excess_variance == pytest.approx(sum(4 * (w**2).sum(axis=1) - 1 for w in powers), abs=1e-4)


def test_weighted_link_gets_the_smaller_of_two_offers():
    """The hub keeps 1/3, and offers 1/15 and 9/15. Each leaf offers 1/2."""
    star = np.array([[0, 1, 9], [1, 0, 0], [9, 0, 0]])

    weights = make_network(edges=star).mixer().weights

    assert weights[0] == pytest.approx([13 / 30, 1 / 15, 1 / 2])


def test_time_varying_step_has_the_metropolis_weights_of_the_active_links():
    network = make_network(edges=1 - np.eye(4), active_links=[np.argwhere(np.triu(KITE)).tolist()])

    mixed = network.mixer().mix(1, make_payload())

    assert mixed == pytest.approx(np.tensordot(METROPOLIS, make_payload(), 1))


def test_mixing_step_leaves_out_cut_links():
    mixer = make_network(away=[[1, 1, 1]]).mixer()
    last_link_only = np.array([[3, 0, 0, 0], [0, 3, 0, 0], [0, 0, 2, 1], [0, 0, 1, 2]]) / 3

    mixed = mixer.mix(1, make_payload())

    assert mixed == pytest.approx(np.tensordot(last_link_only, make_payload(), 1))
    assert mixer.exchanged()[:, 0].tolist() == [False, False, True, True]


def test_second_eigenvalue_is_the_largest_modulus_of_any_component():
    """The pairs have the second eigenvalues -0.8 and 0.4."""
    two_pairs = np.array([[1, 9, 0, 0], [9, 1, 0, 0], [0, 0, 7, 3], [0, 0, 3, 7]])

    assert make_network(edges=two_pairs).mixer().second_eigenvalue == pytest.approx(0.8)


def test_mixing_matrix_is_kept_and_directed_graph_is_rejected():
    lazy = (METROPOLIS + np.eye(4)) / 2

    assert make_network(edges=lazy).mixer().weights == pytest.approx(lazy)

    with pytest.raises(UnsupportedProblem, match="learner 0 hears learner 1, who does not hear it"):
        make_network(edges=np.triu(KITE)).mixer()


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS, ids=str)
def test_faults_slow_mixing_down_and_keep_the_sum(fault):
    mixer = make_network(**fault).mixer()
    values = make_payload()

    for t in range(1, 301):
        values = mixer.mix(t, values)
        assert values.sum(axis=0) == pytest.approx(make_payload().sum(axis=0))
        assert values.min() >= 0
        if t == 8:
            without_faults = np.tensordot(np.linalg.matrix_power(METROPOLIS, 8), make_payload(), 1)
            assert values.var(axis=0).sum() > 2 * without_faults.var(axis=0).sum()

    assert (np.ptp(values, axis=0).max() < 1e-6) == ("budget" not in fault)


def test_mixing_keeps_the_budget_of_both_ends_of_a_link():
    network = make_network(budget=7)
    values = make_payload()
    mixer = network.mixer()
    for t in range(1, 31):
        values = mixer.mix(t, values)

    assert network.messages.max() == 7


def test_values_added_during_a_delayed_mixing_step_are_kept():
    network = make_network(delay=2)
    first = make_payload()
    mixer = network.mixer()

    assert (mixer.mix(1, first) == first).all()
    assert (mixer.mix(2, 2 * first) == 2 * first).all()
    assert mixer.mix(3, 3 * first) == pytest.approx(2 * first + np.tensordot(METROPOLIS, first, 1))
    assert network.messages[:, 0].tolist() == [1, 3, 2, 2]

    with pytest.raises(ValueError, match="called twice in round 3"):
        mixer.mix(3, first)


# --- agents

RING_WEIGHTS = (np.eye(5) + np.roll(np.eye(5), 1, 0) + np.roll(np.eye(5), -1, 0)) / 3
N_LEARNERS = 5
N_ARMS = 3
SD = 0.7
LANE = 1  # the replication that the references follow


def play_round(env, player, t):
    """Play round t. Return the arms, (N,), and the round's pulls and rewards by arm, (N, 2, K)."""
    action = player.act(t)
    feedback = env.step(t, action)
    player.update(t, action, feedback)

    pulls = np.eye(N_ARMS)[action[:, LANE]]
    return action[:, LANE], np.stack([pulls, pulls * feedback.reward[:, LANE, None]], axis=1)


@pytest.mark.parametrize("parameters", [{}, {"gamma": 1.5}, {"gamma": 1.5, "bonus": "coop"}], ids=str)
def test_consensus_ucb_matches_the_reference(parameters):
    """On the kite, learners differ in centrality."""
    env, player = build(RING_OF_FIVE.with_parameters(n_learners=4, network=KITE), agent("consensus_ucb", **parameters))
    n_learners = 4
    gamma = parameters.get("gamma", 1.0)
    powers = [np.linalg.matrix_power(METROPOLIS, s) for s in range(1, 99)]
    centrality = sum(n_learners * (power**2).sum(axis=1, keepdims=True) - 1 for power in powers)
    statistics = np.zeros((n_learners, 2, N_ARMS))

    for t in range(1, 81):
        pulls, sums = statistics.swapaxes(0, 1)
        expected = t - 1
        if t > N_ARMS:
            if parameters.get("bonus") == "coop":
                bonus = SD * np.sqrt(2 * gamma * (pulls + centrality) * math.log(t) / (n_learners * pulls**2))
            else:
                bonus = SD * np.sqrt(2 * gamma * math.log(n_learners * t) / (n_learners * pulls))
            index = sums / pulls + bonus
            assert player.scores(t)[..., LANE] == pytest.approx(index, abs=1e-4)
            expected = index.argmax(axis=1)

        arms, new = play_round(env, player, t)
        assert (arms == expected).all()
        statistics = np.tensordot(METROPOLIS, statistics + new, 1)


def test_gaussian_consensus_thompson_matches_the_reference():
    env, player = build(RING_OF_FIVE, agent("consensus_thompson"))
    statistics = np.zeros((N_LEARNERS, 2, N_ARMS))

    for t in range(1, 81):
        pulls, sums = statistics.swapaxes(0, 1)
        noise = STREAMS.agent.normals(t, N_LEARNERS * N_ARMS)[:, LANE].reshape(pulls.shape)
        with np.errstate(divide="ignore", invalid="ignore"):
            sample = sums / pulls + SD * noise / np.sqrt(N_LEARNERS * pulls)
        expected = np.where(pulls > 0, sample, 1e6 + noise).argmax(axis=1)  # unplayed arms come first

        arms, new = play_round(env, player, t)
        assert (arms == expected).all()
        statistics = np.tensordot(RING_WEIGHTS, statistics + new, 1)


def test_bernoulli_consensus_thompson_pools_the_posterior_of_each_peer_group():
    """All play arm 0. Learners 0 to 2 have two successes and a failure, and learners 3 and 4 have two failures."""
    size = 4000
    team = environment("collaborative", n_learners=5, means=[[0.5, 0.5]])
    _, player = build(team, agent("consensus_thompson", r=3), size)
    reward = np.tile([[1.0], [0.0], [1.0], [0.0], [0.0]], size)

    player.update(1, np.zeros((5, size), dtype=np.int64), Feedback(reward, np.zeros_like(reward)))
    draws = player.scores(2)[:, 0]

    # Beta(3, 2) and Beta(1, 3)
    assert draws.mean(axis=1) == pytest.approx([3 / 5] * 3 + [1 / 4] * 2, abs=0.012)
    assert draws.var(axis=1) == pytest.approx([1 / 25] * 3 + [3 / 80] * 2, rel=0.1)


def compute_stage_mixing(epsilon, steps, accelerated):
    """Return the steps C of a stage of DDUCB on the ring, and the matrix that a stage applies."""
    eigenvalues, eigenvectors = np.linalg.eigh(RING_WEIGHTS)
    lambda_2 = eigenvalues[-2]
    steps = steps or math.ceil(math.log(2 * N_LEARNERS / epsilon) / math.sqrt(2 * math.log(1 / lambda_2)))

    gains = eigenvalues**steps
    if accelerated:
        chebyshev = Chebyshev.basis(steps)
        gains = chebyshev(eigenvalues / lambda_2) / chebyshev(1 / lambda_2)
    return steps, eigenvectors * gains @ eigenvectors.T


def test_accelerated_stage_mixes_to_within_epsilon():
    _, stage_mixing = compute_stage_mixing(epsilon=1 / 22, steps=None, accelerated=True)

    assert np.abs(N_LEARNERS * stage_mixing - 1).max() <= 1 / 22


@pytest.mark.parametrize(
    ("parameters", "delay"),
    [({}, 0), ({"eta": 1.3, "epsilon": 0.002}, 2), ({"steps": 3}, 0), ({"accelerated": False}, 0)],
    ids=str,
)
def test_dducb_matches_the_reference_with_chebyshev_mixing(parameters, delay):
    env, player = build(RING_OF_FIVE.with_parameters(delay=delay), agent("dducb", **parameters))
    eta = parameters.get("eta", 2.0)
    accelerated = parameters.get("accelerated", True)
    steps, stage_mixing = compute_stage_mixing(parameters.get("epsilon", 1 / 22), parameters.get("steps"), accelerated)

    last_stage = sum(play_round(env, player, t)[1] for t in range(1, N_ARMS + 1))
    in_use = last_stage / N_LEARNERS  # until the first stage ends, each learner's own first pulls
    s = N_ARMS  # the number of pulls that a learner's statistics stand for
    mixed = np.zeros_like(last_stage)
    this_stage = np.zeros_like(last_stage)

    for t in range(N_ARMS + 1, 121):
        pulls, sums = (in_use + this_stage / N_LEARNERS).swapaxes(0, 1)
        index = sums / pulls + SD * np.sqrt(2 * eta * math.log(s) / (N_LEARNERS * pulls))
        assert player.scores(t)[..., LANE] == pytest.approx(index)

        arms, new = play_round(env, player, t)
        assert (arms == index.argmax(axis=1)).all()
        this_stage += new
        s += 1

        if (t - N_ARMS) % (steps * (delay + 1)) == 0:
            if accelerated:
                mixed = mixed + np.tensordot(stage_mixing, last_stage, 1)
            else:
                mixed = np.tensordot(stage_mixing, mixed + last_stage, 1)
            in_use = mixed
            s = mixed[:, 0].sum()
            last_stage = this_stage
            this_stage = np.zeros_like(last_stage)


@pytest.mark.parametrize(("network", "steps"), [("ring", 35), ("complete", 1), ("server", 1)])
def test_dducb_stage_length_follows_the_spectral_gap(network, steps):
    _, player = build(CYCLE.with_parameters(network=network), agent("dducb"))

    assert player.steps == steps


def test_dducb_does_not_accelerate_on_failing_links():
    assert not build(CYCLE.with_parameters(loss=0.1), agent("dducb"))[1].accelerated

    with pytest.raises(UnsupportedProblem, match="accelerated=True is unstable"):
        build(CYCLE.with_parameters(loss=0.1), agent("dducb", accelerated=True))


@pytest.mark.slow
def test_regret_on_a_cycle_matches_independent_implementations():
    """Means and standard errors of two dozen lines of NumPy, and of the released code of DDUCB, which mixes faster."""
    summary = simulate(CYCLE, [agent(name) for name in AGENTS], horizon=2000, replications=24).summary()

    for (_, row), (mean, error) in zip(summary[:2].iterrows(), [(1398, 19), (794, 20)], strict=True):
        assert abs(row.regret - mean) <= 3 * math.hypot(error, row.sd / math.sqrt(24))

    assert summary.regret[2] == pytest.approx(3229, rel=0.25)


@pytest.mark.parametrize("name", AGENTS)
def test_learners_of_different_bandits_never_mix(name):
    with pytest.raises(UnsupportedProblem, match=r"must not be mixed across the 2 bandits: .* r=3"):
        build(TWO_BANDITS, agent(name))
    with pytest.raises(UnsupportedProblem, match="groups of 3, but the environment has peers=2"):
        build(TWO_BANDITS.with_parameters(peers=2), agent(name, r=3))

    def flip(t, reward):
        reward[0] = 1.0 - reward[0]

    peers = TWO_BANDITS.with_parameters(peers=3)
    differs = play(*build(peers, agent(name)), 99) != play(*build(peers, agent(name)), 99, flip)
    assert differs.any(axis=(0, 2)).tolist() == [True, False] * 3


@pytest.mark.parametrize("name", ["consensus_ucb", "consensus_thompson"])
def test_disconnected_learner_counts_rewards_once_and_shares_after_reconnecting(name):
    away = RING_OF_FIVE.with_parameters(away=[[0, 1, 30]])

    # In the end, learner 0 knows of all 5 * 90 pulls.
    for horizon, counted in ((30, 30), (90, 450)):
        env, player = build(away, agent(name))
        play(env, player, horizon)
        assert 5 * player.estimate_statistics()[0, 0].sum(axis=0) == pytest.approx(counted, rel=1e-6)


@pytest.mark.parametrize(("name", "fault"), [("consensus_ucb", FAULTS[4]), ("dducb", FAULTS[2])], ids=str)
def test_fault_that_inflates_counts_gives_a_warning(name, fault):
    env, player = build(RING_OF_FIVE.with_parameters(**fault), agent(name))

    assert "as if all peers had contributed" in env.remarks(player)[0]


def test_peers_without_a_link_give_a_warning():
    with pytest.warns(UserWarning, match="connects learner 0 with 0 of its 2 peers"):
        simulate(TWO_BANDITS.with_parameters(network="ring"), agent("consensus_ucb", r=3), horizon=5, replications=2)


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS, ids=str)
@pytest.mark.parametrize("name", AGENTS)
def test_faults_change_the_play_and_no_bit_depends_on_the_batch(name, fault):
    def log(env, batch):
        return SimulationJob(Cell(env, agent(name), SEED, (60,), 4), batch).run(0, 4).combine_chunks()

    faulty = log(RING_OF_FIVE.with_parameters(**fault), 4)

    assert faulty.equals(log(RING_OF_FIVE.with_parameters(**fault), 2))
    assert faulty["reward"] != log(RING_OF_FIVE, 4)["reward"]


@pytest.mark.parametrize("offset", [0.0, 100.0])
def test_gaussian_thompson_sampling_shares_the_first_plays(offset):
    means = [[offset + 0.1] * 16 + [offset + 0.5]]
    team = environment("collaborative", n_learners=100, means=means, rewards="gaussian")
    log = simulate(team, agent("consensus_thompson"), horizon=30, replications=4)
    every_learner_plays_every_arm = 100 * 16 * 0.4

    assert log.summary()["regret"].item() < 0.75 * every_learner_plays_every_arm
