"""The untuned `neural_ucb_auto` and `neural_thompson_auto`, beside tuned neural agents and `linucb_auto`.

    python benchmarks/regret/neural_baselines.py compare FOLDER [PROBLEM ...]
    python benchmarks/regret/neural_baselines.py worst FOLDER
    python benchmarks/regret/neural_baselines.py time

FOLDER has a file NAME.csv.gz for each of `TABLES`, with the class in the column "label". Rows are drawn with
replacement. `compare` prints a row of mean regrets for each problem, with 95 % intervals. Each rival has the best of
four scales, on another seed. `worst` prints quantiles of the regret over 1,000 short replications. `time` prints the
CPU time of a round.
"""

import argparse
import time
import warnings
from pathlib import Path

import numpy as np
from scipy import stats
from tuned_controls import Sample, compare_means, measure_regret

from bandits import agent, environment
from bandits.protocol import FloatArray
from bandits.simulation.specs import Spec

UNTUNED = ("neural_ucb_auto", "neural_thompson_auto")
RIVALS = ("neural_ucb", "neural_linear")
TABLES = ("phoneme", "page_blocks", "wine_white", "vehicle", "nursery")
SCALES = (0.01, 0.04, 0.16, 0.64)  # times the problem's unit
UNITS = {"linear": 2.0, "shared_linear": 2.0, "wheel": 25.0}  # the size of rewards; 1 for tables

TEST = Sample(horizon=10_000, replications=8, seed=2027)
TUNING = Sample(horizon=3_000, replications=4, seed=2028)
WORST_TEST = Sample(horizon=300, replications=1000, seed=2029)
WORST_TUNING = Sample(horizon=300, replications=32, seed=2030)


def declare_table(folder: Path, name: str, **parameters: object) -> Spec:
    return environment("classification", data=str(folder / f"{name}.csv.gz"), label="label", **parameters)


def declare_problems(folder: Path) -> dict[str, Spec]:
    """Return the problems by name. In the noisy table, the right class pays with probability 2/3, others with 1/3."""
    noisy_rewards = [[[1, 1, 0] if arm == label else [1, 0, 0] for arm in range(4)] for label in range(4)]
    return {
        **{name: declare_table(folder, name) for name in TABLES},
        "noisy_vehicle": declare_table(folder, "vehicle", rewards=noisy_rewards),
        "linear": environment("linear", n_arms=10, n_features=10),
        "shared_linear": environment("linear", n_arms=4, n_features=10, shared=True),
        "wheel": environment("wheel"),
    }


def tune_scale(problem: Spec, name: str, unit: float, sample: Sample) -> Spec:
    """Return the agent with the scale that has the least mean regret on the sample."""
    candidates = [agent(name, scale=round(scale * unit, 2)) for scale in SCALES]
    return min(candidates, key=lambda candidate: measure_regret(problem, candidate, sample).mean())


def format_mean(regret: FloatArray) -> str:
    """Return the mean with the half-width of its 95 % Student interval."""
    return f"{regret.mean():,.0f} ± {stats.t.ppf(0.975, regret.size - 1) * stats.sem(regret):,.0f}"


def print_row(*cells: str) -> None:
    print(f"| {' | '.join(cells)} |", flush=True)


def compare_agents(folder: Path, names: list[str]) -> None:
    """Print each agent's regret, and the ratios of the untuned agents to the tuned `neural_ucb`."""
    problems = declare_problems(folder)
    print_row("problem", *UNTUNED, *RIVALS, "linucb_auto", "scales", *(f"ratio of {name}" for name in UNTUNED))
    for name in names or problems:
        tuned = [tune_scale(problems[name], rival, UNITS.get(name, 1.0), TUNING) for rival in RIVALS]
        players = [*map(agent, UNTUNED), *tuned, agent("linucb_auto")]
        regrets = {player.name: measure_regret(problems[name], player, TEST) for player in players}

        ratios = [str(compare_means(regrets[untuned], regrets["neural_ucb"])) for untuned in UNTUNED]
        scales = ", ".join(f"{player.parameters['scale']:g}" for player in tuned)
        print_row(name, *map(format_mean, regrets.values()), scales, *ratios)


def show_worst_replications(folder: Path) -> None:
    """Print the mean, the median, the 99th percentile and the maximum of the regret on the smallest table."""
    problem = declare_table(folder, "phoneme")
    tuned = tune_scale(problem, "neural_ucb", 1.0, WORST_TUNING)
    print_row("agent", "mean", "median", "99th percentile", "worst")
    for player in (*map(agent, UNTUNED), tuned, agent("linucb_auto")):
        regret = measure_regret(problem, player, WORST_TEST)
        quantiles = np.quantile(regret, [0.5, 0.99, 1.0])
        print_row(player.label, format_mean(regret), *(f"{quantile:.0f}" for quantile in quantiles))


def time_rounds() -> None:
    """Print the CPU microseconds for a round of one replication, over 1,000 rounds of 8 replications."""
    problems = [
        environment("linear", n_arms=10, n_features=10),
        environment("linear", n_arms=4, n_features=10, shared=True),
        environment("classification", data="digits"),
        environment("linear", n_arms=50, n_features=50, shared=True),
    ]
    sample = Sample(horizon=1000, replications=8, seed=0)
    print_row("problem", "neural_ucb", "neural_ucb_auto", "ratio")
    for problem in problems:
        seconds = []
        for name in ("neural_ucb", "neural_ucb_auto"):
            measure_regret(problem, agent(name), sample._replace(horizon=50))  # compiles the kernels
            start = time.process_time()
            measure_regret(problem, agent(name), sample)
            seconds.append(time.process_time() - start)
        per_round = (f"{1e6 * total / (sample.horizon * sample.replications):.0f}" for total in seconds)
        print_row(problem.label, *per_round, f"{seconds[1] / seconds[0]:.2f}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=["compare", "worst", "time"])
    parser.add_argument("folder", nargs="?", type=Path, default=Path())
    parser.add_argument("problems", nargs="*")
    arguments = parser.parse_args()

    warnings.simplefilter("ignore")  # remarks on the tables' columns
    if arguments.part == "compare":
        compare_agents(arguments.folder, arguments.problems)
    elif arguments.part == "worst":
        show_worst_replications(arguments.folder)
    else:
        time_rounds()
