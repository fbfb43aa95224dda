"""Machine unlearning: MinNorm-OG and its baselines on overparameterised models (Block et al. 2025).

Linear models, where the solution is known, and the paper's three experiments: poisoned points of a sine, colours of
digits, and digits with a wrong colour. Controls: networks that never saw the data to forget, training again for as many
steps, and, for the sine, always answering 0. Options of all methods are the best of twenty on other networks.

The full size is the paper's on the sine, and takes more than an hour without a GPU. The results are in
docs/learning-theory.md.

With ``--images FOLDER`` a ResNet-18 learns your own images in the two studies of images, such as CIFAR-10 with a
subfolder for each class. Training takes 3000 steps; the paper's hundred epochs are ``--set "*.training=40000"``. We
have tried this with made-up images only. The methods keep the options tuned for digits.

References:
    [1] Block, Mokhtari and Shakkottai, "Machine Unlearning under Overparameterization", 2025, arXiv:2505.22601.
        Networks, colours and sizes: experiments/erase and experiments/collapse in
        https://github.com/jacob-block/overparameterized-unlearning.
"""

from collections.abc import Mapping
from typing import Any

from bandits import NeuralExperiment, register_experiment, run_as_script, trial
from bandits.neural.methods.unlearning.methods import CLASSIFICATION, REGRESSION
from bandits.simulation.specs import Spec

__all__ = ["EXPERIMENT", "QUICK"]

QUICK: Mapping[str, Mapping[str, Any]] = {  # smaller networks, trained for a shorter time
    "unlearning_poison": {"width": 64, "training": 5000},
    "unlearning_labels": {"width": 64, "training": 600},
    "unlearning_collapse": {"width": 64, "training": 600},
}


def _declare_trials(method: str) -> list[Spec]:
    """Declare the trials of a method, one for each study."""
    return [
        trial(study, method=method)
        for study in ("unlearning_linear", "unlearning_poison", "unlearning_labels", "unlearning_collapse")
    ]


EXPERIMENT = register_experiment(
    NeuralExperiment(
        name="unlearning",
        summary="Machine unlearning with ten methods: MinNorm-OG is best for poisoned data, but not for images.",
        claim="A network that fits all of its data has no loss gradients to unlearn with; what works is to move it to "
        "the simplest network that fits what is kept (Block et al. 2025).",
        trials=[
            *(
                trial("unlearning_linear", method=method, training=training)
                for method in REGRESSION
                for training in (10, 30, 100, 200)
            ),
            *(trial("unlearning_poison", method=method) for method in (*REGRESSION, "oracle", "zero")),
            *(trial("unlearning_labels", method=method) for method in (*CLASSIFICATION, "oracle")),
            *(trial("unlearning_collapse", method=method) for method in (*CLASSIFICATION, "oracle")),
        ],
        about=_declare_trials("minnorm_og"),
        against=_declare_trials("neg_grad_plus"),
        replications=10,
        seed=1,
        keep=0,
        smoke={
            "replications": 5,
            **{f"{name}.{size}": value for name, sizes in QUICK.items() for size, value in sizes.items()},
        },
    ),
    source="Block et al. (2025)",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
