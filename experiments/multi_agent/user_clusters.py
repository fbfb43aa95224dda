"""Clustering of linear bandits: CLUB beside a model for each user and one for all, with nine settings of each.

40 users fall into 2 unknown clusters, and one user arrives in each round. ``--tune`` chooses each agent's setting on
separate replications, which are not reported.

    bandits run user_clusters --tune 10 --out results/user_clusters
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

ITEMS = environment("linear", n_arms=10, n_features=5, sd=0.5)
USERS = environment("multi_agent", of=ITEMS, n_learners=40, n_bandits=2, arrival="random")
ALPHAS = (0.0, 0.1, 0.2, 0.35, 0.5, 0.7, 1.0, 1.5, 2.5)

EXPERIMENT = register_experiment(
    Experiment(
        name="user_clusters",
        summary="Clustering of linear bandits: CLUB, independent and pooled LinUCB, for equal tuning.",
        environments=[USERS.named("40 users in 2 clusters")],
        agents=[
            *(agent("club", alpha=alpha, alpha2=alpha2) for alpha in (0.1, 0.3, 0.9) for alpha2 in (0.4, 0.7, 1.0)),
            *(agent("linucb", alpha=alpha) for alpha in ALPHAS),
            *(agent("centralised", learner=agent("linucb", alpha=alpha), pooled=True) for alpha in ALPHAS),
        ],
        horizon=4000,
        replications=50,
        seed=2014,
        smoke={"horizon": 20, "replications": 2},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
