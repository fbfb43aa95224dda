"""Linear agents with 117, 384 and 768 features beside NumPy loops with BLAS.

    OMP_NUM_THREADS=1 python benchmarks/speed/many_features.py        # two minutes

Ten arms, 2 replications and 1,000 rounds, which include one refresh of the inverses. The median of three turns counts.
"""

from functools import partial

from bandits import agent, environment
from bandits.cli.benchmark.rounds import measure_median_nanoseconds, prepare_batch
from bandits.cli.benchmark.workloads import make_high_dimensional_workload

FEATURES, HORIZON = (117, 384, 768), 1000


def beside_numpy(name: str, d: int) -> str:
    """Microseconds per run-step, of the agent and of the NumPy loop."""
    workload = make_high_dimensional_workload("", "", name, d)
    workload.with_blas(1)  # imports SciPy
    ours = prepare_batch(workload.environment, workload.agent, 2, HORIZON)
    times = measure_median_nanoseconds([ours, (partial(workload.with_blas, HORIZON), HORIZON)], 3)
    return " / ".join(f"{time / 1000:,.0f}" for time in times)


def alone(name: str, d: int, **more: object) -> str:
    """Microseconds per run-step."""
    world = environment("linear", n_arms=10, n_features=d, **more)
    (time,) = measure_median_nanoseconds([prepare_batch(world, agent(name), 2, HORIZON)], 3)
    return f"{time / 1000:,.0f}"


if __name__ == "__main__":
    rows = {f"`{name}` / NumPy": partial(beside_numpy, name) for name in ("linucb", "linucb_disjoint", "lin_ts")}
    rows["`lin_ts`, one model per arm"] = partial(alone, "lin_ts", shared=True)
    rows["`logistic_thompson`"] = partial(alone, "logistic_thompson", link="logistic")
    for title, measure in rows.items():
        print("|", " | ".join([title, *map(measure, FEATURES)]), "|", flush=True)
