"""Compare the solvers on pixels with the DDPM of CIFAR-10, on super-resolution and on high dynamic range (HDR).

    hf download google/ddpm-cifar10-32
    bandits run benchmarks/neural/inverse_solvers.py --full --tune 2 --tune "*.images=[FOLDER]" --out results/solvers

Each method tries four values of one option on the two photographs in FOLDER, and then restores ten other photographs.
"""

from typing import Any

from bandits import NeuralExperiment, trial
from bandits.neural.methods.diffusion.models.sampler import Restored
from bandits.neural.plugins import register_operator, register_restorer

GRIDS = {  # by operator and method
    "pool": {
        "tikhonov": ("weight", [0.0003, 0.001, 0.003, 0.01]),
        "admm_tv": ("weight", [0.0003, 0.001, 0.003, 0.01]),
        "ddrm": ("eta", [0.5, 0.7, 0.85, 1.0]),
        "ilvr": ("eta_d", [0.0, 0.5, 0.85, 1.0]),
        "red_diff": ("weight", [0.03, 0.1, 0.3, 1.0]),
        "mcg": ("omega", [0.3, 1.0, 3.0, 10.0]),
        "dps": ("omega", [0.3, 1.0, 3.0, 10.0]),
        "pigdm": ("omega", [0.3, 0.6, 1.0, 2.0]),
    },
    "hdr": {
        "rescaled": ("factor", [0.45, 0.5, 0.55, 0.6]),
        "red_diff": ("weight", [0.03, 0.1, 0.3, 1.0]),
        "dps": ("omega", [0.3, 0.6, 1.0, 2.0]),
    },
}
WITHOUT_NETWORK = ("tikhonov", "admm_tv", "rescaled")


@register_operator(linear=False)
def hdr(images: Any) -> Any:
    """Double the contrast, and clip."""
    return (2 * images).clamp(-1, 1)


@register_restorer
def rescaled(model: Any, operator: Any, y: Any, noise: Any, schedule: Any, *, factor: float = 0.5) -> Restored:
    """Control for HDR: the measurement with less contrast."""
    return Restored(factor * y, factor * y)


def declare_trials() -> list[Any]:
    """Declare every method with each value of its grid."""
    trials = []
    for operator, grids in GRIDS.items():
        task = {"model": "google/ddpm-cifar10-32", "operator": operator, "steps": 20}
        for method, (option, values) in grids.items():
            fixed = {} if method in WITHOUT_NETWORK else {"spacing": "quadratic"}
            trials += [trial("restore_photographs", method=method, options={option: v} | fixed, **task) for v in values]
    return trials


EXPERIMENT = NeuralExperiment(name="inverse_solvers", trials=declare_trials(), replications=10, seed=4)
