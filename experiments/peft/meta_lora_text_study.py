"""Personalisation by LoRA fine-tuning: the effect of retraining a language model on other users first.

Each simulated user likes half of the subjects, and has labelled a few passages. The claim is that of `meta_lora`, here
on text and with the library ``peft``. Without ``--model`` the transformer is small, and starts from random weights:
all knowledge of language comes from retraining. ``--model FOLDER`` uses your own model.
"""

from collections.abc import Mapping
from typing import Any

from bandits import NeuralExperiment, register_experiment, run_as_script, trial
from bandits.neural.methods.peft.retrainers import list_built_in
from bandits.simulation.specs import Spec

_PRETRAINED = {"retraining_rates": [2e-5, 5e-5], "rates": [2e-4, 6e-4], "head_rate": 1e-2}  # RoBERTa's upper limits


def _declare_study(parameters: Mapping[str, Any], **more: Any) -> NeuralExperiment:
    def declare_trial(method: str) -> Spec:
        return trial("meta_lora_text", method=method, **parameters)

    return NeuralExperiment(
        name="meta_lora_text",
        summary="LoRA fine-tuning of a transformer for a new user, with and without meta-learning on other users.",
        claim="A transformer that was retrained with an adapter for each user (LoRA-ML) adapts better to a new one "
        "than one retrained on all users alike (after Meta-Learning Adaptable Foundation Models, 2024).",
        trials=[declare_trial(method) for method in list_built_in("text")],
        about=[declare_trial("lora_ml")],
        against=[declare_trial("standard_retraining")],
        seed=1,
        keep=0,
        **more,
    )


_QUICK = {"replications": 3, "*.retraining": 80, "*.new": 4, "*.steps": 20, "*.rates": [3e-3, 1e-2]}
_QUICK_PRETRAINED = {"replications": 3, "*.retraining": 30, "*.readers": 5, "*.new": 2, "*.steps": 15}

EXPERIMENT = register_experiment(
    _declare_study(
        {},
        replications=20,
        smoke=_QUICK,
        pretrained=_declare_study(_PRETRAINED, replications=10, smoke=_QUICK_PRETRAINED),
    ),
    source="Meta-Learning Adaptable Foundation Models",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
