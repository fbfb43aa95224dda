"""The cost of each option of the three core settings, as a ratio to the same run without the option.

    python benchmarks/speed/options.py                # all tables, a few minutes
    python benchmarks/speed/options.py multi_agent    # the tables of these settings

A large ratio shows that an option takes an agent off a fast path. Times are CPU time without compilation, with the
loop that a long study would use. A dash means that the agent refuses the option.
"""

import sys
import time
import warnings
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from bandits import Experiment, Feedback, Problem, Streams, environment, register_environment
from bandits.errors import UsageError
from bandits.numerics.jit.compile_clock import exclude_compilation
from bandits.protocol import IntArray
from bandits.simulation.job import SimulationJob
from bandits.simulation.specs import Spec

REPLICATIONS = 200
K = 10  # arms, and also learners
MEANS = np.linspace(0.1, 0.9, K)
RUN_OPTIONS = ("shuffle_arms", "extras")  # these go to the experiment, and all others to the environment


@register_environment("lacking_arm")
class LackingArm:
    """Bernoulli arms, of which one is absent."""

    def __init__(self, streams: Streams, *, lacks: int = 0) -> None:
        self.stream = streams.reward
        is_absent = np.arange(K)[:, None] == lacks
        self.best = np.delete(MEANS, lacks).max()
        self.problem = Problem(n_arms=K, reward_range=(0.0, 1.0), absent=lambda t: is_absent)

    def observe(self, t: int) -> None:
        """Show no context."""

    def step(self, t: int, action: IntArray) -> Feedback:
        """Pay the arms."""
        return Feedback(1.0 * (self.stream.uniform(t) < MEANS[action]), self.best - MEANS[action])


class Setting(NamedTuple):
    """A plain run, and for each option the parameters that change, or else the whole environment."""

    world: Spec
    agents: list[str]
    horizon: int
    options: dict[str, dict[str, Any] | Spec]


def name_options(**values: Any) -> dict[str, dict[str, Any]]:
    """Return options that each set one parameter, and have its name."""
    return {f"`{name}`": {name: value} for name, value in values.items()}


COINS = environment("bernoulli", means=MEANS)
LINEAR = environment("linear", n_arms=K, n_features=5)
GAUSSIAN = environment("gaussian_side_observations", means=MEANS, graph="cycle")
TABLE = pd.DataFrame(np.random.default_rng(0).random((500, 5)), columns=list("abcde")).assign(label=np.arange(500) % K)
OWN_ARMS = {"of": environment("lacking_arm"), "per_bandit": {"lacks": list(range(K))}}
COMMON = {
    "constant `delay`": {"delay": 10},
    "random `delay`": {"delay": "exponential:10"},
    **name_options(batch_every=10, missing=0.1, window=10, shuffle_arms=True),
    "`--pulls`": {"extras": ("pulls",)},
    "`--trace`": {"extras": ("trace",)},
}
SETTINGS = {
    "side_observations": Setting(
        environment("bernoulli_side_observations", n_arms=K, graph="cycle"),
        ["horizon_index", "ucb_n", "exp3_g", "ucb_lp"],
        1_000,
        {
            **name_options(prior="uniform", self_loops=False, edge_probability=0.7),
            "a graph for each replication": {"graph": "random", "density": 0.2, "draw": "each"},
            "`graphs`": {"graph": None, "graphs": ["cycle", "star"]},
            "Gaussian arms": GAUSSIAN,
            "Gaussian arms and `noise_factor`": GAUSSIAN.with_parameters(noise_factor=2.0),
            "layer `graph_feedback`": environment("graph_feedback", of=COINS, graph="cycle"),
            **COMMON,
        },
    ),
    "multi_agent": Setting(
        environment("multi_agent", of=COINS, n_learners=K),
        ["ucb1", "imed", "sharing_ucb", "broadcast_ucb", "consensus_ucb"],
        300,
        {
            **name_options(n_bandits=2, network="ring", active_links=0.5, peers=3, message_delay=3, loss=0.1),
            **name_options(budget=75, away=[[0, 15, 135]], splits=[[15, 135, 4]], malicious=[0], own_share=0.5),
            **name_options(arrival="random", activity=0.5, joins=list(range(1, 8 * K, 8)), max_exchanges=3),
            "a server": {"network": "server"},
            "a graph for each replication": {"network": "erdos_renyi", "edge_probability": 0.5, "draw": "each"},
            "own arms": OWN_ARMS,
            "own arms and `activity`": OWN_ARMS | {"activity": 0.5},
            **COMMON,
        },
    ),
    "contextual": Setting(
        LINEAR,
        ["linucb_auto", "linucb", "lin_ts"],
        500,
        {
            **name_options(features="cube", fixed=True, shared=True, disjoint=True, link="logistic"),
            "layer `graph_feedback`": environment("graph_feedback", of=LINEAR, graph="cycle"),
            "a table, in `classification`": environment("classification", data=TABLE, label="label"),
            "arriving learners": environment("multi_agent", of=LINEAR, n_learners=K, arrival="random"),
            **COMMON,
        },
    ),
}


def measure_run(setting: Setting, agent: str, option: dict[str, Any] | Spec) -> float:
    """Return the least CPU seconds of up to five runs, or of one long run; NaN if the run is refused."""
    world, run_options = option, {}
    if isinstance(option, dict):
        run_options = {name: value for name, value in option.items() if name in RUN_OPTIONS}
        world = setting.world.with_parameters(**{name: option[name] for name in option if name not in RUN_OPTIONS})

    sizes: dict[str, Any] = {"horizon": setting.horizon, "replications": REPLICATIONS, "checkpoints": 10}
    try:
        (cell,) = Experiment(name="options", environments=[world], agents=[agent], **sizes, **run_options).cells()
    except UsageError:
        return np.nan

    job = SimulationJob(cell, compiled=True)
    job.prepare()
    seconds: list[float] = []
    while len(seconds) < 5 and sum(seconds) < 0.3:
        with exclude_compilation(time.process_time) as clock:
            start = clock()
            job.rows(0, REPLICATIONS)
            seconds.append(clock() - start)
    return min(seconds)


def print_row(*entries: str) -> None:
    """Print a row of a Markdown table."""
    print(f"| {' | '.join(entries)} |", flush=True)


def print_table(setting: Setting) -> None:
    """Print a row for each option that some agent plays, and a column for each agent."""
    print_row("option", *(f"`{agent}`" for agent in setting.agents))
    print("|---|" + "--:|" * len(setting.agents))
    plain = np.array([min(measure_run(setting, agent, {}) for _ in range(2)) for agent in setting.agents])
    print_row("none, in milliseconds", *(f"{1e3 * seconds:.0f}" for seconds in plain))

    for label, option in setting.options.items():
        ratios = np.array([measure_run(setting, agent, option) for agent in setting.agents]) / plain
        if not np.isnan(ratios).all():
            print_row(label, *map(format_ratio, ratios))


def format_ratio(ratio: float) -> str:
    """Return an entry of the table, which is bold above 10."""
    if np.isnan(ratio):
        return "-"
    return f"**{ratio:.0f}**" if ratio > 10 else f"{ratio:.1f}"


def main(names: list[str]) -> None:
    """Print the tables of these settings."""
    if unknown := set(names) - set(SETTINGS):
        sys.exit(f"no setting {', '.join(sorted(unknown))}: choose from {', '.join(SETTINGS)}")

    warnings.simplefilter("ignore", UserWarning)  # many options break an assumption of some agent
    for name in names:
        print(f"\n{name}\n")
        print_table(SETTINGS[name])


if __name__ == "__main__":
    main(sys.argv[1:] or list(SETTINGS))
