"""`linucb_auto` with a fitted prior against its default, on the contextual stress conditions and on the wheel.

    python benchmarks/regret/fitted_prior.py

Prints the ratio of the mean regrets in each cell, with its paired 95 % interval, and the ratio of the CPU times.
"""

from time import process_time

import numpy as np
from stress import build_contextual
from tuned_controls import Sample, compare_means, measure_regret

from bandits import agent, environment

SAMPLE = Sample(horizon=2000, replications=64, seed=9100)  # the seed had no part in the design
PLAYERS = (agent("linucb_auto", prior="fitted"), agent("linucb_auto"))


def main():
    setting = build_contextual(SAMPLE.seed)
    instances = {
        f"{condition}, {feedback}": instance.with_parameters(**parameters)
        for condition, (instance, _) in setting.conditions.items()
        for feedback, parameters in setting.feedback.items()
    }
    instances["wheel"] = environment("wheel")

    time_ratios = []
    for name, instance in instances.items():
        regrets, seconds = [], []
        for player in PLAYERS:
            start = process_time()
            regrets.append(measure_regret(instance, player, SAMPLE))
            seconds.append(process_time() - start)
        time_ratios.append(seconds[0] / seconds[1])
        print(f"{name}: {compare_means(*regrets)}", flush=True)
    print(f"median ratio of CPU times: {np.median(time_ratios):.2f}")


if __name__ == "__main__":
    main()
