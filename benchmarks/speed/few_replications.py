"""Time of a round with few replications, beside hand-written Numba loops and beside another version of the engine.

    python benchmarks/speed/few_replications.py
    python benchmarks/speed/few_replications.py --before ../old/.venv/bin/python --agents gosine --replications 2 10

Times are CPU nanoseconds per round of one replication, inside the compiled loop and so without the setup of a batch.
The contestants take turns. A play of the engine is timed in slices, and the least time of each slice counts; of a Numba
loop, the fastest play counts. With --before, the script fails if the two versions give different logs.
"""

from __future__ import annotations

import argparse
import hashlib
import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from functools import cache, partial
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import patch

import numpy as np

from bandits import agent, environment, simulate
from bandits.simulation.playing.compiled_loop import CompiledLoop

sys.path.insert(0, str(Path(__file__).with_name("loops")))
import problems

SLICES = 20
HORIZON = 10_000  # a shorter study of few replications would not use the compiled loop
MIN_ROUNDS = 10**6  # of all replications together, from which a shorter horizon uses the compiled loop
LOOP_REPLICATIONS = 4  # a Numba loop plays one replication after another, so a few show the time of all
ARMS = environment("gaussian", means=problems.UCB_MEANS)
COINS = environment("bernoulli", means=np.linspace(0.1, 0.9, 10))
CYCLE = environment("gaussian_side_observations", means=problems.CYCLE_MEANS, graph="cycle")
NETWORK = environment("collaborative", n_learners=problems.N_LEARNERS, means=[problems.GOSSIP_MEANS.tolist()])
TEAM = environment("collaborative", n_learners=12, n_bandits=2, n_arms=24)
LINEAR = environment(
    "linear", n_arms=problems.N_LINEAR_ARMS, n_features=problems.N_FEATURES, parameter=problems.THETA, sd=1.0
)
WORKLOADS = {
    "ucb1": ARMS,
    "thompson_beta": COINS,
    "pooled_ucb": CYCLE,
    "lp_tracking": CYCLE,
    "atsidakou": CYCLE,
    "lp_thompson": CYCLE,
    "gosine": NETWORK,
    "chawla_context_unaware": TEAM,
    "chawla_context_aware": TEAM,
    "linucb": LINEAR,
}


class Timing(NamedTuple):
    """The CPU seconds of each slice of a play, divided by its rounds and replications, and a hash of its log."""

    slices: list[float]
    log_hash: str = ""


Contestant = Callable[[str, int, int], Timing]  # takes the name of an agent, the replications and the horizon


def choose_horizon(replications: int, rounds: int) -> int:
    """Return a horizon of whole slices, which is shorter than `HORIZON` if the batch would exceed these rounds."""
    horizon = min(HORIZON, max(200, -(-rounds // replications)))
    return horizon + -horizon % SLICES


def time_engine(name: str, replications: int, horizon: int) -> Timing:
    """Time the compiled loop of `simulate`."""
    player = agent(name, alpha=1.0, ridge=1.0) if name == "linucb" else agent(name)
    play_rounds, run_table = CompiledLoop.play, CompiledLoop._run
    length = horizon // SLICES
    seconds = np.zeros(SLICES)

    def play_slice(loop: CompiledLoop, t: int, checkpoint: int, recorded: tuple[int, ...]) -> int:
        return play_rounds(loop, t, min(checkpoint, t - t % length + length), recorded)

    def time_table(loop: CompiledLoop, table: Any, first: int, *arguments: Any) -> int:
        start = time.process_time()
        last = run_table(loop, table, first, *arguments)
        seconds[(first - 1) // length] += time.process_time() - start
        return last

    with patch.multiple(CompiledLoop, play=play_slice, _run=time_table):
        log = simulate(WORKLOADS[name], player, horizon=horizon, replications=replications, checkpoints=20)
    numbers = log.to_pandas()[["t", "replication", "reward", "regret"]].to_numpy(dtype=float)
    return Timing((seconds / horizon / replications).tolist(), hashlib.sha256(numbers.tobytes()).hexdigest())


@cache
def find_loop(name: str) -> problems.Play | None:
    """Return the Numba loop of an agent, if there is one."""
    import with_numba as loops

    instances = {
        "ucb1": (loops.play_ucb, problems.UCB_MEANS, np.arange(problems.UCB_MEANS.size).reshape(-1, 1)),
        "pooled_ucb": (loops.play_ucb, problems.CYCLE_MEANS, problems.CYCLE),
        "gosine": (loops.play_gosine,),
        "linucb": (loops.play_linucb,),
    }
    return loops.replicate(*instances[name]) if name in instances else None


def time_loop(name: str, replications: int, horizon: int) -> Timing:
    """Time the Numba loop of an agent."""
    play = find_loop(name)
    assert play is not None
    played = min(replications, LOOP_REPLICATIONS * HORIZON // horizon)

    start = time.process_time()
    play(played, horizon)
    return Timing([(time.process_time() - start) / horizon / played])


def time_other_version(process: subprocess.Popen[str], name: str, replications: int, horizon: int) -> Timing:
    """Let the process of another version run `time_engine`."""
    assert process.stdout is not None
    print(json.dumps([name, replications, horizon]), file=process.stdin, flush=True)
    return Timing(*json.loads(process.stdout.readline()))


def measure(contestants: dict[str, Contestant], name: str, size: int, options: argparse.Namespace) -> dict[str, float]:
    """Return each contestant's nanoseconds per round of one replication. Exit if two logs differ."""
    horizon = choose_horizon(size, options.rounds)
    plays = [{title: play(name, size, horizon) for title, play in contestants.items()} for _ in range(options.repeats)]
    if len({timing.log_hash for timings in plays for timing in timings.values()} - {""}) > 1:
        sys.exit(f"The logs of {name} with {size} replications differ.")
    return {title: 1e9 * np.min([timings[title].slices for timings in plays], axis=0).sum() for title in contestants}


def print_row(title: str, cells: Iterable[str]) -> None:
    """Print a row of the table."""
    print(f"{title:24}" + "".join(f"{cell:>9}" for cell in cells), flush=True)


def compare(engines: dict[str, Contestant], options: argparse.Namespace) -> None:
    """Print the times and their ratios for each agent."""
    print_row("replications", map(str, options.replications))
    for name in options.agents:
        contestants = engines | ({"Numba": time_loop} if find_loop(name) else {})
        columns = [measure(contestants, name, size, options) for size in options.replications]

        print(name)
        for title in contestants:
            print_row(f"  {title}", (f"{times[title]:,.0f}" for times in columns))
        for title in list(contestants)[1:]:
            print_row(f"  now / {title}", (f"{times['now'] / times[title]:.2f}" for times in columns))


def main() -> None:
    """Compare this version with the others, or serve as the other version."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--before", metavar="PYTHON", help="the Python of an environment with another version")
    parser.add_argument("--agents", nargs="+", choices=WORKLOADS, default=list(WORKLOADS), metavar="NAME")
    parser.add_argument("--replications", nargs="+", type=int, default=[2, 10, 100, 1000])
    parser.add_argument("--repeats", type=int, default=3, help="plays of each contestant; the first may compile")
    parser.add_argument("--rounds", type=int, default=MIN_ROUNDS, help="of all replications of a play together")
    parser.add_argument("--serve", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.rounds < MIN_ROUNDS:
        parser.error(f"--rounds must be at least {MIN_ROUNDS}, or the engine plays in Python; got {options.rounds}")
    if options.serve:
        for line in sys.stdin:
            print(json.dumps(time_engine(*json.loads(line))), flush=True)
        return

    engines: dict[str, Contestant] = {"now": time_engine}
    with ExitStack() as stack:
        if options.before:
            command = [options.before, __file__, "--serve"]
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            engines["before"] = partial(time_other_version, stack.enter_context(process))
        compare(engines, options)


if __name__ == "__main__":
    main()
