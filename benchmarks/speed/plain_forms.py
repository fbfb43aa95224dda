"""The compiled plain forms of docs/algorithms, beside their built-in agents.

    python benchmarks/speed/plain_forms.py

Times are microseconds of CPU time for one round of one replication, the least of three runs. The last column is what
the form's first run takes more than later runs: compilation and checks. The script then times a pull in every round,
for each of 25 and 250 learners on the complete graph, and `solve_allocation` beside SciPy.
"""

import time
import warnings
from collections.abc import Callable
from functools import partial
from pathlib import Path

import numpy as np
from scipy.optimize import linprog

from bandits import environment, load_plugin, register_agent, simulate, solve_allocation

FOLDER = Path(__file__).parents[2] / "docs" / "algorithms"
MEANS = [1, 0.8, 0.5, 0.3, 0.2, 0.6, 0.1, 0.4, 0.7, 0]
CYCLE = environment("gaussian_side_observations", means=MEANS, graph="cycle", sigma=0.5)
TEAM = environment("collaborative", n_learners=25, n_bandits=5, n_arms=20)
STUDIES = {  # the environment, the horizon and the replications
    "atsidakou": (CYCLE, 20_000, 32),
    "lp_tracking": (CYCLE, 20_000, 32),
    "chawla_context_unaware": (TEAM, 10_000, 16),
    "chawla_context_aware": (TEAM, 10_000, 16),
}


@register_agent("always_pulls", compiled=True)
class AlwaysPulls:
    """Plays the arm that its last partner has offered."""

    def __init__(self, view):
        self.arm = view.number % view.n_arms
        view.pull(self.offer, self.hear)

    def act(self, t):
        return self.arm

    def update(self, t, arm, reward):
        pass

    def offer(self, t):
        return self.arm

    def hear(self, t, sender, arm):
        self.arm = arm


def measure(call: Callable[[], object], count: int) -> tuple[float, float]:
    """Return the microseconds for each of ``count`` steps of a call, and the further seconds of the first call."""
    seconds = []
    for _ in range(3):
        start = time.process_time()
        call()
        seconds.append(time.process_time() - start)
    return 1e6 * min(seconds) / count, seconds[0] - min(seconds)


def measure_agent(name: str, world: object, horizon: int, replications: int) -> tuple[float, float]:
    return measure(partial(simulate, world, name, horizon=horizon, replications=replications), horizon * replications)


def compare_solvers(k: int) -> None:
    rng = np.random.default_rng(0)
    programs = [
        (rng.random(k) + 0.01, rng.random((k, k)) * (rng.random((k, k)) < 0.2) + np.eye(k), rng.lognormal(size=k))
        for _ in range(100)
    ]
    ours, _ = measure(lambda: [solve_allocation(*program) for program in programs], len(programs))
    theirs, _ = measure(lambda: [linprog(cost, -matrix.T, -need) for cost, matrix, need in programs], len(programs))
    print(f"LP of {k} arms: solve_allocation {ours:.0f}, linprog {theirs:.0f}")


if __name__ == "__main__":
    warnings.filterwarnings("error", ".*plays in Python")
    print("agent                    built-in  plain form  ratio  first run")
    for name, study in STUDIES.items():
        load_plugin(FOLDER / f"plain_{name}.py")
        built_in, _ = measure_agent(name, *study)
        plain, first = measure_agent(f"plain_{name}", *study)
        print(f"{name:24} {built_in:8.2f} {plain:11.2f} {plain / built_in:6.1f} {first:8.1f} s")

    for n in (25, 250):
        microseconds, _ = measure_agent("always_pulls", TEAM.with_parameters(n_learners=n), 2_000, 16)
        print(f"a pull in every round, {n} learners: {microseconds:.1f}")
    compare_solvers(10)
    compare_solvers(50)
