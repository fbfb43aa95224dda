"""Should a language model meet other readers before it adapts to a new one?

Each reader likes half of the subjects, and has marked a few passages. The claim is that of `meta_lora`, here on text
and with the library ``peft``. Without ``--model`` the transformer is small, and its first weights are random: it knows
no language before it meets readers, and needs them. With ``--model FOLDER`` it is your own.
"""

from collections.abc import Mapping
from typing import Any

from bandits import NeuralExperiment, register_experiment, run_as_script, trial
from bandits.experiments.peft.meta_lora_text import METHODS
from bandits.simulation.specs import Spec

_PRETRAINED = {"retraining_rates": [3e-5, 1e-4], "rates": [1e-3, 3e-3]}


def _study(parameters: Mapping[str, Any], **more: Any) -> NeuralExperiment:
    def of(method: str) -> Spec:
        return trial("meta_lora_text", method=method, **parameters)

    return NeuralExperiment(
        name="meta_lora_text",
        summary="Does a transformer that has met other readers adapt better to a new one? With the library peft.",
        claim="A transformer that was retrained with an adapter for each reader (LoRA-ML) adapts better to a new one "
        "than one retrained on all readers alike (after Meta-Learning Adaptable Foundation Models, 2024).",
        trials=[of(method) for method in METHODS],
        about=[of("lora_ml")],
        against=[of("standard_retraining")],
        seed=1,
        keep=0,
        **more,
    )


_QUICK = {"replications": 3, "*.retraining": 80, "*.new": 4, "*.steps": 20, "*.rates": [3e-3, 1e-2]}
_QUICK_PRETRAINED = {"replications": 3, "*.retraining": 30, "*.readers": 5, "*.new": 2, "*.steps": 15}

EXPERIMENT = register_experiment(
    _study(
        {},
        replications=20,
        smoke=_QUICK,
        pretrained=_study(_PRETRAINED, replications=10, smoke=_QUICK_PRETRAINED),
    ),
    source="Meta-Learning Adaptable Foundation Models",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
