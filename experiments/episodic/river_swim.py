"""Episodic reinforcement learning on RiverSwim: PSRL, UCBVI and Q-learning against bandit agents.

Six states, two actions, episodes of 20 rounds (`river_swim`). psrl, ucbvi_practical, ucbvi and q_learning have the
best of eight settings each, chosen by the mean regret of 50 other replications (seed 1); psrl would do better with an
even weaker prior. linucb_disjoint and thompson_beta are bandits, which do not know that actions change the state. Less
than a minute on two cores.

Results (100 replications, 95 % intervals): ucbvi_practical loses 23 +- 1 (56 +- 1 with the default bonus), ucbvi
36 +- 2 (3,299 with the paper's bonus), psrl 41 +- 2 (98 +- 2 with the default prior) and q_learning 1,116 +- 19. Random
play loses 3,354 +- 6, and linucb_disjoint 3,319 +- 5: this agent learns to drift downstream. thompson_beta does not see
the state, and in some replications commits to swimming up: 2,593 +- 267.
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

EXPERIMENT = register_experiment(
    Experiment(
        name="river_swim",
        summary="Episodic reinforcement learning on RiverSwim: PSRL, UCBVI and Q-learning against bandit agents.",
        environments=[environment("river_swim")],
        agents=[
            agent("ucbvi_practical", c=0.01),
            agent("ucbvi_practical"),
            agent("ucbvi", c=0.0003),
            agent("ucbvi"),
            agent("psrl", prior=0.02),
            agent("psrl"),
            agent("q_learning", c=0.0001),
            agent("q_learning", c=0.0, epsilon=0.1),
            agent("linucb_disjoint"),
            agent("thompson_beta"),
            agent("uniform"),
        ],
        horizon=20_000,
        replications=100,
        seed=2,
        smoke={"horizon": 400, "replications": 16},
    ),
    former_name="planning_ahead",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
