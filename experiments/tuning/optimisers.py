"""Black-box optimisation: five optimisers with 60 evaluations, sequential or in batches of ten.

The metric `simple_regret` says how far the best point so far lies above the global minimum. Branin's function has 2
coordinates and three equally deep valleys, Hartmann's 6 and several of different depths. Agents whose package is
missing are left out, and so are agents that need each value before the next point, where evaluations come in batches.
Three minutes on two cores, almost entirely for `tpe`.
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

EXPERIMENT = register_experiment(
    Experiment(
        name="optimisers",
        summary="Black-box optimisation: TPE, CMA-ES, Nelder-Mead and others with 60 evaluations.",
        environments=[
            environment("black_box").named("Branin"),
            environment("black_box", batch_every=10).named("Branin, ten at once"),
            environment("black_box", function="hartmann6").named("Hartmann"),
            environment("black_box", function="hartmann6", batch_every=10).named("Hartmann, ten at once"),
        ],
        agents=[agent(name) for name in ("tpe", "cma", "nelder_mead", "pypop7", "random_search")],
        horizon=60,
        replications=50,
        seed=1978,
        smoke={"horizon": 20, "replications": 4},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
