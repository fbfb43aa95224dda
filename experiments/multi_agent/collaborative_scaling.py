"""Decentralised multi-agent bandits: group regret against the numbers of learners N and of bandits M.

The reference instance of `collaborative` with K = 48, for N = 12 and 48, and M from 1 to N / 2. Gossip saves a learner
the arms outside a sticky set of K M / N. In return the learner tries the other bandits' best arms, and waits for the
right best arm to arrive. So gossip pays while each bandit has many learners, and loses when few partners share a
bandit. The better a learner does alone, the sooner gossip loses. Each gossip agent is compared with the same learner
without messages; independent Thompson sampling is the control. A minute on one core.

    bandits run collaborative_scaling --out results/scaling
    bandits plot results/scaling --against environment.n_bandits --log-axes xy
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

EXPERIMENT = register_experiment(
    Experiment(
        name="collaborative_scaling",
        summary="Decentralised multi-agent bandits: where gossip wins and loses, by numbers of learners and bandits.",
        environments=[
            environment("collaborative", n_learners=n_learners, n_bandits=n_bandits, n_arms=48)
            for n_learners in (12, 48)
            for n_bandits in (1, 2, 4, 6, 12, 24)
            if n_bandits <= n_learners // 2
        ],
        agents=[
            agent("isolated_ucb"),
            agent("chawla_context_unaware"),
            agent("isolated_ucb", alpha=0.5),
            agent("chawla_context_unaware", alpha=0.5),
            agent("imed"),
            agent("gossip"),
            agent("thompson_beta"),
        ],
        horizon=16_000,
        replications=16,
        seed=2023,
        checkpoints=60,
        smoke={"horizon": 100, "replications": 4, "checkpoints": 10},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
