"""Anchored diffusion language model (ADLM) and its controls on real text, rare letters as anchors (Rout et al. 2025).

Networks read 12 characters at a time of Python's language reference. A network that predicts no better than counts of
pairs of letters has not learnt to use the context, and is not compared. Two fifths of the reference occur twice, so
networks have seen some of the test texts in training.

The smoke size has 1200 steps. The full size, with 5000 steps, has not been run. The results are in
docs/results/language-models.md.

With ``--text`` networks read the characters of your own text. With ``--model`` they read the tokens of GPT-2 or BERT,
as in the paper. The full size is then the paper's [1]: texts of 1024 tokens, 18 blocks, and a million steps of 512
texts. That is for many GPUs, and has not been run. The smoke size has texts of 128 tokens, and only shows that the code
works.

References:
    [1] Rout, Caramanis and Shakkottai, "Anchored Diffusion Language Model", NeurIPS 2025. Sizes: scripts/adlm.sh and
        configs/config_adlm.yaml of the released code, in a copy: https://github.com/maco-macoo/ADLM-Research.
"""

from collections.abc import Sequence
from typing import Any

from bandits import NeuralExperiment, register_experiment, run_as_script, trial
from bandits.simulation.specs import Spec

__all__ = ["declare_published_study"]


def _declare_trials(**size: float) -> list[Spec]:
    """Declare ADLM as published, the same networks without anchors, MDLM, and an autoregressive model."""
    return [
        trial("language_model", data="manual", method=method, **size).named(name)
        for method, name in (
            ("adlm", "ADLM, gamma = 0.003"),
            ("two_stage", "two stages, no anchors"),
            ("mdlm", "MDLM"),
            ("autoregressive", "autoregressive"),
        )
    ]


def _declare_study(
    name: str, full: Sequence[Spec], small: Sequence[Spec], smoke_replications: int, **more: Any
) -> NeuralExperiment:
    return NeuralExperiment(
        name=name,
        summary="Anchored diffusion language model (ADLM) against MDLM and controls, on real text.",
        claim="A language model that first finds the rare tokens predicts new texts better (Rout et al. 2025).",
        trials=full,
        about=full[:1],
        against=full[1:2],
        seed=1,
        keep=3,
        smoke={"replications": smoke_replications, "trials": small, "about": small[:1], "against": small[1:2]},
        **more,
    )


def declare_published_study(name: str) -> NeuralExperiment:
    """Declare the paper's comparison on tokens of a pre-trained model."""
    full = _declare_trials(length=1024, most=5, width=768, heads=12, blocks=18, steps=1_000_000, texts=512, lr=3e-4)
    smoke_trials = _declare_trials(length=128, width=32, blocks=3, steps=20, texts=2, lr=5e-3)
    return _declare_study(name, full, smoke_trials, smoke_replications=1, replications=3)


EXPERIMENT = register_experiment(
    _declare_study(
        "adlm_text",
        _declare_trials(width=64, texts=128, lr=3e-3, steps=5000),
        _declare_trials(width=64, texts=128, lr=3e-3, steps=1200),
        smoke_replications=3,
        replications=10,
        pretrained=declare_published_study("adlm_text"),
    ),
    source="Rout et al. (2025)",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
