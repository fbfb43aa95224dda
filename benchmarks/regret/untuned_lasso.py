"""The untuned agents for sparse linear bandits, on ten instances that vary the noise, the support and the reward.

    python benchmarks/regret/untuned_lasso.py

An entry is the ratio of an agent's mean regret to that of the instance's best agent. No instance has shaped a setting.
"""

from __future__ import annotations

from sklearn.linear_model import Lasso
from tuned_controls import Sample, compare_means, measure_regret

from bandits import agent, environment

SAMPLE = Sample(horizon=400, replications=40, seed=4)
BASE = environment("linear", features="gaussian", n_arms=10, n_features=80, correlation=0.2)
INSTANCES = {
    **{
        f"support {support}, noise {sd:g}": BASE.with_parameters(support=support, sd=sd)
        for support, sd in ((2, 0.1), (2, 1.0), (6, 0.3), (6, 2.0), (16, 0.1), (16, 1.0), (40, 0.5))
    },
    **{
        f"support {support}, clicks, norm {norm:g}": BASE.with_parameters(
            support=support, link="logistic", parameter_norm=norm
        )
        for support, norm in ((3, 1.0), (6, 3.0), (16, 2.0))
    },
}
AGENTS = [
    agent("thresholded_lasso"),
    agent("sa_lasso"),
    agent("sa_lasso", penalty=0.2),
    agent("dr_lasso"),
    agent("linucb_auto"),
    agent("epsilon_greedy_linear", epsilon=0, oracle=Lasso(alpha=0.1)).named("control"),
    agent("uniform"),
]


def main() -> None:
    print("| instance | least regret |", " | ".join(player.label for player in AGENTS), "|")
    worst = [(0.0, "")] * len(AGENTS)
    for name, instance in INSTANCES.items():
        regrets = [measure_regret(instance, player, SAMPLE) for player in AGENTS]
        best = min(regrets, key=lambda regret: regret.mean())
        ratios = [(regret.mean() / best.mean(), str(compare_means(regret, best))) for regret in regrets]
        worst = list(map(max, worst, ratios))
        print(f"| {name} | {best.mean():.1f} |", " | ".join(f"{ratio:.2f}" for ratio, _ in ratios), "|", flush=True)
    print("| worst ratio | |", " | ".join(interval for _, interval in worst), "|")


if __name__ == "__main__":
    main()
