"""Stochastic and adversarial bandits (best of both worlds): eight arms whose means rise and fall together.

In every round the best arm is ahead by 0.125, as on the stochastic arms. But in one phase all others pay 0.875 and in
the next nothing. An agent that compares means of different phases is led astray. The phases follow Zimmert and
Seldin (2021, experiments): the lengths grow by a factor of 1.6. A minute on two cores.

The results are in docs/results/standard-settings.md.

References:
    Zimmert and Seldin, "Tsallis-INF: An Optimal Algorithm for Stochastic and Adversarial Bandits", Journal of Machine
    Learning Research 22 (2021).
"""

from itertools import accumulate

from bandits import Experiment, agent, environment, register_experiment, run_as_script

ARMS = 8
GAP = 0.125
HORIZON = 100_000
STARTS = [start for start in accumulate((int(1.6**n) for n in range(1, 25)), initial=1) if start <= HORIZON]
HIGH = [1.0] + [1.0 - GAP] * (ARMS - 1)
LOW = [GAP] + [0.0] * (ARMS - 1)

EXPERIMENT = register_experiment(
    Experiment(
        name="best_of_both_worlds",
        summary="Best of both worlds: Tsallis-INF, EXP3, UCB and Thompson sampling on stochastic and adversarial arms.",
        environments=[
            environment("bernoulli", best=0.5 + GAP / 2, gap=GAP, n_arms=ARMS),
            environment("piecewise", means=[(HIGH, LOW)[i % 2] for i in range(len(STARTS))], starts=STARTS),
        ],
        agents=[
            agent("tsallis_inf"),
            agent("exp3"),
            agent("exp3_ix"),
            agent("ucb1"),
            agent("kl_ucb"),
            agent("glr_kl_ucb"),
            agent("thompson_beta"),
            agent("uniform"),
        ],
        horizon=HORIZON,
        replications=100,
        seed=3,
        shuffle_arms=True,
        smoke={"horizon": 1000, "replications": 16},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
