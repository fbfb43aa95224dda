"""Anchored diffusion language model (ADLM): masked diffusion that predicts important tokens first (Rout et al. 2025).

`anchored_tables` uses count tables instead of networks, and shows what the paper proves: where one word decides the
rest, a model that looks at this word alone needs fewer texts. `language_model` asks whether networks gain from anchors,
too, on a made-up language of that kind whose entropy is known. Controls: the same two networks without anchors, which
is half of the gain in the paper's own tables; common words in place of rare words; all words; and the very word that
decides.

The smoke size has a language of half as many words, which is learnt in 120 steps. No gain from anchors showed. The
results are in docs/results/language-models.md.

`adlm_text` asks the same of real text, and so does this study with ``--model``.
"""

from typing import Any

from bandits import NeuralExperiment, register_experiment, run_as_script, trial
from bandits.experiments.language.adlm_text import declare_published_study
from bandits.simulation.specs import Spec

_TEXTS = (50, 200, 1000, 5000)


def _declare_trials(**size: float) -> list[Spec]:
    """Declare ADLM as published, two stages without anchors, and the other variants, all of one size."""

    def variant(name: str, **parameters: Any) -> Spec:
        return trial("language_model", **parameters, **size).named(name)

    return [
        variant("ADLM, gamma = 0.003"),
        variant("two stages, no anchors", method="two_stage"),
        *(variant(f"ADLM, gamma = {gamma:g}", gamma=gamma) for gamma in (0.1, 1.0)),
        variant("ADLM, gamma = 1, told the deciding word", gamma=1.0, anchors="deciding"),
        *(variant(f"control: {words} words, gamma = 1", gamma=1.0, anchors=words) for words in ("common", "all")),
        variant("MDLM", method="mdlm"),
        variant("autoregressive", method="autoregressive"),
    ]


_TABLES = [trial("anchored_tables", context=context, texts=n) for n in _TEXTS for context in ("anchor", "all")]
_FULL = _declare_trials()
_SMOKE = _declare_trials(words=12, steps=120, texts=48, lr=5e-3)  # a smaller language is learnt sooner

EXPERIMENT = register_experiment(
    NeuralExperiment(
        name="adlm",
        summary="Anchored diffusion language model (ADLM) against MDLM and controls, on a synthetic language.",
        claim="A language model that first finds the words that decide the rest predicts new texts better (Rout et al. "
        "2025).",
        trials=[*_TABLES, *_FULL],
        about=_FULL[:1],
        against=_FULL[1:2],
        replications=10,
        seed=1,
        keep=3,
        smoke={
            "replications": 3,
            "trials": [*_TABLES, *_SMOKE],
            "about": _SMOKE[:1],
            "against": _SMOKE[1:2],
        },
        pretrained=declare_published_study("adlm"),
    ),
    source="Rout et al. (2025)",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
