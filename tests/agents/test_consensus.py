"""Messages with numbers: arrays for neighbours, mixing, and the agents that average their statistics."""

from __future__ import annotations

import math
from dataclasses import replace

import numpy as np
import pytest
from gossip import SEED, SIZE, TWO, build, play
from numpy.polynomial.chebyshev import Chebyshev

from bandits import Streams, agent, environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.network import Network
from bandits.simulation.declaring.experiment import Cell
from bandits.simulation.job import SimulationJob

KITE = np.array([[0, 1, 0, 0], [1, 0, 1, 1], [0, 1, 0, 1], [0, 1, 1, 0]])  # degrees 1, 3, 2, 2
METROPOLIS = np.array([[9, 3, 0, 0], [3, 3, 3, 3], [0, 3, 5, 4], [0, 3, 4, 5]]) / 12
FAULTS = [{"loss": 0.4}, {"delay": 3}, {"budget": 7}, {"away": [[1, 2, 9]]}, {"splits": [[1, 9, 2]]}]
AGENTS = ["consensus_ucb", "consensus_thompson", "dducb"]
CYCLE = environment("collaborative", n_learners=25, means=[[1.0] + [0.8] * 16], rewards="gaussian", network="ring")
FIVE = environment("collaborative", n_learners=5, means=[[0.9, 0.5, 0.2]], rewards="gaussian", sd=0.7, network="ring")


def network(size=5, edges=KITE, **faults):
    return Network(Streams(1, size).network, edges / edges.sum(axis=1, keepdims=True).clip(1), 10, **faults)


def numbers(size=5):
    return np.random.default_rng(0).random((4, 2, 3, size))


# --- arrays


def test_an_array_reaches_all_neighbours_after_the_delay_as_it_was_sent():
    net, values = network(delay=2), numbers()
    net.send(1, values)
    sent, values[:] = values.copy(), 0
    assert net.received(1) == net.received(2) == []
    (message,) = net.received(3)
    assert message.sender[:, :, 0].tolist() == [[1, -1, -1], [0, 2, 3], [1, 3, -1], [1, 2, -1]]
    assert (message.values[1] == sent[[0, 2, 3]]).all()
    assert message.values.sum(axis=1) == pytest.approx(np.tensordot(KITE, sent, 1))


@pytest.mark.parametrize(("kind", "width"), [(np.float64, 64), (np.float16, 16), (np.int8, 8), (np.bool_, 1)])
def test_every_number_costs_the_bits_of_its_type(kind, width):
    net = network()
    net.send(1, numbers().astype(kind))
    assert net.messages[:, 0].tolist() == [1, 3, 2, 2]
    assert (net.bits == 6 * width * net.messages).all()


def test_a_number_that_is_no_arm_does_not_pass_as_one():
    with pytest.raises(ValueError, match=rf"offers must be arms 0..9, or -1 for no reply, got {2**61}: .*send"):
        network().pull(1, np.full((4, 5), 2**61))


def test_arrays_are_lost_one_by_one_and_counted_all_the_same():
    net = network(4000, loss=0.3)
    net.send(1, np.ones((4, 4000)))
    (message,) = net.received(1)
    assert ((message.sender >= 0) == message.values).all()
    there, back = message.values[0, 0], message.values[1, 0]
    assert [there.mean(), (there * back).mean()] == pytest.approx([0.7, 0.49], abs=0.035)
    assert (net.messages.T == [1, 3, 2, 2]).all()


@pytest.mark.parametrize(
    ("fault", "heard"),
    [({"away": [[1, 1, 1]]}, [0, 0, 1, 1]), ({"splits": [[1, 1, 2]]}, [1, 1, 1, 1]), ({"budget": 2}, [1, 2, 2, 2])],
)
def test_outages_splits_and_budgets_stop_arrays(fault, heard):
    net = network(**fault)
    net.send(1, np.ones((4, 5)))
    assert (heard == net.received(1)[0].values.sum(axis=1).T).all()
    assert (heard == net.messages.T).all()


def test_arrays_of_another_shape_are_refused():
    with pytest.raises(ValueError, match=r"shape \(4, ..., 5\), got \(3, 4, 5\): put the learner first"):
        network().send(1, np.ones((3, 4, 5)))


# --- mixing


def test_mixing_multiplies_by_the_metropolis_weights():
    net, values = network(), numbers()
    mixer = net.mixer()
    assert mixer.weights == pytest.approx(METROPOLIS)
    assert mixer.mix(1, values) == pytest.approx(np.tensordot(METROPOLIS, values, 1))
    assert (6 * 64 * KITE.sum(axis=1) == net.bits.T).all()
    powers = [np.linalg.matrix_power(METROPOLIS, s) for s in range(1, 200)]
    assert mixer.excess_variance == pytest.approx(sum(4 * (w**2).sum(axis=1) - 1 for w in powers), abs=1e-4)


def test_a_mixing_matrix_is_used_as_it_is_and_a_directed_graph_is_refused():
    lazy = (METROPOLIS + np.eye(4)) / 2
    assert network(edges=lazy).mixer().weights == pytest.approx(lazy)
    with pytest.raises(UnsupportedProblem, match="learner 0 hears learner 1, who does not hear it"):
        network(edges=np.triu(KITE)).mixer()


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS, ids=str)
def test_faults_slow_mixing_down_and_keep_the_sum(fault):
    mixer, values = network(**fault).mixer(), numbers()
    for t in range(1, 301):
        values = mixer.mix(t, values)
        assert values.sum(axis=0) == pytest.approx(numbers().sum(axis=0))
        assert values.min() >= 0
        if t == 8:
            assert (
                values.var(axis=0).sum()
                > 2 * np.tensordot(np.linalg.matrix_power(METROPOLIS, 8), numbers(), 1).var(axis=0).sum()
            )
    assert (np.ptp(values, axis=0).max() < 1e-6) == ("budget" not in fault)


def test_mixing_keeps_the_budget_of_both_ends_of_a_link():
    net, values = network(budget=7), numbers()
    mixer = net.mixer()
    for t in range(1, 31):
        values = mixer.mix(t, values)
    assert net.messages.max() == 7


def test_what_is_added_during_a_delayed_step_is_kept():
    net, first = network(delay=2), numbers()
    mixer = net.mixer()
    assert (mixer.mix(1, first) == first).all()
    assert (mixer.mix(2, 2 * first) == 2 * first).all()
    assert mixer.mix(3, 3 * first) == pytest.approx(2 * first + np.tensordot(METROPOLIS, first, 1))
    assert net.messages[:, 0].tolist() == [1, 3, 2, 2]
    with pytest.raises(ValueError, match="called twice in round 3"):
        mixer.mix(3, first)


# --- agents

RING = (np.eye(5) + np.roll(np.eye(5), 1, 0) + np.roll(np.eye(5), -1, 0)) / 3


def observed(t, lane, arm):
    """The pulls and rewards of one round of FIVE, (N, 2, K)."""
    reward = np.array([0.9, 0.5, 0.2])[arm] + 0.7 * Streams(SEED, SIZE).reward.normals(t, 5)[:, lane]
    return np.stack([np.eye(3)[arm], np.eye(3)[arm] * reward[:, None]], axis=1)


@pytest.mark.parametrize("rule", ["centralised", "coop", "thompson"])
def test_running_consensus_plays_its_formula(rule):
    spec = agent("consensus_thompson") if rule == "thompson" else agent("consensus_ucb", bonus=rule, gamma=1.5)
    actions = play(*build(FIVE, spec), 80)[:, :, 1]
    c = sum(5 * (np.linalg.matrix_power(RING, s)[0] ** 2).sum() - 1 for s in range(1, 99))
    known = np.zeros((5, 2, 3))
    for t, played in enumerate(actions, start=1):
        arm, n, s = np.full(5, t - 1), known[:, 0], known[:, 1]
        if rule == "thompson":
            noise = Streams(SEED, SIZE).agent.normals(t, 15)[:, 1].reshape(5, 3)
            n = np.maximum(n, 1e-100)
            arm = np.where(n > 1e-100, s / n + 0.7 * noise / np.sqrt(5 * n), 1e6 + noise).argmax(axis=1)
        elif t > 3:
            bonus = {
                "centralised": np.sqrt(3 * math.log(5 * t) / (5 * n)),
                "coop": np.sqrt(3 * (n + c) * math.log(t) / (5 * n**2)),
            }[rule]
            arm = (s / n + 0.7 * bonus).argmax(axis=1)
        assert (played == arm).all()
        known = np.tensordot(RING, known + observed(t, 1, arm), 1)


@pytest.mark.parametrize(("accelerated", "delay"), [(True, 0), (True, 2), (False, 0)])
def test_dducb_plays_on_stages_that_a_chebyshev_polynomial_has_mixed(accelerated, delay):
    actions = play(*build(FIVE.with_parameters(delay=delay), agent("dducb", accelerated=accelerated)), 120)[:, :, 1]
    values, vectors = np.linalg.eigh(RING)
    second = values[-2]
    steps = math.ceil(math.log(2 * 5 * 22) / math.sqrt(2 * math.log(1 / second)))
    gains = Chebyshev.basis(steps)(values / second) if accelerated else values**steps
    mixed = vectors * (gains / gains[-1]) @ vectors.T
    assert not accelerated or np.abs(5 * mixed - 1).max() <= 1 / 22
    length, rounds = steps * (delay + 1), [observed(t, 1, arm) for t, arm in enumerate(actions, start=1)]
    stages = [sum(rounds[:3]), *(sum(rounds[first : first + length]) for first in range(3, 120, length))]
    for t in range(4, 121):
        done, own = divmod(t - 4, length)
        ages = [np.linalg.matrix_power(mixed, 1 if accelerated else done - j) for j in range(done)]
        known = (
            sum(np.tensordot(w, stage, 1) for w, stage in zip(ages, stages, strict=False)) if done else stages[0] / 5
        )
        n, s = np.moveaxis(known + sum(rounds[t - 1 - own : t - 1]) / 5, 1, 0)
        assert (
            actions[t - 1]
            == (s / n + 0.7 * np.sqrt(4 * math.log(known_pulls(done, length) + own) / (5 * n))).argmax(axis=1)
        ).all()


def known_pulls(stages, length):
    return 5 * (3 + (stages - 1) * length) if stages else 3


def test_dducb_has_stages_of_35_on_the_cycle_of_25_and_does_not_accelerate_on_failing_links():
    assert build(CYCLE, agent("dducb"))[1].steps == 35
    assert not build(CYCLE.with_parameters(loss=0.1), agent("dducb"))[1].accelerated
    with pytest.raises(UnsupportedProblem, match="accelerated=True is unstable"):
        build(CYCLE.with_parameters(loss=0.1), agent("dducb", accelerated=True))


@pytest.mark.slow
def test_regret_on_a_cycle_is_that_of_independent_implementations():
    """Means and standard errors of two dozen lines of NumPy, and of the released code of DDUCB, which mixes faster."""
    found = simulate(CYCLE, [agent(name) for name in AGENTS], horizon=2000, replications=24).summary()
    for (_, row), (mean, error) in zip(found[:2].iterrows(), [(1398, 19), (794, 20)], strict=True):
        assert abs(row.regret - mean) <= 3 * math.hypot(error, row.sd / math.sqrt(24))
    assert found.regret[2] == pytest.approx(3229, rel=0.25)


@pytest.mark.parametrize("name", AGENTS)
def test_learners_of_different_bandits_never_mix(name):
    with pytest.raises(UnsupportedProblem, match=r"must not be mixed across the 2 bandits: .* r=3"):
        build(TWO, agent(name))
    with pytest.raises(UnsupportedProblem, match="groups of 3, but the environment has peers=2"):
        build(TWO.with_parameters(peers=2), agent(name, r=3))

    def flip(t, reward):
        reward[0] = 1.0 - reward[0]

    peers = TWO.with_parameters(peers=3)
    differs = play(*build(peers, agent(name)), 99) != play(*build(peers, agent(name)), 99, flip)
    assert differs.any(axis=(0, 2)).tolist() == [True, False] * 3


@pytest.mark.parametrize("name", ["consensus_ucb", "consensus_thompson"])
def test_a_learner_that_is_cut_off_counts_its_rewards_once_and_shares_them_later(name):
    away = FIVE.with_parameters(away=[[0, 1, 30]])
    for version, horizon, counted in ((None, 30, 30), (1, 30, 150), (None, 90, 450)):
        env, player = build(away, replace(agent(name), version=version))
        play(env, player, horizon)
        assert 5 * player.estimates()[0][0].sum(axis=0) == pytest.approx(counted, rel=1e-6)


@pytest.mark.parametrize(("name", "fault"), [("consensus_ucb", FAULTS[4]), ("dducb", FAULTS[2])], ids=str)
def test_counts_that_a_fault_inflates_are_warned_of(name, fault):
    env, player = build(FIVE.with_parameters(**fault), agent(name))
    assert "as if all peers had contributed" in env.remarks(player)[0]


def test_peers_without_a_link_are_warned_of():
    with pytest.warns(UserWarning, match="connects learner 0 with 0 of its 2 peers"):
        simulate(TWO.with_parameters(network="ring"), agent("consensus_ucb", r=3), horizon=5, replications=2)


@pytest.mark.parametrize("fault", FAULTS, ids=str)
@pytest.mark.parametrize("name", AGENTS)
def test_faults_change_the_play_and_no_bit_depends_on_the_batch(name, fault):
    def log(env, batch):
        return SimulationJob(Cell(env, agent(name), SEED, (60,), 4), batch).run(0, 4).combine_chunks()

    faulty = log(FIVE.with_parameters(**fault), 4)
    assert faulty.equals(log(FIVE.with_parameters(**fault), 2))
    assert faulty["reward"] != log(FIVE, 4)["reward"]


@pytest.mark.parametrize("offset", [0.0, 100.0])
def test_gaussian_thompson_sampling_shares_the_first_plays(offset):
    means = [[offset + 0.1] * 16 + [offset + 0.5]]
    team = environment("collaborative", n_learners=100, means=means, rewards="gaussian")
    log = simulate(team, agent("consensus_thompson"), horizon=30, replications=4)
    every_learner_plays_every_arm = 100 * 16 * 0.4
    assert log.summary()["regret"].item() < 0.75 * every_learner_plays_every_arm
