"""Parts that the expert's loops share.

Each loop plays one replication, and returns its regret. Its last two arguments are ``log_t``, a table of the logarithms
of the rounds 1 to T, and a NumPy generator. A loop may use any shortcut that keeps the algorithm's distribution.
"""

import numba
import numpy as np

compiled = numba.njit(fastmath=True, error_model="numpy")
# For helpers that create no arrays: a call that counts references would take as long as a round.
inlined = numba.njit(fastmath=True, error_model="numpy", forceinline=True, _nrt=False)

UNPLAYED = 1e9  # stands for the mean of an arm without a reward


@inlined
def choose_optimistic(mean, factor, width):
    """Return the first arm with the largest ``mean + factor * width``."""
    best_arm, best_index = 0, -UNPLAYED
    for k in range(mean.size):
        index = mean[k] + factor * width[k]
        if index > best_index:
            best_arm, best_index = k, index
    return best_arm


@inlined
def draw_arm(weights, total, rng):
    """Draw an arm in proportion to weights with this sum."""
    remainder = total * rng.random()
    arm = 0
    while arm < weights.size - 1 and remainder >= weights[arm]:
        remainder -= weights[arm]
        arm += 1
    return arm


@compiled
def start_record(n_arms):
    """Return the pulls, sums, means and ``1 / sqrt(pulls)`` of arms without a reward."""
    return np.zeros(n_arms), np.zeros(n_arms), np.full(n_arms, UNPLAYED), np.zeros(n_arms)


@inlined
def add_reward(record, arm, reward, count=1.0):
    """Add a reward to the arrays of `start_record`, or remove it with ``count=-1``."""
    pulls, total, mean, width = record
    pulls[arm] += count
    total[arm] += count * reward
    mean[arm] = total[arm] / pulls[arm] if pulls[arm] else UNPLAYED
    width[arm] = 1 / np.sqrt(pulls[arm]) if pulls[arm] else 0.0


@compiled
def start_queue(horizon):
    """Return a linked list for each round: its latest play, and for each play the one before. -1 ends a list."""
    return np.full(horizon, -1), np.empty(horizon, dtype=np.int64)


@inlined
def send(latest, earlier, t, due):
    """Add the play of round t to the list of the round in which its reward is due."""
    if due < latest.size:
        earlier[t] = latest[due]
        latest[due] = t
