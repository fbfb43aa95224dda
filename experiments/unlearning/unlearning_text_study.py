"""Machine unlearning for language models: deletion of passages that a LoRA adapter has learnt.

With a small model, nothing comes near a new adapter that never saw the passages. Mean distance from such an adapter, in
nats per token, with 95 % interval:

                         full size (10)       smoke size (4)
    new, fully trained   0.20 [0.11, 0.29]    0.23 [-0.03, 0.49]
    training again       0.94 [0.87, 1.00]    0.61 [0.51, 0.72]
    NegGrad+             1.05 [0.85, 1.24]    0.71 [0.45, 0.97]
    ridge                1.08 [0.93, 1.24]
    MinNorm-OG           1.18 [1.02, 1.33]    0.72 [0.43, 1.02]
    GD                   1.25 [1.05, 1.45]    0.67 [0.45, 0.90]
    NPO                  2.23 [1.90, 2.56]    1.23 [0.94, 1.52]
    nothing              2.52 [2.37, 2.68]    1.32 [1.07, 1.58]

At full size the adapter knows the passages well. A new adapter that trains for as few steps as the methods have is
better than MinNorm-OG, by 0.24 [0.10, 0.38], and not significantly different from NegGrad+ and ridge regression.
MinNorm-OG gains nothing over these baselines. At the smoke size, where the adapter knows less, nothing but NPO
differs significantly from MinNorm-OG.

With ``--model``, the smoke size is one that a CPU can play with a real model: ten passages of 8 tokens, learnt in ten
steps, and three steps to forget four passages. With other settings to choose from, DistilGPT-2 (``--model
distilbert/distilgpt2``) took 5 minutes on a core for 3 replications:

    a new adapter, fully trained     0.6 [-0.9, 2.1]
    training again, three steps      2.4 [1.2, 3.5]
    NegGrad+                         3.4 [-0.1, 6.9]
    MinNorm-OG                       5.8 [4.2, 7.3]
    nothing                          9.9 [7.4, 12.4]

MinNorm-OG and NegGrad+ do not differ significantly, and both harm what is kept.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from bandits import NeuralExperiment, register_experiment, run_as_script, trial
from bandits.neural.methods.unlearning.methods import CLASSIFICATION
from bandits.simulation.specs import Spec

_CONTROLS = ("oracle", "nothing")
_SMOKE_METHODS = ("minnorm_og", "neg_grad_plus", "npo", "gd", "retrain", *_CONTROLS)
_SMOKE_METHODS_PRETRAINED = ("minnorm_og", "neg_grad_plus", "retrain", *_CONTROLS)
_SMALL = {"steps": 10, "training": 50}
_SMALL_PRETRAINED = {"steps": 3, "tries": 3, "kept": 6, "forgotten": 4, "training": 10, "length": 8}


def _declare_study(
    parameters: Mapping[str, Any],
    replications: int,
    smoke_methods: Sequence[str],
    smoke_sizes: Mapping[str, int],
    **more: Any,
) -> NeuralExperiment:
    def declare_trials(*methods: str) -> list[Spec]:
        return [trial("unlearning_text", method=method, **parameters) for method in methods]

    return NeuralExperiment(
        name="unlearning_text",
        summary="Machine unlearning for language models: methods that make a LoRA adapter forget passages.",
        claim="An adapter forgets passages when it moves to the smallest one that still fits what is kept (after Block "
        "et al. 2025).",
        trials=declare_trials(*CLASSIFICATION, *_CONTROLS),
        about=declare_trials("minnorm_og"),
        against=declare_trials("neg_grad_plus"),
        replications=10,
        seed=1,
        keep=0,
        smoke={
            "replications": replications,
            "trials": declare_trials(*smoke_methods),
            **{f"*.{size}": value for size, value in smoke_sizes.items()},
        },
        **more,
    )


PRETRAINED = _declare_study({"length": 32, "lr": 0.003}, 3, _SMOKE_METHODS_PRETRAINED, _SMALL_PRETRAINED)

EXPERIMENT = register_experiment(
    _declare_study({}, 4, _SMOKE_METHODS, _SMALL, pretrained=PRETRAINED), source="Block et al. (2025)"
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
