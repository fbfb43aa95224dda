"""A Gaussian mixture with a class, whose conditional and unconditional scores are exact: a test of guidance."""

from __future__ import annotations

import torch
from torch import Tensor

from bandits.neural.noise import Noise

from ..inverse.cosine_mixture import LATENTS, CosineMixture
from ..inverse.restoration import Chains
from .analytic import GMMEps


class ClassMixture:
    """The latents of `CosineMixture`, in float64. The class is the second and fourth Gaussian, with probability 0.4."""

    dimension = LATENTS

    def __init__(self, device: torch.device | str = "cpu") -> None:
        mixture = CosineMixture(device, torch.float64)
        law = mixture.latent.law
        self.schedule = mixture.schedule
        self._share = law.weights[1::2].sum()
        self._whole = mixture.latent
        self._class = GMMEps(law.weights[1::2] / self._share, law.means[1::2], law.covariances[1::2], self.schedule)

    def eps(self, z: Tensor, t: Tensor, cond: bool = False) -> Tensor:
        """Return the noise in z (n, dimension) at the indices t (n,); with ``cond``, given the class."""
        return (self._class if cond else self._whole).eps(z, t)

    def draw_guided(self, noise: Noise, count: int, scale: float) -> Tensor:
        """Draw ``count`` samples of ``p(x) p(c | x)^scale`` by rejection, from the one stream of ``noise``."""
        proposals = Chains(noise, 4 * count + 200)  # about two in five are accepted, or more
        x = self._whole.law.sample(proposals)
        log_posterior = self._share.log() + self._class.law.log_prob(x) - self._whole.law.log_prob(x)
        return x[proposals.uniform().log() <= scale * log_posterior][:count]
