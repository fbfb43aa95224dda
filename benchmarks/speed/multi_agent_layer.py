"""CPU time of a learner's round in the layer multi_agent, beside the built-in environment that it equals.

The layer plays `bernoulli` with the kernel of `collaborative`. The same arms as one segment of `piecewise` take the
general path, which has an environment for each learner.

python benchmarks/speed/multi_agent_layer.py
"""

import time

import numpy as np

from bandits import environment, simulate

N_LEARNERS = 12
REPLICATIONS = 100
HORIZON = 1_000
MEANS = np.linspace(0.1, 0.9, 20)


def time_run(problem, name):
    """Return the nanoseconds of a round, learner and replication."""
    start = time.process_time()
    simulate(problem, name, horizon=HORIZON, replications=REPLICATIONS, checkpoints=10)
    return 1e9 * (time.process_time() - start) / HORIZON / REPLICATIONS / N_LEARNERS


def main():
    problems = [environment("collaborative", means=[MEANS], n_learners=N_LEARNERS)]
    for inner in environment("bernoulli", means=MEANS), environment("piecewise", means=[MEANS], starts=[1]):
        problems.append(environment("multi_agent", of=inner, n_learners=N_LEARNERS))

    print("agent           built in, ns  layer, ratio  general path, ratio")
    for name in ("gosine", "thompson_beta", "consensus_ucb"):
        built_in, layer, general = np.min([[time_run(problem, name) for problem in problems] for _ in range(3)], axis=0)
        print(f"{name:15} {built_in:12.0f} {layer / built_in:13.2f} {general / built_in:20.2f}")


if __name__ == "__main__":
    main()
