"""Contrastive learning: conditions under which InfoNCE preserves the clusters of the data (Parulekar et al. 2023).

Four squares of the plane, with a simple encoder (frequency 0.5) and a complex one (8), and MNIST. The controls are
encoders before training, the pixels themselves, and the pixels' principal components. Look at the loss, too: with
small augmentations the loss ends at 2.810 whether clusters are kept (simple) or lost (complex). On MNIST, k-means on
what was learnt from strong augmentations agrees better with the digits than k-means on the pixels, and from weak
augmentations worse:

    normalised mutual information      smoke size (5)    full size (10)
    strong augmentations               +0.145            +0.254 [0.247, 0.260]
    weak augmentations                 -0.085            -0.150 [-0.167, -0.133]

The smoke size takes 50 CPU seconds, the full one 10 minutes on two cores.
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
