"""Tune the controls of the experiment `tour` on another seed, and play them on the tour's own.

    python benchmarks/regret/tour_controls.py

One minute on one core.
"""

from tuned_controls import (
    CONTEXTUAL_FAMILIES,
    MULTI_AGENT_FAMILIES,
    SIDE_FAMILIES,
    Sample,
    compare_means,
    measure_all,
    measure_regret,
    tune_width,
)

from bandits import agent, environment
from bandits.experiments.tour import ENVIRONMENTS, EXPERIMENT

# For each instance: the recommended agent, the controls, and the rough noise level from which tuning starts.
SETTINGS = (
    ("information_index", SIDE_FAMILIES, 1.0),
    ("clustered_thompson", MULTI_AGENT_FAMILIES, 0.5),
    ("linucb_auto", CONTEXTUAL_FAMILIES, 15.0),
)


def main():
    sample = Sample(EXPERIMENT.horizon, EXPERIMENT.replications, EXPERIMENT.seed)
    print("| recommended | regret | tuned control | regret | ratio |\n|---|--:|---|--:|--:|")
    for grouped, (name, families, noise) in zip(ENVIRONMENTS, SETTINGS, strict=True):
        instance = environment(grouped.name, **grouped.given)
        ours = measure_regret(instance, agent(name), sample)
        tuned = [tune_width(instance, family, noise, sample) for family in families]
        for control, theirs in measure_all(instance, tuned, sample).items():
            ratio = compare_means(ours, theirs)
            print(f"| `{name}` | {ours.mean():,.0f} | `{control}` | {theirs.mean():,.0f} | {ratio} |", flush=True)


if __name__ == "__main__":
    main()
