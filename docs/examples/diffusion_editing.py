"""Variations of a photograph with a diffusion model: add noise, and then denoise (SDEdit).

A trial adds noise to a photograph of a cat, and removes the noise with a DDIM sampler. More noise
gives the model more freedom, so the result keeps less of the photograph. The peak signal-to-noise
ratio (PSNR) measures how much is kept. A replication has the same noise in every trial, so each
row of the figure shows only the effect of the noise level.

Differences from the paper (Meng et al., 2022; from memory): the sampler is deterministic, and the
image has 32 x 32 pixels. The photograph is by Stefan van der Walt (CC0), from scikit-image.

The script needs the extra `neural`, and downloads a model of CIFAR-10 (143 MB). A CPU is enough.

    python diffusion_editing.py
"""

import torch
from diffusers import DDIMScheduler, UNet2DModel
from matplotlib.figure import Figure
from skimage import data, transform

from bandits import NeuralExperiment, register_trial, run, trial

MODEL = "google/ddpm-cifar10-32"
STARTS = (50, 150, 300, 450, 600)  # of the model's 1,000 noise levels
REPLICATIONS = 4


def load_photograph():
    """Return the cat with pixels in [-1, 1], shape (3, 32, 32)."""
    pixels = transform.resize(data.chelsea()[:, 75:375], (32, 32))
    return torch.tensor(2 * pixels - 1, dtype=torch.float32).permute(2, 0, 1)


@register_trial("variation")
class Variation:
    """Add noise up to the level `start`, and denoise in steps of 50 levels."""

    at_once = 4  # images in a batch

    def __init__(self, *, start: int):
        self.start = start

    @torch.no_grad()
    def run(self, batch):
        network = batch.model(MODEL, lambda: UNet2DModel.from_pretrained(MODEL))
        sampler = DDIMScheduler.from_pretrained(MODEL)
        sampler.set_timesteps(20)

        original = load_photograph().to(batch.device)
        noise = batch.noise("start").normal(3, 32, 32).float()  # (B, 3, 32, 32)
        images = sampler.add_noise(original, noise, torch.tensor(self.start))
        levels = sampler.timesteps[sampler.timesteps <= self.start]
        for level in levels:
            images = sampler.step(network(images, level).sample, level, images).prev_sample

        error = (images - original).square().mean((1, 2, 3))
        batch.log(len(levels), "psnr", 10 * torch.log10(4 / error))
        batch.keep("image", images)


def draw_images(log, trials):
    """Draw a row for each replication and a column for each trial."""
    columns = {"photograph": [load_photograph().numpy()] * REPLICATIONS}
    columns |= {spec.label: log.tensors(spec.label, "image") for spec in trials}

    figure = Figure(figsize=(8, 5.6), layout="constrained")
    panels = figure.subplots(REPLICATIONS, len(columns))
    for column, (title, images) in zip(panels.T, columns.items(), strict=True):
        column[0].set_title(title)
        for replication, panel in enumerate(column):
            panel.imshow((images[replication].transpose(1, 2, 0).clip(-1, 1) + 1) / 2)
            panel.axis("off")
    return figure


def main():
    trials = [trial("variation", start=start).named(f"level {start}") for start in STARTS]
    study = NeuralExperiment(name="variations", trials=trials, replications=REPLICATIONS)

    log = run(study, out="results/variations")
    print(log)
    draw_images(log, trials).savefig("diffusion_editing.png")


if __name__ == "__main__":
    main()
