"""Cost of one learner's round in a multi-agent run, beside the cost of a round of the same agent alone.

    python benchmarks/speed/learner_step.py [AGENT ...]

It prints nanoseconds of CPU time, the least of three runs, on the default instance of `collaborative` (24 learners, 40
arms), and alone on its first bandit. Both have 1,536 lanes, and 4,000 rounds.
"""

from __future__ import annotations

import sys
import time

from bandits import agent, environment, simulate
from bandits.environments.multi_agent.collaborative import reference_means
from bandits.simulation.specs import Spec

HORIZON, LANES, LEARNERS = 4_000, 1_536, 24


def nanoseconds(where: Spec, who: Spec, replications: int) -> float:
    """CPU time of one round of one lane."""
    seconds = []
    for _ in range(3):  # the first also compiles
        start = time.process_time()
        simulate(where, who, horizon=HORIZON, replications=replications, checkpoints=1)
        seconds.append(time.process_time() - start)
    return 1e9 * min(seconds) / (HORIZON * LANES)


def main(names: list[str]) -> None:
    """Print a row for each agent, and the time of `clustered_thompson`."""
    lone, team = environment("bernoulli", means=reference_means(4, 40)[0]), environment("collaborative")
    print(f"{'agent':<20}{'alone':>8}{'independent':>13}{'gossip':>8}")
    for name in names:
        alone = nanoseconds(lone, agent(name), LANES)
        copies = nanoseconds(team, agent(name), LANES // LEARNERS)
        gossip = nanoseconds(team, agent("gossip", learner=name), LANES // LEARNERS)
        print(f"{name:<20}{alone:>8.0f}{copies:>13.0f}{gossip:>8.0f}", flush=True)
    print(f"clustered_thompson: {nanoseconds(team, agent('clustered_thompson'), LANES // LEARNERS):.0f}")


if __name__ == "__main__":
    main(sys.argv[1:] or ["imed", "thompson_beta", "kl_ucb", "ucb1"])
