"""Multi-task representation learning: a network learns the directions that tasks share (Collins et al. 2024, ICML).

In theory, few samples of a new task are then enough in any dimension, while random features need more and more. On
images the same holds for tasks about the same digits. On digits that no old task knew, the features are worse than
random features: the theory promises nothing there.

The results are in docs/learning-theory.md.
"""

from bandits import NeuralExperiment, register_experiment, run_as_script, trial

_LARGEST = 160

EXPERIMENT = register_experiment(
    NeuralExperiment(
        name="multitask_relu",
        summary="Multi-task representation learning: learnt features transfer in any dimension; random ones do not.",
        claim="Many tasks teach a two-layer ReLU network the directions that they share: a new task then needs no more "
        "samples in high dimension (Collins et al. 2024).",
        trials=[
            *(
                trial("multitask_directions", method=method, dimension=dimension)
                for method in ("multitask", "single_task", "random", "oracle")
                for dimension in (10, 40, _LARGEST)
            ),
            *(
                trial("multitask_digits", method=method, unseen=unseen, labelled=labelled)
                for unseen in (0, 3)
                for method in ("multitask", "single_task", "random", "pixels")
                for labelled in (20, 100, 400)
            ),
        ],
        about=[
            trial("multitask_directions", dimension=_LARGEST),
            *(trial("multitask_digits", unseen=unseen, labelled=100) for unseen in (0, 3)),
        ],
        against=[
            trial("multitask_directions", method="random", dimension=_LARGEST),
            *(trial("multitask_digits", method="random", unseen=unseen, labelled=100) for unseen in (0, 3)),
        ],
        replications=20,
        seed=1,
        keep=0,
        smoke={"replications": 5},
    ),
    source="Collins et al. (2024), ICML",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
