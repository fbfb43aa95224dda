"""Gaussian side information: LP-Thompson against LP tracking and pooled Thompson sampling, on the worked instances.

`lp_thompson` is this project's own agent. The experiment tests whether the agent's regret is within 10 % of the better
of LP tracking and pooled Thompson sampling at T = 1e3, 1e4 and 1e5 on every instance. The log records these rounds:

    bandits show RUN, and bandits.load(RUN).summary(at=1000)

Some four minutes on two cores, seconds with --smoke.
"""

from bandits import Experiment, agent, register_experiment, run_as_script
from bandits.experiments.side_information._instances import WORKED_INSTANCES

__all__ = ["WORKED_INSTANCES"]


EXPERIMENT = register_experiment(
    Experiment(
        name="worked_instances",
        summary="Gaussian side information: LP-Thompson, LP tracking and pooled Thompson sampling on 18 instances.",
        environments=list(WORKED_INSTANCES.values()),
        agents=[agent("lp_thompson"), agent("lp_tracking"), agent("pooled_thompson")],
        horizon=100_000,
        replications=200,
        seed=2022,
        checkpoints=(10, 30, 100, 300, 1000, 3000, 10_000, 30_000, 100_000),
        smoke={"horizon": 1000, "replications": 8, "checkpoints": 20},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
