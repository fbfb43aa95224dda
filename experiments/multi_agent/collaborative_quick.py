"""Decentralised multi-agent bandits: gossip, no communication and full sharing, for N = 24, M = 4 and K = 40.

A short version of `collaborative`: 8000 rounds, 40 replications, with independent Thompson sampling as the control.
Less than a minute on two cores.
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

EXPERIMENT = register_experiment(
    Experiment(
        name="collaborative_quick",
        summary="Decentralised multi-agent bandits, a short run: gossip among 24 learners on 4 bandits with 40 arms.",
        environments=[environment("collaborative")],
        agents=[
            agent("isolated_ucb"),
            agent("gosine_context_unaware"),
            agent("gosine_context_aware", r=2),
            agent("gosine_context_aware", r=6),
            agent("same_bandit_gosine"),
            agent("centralised_ucb"),
            agent("thompson_beta"),
            agent("chawla_context_unaware"),
            agent("chawla_context_aware", r=6),
            agent("gossip"),
            agent("centralised"),
            agent("clustered_thompson"),
        ],
        horizon=8000,
        replications=40,
        seed=2023,
        smoke={"horizon": 500, "replications": 8},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
