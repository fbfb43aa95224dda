"""Two solvers and an operator of DeepInverse, added to the study `psld`."""

import deepinv
import torch

from bandits import NeuralExperiment, trial
from bandits.experiments.diffusion.psld_study import declare_variants
from bandits.neural.methods.diffusion.models.sampler import Restored
from bandits.neural.plugins import register_operator, register_restorer


class Denoiser(deepinv.models.Denoiser):  # our network; its images are in [-1, 1], theirs in [0, 1]
    def __init__(self, network, schedule):
        super().__init__()
        self.network, self.alphas, self.calls = network, torch.tensor(schedule.alphas), 0

    def forward(self, x, sigma, **_):
        self.calls += 1
        alpha = 1 / (1 + (2 * torch.as_tensor(sigma)) ** 2)
        t = (self.alphas.to(x.device) - alpha).abs().argmin().expand(len(x))
        z = alpha.sqrt() * (2 * x - 1)
        return ((z - (1 - alpha).sqrt() * self.network.eps(z, t)) / alpha.sqrt() + 1) / 2


def translated(operator, y, noise):
    torch.manual_seed(noise.seeds()[0])
    grey = y.new_full((len(y), *operator.in_shape), 0.5)
    return y / 2 + operator.A(grey), deepinv.physics.LinearPhysics(operator.A, operator.At), grey


@register_restorer
def deepinv_dps(network, operator, y, noise, schedule, *, steps, weight=100.0, eta=1.0):
    denoiser, (y, physics, grey) = Denoiser(network, schedule), translated(operator, y, noise)
    solver = deepinv.sampling.DDIMSolver(torch.linspace(0.73, 0, steps + 1), eta=eta)  # from our noisiest level
    x = deepinv.sampling.DPS(denoiser, solver=solver, weight=weight)(y, physics, x_init=grey.shape).float()
    return Restored(2 * x - 1, x, denoiser.calls, denoiser.calls)


@register_restorer
def deepinv_diffpir(network, operator, y, noise, schedule, *, steps, sigma_y, lambda_=1.0, zeta=1.0):
    denoiser, (y, physics, grey) = Denoiser(network, schedule), translated(operator, y, noise)
    settings = {"sigma": sigma_y / 2, "max_iter": steps, "lambda_": lambda_, "zeta": zeta}
    x = deepinv.sampling.DiffPIR(denoiser, deepinv.optim.data_fidelity.L2(), **settings)(y, physics, x_init=grey)
    return Restored(2 * x - 1, x, denoiser.calls)


@register_operator
def deepinv_blur(images):  # one of their operators, for all methods: trial("restore_mnist", operator="deepinv_blur")
    kernel = deepinv.physics.functional.blur.gaussian_blur(sigma=(2.0, 1.0), angle=30.0)
    return deepinv.physics.Blur(filter=kernel.to(images), padding="circular").A(images)


chosen = {
    "deepinv_dps": {"random": {"weight": 1000.0}, "pool": {"weight": 100.0}},
    "deepinv_diffpir": {"random": {"lambda_": 0.3}, "pool": {"lambda_": 0.1}},
}
theirs = [trial("restore_mnist", method=m, operator=o, options=p) for m in chosen for o, p in chosen[m].items()]
EXPERIMENT = NeuralExperiment(name="psld_deepinv", trials=[*declare_variants(0), *theirs], replications=24, seed=5)
