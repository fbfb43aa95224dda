"""Delayed feedback: Thompson sampling against UCB with batched updates (Chapelle and Li 2011, Table 1).

Ten articles with click rates from Beta(4, 4); before each round, one article is replaced with probability 0.001.
Agents get feedback every 1, 100 or 1000 rounds. Many minutes on two cores, seconds with --smoke. Regret in 10^6 rounds:

    feedback every                1         100        1000 rounds
    Thompson sampling, paper  9,105      11,550      59,256
                       here  10,700      13,500      56,300
    UCB, paper               24,145      37,141     226,220
         here                33,300      47,100     203,000

Our figures are ten times the regret of 10^5 rounds (20 replications; 95 % intervals of 3 to 7 %), in which agents first
have to get to know ten arms: that adds about 1,000. The paper does not say when agents learn of a new article. Here
agents are told at the end of a batch; if told at once, Thompson sampling would have about 35,000 in the last column. We
do not know why our UCB has more regret with frequent feedback. The formula is the paper's in our reading, and in that
of an independent replication (github.com/hstojic/ChapelleLi_2011_replication). No other constant explains the table:
with log(1 / delta) = log(t) / 3 instead of log(t) / 2, the first two columns would fit (24,000 and 38,700), but the
last column would stay about the same (194,000).
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

EXPERIMENT = register_experiment(
    Experiment(
        name="chapelle_li_delay",
        summary="Delayed feedback in batches: Thompson sampling against UCB (Chapelle and Li 2011, Table 1).",
        environments=[
            environment("replaced_arms", n_arms=10, replaced=0.001, a=4.0, b=4.0, batch_every=every).named(
                f"feedback every {every} rounds"
            )
            for every in (1, 100, 1000)
        ],
        agents=[agent("thompson_beta", sampler="plain"), agent("ucb_chernoff")],
        horizon=1_000_000,
        replications=100,
        seed=2011,
        smoke={"horizon": 20_000, "replications": 10},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
