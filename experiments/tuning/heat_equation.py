"""Tuning SSOR for conjugate gradients along the heat equation (Khodak, Chow, Balcan and Talwalkar, ICLR 2024).

5000 Crank-Nicolson steps on 25 x 25 and 50 x 50 points, with 20 values of omega. A step's cost is the number of
conjugate gradient iterations. The learners (Tsallis-INF, Tsallis-INF in each of six bins of the diffusion, and ChebCB)
are compared with fixed values and with the best value of every step. As in the paper, there are three replications,
which differ only by the learners' draws.

A run takes a minute or two on a core, mostly to solve every system with every omega, once in each worker process. The
paper goes on to 400 x 400 points; ``--set heat_equation.points=100`` takes five times as long.

``bandits plot RUN --kind cost`` draws cost against time, beside conjugate gradients without a preconditioner and a
golden-section search at every step.
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

EXPERIMENT = register_experiment(
    Experiment(
        name="heat_equation",
        summary="Tuning SSOR for conjugate gradients along the heat equation: learners against fixed omegas.",
        environments=[environment("heat_equation", points=points) for points in (25, 50)],
        agents=[
            *(agent("fixed_omega", omega=omega) for omega in (1.0, 1.4, 1.5, 1.6)),
            agent("tsallis_inf_binned", bins=1),
            agent("tsallis_inf_binned", bins=6),
            agent("chebcb"),
            agent("oracle"),
        ],
        horizon=5000,
        replications=3,
        seed=2024,
        smoke={"environments": [environment("heat_equation", points=12)], "horizon": 600, "replications": 3},
    ),
    source="Khodak, Chow, Balcan and Talwalkar (2024)",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
