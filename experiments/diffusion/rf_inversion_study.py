"""Image editing with rectified flows: RF-Inversion and its baselines on MNIST (Rout et al., ICLR 2025).

Edits turn a 3 into an 8, a 1 into a 7 and a 9 into a 4, or a rough painting into a digit. All methods use one flow,
which is told the digit, make about equally many network calls, and have parameters chosen from twelve candidates on
validation images (`editing_tuning`). RF-Inversion's controllers pull towards fresh noise with strength gamma during
inversion, and towards the image with strength eta during editing. "published" has the authors' strengths (gamma 0.5,
and eta 0.9 for a quarter of the steps).

Results: one network, 154 images and 24 calls (``bandits run rf_inversion --smoke --replications 154``;
edit_score with 95 % intervals over images; other networks may differ):

                                   digit                    strokes
    the image itself          0.02 [0.00, 0.04]        0.37 [0.33, 0.42]
    nearest real digit        0.60 [0.57, 0.63]        0.60 [0.58, 0.63]
    SDEdit                    0.50 [0.47, 0.53]        0.59 [0.57, 0.61]
    ODE inversion             0.57 [0.53, 0.60]        0.60 [0.58, 0.62]
    DDIM inversion            0.58 [0.56, 0.60]        0.61 [0.59, 0.63]
    BDIA                      0.55 [0.51, 0.58]        0.60 [0.58, 0.62]
    null-text, three steps    0.43 [0.41, 0.45]        not done
    no pull                   0.53 [0.50, 0.56]        0.58 [0.56, 0.60]
    RF-Inversion              0.56 [0.53, 0.59]        0.61 [0.60, 0.63]
    RF-Inversion, SDE         0.44 [0.43, 0.46]        0.48 [0.46, 0.50]
    published                 0.50 [0.46, 0.53]        0.57 [0.55, 0.59]

"no pull" is RF-Inversion with gamma = eta = 0: the image is inverted to pure noise and comes back by the network alone.
With the pull towards the image, edits of strokes are better, image by image by 0.035 [0.029, 0.040]. Edits of digits
gain 0.03 [0.00, 0.06], which is not significant. So the paper's claim, that the pull improves edits, holds here in
part. But inverting only part of the way (70 % was best) does nearly as well without a pull: RF-Inversion minus "ODE
inversion" is -0.01 [-0.04, 0.02] and 0.015 [0.006, 0.024], and RF-Inversion is not significantly different from DDIM
inversion. Validation images chose gamma = 0, no pull towards fresh noise, for the ODE. Looking up the nearest real
digit is as good as the best method.

With 12 and 48 calls (24 images) no method gains or loses more than its interval, except for the SDE, which needs many
steps. Null-text inversion spends most calls on fitting the empty prompts, and has few steps left.

A round trip of 24 calls without an edit ends 0.18 from the start in latents of unit size with Euler's steps, 0.10 with
DDIM's, 6e-7 with BDIA, and 0.97 with gamma = 0.5 and no pull back: the image is lost then, and comes back by eta alone.

On a normal law in ten dimensions (the paper's Table 5) a round trip of 100 steps misses by 0.078 with gamma = eta = 0,
by 4.13 with gamma = 0.5, by 0.066 with eta = 0.5 and by 0.20 with both; the paper has 0.092, 4.78, 1.22 and 0.63. The
last two differ, and the paper does not say in full how the errors were measured. The paper's conclusion holds: a pull
towards noise loses the image, and a pull towards the image brings the image back.

The paper has photographs of bedrooms and churches from strokes (L2 82.65 against 86.72 and more for SDEdit and DDIM
inversion) with a far larger network, compares with SDEdit at the published strength, and measures realism by KID.

The smoke size is one network, 24 images and 24 calls. The full size has three networks, 500 images and 12, 24 and 48
calls; intervals and differences are over images and networks (`bandits.analysis.statistics.crossed`).

``--model FOLDER`` edits photographs by a prompt with a pre-trained pipeline of Flux or Stable Diffusion 3
instead. This mode has not been run on real weights.
"""

from __future__ import annotations

from bandits import NeuralExperiment, register_experiment, run_as_script, trial
from bandits.experiments.diffusion.editing_arms import (
    CALLS,
    EDITS,
    declare_control,
    declare_published,
    declare_round_trip,
    declare_tuned,
    list_methods,
)
from bandits.simulation.specs import Spec

__all__ = ["EXPERIMENT"]

INVERSIONS = ("ODE inversion", "DDIM inversion", "BDIA", "RF-Inversion")


def declare_variants(seed: int, *calls: int) -> list[Spec]:
    """Declare the controls and tuned methods on every edit, and round trips, with one network."""
    edits = [
        spec
        for edit in EDITS
        for spec in (
            *(declare_control(name, edit, model_seed=seed) for name in ("copy", "nearest")),
            *(declare_tuned(title, edit, count, model_seed=seed) for title in list_methods(edit) for count in calls),
            *(declare_published(edit, count, model_seed=seed) for count in calls),
        )
    ]
    return edits + [declare_round_trip(title, count, model_seed=seed) for title in INVERSIONS for count in calls]


def declare_pipeline_trials(steps: int) -> list[Spec]:
    """Declare text-guided edits of photographs. RF-Inversion has the paper's settings for a change of style."""
    settings: dict[str, dict[str, float]] = {
        "copy": {},
        "sdedit": {"strength": 0.75},
        "ode_inversion": {},
        "rf_inversion": {"gamma": 0.5, "eta": 0.9, "stop": 6 / 28},
    }
    return [trial("edit_photographs", method=name, steps=steps, options=spec) for name, spec in settings.items()]


PHOTOGRAPHS = NeuralExperiment(
    name="rf_inversion",
    summary="Text-guided editing of photographs: RF-Inversion, SDEdit and plain inversion, on a pre-trained pipeline.",
    trials=declare_pipeline_trials(steps=28),
    replications=10,  # each photograph once
    seed=8,
    keep=4,
    smoke={"replications": 2, "trials": declare_pipeline_trials(steps=3)},
)

EXPERIMENT = register_experiment(
    NeuralExperiment(
        name="rf_inversion",
        pretrained=PHOTOGRAPHS,
        summary="Image editing on MNIST: RF-Inversion, SDEdit and other inversions, by number of network evaluations.",
        trials=[spec for seed in range(3) for spec in declare_variants(seed, *CALLS)],
        replications=500,
        seed=8,
        claim="With a pull towards the image, inversion by a rectified flow edits better (Rout et al., ICLR 2025).",
        about=[declare_tuned("RF-Inversion", edit, 24) for edit in EDITS],
        against=[declare_tuned("no pull", edit, 24) for edit in EDITS],
        smoke={"replications": 24, "trials": declare_variants(0, 24)},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
