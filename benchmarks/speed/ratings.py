"""CPU time and peak memory of a simulation on sparse ratings, which are drawn in the shape of LastFM.

    OMP_NUM_THREADS=1 python benchmarks/speed/ratings.py [AGENT [SIZE]]

At size 1, each of 1,892 users has rated 49 of 17,632 items; SIZE multiplies both. Contextual agents get two features of
the user and four of the item. The time is that of reading the file and of 1,000 rounds in 4 replications.
"""

from __future__ import annotations

import resource
import sys
import tempfile
import time
from pathlib import Path

import numpy as np
import pandas as pd

from bandits import environment, simulate
from bandits.registry import lookup

PER_USER = 49


def measure_play(name: str, n_users: int, n_items: int) -> float:
    """Write a table, and return the CPU seconds that an agent takes on it."""
    random = np.random.default_rng(0)
    user = np.repeat(np.arange(n_users), PER_USER)
    item = np.concatenate([random.choice(n_items, PER_USER, replace=False) for _ in range(n_users)])
    table = pd.DataFrame({"user": user, "item": item, "stars": 1 + item % 5})
    features = {}
    if not lookup("agent", name).abilities.ignores_context:
        table = table.assign(u0=user % 7, u1=user % 11, **{f"i{k}": item % (k + 3) for k in range(4)})
        features = {"features": ["u0", "u1"], "item_features": ["i0", "i1", "i2", "i3"]}

    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "ratings.csv")
        table.to_csv(path, index=False)
        start = time.process_time()
        ratings = environment("scored", data=path, user="user", item="item", rating="stars", **features)
        simulate(ratings, name, horizon=1000, replications=4)
        return time.process_time() - start


def main(name: str = "ucb1", size: str = "1") -> None:
    """Print the figures, after a small table has loaded the kernels."""
    measure_play(name, 20, 400)
    seconds = measure_play(name, 1892 * int(size), 17_632 * int(size))
    megabytes = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / (1e6 if sys.platform == "darwin" else 1e3)
    print(f"{name}, size {size}: {seconds:.1f} s, {megabytes:.0f} MB")


if __name__ == "__main__":
    main(*sys.argv[1:])
