"""CPU time of studies with many instances or users, and the peak memory of large logs.

    python benchmarks/speed/large_studies.py instances arrivals    # a minute
    python benchmarks/speed/large_studies.py logs                  # five minutes and 8 GB of disk; Linux only

The times of simulations are without compilation.
"""

import os
import subprocess
import sys
import tempfile
import time
import warnings

from bandits import environment, simulate
from bandits.numerics.jit.compile_clock import exclude_compilation
from bandits.simulation.specs import Spec


def time_simulation(world: Spec, agent: str, horizon: int, replications: int, seed: int = 0) -> float:
    """Return the CPU seconds of one cell."""
    with exclude_compilation(time.process_time) as clock:
        start = clock()
        simulate(world, agent, horizon=horizon, replications=replications, checkpoints=10, seed=seed)
        return clock() - start


def measure_instances() -> None:
    """Play `ucb_n` on one instance, and twice on 500 random instances."""
    fixed = environment("gaussian_side_observations", n_arms=10, graph="random", density=0.2, sigma=0.5)
    drawn = fixed.with_parameters(prior="uniform")
    for world in (fixed, drawn):
        time_simulation(world, "ucb_n", 1_000, 500, seed=1)
    for label, world in {"one instance": fixed, "new instances": drawn, "cached instances": drawn}.items():
        print(f"{label}: {time_simulation(world, 'ucb_n', 1_000, 500):.2f} s")


def measure_arrivals() -> None:
    """Play `linucb` for 1,000 users who arrive one at a time, in 10 replications."""
    linear = environment("linear", n_arms=10, n_features=25)
    users = environment("multi_agent", of=linear, n_learners=1_000, arrival="random")
    time_simulation(users, "linucb", 20, 2)
    for horizon in (2_000, 30_000):
        print(f"{horizon:,} rounds: {1e6 * time_simulation(users, 'linucb', horizon, 10) / horizon / 10:.0f} µs a play")


def measure_process(*arguments: str) -> str:
    """Run Python, and describe the peak memory and the CPU time."""
    process = subprocess.Popen([sys.executable, *arguments], stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(f"failed: {arguments}")
    return f"{usage.ru_maxrss / 1024:.0f} MB, {usage.ru_utime + usage.ru_stime:.0f} s"


def measure_logs() -> None:
    """Read and export logs of 20 cells with 200 checkpoints."""
    worlds = ",".join(f"gaussian_side_observations(n_arms=10,graph=cycle,sigma={sigma})" for sigma in (0.25, 0.5))
    study = f"--environment {worlds} --agents ucb1 --sweep ucb1.c=1..10 --horizon 300 --workers 1 --quiet".split()
    for replications in (400, 4_000):
        with tempfile.TemporaryDirectory() as run:
            measure_process("-m", "bandits", "run", *study, "--replications", str(replications), "--out", run)
            print(f"{4_000 * replications:,} rows")
            print("  to_pandas:", measure_process("-c", f"import bandits; bandits.load({run!r}).to_pandas()"))
            for name in ("log.csv", "log.jsonl", "log.parquet"):
                export = "-m", "bandits", "export", run, "--table", "log", "--out", f"{run}/{name}"
                print(f"  {name}:", measure_process(*export), flush=True)


MEASUREMENTS = {"instances": measure_instances, "arrivals": measure_arrivals, "logs": measure_logs}

if __name__ == "__main__":
    if unknown := set(sys.argv[1:]) - set(MEASUREMENTS):
        sys.exit(f"no measurement {', '.join(sorted(unknown))}: choose from {', '.join(MEASUREMENTS)}")
    warnings.simplefilter("ignore", UserWarning)  # the baselines are not tuned
    for choice in sys.argv[1:] or MEASUREMENTS:
        MEASUREMENTS[choice]()
