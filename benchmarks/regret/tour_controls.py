"""Tune the controls of the experiment `tour` on another seed, and play them on the tour's own.

    python benchmarks/regret/tour_controls.py

Two minutes on one core.
"""

from tuned_controls import (
    CONTEXTUAL_FAMILIES,
    MULTI_AGENT_FAMILIES,
    SIDE_FAMILIES,
    Sample,
    compare_means,
    measure_all,
    measure_regret,
    tune_factor,
    tune_width,
)

from bandits import agent, environment
from bandits.experiments.tour import ENVIRONMENTS, EXPERIMENT

# For each instance: the recommended agent, the controls, the noise level from which tuning starts, and any
# control of `horizon_controls`.
SETTINGS = (
    ("horizon_index", SIDE_FAMILIES, 1.0, "horizon_kl_ucb_n"),
    ("sharing_ucb", MULTI_AGENT_FAMILIES, 0.5, None),
    ("linucb_auto", CONTEXTUAL_FAMILIES, 15.0, None),
)


def main():
    sample = Sample(EXPERIMENT.horizon, EXPERIMENT.replications, EXPERIMENT.seed)
    print("| recommended | regret | tuned control | regret | ratio |\n|---|--:|---|--:|--:|")
    for grouped, (name, families, noise, horizon_control) in zip(ENVIRONMENTS, SETTINGS, strict=True):
        instance = environment(grouped.name, **grouped.given)
        ours = measure_regret(instance, agent(name), sample)
        tuned = [tune_width(instance, family, noise, sample) for family in families]
        if horizon_control:
            tuned.append(tune_factor(instance, horizon_control, sample))
        for control, theirs in measure_all(instance, tuned, sample).items():
            ratio = compare_means(ours, theirs)
            print(f"| `{name}` | {ours.mean():,.0f} | `{control}` | {theirs.mean():,.0f} | {ratio} |", flush=True)


if __name__ == "__main__":
    main()
