"""`information_index` with light and with standard exploration, beside a tuned `ucb_n`.

    python benchmarks/regret/light_exploration.py

Two minutes on one core.
"""

import networkx
from tuned_controls import Sample, compare_means, measure_all, measure_regret, tune_width

from bandits import agent, environment
from bandits.experiments import WORKED_INSTANCES

SEED = 6300  # had no part in the choice of the constants
NOISE = 0.5
STANDARD = agent("information_index")
LIGHT = agent("information_index", exploration="light")
LONG_MISTAKE = 1000  # regret, in 10,000 rounds


def build_instance(n_arms, **means):
    """Return Gaussian arms on a random graph with a mean degree of 2."""
    graph = networkx.gnp_random_graph(n_arms, 2.0 / n_arms, seed=SEED)
    return environment("gaussian_side_observations", graph=graph, sigma=NOISE, **means)


def print_mean_regrets():
    problems = [
        ("30 arms", build_instance(30, prior="uniform"), 1000),
        ("200 arms", build_instance(200, prior="uniform"), 5000),
        ("500 arms", build_instance(500, prior="uniform"), 3000),
        ("30 arms, 10 tied best", build_instance(30, means=[0.9, 0.5, 0.5] * 10), 5000),
        ("200 arms, 20 tied best", build_instance(200, means=([0.9] + [0.5] * 9) * 20), 5000),
        ("200 arms, 199 tied worst", build_instance(200, means=[0.5] * 100 + [0.9] + [0.5] * 99), 5000),
    ]
    print("| instance | T | standard | light over standard | light over tuned `ucb_n` | its `scale` |")
    print("|---|--:|--:|--:|--:|---|")
    for title, instance, horizon in problems:
        sample = Sample(horizon, 32, SEED)
        standard, light = measure_all(instance, [STANDARD, LIGHT], sample).values()
        control = tune_width(instance, lambda width: agent("ucb_n", scale=width), NOISE / 2, sample)
        ratios = f"{compare_means(light, standard)} | {compare_means(light, measure_regret(instance, control, sample))}"
        print(f"| {title} | {horizon:,} | {standard.mean():,.0f} | {ratios} | {control.given['scale']} |", flush=True)


def print_long_mistakes():
    instances = {"4 arms, no edges": WORKED_INSTANCES["E1"], "isolated best arm": WORKED_INSTANCES["E9"]}
    players = [STANDARD, LIGHT, agent("ucb_n", scale=0.5)]
    print(f"\n| runs of 3,000 with a regret above {LONG_MISTAKE:,} | standard | light | `ucb_n(scale=0.5)` |")
    print("|---|--:|--:|--:|")
    for title, instance in instances.items():
        regrets = [measure_regret(instance, player, Sample(10_000, 3000, SEED)) for player in players]
        print(f"| {title} |", " | ".join(str((regret > LONG_MISTAKE).sum()) for regret in regrets), "|", flush=True)


if __name__ == "__main__":
    print_mean_regrets()
    print_long_mistakes()
