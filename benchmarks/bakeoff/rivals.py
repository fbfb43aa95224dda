"""The rivals of the bake-off: Vowpal Wabbit, and SquareCB with LightGBM as its regression oracle.

Each plays one pass over the rows that our agents meet, with the same features, and with bandit feedback. Neither runs
in our loop, whose calls from Python would slow them down: Vowpal Wabbit reads a file, and LightGBM predicts all rows
up to its next fit at once.
"""

from __future__ import annotations

import math
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path

import lightgbm
import numpy as np
import vowpalwabbit
from scipy import sparse

from bandits.protocol import FloatArray, IntArray

REFIT = 1.15  # LightGBM is fitted again when the rows have grown by this factor
FIRST_FIT = 10  # rounds of uniform play
TREES = 50


@dataclass
class Pass:
    """The rows of one replication, in the order in which they are played.

    Attributes:
        features: The context of each round, (T, d).
        labels: The arm that pays in each round, (T,).
        seed: Seed of a rival's exploration.
    """

    features: sparse.csr_array
    labels: IntArray
    n_arms: int
    seed: int

    @cached_property
    def text(self) -> str:
        """The rows in Vowpal Wabbit's format. Features have names: integers bypass its hash, and collide."""
        lines = []
        for label, start, end in zip(self.labels, self.features.indptr[:-1], self.features.indptr[1:], strict=True):
            pairs = zip(self.features.indices[start:end].tolist(), self.features.data[start:end].tolist(), strict=True)
            named = " ".join(f"f{column}:{value:.6g}" for column, value in pairs)
            lines.append(f"{label + 1} |x {named}\n")
        return "".join(lines)


Rival = Callable[[Pass], tuple[int, float]]  # returns its errors, and its CPU seconds


def vowpal_wabbit(options: str, rows: Pass) -> tuple[int, float]:
    """Play through ``--cbify``, Vowpal Wabbit's own supervised-to-bandit conversion."""
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "rows.vw")
        file.write_text(rows.text)
        arguments = ["--data", str(file), "--cbify", str(rows.n_arms), "--random_seed", str(rows.seed)]
        arguments += ["--cb_explore_adf", "--bit_precision", "20", "--quiet", *options.split()]
        start = time.process_time()
        workspace = vowpalwabbit.Workspace(arg_list=arguments)  # it plays the whole file
        errors = round(workspace.get_sum_loss())
        seconds = time.process_time() - start
        workspace.finish()
    return errors, seconds


def inverse_gap_weights(predictions: FloatArray, gamma: float) -> FloatArray:
    """SquareCB's probabilities (n, K) for predicted rewards (n, K)."""
    n_rows, n_arms = predictions.shape
    best = (np.arange(n_rows), predictions.argmax(axis=1))
    probabilities = 1 / (n_arms + gamma * (predictions[best][:, None] - predictions))
    probabilities[best] = 0
    probabilities[best] = 1 - probabilities.sum(axis=1)
    return probabilities


def boosted_predictions(seen: FloatArray, rewards: FloatArray, ahead: FloatArray, leaf: int) -> FloatArray:
    """Fit boosted trees to one arm's rewards on the rows ``seen``, and predict those on the rows ``ahead``."""
    if len(rewards) < 2 * leaf or rewards.min() == rewards.max():  # no split: the mean under a uniform prior
        return np.full(len(ahead), (rewards.sum() + 1) / (len(rewards) + 2))
    options = {"num_leaves": 15, "min_data_in_leaf": leaf, "min_data_in_bin": 1, "max_bin": 63}
    options |= {"num_threads": 1, "verbosity": -1, "force_col_wise": True}
    model = lightgbm.train(options, lightgbm.Dataset(seen, rewards), TREES)
    return model.predict(ahead, num_threads=1)


def lightgbm_squarecb(scale: float, leaf: int, rows: Pass) -> tuple[int, float]:
    """SquareCB with a model for each arm, ``gamma = scale sqrt(K t)``, and at least ``leaf`` rows in a leaf."""
    features = rows.features.toarray()
    horizon = len(features)
    random = np.random.default_rng(rows.seed)
    arms = random.integers(rows.n_arms, size=horizon)
    start = time.process_time()
    t = FIRST_FIT
    while t < horizon:
        end = min(math.ceil(t * REFIT), horizon)
        predictions = np.empty((end - t, rows.n_arms))
        for arm in range(rows.n_arms):
            played = np.flatnonzero(arms[:t] == arm)
            rewards = (rows.labels[played] == arm).astype(float)
            predictions[:, arm] = boosted_predictions(features[played], rewards, features[t:end], leaf)
        probabilities = inverse_gap_weights(predictions, scale * math.sqrt(rows.n_arms * t))
        arms[t:end] = random.multinomial(1, probabilities).argmax(axis=1)
        t = end
    return int((arms != rows.labels).sum()), time.process_time() - start


REGCB = "--regcbopt --mellowness 0.001"
SQUARECB = "--squarecb --gamma_scale 1000"
WABBIT_OPTIONS = [
    REGCB,
    f"{REGCB} --learning_rate 2",
    SQUARECB,
    f"{SQUARECB} --learning_rate 2",
    "--cover 4 --psi 0.1 --nounif",
    "--epsilon 0",
]
LIGHTGBM_OPTIONS = [(10, 5), (3, 5), (30, 5), (100, 5), (10, 20), (30, 20), (30, 2)]  # scale and leaf


def settings(*, dense: bool) -> dict[str, dict[str, Rival]]:
    """The seven settings of each rival that plays such a table, by name."""
    last = f"{REGCB} --learning_rate 8"
    if dense:
        last = f"{REGCB} --interactions xx"
    rivals = {"Vowpal Wabbit": {options: partial(vowpal_wabbit, options) for options in [*WABBIT_OPTIONS, last]}}
    if dense:
        rivals["LightGBM"] = {
            f"scale={scale} leaf={leaf}": partial(lightgbm_squarecb, scale, leaf) for scale, leaf in LIGHTGBM_OPTIONS
        }
    return rivals
