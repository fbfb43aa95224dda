"""Decentralised multi-agent bandits: averaging of statistics against gossip of arms, in regret and in bits.

25 learners on a cycle play one bandit with 17 Gaussian arms, of means 1.0 and 16 times 0.8, and sd 1: a small form of
the set-up in the code of [1]. Independent Thompson sampling is the control. Ten seconds on two cores.

    bandits run consensus --out results/consensus
    bandits plot results/consensus --kind bits

References:
    [1] Martinez-Rubio, Kanade and Rebeschini, "Decentralized Cooperative Stochastic Bandits", NeurIPS 2019. Code:
        https://github.com/damaru2/decentralized-bandits.
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

CYCLE = environment("collaborative", n_learners=25, means=[[1.0] + [0.8] * 16], rewards="gaussian", network="ring")

EXPERIMENT = register_experiment(
    Experiment(
        name="consensus",
        summary="Decentralised multi-agent bandits: consensus UCB, Thompson sampling and DDUCB on a cycle of 25.",
        environments=[CYCLE.named("25 learners on a cycle")],
        agents=[
            agent("thompson_gaussian"),
            agent("gossip", learner="thompson_gaussian"),
            agent("dducb"),
            agent("consensus_ucb"),
            agent("consensus_thompson"),
            agent("centralised", learner="thompson_gaussian"),
        ],
        horizon=2000,
        replications=100,
        seed=2019,
        smoke={"horizon": 100, "replications": 4},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
