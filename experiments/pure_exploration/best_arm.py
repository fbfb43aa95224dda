"""Best-arm identification with fixed confidence: sample complexity at delta = 0.1, against the lower bound.

The two instances of Garivier and Kaufmann (2016, Table 1). The paper's Track-and-Stop takes 4052 samples on the first
and 1406 on the second, on average. Every agent plays with the stopping rule that authors use in practice, and with one
that is proved. Some minutes on two cores; seconds with --smoke, which plays an easier instance.

References:
    Garivier and Kaufmann, "Optimal Best Arm Identification with Fixed Confidence", COLT 2016.
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

RACES = ("kl_lucb", "lucb", "successive_elimination")  # by default, these agents stop by a proved rule

EXPERIMENT = register_experiment(
    Experiment(
        name="best_arm",
        summary="Best-arm identification with fixed confidence: sample complexity against the lower bound.",
        environments=[
            environment("bernoulli", means=[0.5, 0.45, 0.43, 0.4]).named("four close arms"),
            environment("bernoulli", means=[0.3, 0.21, 0.2, 0.19, 0.18]).named("one arm ahead of four"),
        ],
        agents=[
            agent("track_and_stop", delta=0.1),
            agent("top_two_thompson", delta=0.1),
            *(agent(name, delta=0.1, threshold="practical") for name in RACES),
            agent("track_and_stop", delta=0.1, threshold="proved"),
            agent("top_two_thompson", delta=0.1, threshold="proved"),
            *(agent(name, delta=0.1) for name in RACES),
        ],
        horizon=200_000,
        replications=200,
        seed=2016,
        checkpoints=20,
        shuffle_arms=True,
        smoke={
            "horizon": 10_000,
            "replications": 50,
            "environments": [environment("bernoulli", means=[0.5, 0.3, 0.2]).named("three arms")],
        },
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
