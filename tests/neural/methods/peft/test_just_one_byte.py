"""Just One Byte on plain vectors: the byte, the update, and what faults do to the replicas."""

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


def team(n=4, *, one_byte=True, rejoin=False, **faults):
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


def test_a_byte_is_a_sign_and_seven_bits_of_the_logarithm():
    numbers = np.array([1.0, -1.0, math.e, 0.0, 1e-9, 1e9, -math.inf, math.nan])
    assert quantise(numbers).dtype == np.int8
    assert quantise(numbers).tolist() == [64, -64, 72, 0, 0, 127, -127, 0]
    codes = np.arange(-127, 128).astype(np.int8)
    assert (quantise(dequantise(codes)) == codes).all()


def test_rounding_errs_by_at_most_6_5_percent():
    numbers = -np.geomspace(0.0004, 2600, 5000)
    assert 0.06 < np.abs(dequantise(quantise(numbers)) / numbers - 1).max() < 0.065


def test_the_projected_gradient_is_the_derivative_and_leaves_the_weights_alone():
    weights = torch.tensor([0.1, 0.7], dtype=torch.float64)
    gradient = projected_gradient(lambda w: float(w.square().sum()), weights, torch.tensor([3.0, -1.0]), 1e-3)
    assert gradient == pytest.approx(2 * (0.3 - 0.7))
    assert weights.tolist() == [0.1, 0.7]


@pytest.mark.parametrize(("one_byte", "rounded"), [(True, 1.0), (False, 1.05)])
def test_a_step_goes_against_the_gradients_that_a_worker_has(one_byte, rounded):
    workers, _ = team(3, one_byte=one_byte, away=[[2, 1, 1]])
    workers.step(1, [1.05, -math.e, 1.0], list(torch.eye(D)[:3]))
    together = [-0.01 * rounded / math.sqrt(2), 0.01 * math.e / math.sqrt(2), 0, 0, 0]
    assert workers.replicas[0].tolist() == pytest.approx(together)
    assert workers.replicas[1].tolist() == pytest.approx(together)
    assert workers.replicas[2].tolist() == pytest.approx([0, 0, -0.01, 0, 0])


@pytest.mark.parametrize(("one_byte", "bits"), [(True, 8), (False, 32)])
def test_separate_replicas_agree_bit_for_bit_and_minimise_the_sum_of_their_losses(one_byte, bits):
    workers, network = team(one_byte=one_byte)
    assert train(workers, 100) == [0.0] * 100
    assert len({replica.data_ptr() for replica in workers.replicas}) == 4
    assert len({replica.numpy().tobytes() for replica in workers.replicas}) == 1
    assert (workers.replicas[0] - TARGETS.mean(0)).norm() < 0.7 * (TARGETS - TARGETS.mean(0)).norm(dim=1).min()
    assert (network.bits == 100 * 3 * bits).all()


def test_a_worker_that_hears_nothing_learns_as_if_it_were_alone():
    deaf, network = team(loss=1.0)
    alone, silent = team(1)
    assert min(train(deaf, 10)) > 0
    train(alone, 10)
    assert torch.equal(deaf.replicas[0], alone.replicas[0])
    assert (network.bits == 10 * 3 * 8).all(), "lost messages count"
    assert silent.bits.sum() == 0


def test_drift_is_the_largest_distance_as_a_share_of_the_way_from_the_start():
    workers, _ = team(3, loss=1.0)
    workers.step(1, [1.0, -1.0, 0.0], [torch.eye(D)[0]] * 3)  # to -0.01, 0.01 and 0
    assert workers.drift() == pytest.approx(0.02 / (0.02 / 3))


def test_replicas_stay_apart_after_an_outage():
    workers, _ = team(away=[[1, 3, 5]])
    drift = train(workers, 20)
    assert drift[:2] == [0, 0]
    assert min(drift[2:]) > 0
    assert torch.equal(workers.replicas[0], workers.replicas[3])


def test_a_worker_that_rejoins_gets_the_weights_of_the_others_once():
    apart, without = team(away=[[0, 3, 5]])
    workers, network = team(away=[[0, 3, 5]], rejoin=True)
    train(apart, 6)
    assert [drift > 0 for drift in train(workers, 6)] == [False, False, True, True, True, False]
    assert torch.equal(workers.replicas[0], apart.replicas[1])
    workers.step(7, [0.0] * 4, [torch.zeros(D)] * 4)
    assert (network.bits - without.bits - 3 * 8).ravel().tolist() == [32 * D, 0, 0, 0]


@pytest.mark.parametrize("away", [[[0, 2, 4], [1, 2, 4]], [[0, 2, 3], [1, 3, 4]], [[i, 2, 4] for i in range(4)]])
def test_replicas_agree_again_after_outages_that_overlap(away):
    workers, _ = team(away=away, rejoin=True)
    assert [drift > 0 for drift in train(workers, 6)] == [False, True, True, True, False, False]
