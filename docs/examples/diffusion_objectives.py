"""Training objectives of diffusion models and flows, with the same network and equal tuning.

Each objective regresses the velocity of x(t) = a(t) clean + b(t) noise + c(t) latent, which leads
from the data at t = 0 to noise at t = 1. The objectives differ only in a, b and c. A recipe tells
the package's trainer the data, the network and the loss. A trial samples with Euler's method, and
measures the sliced Wasserstein distance to new data.

For each number of Euler steps, every objective gets the best of the same learning rates, chosen on
separate seeds. Each replication trains its own networks.

The paths are, from memory, those of flow matching (Lipman et al., 2023), of v-prediction with a
cosine schedule (Salimans and Ho, 2022), and a stochastic interpolant (Albergo et al., 2023).
Differences from the papers: the data are four Gaussians in the plane, the network is a small
perceptron, and the training is short. So a ranking says little about images.

The script needs the extra `neural`. A CPU is enough.

    python diffusion_objectives.py
"""

import torch
from matplotlib.figure import Figure
from torch import cos, nn, pi, sin

from bandits import NeuralExperiment, register_trial, run, trial
from bandits.neural.plugins import register_recipe
from bandits.neural.training.declared import Declared

OBJECTIVES = ("flow_matching", "v_prediction", "interpolant")
EULER_STEPS = (4, 32)
RATES = (0.003, 0.01, 0.03, 0.1)
TRAINING_STEPS = 300
TUNING_SEEDS = 2
REPLICATIONS = 5
SAMPLES = 8000


def draw_data(n):
    """Draw n points from four Gaussians on a circle, (n, 2)."""
    angle = torch.arange(n) % 4 * pi / 2
    return 2 * torch.stack([cos(angle), sin(angle)], dim=1) + 0.15 * torch.randn(n, 2)


def interpolate(objective, t, clean, noise, latent):
    """Return x(t) and its velocity dx/dt."""
    if objective == "flow_matching":
        return (1 - t) * clean + t * noise, noise - clean
    if objective == "v_prediction":
        a, b = cos(pi * t / 2), sin(pi * t / 2)
        return a * clean + b * noise, pi / 2 * (a * noise - b * clean)
    if objective == "interpolant":
        x = (1 - t) * clean + t * noise + sin(pi * t) / 2 * latent
        return x, noise - clean + pi * cos(pi * t) / 2 * latent
    raise ValueError(f"objective must be one of {OBJECTIVES}, got {objective!r}")


SETTINGS = {
    "steps": TRAINING_STEPS,
    "batch": 256,
    "rate": 0.01,
    "falls": 0.5,  # the rate decays in the second half of the steps
    "average": 0.99,  # the decay of the weights' moving average
    "objective": "flow_matching",
}


class Velocity:
    """The recipe of a perceptron that maps (x, t) to the velocity."""

    name = "velocity"
    settings = SETTINGS

    def data(self, settings, seed):
        return draw_data(20_000)

    def build(self, settings, data):
        hidden = [layer for width in (3, 64, 64) for layer in (nn.Linear(width, 64), nn.SiLU())]
        return nn.Sequential(*hidden, nn.Linear(64, 2))

    def loss(self, model, clean, draws, settings):
        t = draws.uniform(len(clean), 1)
        noise, latent = draws.normal_like(clean), draws.normal_like(clean)
        x, velocity = interpolate(settings["objective"], t, clean, noise, latent)
        return (model(torch.cat([x, t], dim=1)) - velocity).square().mean()

    def finish(self, model, data):
        pass

    def gates(self, model, settings, seed):
        return {}


register_recipe("velocity", Declared(SETTINGS, load=Velocity))


def compute_sliced_distance(x, y):
    """Return the mean Wasserstein-1 distance of two samples (n, 2) along 64 directions."""
    angle = torch.arange(64) * pi / 64
    directions = torch.stack([cos(angle), sin(angle)])
    return ((x @ directions).sort(dim=0).values - (y @ directions).sort(dim=0).values).abs().mean()


@register_trial("objective")
class Objective:
    """Train with an objective, and sample with `euler_steps` calls of the network."""

    task = ("euler_steps",)
    headline = ("distance",)
    smaller_is_better = ("distance",)

    def __init__(self, *, method: str, euler_steps: int, lr: float = 0.01):
        self.method = method
        self.euler_steps = euler_steps
        self.lr = lr

    def run(self, batch):
        network = batch.trained("velocity", batch.seed32, objective=self.method, rate=self.lr)

        x = batch.noise("start").normal(SAMPLES, 2)[0]
        for step in range(self.euler_steps):
            t = torch.full_like(x[:, :1], 1 - step / self.euler_steps)
            x = x - network(torch.cat([x, t], dim=1)) / self.euler_steps

        torch.manual_seed(batch.seed32 + 1)  # the training data have the seed `seed32`
        batch.log(TRAINING_STEPS, "distance", compute_sliced_distance(x.cpu(), draw_data(SAMPLES)))
        batch.keep("samples", x[None, :1000])


def draw_samples(log):
    """Draw the first replication, with a row for each number of Euler steps."""
    figure = Figure(figsize=(8, 5.6), layout="constrained")
    panels = figure.subplots(len(EULER_STEPS), len(OBJECTIVES), sharex=True, sharey=True)
    for facts in log.cells:
        objective, steps = facts.parameters["method"], facts.parameters["euler_steps"]
        panel = panels[EULER_STEPS.index(steps), OBJECTIVES.index(objective)]
        panel.scatter(*log.tensors(facts.trial, "samples")[0].T, s=2)
        panel.set(title=f"{objective}, {steps} steps", xlim=(-3, 3), ylim=(-3, 3), aspect=1)
    return figure


def main():
    trials = [trial("objective", method=name, euler_steps=steps) for steps in EULER_STEPS for name in OBJECTIVES]
    study = NeuralExperiment(name="objectives", trials=trials, replications=REPLICATIONS)

    log = run(study.sweep("*.lr", RATES), out="results/objectives", tune=TUNING_SEEDS)
    print(log)
    draw_samples(log).savefig("diffusion_objectives.png")


if __name__ == "__main__":
    main()
