"""Decentralised fine-tuning with one byte for each gradient, against full precision, one worker, and a faulty network.

Without ``--model`` the transformer is small and has random weights, which shows the mechanism only: zeroth-order
steps need a pre-trained model to learn much. ``--model FOLDER`` uses your own model.
"""

from typing import Any

from bandits import NeuralExperiment, register_experiment, run_as_script, trial


def _declare_study(*, lr: float, lr_alone: float, **more: Any) -> NeuralExperiment:
    """Declare the five trials, with one learning rate for four workers and one for a single worker."""
    one_byte = trial("just_one_byte", lr=lr)
    alone = trial("just_one_byte", workers=1, lr=lr_alone)
    return NeuralExperiment(
        name="just_one_byte",
        summary="Decentralised LoRA fine-tuning by forward passes, with one byte for each gradient.",
        claim="Workers that exchange one byte for each gradient fine-tune better than one worker in as many steps "
        "(after Zelikman et al., 2023).",
        trials=[
            one_byte,
            trial("just_one_byte", message="float32", lr=lr),
            alone,
            trial("just_one_byte", message_loss=0.1, lr=lr),
            trial("just_one_byte", away=[[1, 31, 60]], lr=lr),
        ],
        about=[one_byte],
        against=[alone],
        replications=8,
        seed=1,
        **more,
    )


EXPERIMENT = register_experiment(
    _declare_study(lr=1e-3, lr_alone=2e-3, pretrained=_declare_study(lr=1e-3, lr_alone=2e-3)),
    source="Zelikman et al. (2023)",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
