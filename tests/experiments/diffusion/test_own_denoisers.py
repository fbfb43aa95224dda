"""Freezing and restoring the networks of a user's denoiser changes no result."""

from functools import cache

import pytest
import torch
from torch import nn

from bandits import trial
from bandits.errors import PlayError
from bandits.neural.batch import Batch
from bandits.neural.methods.diffusion.models.network import run_scheduler
from bandits.neural.plugins import register_denoiser, register_metric, register_sampler

ONE = torch.ones(1, 1)
TARGET = 3.0


def sample_centres(denoiser, setup=None, replications=2):
    """Return the mean sample of each replication, after two calls of the denoiser."""
    centres = []
    register_denoiser(shape=(1,))(denoiser)

    @register_metric
    def centre(samples):
        centres.append(samples.mean().item())
        return 0

    @register_sampler(setup=setup)
    def plain(network, z, noise, *, calls):
        return run_scheduler("DDIMScheduler", network, z, calls=calls)

    spec = trial("sample_pipeline", model=denoiser.__name__, method="plain", metric="centre", fine=0, evaluations=2)
    for replication in range(replications):
        spec.build().run(Batch(1, [replication], torch.device("cpu"), parameters=spec.declared))
    return centres


def descend(predict, weights):
    for _ in range(40):
        gradients = torch.autograd.grad((predict() - TARGET).square().sum(), weights)
        for weight, gradient in zip(weights, gradients, strict=True):
            weight.data -= 0.2 * gradient


class Trainer:
    """Trains its network on first use, in a method that the denoiser does not name."""

    def __init__(self):
        self.network = nn.Linear(1, 1).eval()
        self.has_started = False

    def predict(self):
        if not self.has_started:
            self.has_started = True
            self.network(ONE)
            self.fit()
        return self.network(ONE)

    def fit(self):
        optimiser = torch.optim.SGD(self.network.parameters(), 0.2)
        for _ in range(40):
            optimiser.zero_grad()
            (self.network(ONE) - TARGET).square().sum().backward()
            optimiser.step()


def prepare_new_network():
    build = cache(Trainer)
    return lambda: build().predict()


def prepare_existing_network():
    return Trainer().predict


def prepare_bare_tensor():
    weight = torch.zeros(1, requires_grad=True)
    fit = cache(lambda: descend(lambda: weight, [weight]))
    return lambda: fit() or weight


@pytest.mark.parametrize("has_set_up", [False, True])
@pytest.mark.parametrize("prepare", [prepare_new_network, prepare_existing_network, prepare_bare_tensor])
def test_denoiser_trains_on_first_use(prepare, has_set_up):
    predict = prepare()
    sizes = []

    def constant(x, sigma):
        sizes.append(len(x))
        return predict().expand_as(x)

    centres = sample_centres(constant, (lambda network, z, noise: None) if has_set_up else None)

    assert centres == pytest.approx([TARGET] * 2, abs=0.01)
    assert sizes == [16] * (4 + has_set_up)


def test_interrupted_training_that_is_skipped_is_refused():
    trainer = Trainer()

    def late(x, sigma):
        return 0 * x if sigma[0] > 20 else trainer.predict().expand_as(x)

    for _ in range(2):  # the network stays untrained
        with pytest.raises(PlayError, match="train the network at the top of your file"):
            sample_centres(late)


def test_interrupted_training_that_begins_again_gives_the_trained_result():
    trainer = Trainer()

    def late(x, sigma):
        if sigma[0] > 20:
            return 0 * x
        if not trainer.has_started:
            trainer.fit()
            trainer.has_started = True
        return trainer.network(ONE).expand_as(x)

    def trained(x, sigma):
        return 0 * x if sigma[0] > 20 else torch.full_like(x, TARGET)

    assert sample_centres(late) == pytest.approx(sample_centres(trained), abs=0.01)


def test_error_of_a_denoiser_is_not_swallowed():
    network = nn.Linear(1, 1)
    widths = [1, 1, 1, 1, 5]

    def fails_once(x, sigma):
        return network(x.expand(-1, widths.pop()))

    with pytest.raises(RuntimeError, match="shapes cannot be multiplied"):
        sample_centres(fails_once)
    assert network.weight.requires_grad


@pytest.mark.parametrize(("rate", "expected_runs"), [(None, 1), (0.3, 3)])
def test_set_up_that_only_switches_modes_runs_once_and_acts_always(rate, expected_runs):
    layers = nn.Sequential(nn.Linear(1, 1), nn.Dropout(1.0))
    nn.init.constant_(layers[0].bias, TARGET)
    runs = []

    def with_dropout(x, sigma):
        return layers(0 * x)

    def switch(network, z, noise):
        runs.append(1)
        layers.eval().requires_grad_(False)
        if rate:
            layers[1].p = rate

    assert sample_centres(with_dropout, switch, 3) == pytest.approx([TARGET] * 3, abs=0.01)
    assert len(runs) == expected_runs
    assert layers[1].training
    assert layers[0].bias.requires_grad
