"""The slope of each LP agent's regret against the lower bound: ``(R(10 T) - R(T)) / (C ln 10)``, as a Markdown table.

    python benchmarks/regret/lp_slopes.py [T [REPLICATIONS]]

An asymptotically optimal agent's slope tends to 1. Unlike ``R(T) / (C ln T)``, it leaves out the constant that the
first rounds cost. The default, T = 10,000 with 32 replications, takes about three minutes on one core.
"""

import math
import sys

from scipy import stats

from bandits import Streams, agent, simulate
from bandits.experiments import WORKED_INSTANCES

AGENTS = ("lp_tracking", "information_index", "lp_thompson", "ossb", "atsidakou", "wgs")
INSTANCES = {
    "4 arms without edges": WORKED_INSTANCES["E1"],
    "cycle of 6": WORKED_INSTANCES["E3"],
    "5 arms, one shows all": WORKED_INSTANCES["E5"],
    "5 arms, mixed noise": WORKED_INSTANCES["E10"],
}


def measure_slope(instance, name, start, replications):
    """Return the mean slope and half the width of its 95 % interval."""
    rounds = [start, 10 * start]
    log = simulate(instance, agent(name), horizon=rounds[1], replications=replications, checkpoints=rounds, seed=2022)
    regret = log.to_pandas().pivot(index="replication", columns="t", values="regret")
    constant = instance.build(Streams()).bound().constants[0]
    slopes = (regret[rounds[1]] - regret[rounds[0]]) / (constant * math.log(10))
    return slopes.mean(), stats.t.ppf(0.975, replications - 1) * slopes.sem()


def main(start=10_000, replications=32):
    print("| agent |", " | ".join(INSTANCES), "|")
    print("|---|" + "--:|" * len(INSTANCES))
    for name in AGENTS:
        slopes = [measure_slope(instance, name, start, replications) for instance in INSTANCES.values()]
        print(f"| `{name}` |", " | ".join(f"{mean:.2f} ± {half:.2f}" for mean, half in slopes), "|", flush=True)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
