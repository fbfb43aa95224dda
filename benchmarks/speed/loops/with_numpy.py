"""NumPy loops: Python steps through the rounds, and each operation works on all replications."""

from __future__ import annotations

import math
from functools import partial

import numpy as np
import problems
from problems import GOSSIP_MEANS, KEPT, N_FEATURES, N_LEARNERS, REPLACED, THETA, FloatArray, IntArray


class Estimates:
    """Statistics of the arms in flat arrays. An update touches only the entries that were observed."""

    def __init__(self, size: int) -> None:
        self.count = np.zeros(size)
        self.total = np.zeros(size)
        self.mean = np.full(size, problems.UNSEEN)
        self.width = np.zeros(size)

    def add(self, entries: IntArray, observations: FloatArray) -> None:
        self.count[entries] = count = self.count[entries] + 1
        self.total[entries] = total = self.total[entries] + observations
        self.mean[entries] = total / count
        self.width[entries] = 1 / np.sqrt(count)


def play_ucb(means: FloatArray, graph: IntArray | None, replications: int, horizon: int) -> FloatArray:
    """Play pooled UCB on a feedback graph, or UCB1 without a graph."""
    rng = np.random.default_rng(1)
    estimates = Estimates(replications * means.size)
    offset = means.size * np.arange(replications)
    gaps = means.max() - means
    regret = np.zeros(replications)

    for t in range(1, horizon + 1):
        index = estimates.mean + math.sqrt(2 * math.log(t)) * estimates.width
        arm = index.reshape(replications, -1).argmax(axis=1)
        seen = arm if graph is None else graph.T.take(arm, axis=1)
        estimates.add(offset + seen, means[seen] + rng.standard_normal(seen.shape))
        regret += gaps[arm]
    return regret


def play_gosine(replications: int, horizon: int) -> FloatArray:
    """Play GosInE, with a row for each learner of each replication."""
    rng = np.random.default_rng(1)
    rows = np.arange(replications * N_LEARNERS)
    first_slot = problems.N_SLOTS * rows
    arms = np.tile(problems.FIRST_ARMS, (replications, 1))
    everything = Estimates(rows.size * GOSSIP_MEANS.size)
    active = Estimates(arms.size)  # a compact copy for the phase

    for first, last in problems.list_phases(horizon):
        entries = (GOSSIP_MEANS.size * rows[:, None] + arms).ravel()
        means = GOSSIP_MEANS[arms].ravel()
        for name, values in vars(active).items():
            values[:] = getattr(everything, name)[entries]

        for t in range(first, last + 1):
            index = active.mean + math.sqrt(4 * math.log(t)) * active.width
            slot = first_slot + index.reshape(arms.shape).argmax(axis=1)
            active.add(slot, rng.random(rows.size) < means[slot])

        gossip(arms, (active.count - everything.count[entries]).reshape(arms.shape), rng)
        for name, values in vars(active).items():
            getattr(everything, name)[entries] = values

    pulls = everything.count.reshape(replications, N_LEARNERS, -1).sum(axis=1)
    return pulls @ (GOSSIP_MEANS.max() - GOSSIP_MEANS)


def gossip(arms: IntArray, phase_pulls: FloatArray, rng: np.random.Generator) -> None:
    """Replace each learner's less played dynamic arm by the most played arm of a random partner."""
    rows = np.arange(len(arms))
    partner = rows - rows % N_LEARNERS + (rows + rng.integers(1, N_LEARNERS, rows.size)) % N_LEARNERS
    offer = arms[rows, phase_pulls.argmax(axis=1)][partner]

    swaps = phase_pulls[:, REPLACED] > phase_pulls[:, KEPT]
    arms[swaps, KEPT], arms[swaps, REPLACED] = arms[swaps, REPLACED], arms[swaps, KEPT]
    is_new = (arms != offer[:, None]).all(axis=1)
    arms[is_new, REPLACED] = offer[is_new]


def play_linucb(replications: int, horizon: int) -> FloatArray:
    """Play LinUCB with Sherman-Morrison updates of the inverse Gram matrix."""
    rng = np.random.default_rng(1)
    rows = np.arange(replications)
    inverse = np.tile(np.eye(N_FEATURES), (replications, 1, 1))
    target = np.zeros((replications, N_FEATURES))
    regret = np.zeros(replications)

    for _ in range(horizon):
        x = rng.standard_normal((replications, problems.N_LINEAR_ARMS, N_FEATURES))
        x /= np.sqrt(np.einsum("rkd,rkd->rk", x, x))[..., None]
        solved = x @ inverse
        variance = np.einsum("rkd,rkd->rk", solved, x)
        played = rows, (np.einsum("rkd,rd->rk", solved, target) + np.sqrt(variance)).argmax(axis=1)

        means = x @ THETA
        mean, direction = means[played], solved[played]
        regret += means.max(axis=1) - mean
        target += x[played] * (mean + rng.standard_normal(replications))[:, None]
        inverse -= np.einsum("ri,rj->rij", direction, direction / (1 + variance[played])[:, None])
    return regret


if __name__ == "__main__":
    problems.print_measurements(
        {
            "ucb1": partial(play_ucb, problems.UCB_MEANS, None),
            "pooled_ucb": partial(play_ucb, problems.CYCLE_MEANS, problems.CYCLE),
            "gosine": play_gosine,
            "linucb": play_linucb,
        }
    )
