"""Federated linear bandit: DisLinUCB beside independent and pooled LinUCB, with nine settings of each.

20 clients share one parameter, and one client arrives in each round. ``--tune`` chooses each agent's setting on
separate replications, which are not reported.

    bandits run federated --tune 10 --out results/federated
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

ITEMS = environment("linear", n_arms=10, n_features=5, sd=0.5)
CLIENTS = environment("multi_agent", of=ITEMS, n_learners=20, arrival="random", network="server")
ALPHAS = (0.0, 0.1, 0.2, 0.35, 0.5, 0.7, 1.0, 1.5, 2.5)

EXPERIMENT = register_experiment(
    Experiment(
        name="federated",
        summary="Federated linear bandit: DisLinUCB, independent and pooled LinUCB, for equal tuning.",
        environments=[CLIENTS.named("20 clients")],
        agents=[
            *(agent("dis_linucb", alpha=alpha) for alpha in ALPHAS),
            *(agent("linucb", alpha=alpha) for alpha in ALPHAS),
            *(agent("centralised", learner=agent("linucb", alpha=alpha)) for alpha in ALPHAS),
        ],
        horizon=2000,
        replications=50,
        seed=2020,
        smoke={"horizon": 20, "replications": 2},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
