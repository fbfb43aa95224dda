"""The time of baselines and options in the engine, as a ratio to an expert's loop for the same problem.

    python benchmarks/speed/experts/run.py              # print the table, in three minutes
    python benchmarks/speed/experts/run.py exp3 delays  # the rows whose names have one of these words
    python benchmarks/speed/experts/run.py --write      # also replace the table in run.md

Engine and expert take turns, after both have been compiled. Each time is the least CPU time of up to five calls. The
status is 1 if the mean regrets of a row differ by more than four standard errors.
"""

import argparse
import re
import sys
import time
import warnings
from functools import partial
from pathlib import Path

import numpy as np
from workloads import Workload, list_workloads

from bandits import simulate

PAGE = Path(__file__).with_suffix(".md")
HEADER = "| agent and option | rounds | expert, ns | ratio with 10 replications | with 200 |\n|---|--:|--:|--:|--:|\n"
REPLICATIONS = (10, 200)
SECONDS_PER_ENTRY = 1.0  # after this time, no further call begins


def play_in_engine(workload: Workload, replications: int, horizon: int) -> np.ndarray:
    """Return the regrets of a whole call of `simulate`, with its checks and its log."""
    world, player = workload.world, workload.player
    log = simulate(world, player, horizon=horizon, replications=replications, extras=workload.extras)
    return log.to_pandas(at=horizon)["regret"].to_numpy()


def time_sides(workload: Workload, replications: int) -> tuple[float, float, bool]:
    """Return the nanoseconds of a round and replication in engine and loop, and whether their regrets agree."""
    sides = partial(play_in_engine, workload), workload.expert
    for side in sides:
        side(replications, 100)

    seconds: list[list[float]] = []
    while len(seconds) < 5 and np.sum(seconds) < SECONDS_PER_ENTRY:
        clock, regrets = [time.process_time()], []
        for side in sides:
            regrets.append(side(replications, workload.horizon))
            clock.append(time.process_time())
        seconds.append(np.diff(clock).tolist())

    engine, expert = 1e9 * np.min(seconds, axis=0) / (replications * workload.horizon)
    error = np.sqrt(np.var(regrets, axis=1, ddof=1).sum() / replications)
    return engine, expert, abs(regrets[0].mean() - regrets[1].mean()) <= 4 * error + 1e-6


def main() -> int:
    """Print a row for each workload."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", help="measure only the rows whose names have one of these words")
    parser.add_argument("--write", action="store_true", help="replace the table in run.md")
    options = parser.parse_args()
    workloads = [row for row in list_workloads() if any(word in row.name for word in options.words or [""])]
    if not workloads or (options.write and options.words):
        parser.error("give words that occur in the names of rows, or --write without words")
    warnings.simplefilter("ignore")

    table = HEADER
    print(HEADER, end="")
    disagreeing = []
    for workload in workloads:
        engine, expert, agrees = zip(*(time_sides(workload, n) for n in REPLICATIONS), strict=True)
        ratios = " | ".join(f"{ratio:.1f}" for ratio in np.divide(engine, expert))
        row = f"| {workload.name} | {workload.horizon:,} | {float(f'{expert[-1]:.2g}'):,g} | {ratios} |\n"
        print(row, end="", flush=True)
        table += row
        if not all(agrees):
            disagreeing.append(workload.name)

    if disagreeing:
        print(f"The regrets of engine and expert differ for: {'; '.join(disagreeing)}", file=sys.stderr)
    elif options.write:
        page = PAGE.read_text(encoding="utf-8")
        PAGE.write_text(re.sub(re.escape(HEADER) + r"(\|.*\n)*", lambda match: table, page), encoding="utf-8")
    return 1 if disagreeing else 0


if __name__ == "__main__":
    sys.exit(main())
