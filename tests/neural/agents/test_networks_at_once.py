"""Batched training of all replications' networks equals separate training, for any architecture."""

from __future__ import annotations

import pytest
import torch
from torch import nn
from torch.optim import Adam

from bandits.neural.errors import NumericalError
from bandits.neural.noise import Noise
from bandits.neural.training.networks import Networks, descend, train_in_stages


class MixedNetwork(nn.Module):
    """A network with convolutions, attention, a buffer and a frozen weight."""

    def __init__(self) -> None:
        super().__init__()
        self.features = nn.Sequential(nn.Conv1d(2, 8, 3, padding=1), nn.GroupNorm(2, 8), nn.SiLU())
        self.attention = nn.MultiheadAttention(8, 2, batch_first=True)
        self.out = nn.Linear(8, 3)
        self.register_buffer("shift", torch.randn(3))
        self.out.bias.requires_grad_(False)

    def forward(self, x):
        h = self.features(x).transpose(1, 2)
        return self.out(self.attention(h, h, h, need_weights=False)[0].mean(1)) + self.shift


def make_noise(stream, samples):
    return Noise(0, samples, dtype=torch.float64, salt=(stream,))


def cross_entropy(net, x, y):
    return nn.functional.cross_entropy(net(x), y)


def make_networks_and_data(samples, build=MixedNetwork):
    x = make_noise("x", samples).normal(12, 2, 5)
    return Networks(build, make_noise("weights", samples)), x, (x.mean((2, 3)) > 0).long()


def test_batched_training_matches_separate_training():
    nets, x, y = make_networks_and_data(range(3))
    separate_nets = [nets[b] for b in range(3)]

    descend(lambda: nets.each(cross_entropy, x, y), Adam(nets.parameters(), lr=0.01), 20)

    for b, net in enumerate(separate_nets):
        optimiser = Adam([p for p in net.parameters() if p.requires_grad], lr=0.01)
        for _ in range(20):
            optimiser.zero_grad()
            cross_entropy(net, x[b], y[b]).backward()
            optimiser.step()
        assert torch.allclose(nets(x)[b], net(x[b]), rtol=1e-9)

    assert len({float(out) for out in nets(x)[:, 0, 0].detach()}) == 3


def test_trained_network_does_not_depend_on_batch():
    def train_replication_1(samples):
        nets, x, y = make_networks_and_data(samples)
        descend(lambda: nets.each(cross_entropy, x, y), Adam(nets.parameters(), lr=0.01), 10)
        return nets(x)[list(samples).index(1)]

    alone = train_replication_1([1])

    for samples in ([0, 1, 2], [4, 1, 0, 2, 3, 5, 6, 7]):
        assert (train_replication_1(samples) - alone).abs().max() < 1e-9


def test_training_copy_leaves_original_and_frozen_weight_unchanged():
    nets, x, y = make_networks_and_data(range(2))
    before = nets(x).detach()
    copy = nets.copy()

    descend(lambda: copy.each(cross_entropy, x, y), Adam(copy.parameters(), lr=0.01), 2)

    assert torch.equal(copy.weights["out.bias"], nets.weights["out.bias"])
    assert len(copy.parameters()) == len(copy.weights) - 1
    assert torch.equal(nets(x), before)
    assert not torch.equal(copy(x), before)


def test_staged_training_yields_at_requested_steps():
    nets, x, y = make_networks_and_data(range(2))
    optimiser = Adam(nets.parameters(), lr=0.01)

    losses = [
        float(nets.each(cross_entropy, x, y).sum().detach())
        for _ in train_in_stages(lambda: nets.each(cross_entropy, x, y), optimiser, 6, [0, 3, 6, 9])
    ]

    assert len(losses) == 3  # step 9 lies beyond the 6 steps of training
    assert losses == sorted(losses, reverse=True)


def test_divergence_error_names_replication():
    nets, x, y = make_networks_and_data(range(3))
    x[1, 0, 0, 0] = torch.inf

    with pytest.raises(NumericalError, match="diverged in sample 1"):
        descend(lambda: nets.each(cross_entropy, x, y), Adam(nets.parameters()), 1)


class Tied(nn.Module):
    """The output layer shares the embedding's weight, as in GPT-2."""

    def __init__(self) -> None:
        super().__init__()
        self.embed = nn.Embedding(7, 4)
        self.out = nn.Linear(4, 7, bias=False)
        self.out.weight = self.embed.weight

    def forward(self, tokens):
        return self.out(self.embed(tokens))


def test_tied_weights_stay_tied():
    nets = Networks(Tied, make_noise("weights", range(2)))
    tokens = torch.arange(7)
    weight = nets.weights["embed.weight"]

    assert torch.allclose(nets(tokens.expand(2, -1)), weight @ weight.mT)

    alone = nets[1]
    assert alone.out.weight is alone.embed.weight
    assert torch.equal(alone.embed.weight, weight[1])
