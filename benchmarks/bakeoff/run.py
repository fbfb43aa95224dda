"""A contextual bandit bake-off on a folder of labelled tables: our agents, Vowpal Wabbit, and SquareCB with LightGBM.

    pip install vowpalwabbit lightgbm
    python benchmarks/bakeoff/run.py FOLDER

Each table becomes a bandit whose arms are its classes, and is played in one pass (Bietti, Agarwal and Langford, 2021).
All methods meet the same features in the same row orders. A table with text, or with over 500 features, is played with
sparse features.

Every method may try seven settings for each table, on row orders other than those that are reported. The rivals do;
our agents keep their defaults. Results are saved as they come, and the same command goes on from them.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pandas as pd
from rivals import REGCB, Pass, Rival, settings
from scipy import sparse
from summary import markdown

from bandits import Streams, agent, environment, simulate
from bandits.errors import UsageError
from bandits.simulation.specs import Spec

SEED = 0
TUNING_SEED = 1
TUNING_PASSES = 2
MOST_DENSE_FEATURES = 500
AGENTS = {"dense": ["linucb_auto", "stacked_ucb", "neural_linear"], "sparse": ["hashed_ucb"]}
REFERENCES = {"dense": "linucb_auto", "sparse": "Vowpal Wabbit, tuned"}
COLUMNS = ["table", "kind", "rounds", "method", "setting", "replication", "errors", "seconds"]

Outcome = tuple[str, str, list[tuple[int, float]]]  # method, setting, and errors and CPU seconds of each replication


def is_dense(table: Spec) -> bool:
    """Whether a table can be played without an encoder of text, and has few features."""
    try:
        return table.build(Streams(SEED, 1)).problem.context.n_features <= MOST_DENSE_FEATURES
    except UsageError:
        return False


def matrix_of(contexts: np.ndarray) -> sparse.csr_array:
    """The matrix (T, d) of one replication's contexts, which are dense, or lists of entries."""
    if contexts.dtype.names is None:
        return sparse.csr_array(contexts)
    rounds, places = np.nonzero(contexts["value"].astype(bool).cumprod(axis=1))  # a list ends with its first 0
    entries = contexts[rounds, places]
    return sparse.csr_array((entries["value"], (rounds, entries["index"].astype(np.int64))))


class Table:
    """A labelled table as a contextual bandit."""

    def __init__(self, file: Path, label: str, most_rounds: int) -> None:
        self.name = file.name.split(".")[0]
        self.kind = "dense"
        options = {"data": str(file), "label": label, "replacement": False}
        self.environment = environment("classification", **options)
        if not is_dense(self.environment):
            self.kind = "sparse"
            self.environment = environment("classification", encoder="hashing", **options)
        self.rounds = min(most_rounds, self.environment.build(Streams(SEED, 1)).most_rounds)

    def passes(self, seed: int, count: int) -> list[Pass]:
        """The rows that the first replications of a seed meet."""
        world = self.environment.build(Streams(seed, count))
        world.show_contexts(self.kind)
        shown = []
        paying = []
        for t in range(1, self.rounds + 1):
            shown.append(world.observe(t).copy())
            paying.append(world.best_action(t))
        contexts = np.array(shown)
        labels = np.array(paying)
        return [Pass(matrix_of(contexts[..., b]), labels[:, b], world.problem.n_arms, b) for b in range(count)]

    def play(self, name: str, replications: int) -> list[tuple[int, float]]:
        """Play one of our agents, after a short run that compiles it."""
        simulate(self.environment, agent(name), horizon=min(self.rounds, 200), replications=replications)
        start = time.process_time()
        log = simulate(
            self.environment, agent(name), horizon=self.rounds, replications=replications, seed=SEED, checkpoints=1
        )
        seconds = (time.process_time() - start) / replications
        errors = log.to_pandas(at=self.rounds).sort_values("replication")["regret"]
        return [(round(count), seconds) for count in errors]


def best_setting(candidates: dict[str, Rival], passes: list[Pass]) -> str:
    return min(candidates, key=lambda setting: sum(candidates[setting](rows)[0] for rows in passes))


def outcomes(table: Table, replications: int, done: set[str]) -> Iterator[Outcome]:
    """Play the methods that are not ``done``."""
    for name in AGENTS[table.kind]:
        if name not in done:
            yield name, "defaults", table.play(name, replications)
    passes = table.passes(SEED, replications)
    rivals = settings(dense=table.kind == "dense")
    if "Vowpal Wabbit, RegCB-opt" not in done:
        yield "Vowpal Wabbit, RegCB-opt", REGCB, [rivals["Vowpal Wabbit"][REGCB](rows) for rows in passes]
    for rival, candidates in rivals.items():
        if f"{rival}, tuned" not in done:
            setting = best_setting(candidates, table.passes(TUNING_SEED, TUNING_PASSES))
            yield f"{rival}, tuned", setting, [candidates[setting](rows) for rows in passes]


def bake_off(table: Table, replications: int, out: Path, skipped: set[str]) -> pd.DataFrame:
    """Add to the file ``out`` what it lacks of a table's runs, and return them all."""
    if not out.exists():
        pd.DataFrame(columns=COLUMNS).to_csv(out, index=False)
    saved = pd.read_csv(out, dtype={"table": str})
    runs = saved[saved["table"] == table.name]
    if not runs.empty and (runs["rounds"].max(), runs["replication"].max() + 1) != (table.rounds, replications):
        sys.exit(f"{out} has other rounds or replications of {table.name}: give another --out")
    for method, setting, played in outcomes(table, replications, set(runs["method"]) | skipped):
        rows = [(table.name, table.kind, table.rounds, method, setting, b, *run) for b, run in enumerate(played)]
        pd.DataFrame(rows).to_csv(out, mode="a", header=False, index=False)
        print(f"{table.name}: {method}: {np.mean(played, axis=0)[0]:,.0f} errors", file=sys.stderr)
    saved = pd.read_csv(out, dtype={"table": str})
    return saved[saved["table"] == table.name]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, help="a folder of CSV, Parquet or ARFF files")
    parser.add_argument("--label", default="label", help="the column with the class (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=4_000, help="at most so many rows (default: %(default)s)")
    parser.add_argument("--replications", type=int, default=5, help="row orders (default: %(default)s)")
    parser.add_argument("--out", type=Path, default=Path("bakeoff.csv"), help="all runs (default: %(default)s)")
    parser.add_argument("--no-lightgbm", action="store_true", help="leave out LightGBM, which takes most of the time")
    arguments = parser.parse_args()
    if arguments.replications < 2:
        parser.error("an interval needs at least 2 replications")

    skipped = {"LightGBM, tuned"} if arguments.no_lightgbm else set()
    results = []
    for file in sorted(arguments.folder.glob("*")):
        if {".csv", ".parquet", ".arff"}.isdisjoint(file.suffixes) or file.resolve() == arguments.out.resolve():
            continue
        try:
            table = Table(file, arguments.label, arguments.rounds)
        except UsageError as error:
            print(f"left out {file.name}: {error}", file=sys.stderr)
            continue
        results.append(bake_off(table, arguments.replications, arguments.out, skipped))
    if not results:
        parser.error(f"{arguments.folder} has no table that can be played")
    for kind, runs in pd.concat(results).groupby("kind"):
        print(f"\nErrors on {kind} tables, as multiples of those of {REFERENCES[kind]}:\n")
        print(markdown(runs, REFERENCES[kind]))


if __name__ == "__main__":
    main()
