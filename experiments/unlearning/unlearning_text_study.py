"""Machine unlearning for language models: deletion of passages that a LoRA adapter has learnt.

The metric is the distance from a new adapter that never saw the passages, in nats per token. The results are in
docs/results/language-models.md.

With ``--model``, the smoke size is one that a CPU can play with a real model: ten passages of 8 tokens, learnt in ten
steps, and three steps to forget four passages.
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
