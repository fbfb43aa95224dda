"""The Lasso bandits beside LinUCB and a greedy Lasso oracle, all tuned equally, on a sparse and a dense parameter.

    python benchmarks/regret/lasso_bandits.py

Every replication draws its own theta. An agent gets the best of eight settings on one seed, and is measured on another
seed. The last rows show the worst of 1,000 replications of the Lasso bandits.
"""

from __future__ import annotations

from itertools import product

from sklearn.linear_model import Lasso
from tuned_controls import Sample, compare_means, measure_regret

from bandits import agent, environment
from bandits.simulation.specs import Spec

DENSE = environment("linear", features="gaussian", n_arms=20, n_features=100, correlation=0.3, sd=0.5)
SPARSE = DENSE.with_parameters(support=5)
TUNING = Sample(horizon=300, replications=16, seed=1)
HELD_OUT = Sample(horizon=300, replications=100, seed=2)
MANY = Sample(horizon=300, replications=1000, seed=3)

FACTORS = [2.0**k for k in range(-5, 3)]
GRIDS = {
    "oracle": [agent("epsilon_greedy_linear", epsilon=0, oracle=Lasso(alpha=0.1 * factor)) for factor in FACTORS],
    "sa_lasso": [agent("sa_lasso", penalty=0.2 * factor) for factor in FACTORS],
    "thresholded_lasso": [
        agent("thresholded_lasso", penalty=penalty, threshold=threshold)
        for penalty, threshold in product((0.02, 0.04, 0.08, 0.16), (0.25, 4))
    ],
    "dr_lasso": [
        agent("dr_lasso", penalty=penalty, exploration=exploration)
        for penalty, exploration in product((0.03, 0.1, 0.25, 0.5), (0.1, 1))
    ],
    "linucb": [agent("linucb", alpha=alpha, ridge=ridge) for alpha, ridge in product((0, 0.3), (3, 10, 30, 100))],
}


def compare_tuned_agents(instance: Spec) -> dict[str, Spec]:
    """Print the held-out regret of each tuned agent, and its ratio to that of the oracle. Return the tuned agents."""
    tuned = {
        name: min(grid, key=lambda player: measure_regret(instance, player, TUNING).mean())
        for name, grid in GRIDS.items()
    }
    regrets = {
        player.label: measure_regret(instance, player, HELD_OUT) for player in (*tuned.values(), agent("linucb_auto"))
    }
    print(instance.label)
    for label, regret in regrets.items():
        ratio = compare_means(regret, regrets[tuned["oracle"].label])
        print(f"  {label}: {regret.mean():.1f}, ratio {ratio}, worst {regret.max():.0f}", flush=True)
    return tuned


def main() -> None:
    compare_tuned_agents(DENSE)
    tuned = compare_tuned_agents(SPARSE)
    for player in (tuned["sa_lasso"], *map(agent, ("sa_lasso", "thresholded_lasso", "dr_lasso", "uniform"))):
        regret = measure_regret(SPARSE, player, MANY)
        print(f"{player.label}: mean {regret.mean():.1f}, worst of {regret.size} {regret.max():.0f}", flush=True)


if __name__ == "__main__":
    main()
