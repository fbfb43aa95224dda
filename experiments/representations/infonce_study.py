"""Contrastive learning: conditions under which InfoNCE preserves the clusters of the data (Parulekar et al. 2023).

Four squares of the plane, with a simple encoder (frequency 0.5) and a complex one (8), and MNIST. The controls are
encoders before training, the pixels themselves, and the pixels' principal components. The results are in
docs/learning-theory.md.
"""

from typing import Any

from bandits import NeuralExperiment, register_experiment, run_as_script, trial

_QUADRANTS: list[dict[str, Any]] = [{"method": "untrained"}, {"radius": 0.02}, {"radius": 0.1}, {"radius": 0.2}]
_IMAGES: list[dict[str, Any]] = [
    *({"method": method} for method in ("pixels", "pca", "untrained")),
    *({"strength": strength} for strength in (0.1, 0.3, 1.0)),
]

EXPERIMENT = register_experiment(
    NeuralExperiment(
        name="infonce",
        summary="Contrastive learning: InfoNCE preserves clusters if augmentations are large enough for the encoder.",
        claim="InfoNCE keeps clusters where augmentations are close and intertwined, relative to what the encoder can "
        "tell apart (Parulekar et al. 2023).",
        trials=[
            *(
                trial("infonce_quadrants", frequency=frequency, **variant)
                for frequency in (0.5, 8.0)
                for variant in _QUADRANTS
            ),
            *(trial("infonce_images", **variant) for variant in _IMAGES),
        ],
        about=[
            *(trial("infonce_quadrants", frequency=frequency, radius=0.2) for frequency in (0.5, 8.0)),
            trial("infonce_images", strength=1.0),
        ],
        against=[
            *(trial("infonce_quadrants", frequency=frequency, radius=0.02) for frequency in (0.5, 8.0)),
            trial("infonce_images", method="pixels"),
        ],
        replications=10,
        seed=1,
        keep=0,
        smoke={
            "replications": 5,
            "infonce_images.steps": 200,
            "infonce_images.width": 128,
            "infonce_images.pairs": 128,
        },
    ),
    source="Parulekar et al. (2023)",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
