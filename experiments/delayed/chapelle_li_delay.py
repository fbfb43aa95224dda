"""Delayed feedback: Thompson sampling against UCB with batched updates (Chapelle and Li 2011, Table 1).

Ten articles with click rates from Beta(4, 4); before each round, one article is replaced with probability 0.001. Agents
get feedback every 1, 100 or 1000 rounds. Many minutes on two cores, seconds with --smoke. The results are in
docs/results/standard-settings.md.

The paper does not say when agents learn of a new article. Here agents are told at the end of a batch. UCB's formula is
the paper's in our reading, and in that of an independent replication (github.com/hstojic/ChapelleLi_2011_replication).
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
