"""The agents for logistic bandits, all tuned on the same grid, beside `linucb_auto`.

    python benchmarks/regret/logistic_agents.py

Every replication draws its own instance. An agent gets the best of 15 pairs of width and ridge on one seed, and is
measured on the instances of another seed. Agents with a bound S on the parameter's norm get the true norm.
"""

from __future__ import annotations

from itertools import product

from tuned_controls import Sample, compare_means, measure_regret

from bandits import Streams, agent, environment
from bandits.simulation.specs import Spec

NORM = 4.0
INSTANCES = {
    "new features": environment("linear", n_arms=10, n_features=5, link="logistic", parameter_norm=NORM),
    "fixed features": environment("linear", n_arms=20, n_features=5, link="logistic", parameter_norm=NORM, fixed=True),
}
TUNING = Sample(horizon=400, replications=24, seed=1)
HELD_OUT = Sample(horizon=400, replications=200, seed=2)
WIDTHS = (0.03, 0.1, 0.3, 1.0, 3.0)  # factors on sqrt(x' V^-1 x) in the first round, in units of reward
RIDGES = (0.1, 1.0, 10.0)
NAMES = ("ucb_glm", "glm_ucb", "ecolog", "gloc", "logistic_thompson", "linucb")


def declare(name: str, instance: Spec, width: float, ridge: float) -> Spec:
    """Translate a width into the agent's own parameter."""
    if name == "linucb":
        return agent(name, alpha=width, ridge=ridge)
    if name == "ucb_glm":
        return agent(name, alpha=4 * width, ridge=ridge)  # the logistic function has the slope 1/4
    if name == "logistic_thompson":
        return agent(name, v=width, ridge=ridge)  # V is weighted by slopes, and so is about 4 times smaller

    player = agent(name, parameter_norm=NORM, ridge=ridge)
    streams = Streams(0, 2)
    radius = player.build(instance.build(streams).problem, streams).compute_radius()[0, 0]
    return player.with_parameters(alpha=float(f"{width / radius:.2g}"))


def main() -> None:
    for title, instance in INSTANCES.items():
        control = measure_regret(instance, agent("linucb_auto"), HELD_OUT)
        print(f"{title}\n  linucb_auto: {control.mean():.1f}")
        for name in NAMES:
            grid = {pair: declare(name, instance, *pair) for pair in product(WIDTHS, RIDGES)}
            best = min(grid, key=lambda pair: measure_regret(instance, grid[pair], TUNING).mean())
            regret = measure_regret(instance, grid[best], HELD_OUT)
            ratio = compare_means(regret, control)
            print(f"  {grid[best].label}: {regret.mean():.1f}, ratio {ratio}, width and ridge {best}", flush=True)


if __name__ == "__main__":
    main()
