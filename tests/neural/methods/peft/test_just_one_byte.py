"""Just One Byte on plain vectors: quantisation, the update, and replica drift under network faults."""

from __future__ import annotations

import math

import numpy as np
import pytest
import torch

from bandits import Streams
from bandits.network import Network
from bandits.neural.methods.peft.just_one_byte import Workers, dequantise, projected_gradient, quantise
from bandits.neural.noise import Noise

D = 5
TARGETS = Noise(0, range(4)).normal(D)  # each worker has its own loss: the squared distance from its row


def make_workers(n=4, *, one_byte=True, rejoin=False, **faults):
    network = Network(Streams(seed=1).network, np.full((n, n), 1 / n), n_arms=1, **faults)
    outages = faults["away"] if rejoin else ()
    return Workers(torch.zeros(D), network, lr=0.01, one_byte=one_byte, rejoin=outages), network


def train(workers, steps):
    """Return the drift after each step."""
    drift = []
    for t in range(1, steps + 1):
        directions = list(Noise(0, range(len(workers.replicas)), salt=[t]).normal(D))
        gradients = [
            projected_gradient(lambda w, target=target: float((w - target).square().sum()), replica, z, 1e-2)
            for target, replica, z in zip(TARGETS, workers.replicas, directions, strict=False)
        ]
        workers.step(t, gradients, directions)
        drift.append(workers.drift())
    return drift


def test_quantised_byte_is_a_sign_and_seven_bits_of_the_logarithm():
    numbers = np.array([1.0, -1.0, math.e, 0.0, 1e-9, 1e9, -math.inf, math.nan])

    assert quantise(numbers).dtype == np.int8
    assert quantise(numbers).tolist() == [64, -64, 72, 0, 0, 127, -127, 0]

    codes = np.arange(-127, 128).astype(np.int8)
    assert (quantise(dequantise(codes)) == codes).all()


def test_quantisation_error_is_at_most_6_5_percent():
    numbers = -np.geomspace(0.0004, 2600, 5000)

    assert 0.06 < np.abs(dequantise(quantise(numbers)) / numbers - 1).max() < 0.065


def test_projected_gradient_is_the_derivative_and_leaves_the_weights_alone():
    weights = torch.tensor([0.1, 0.7], dtype=torch.float64)

    gradient = projected_gradient(lambda w: float(w.square().sum()), weights, torch.tensor([3.0, -1.0]), 1e-3)

    assert gradient == pytest.approx(2 * (0.3 - 0.7))
    assert weights.tolist() == [0.1, 0.7]


@pytest.mark.parametrize(("one_byte", "rounded"), [(True, 1.0), (False, 1.05)])
def test_worker_descends_along_the_available_gradients(one_byte, rounded):
    workers, _ = make_workers(3, one_byte=one_byte, away=[[2, 1, 1]])  # worker 2 is away in step 1

    workers.step(1, [1.05, -math.e, 1.0], list(torch.eye(D)[:3]))

    shared_step = [-0.01 * rounded / math.sqrt(2), 0.01 * math.e / math.sqrt(2), 0, 0, 0]
    assert workers.replicas[0].tolist() == pytest.approx(shared_step)
    assert workers.replicas[1].tolist() == pytest.approx(shared_step)
    assert workers.replicas[2].tolist() == pytest.approx([0, 0, -0.01, 0, 0])


@pytest.mark.parametrize(("one_byte", "bits"), [(True, 8), (False, 32)])
def test_replicas_agree_bit_for_bit_and_minimise_the_total_loss(one_byte, bits):
    workers, network = make_workers(one_byte=one_byte)

    drift = train(workers, 100)

    assert drift == [0.0] * 100
    assert len({replica.data_ptr() for replica in workers.replicas}) == 4
    assert len({replica.numpy().tobytes() for replica in workers.replicas}) == 1

    distance_to_optimum = (workers.replicas[0] - TARGETS.mean(0)).norm()
    assert distance_to_optimum < 0.7 * (TARGETS - TARGETS.mean(0)).norm(dim=1).min()
    assert (network.bits == 100 * 3 * bits).all()  # 100 steps, 3 peers


def test_worker_that_loses_all_messages_equals_a_single_worker():
    isolated, network = make_workers(loss=1.0)
    alone, single_network = make_workers(1)

    drift = train(isolated, 10)
    train(alone, 10)

    assert min(drift) > 0
    assert torch.equal(isolated.replicas[0], alone.replicas[0])
    assert (network.bits == 10 * 3 * 8).all(), "lost messages count"
    assert single_network.bits.sum() == 0


def test_drift_is_the_largest_replica_distance_over_the_mean_distance_travelled():
    workers, _ = make_workers(3, loss=1.0)

    workers.step(1, [1.0, -1.0, 0.0], [torch.eye(D)[0]] * 3)  # to -0.01, 0.01 and 0

    assert workers.drift() == pytest.approx(0.02 / (0.02 / 3))


def test_replicas_stay_apart_after_an_outage():
    workers, _ = make_workers(away=[[1, 3, 5]])

    drift = train(workers, 20)

    assert drift[:2] == [0, 0]
    assert min(drift[2:]) > 0
    assert torch.equal(workers.replicas[0], workers.replicas[3])


def test_rejoining_worker_downloads_the_weights_once():
    without_rejoin, network_without_rejoin = make_workers(away=[[0, 3, 5]])
    workers, network = make_workers(away=[[0, 3, 5]], rejoin=True)
    train(without_rejoin, 6)

    assert [drift > 0 for drift in train(workers, 6)] == [False, False, True, True, True, False]
    assert torch.equal(workers.replicas[0], without_rejoin.replicas[1])

    workers.step(7, [0.0] * 4, [torch.zeros(D)] * 4)
    # step 7 costs each worker 3 x 8 bits
    assert (network.bits - network_without_rejoin.bits - 3 * 8).ravel().tolist() == [32 * D, 0, 0, 0]


@pytest.mark.parametrize("away", [[[0, 2, 4], [1, 2, 4]], [[0, 2, 3], [1, 3, 4]], [[i, 2, 4] for i in range(4)]])
def test_replicas_agree_again_after_outages_that_overlap(away):
    workers, _ = make_workers(away=away, rejoin=True)

    assert [drift > 0 for drift in train(workers, 6)] == [False, True, True, True, False, False]
