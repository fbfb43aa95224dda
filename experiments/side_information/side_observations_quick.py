"""Gaussian side information, a short run: four of the instances of `side_observations`, with T = 30,000.

Under a minute on two cores (26 core seconds measured).
"""

from bandits import Experiment, register_experiment, run_as_script
from bandits.experiments.side_information._instances import AGENTS, WORKED_INSTANCES

EXPERIMENT = register_experiment(
    Experiment(
        name="side_observations_quick",
        summary="Gaussian side information, a short run: regret against the LP lower bound, on four instances.",
        environments=[WORKED_INSTANCES[name] for name in ("E1", "E3", "E10", "E12")],
        agents=AGENTS,
        horizon=30_000,
        replications=64,
        seed=2015,
        extras=("pulls",),
        smoke={"horizon": 500, "replications": 8},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
