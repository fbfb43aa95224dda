"""All that a neural plug-in registers with. Importing this module does not import torch."""

from ..registry.decorators import register_listener, register_recipe, register_trial
from .methods.diffusion.denoisers import register_denoiser, register_metric
from .methods.diffusion.noise_search.rewards import register_reward
from .methods.diffusion.restorers import register_operator, register_restorer
from .methods.diffusion.samplers import register_sampler
from .methods.peft.retrainers import register_retrainer
from .methods.peft.tuners import Tuner, linear_layers, register_tuner
from .methods.unlearning.methods import register_unlearner

__all__ = [
    "Tuner",
    "linear_layers",
    "register_denoiser",
    "register_listener",
    "register_metric",
    "register_operator",
    "register_recipe",
    "register_restorer",
    "register_retrainer",
    "register_reward",
    "register_sampler",
    "register_trial",
    "register_tuner",
    "register_unlearner",
]
