"""The compiled plain forms of docs/algorithms, beside their built-in agents.

    python benchmarks/speed/plain_forms.py

Times are microseconds of CPU time for one round of one replication, the least of three runs. The agents for side
observations play the four instances of `side_observations_quick`, and a last row gives their range. The last column is
what the form's first run takes more than later runs: compilation and checks. The script then times a pull in every
round, for each of 25 and 250 learners on the complete graph, and `solve_allocation` beside SciPy.
"""

import time
import warnings
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from scipy.optimize import linprog

from bandits import environment, load_plugin, register_agent, simulate, solve_allocation
from bandits.experiments.side_information.side_observations_quick import EXPERIMENT as QUICK

FOLDER = Path(__file__).parents[2] / "docs" / "algorithms"
TEAM = environment("collaborative", n_learners=25, n_bandits=5, n_arms=20).named("25 learners")
GRAPH_STUDY = (QUICK.environments, QUICK.horizon, QUICK.replications)
TEAM_STUDY = ([TEAM], 10_000, 16)
STUDIES = {  # the environments, the horizon and the replications
    "atsidakou": GRAPH_STUDY,
    "lp_tracking": GRAPH_STUDY,
    "chawla_context_unaware": TEAM_STUDY,
    "chawla_context_aware": TEAM_STUDY,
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


def compare_forms(name: str, worlds: Sequence[Any], horizon: int, replications: int) -> None:
    """Print the times of a built-in agent and of its plain form on each environment, and their range."""
    load_plugin(FOLDER / f"plain_{name}.py")
    rows = []
    for world in worlds:
        built_in, _ = measure_agent(name, world, horizon, replications)
        plain, first = measure_agent(f"plain_{name}", world, horizon, replications)
        rows.append((built_in, plain, plain / built_in))
        print(f"{name:24} {world.label:30} {built_in:8.2f} {plain:11.2f} {plain / built_in:6.1f} {first:8.1f} s")

    if len(rows) > 1:
        built_in, plain, ratio = (f"{min(column):.2f} to {max(column):.2f}" for column in zip(*rows, strict=True))
        print(f"{name:24} range: built-in {built_in}, plain form {plain}, ratio {ratio}")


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
    print(f"{'agent':24} {'environment':30} built-in  plain form  ratio  first run")
    for name, study in STUDIES.items():
        compare_forms(name, *study)

    for n in (25, 250):
        microseconds, _ = measure_agent("always_pulls", TEAM.with_parameters(n_learners=n), 2_000, 16)
        print(f"a pull in every round, {n} learners: {microseconds:.1f}")
    compare_solvers(10)
    compare_solvers(50)
