"""The baselines of papers with 100 replications, beside NumPy loops for one replication at a time.

    python benchmarks/speed/baselines.py [AGENT ...]

The table has CPU microseconds per round of one replication, the least of two alternating runs. The loops update their
inverses by rank-one formulas, and start each fit from the last. The script fails if a loop is faster than the engine.
"""

from __future__ import annotations

import math
import sys
import time
import warnings
from collections import deque
from collections.abc import Iterator
from functools import partial

import numpy as np
from scipy.spatial.distance import cdist
from scipy.special import expit

from bandits import agent, environment, simulate
from bandits.protocol import FloatArray

K = 10
D = 10
HORIZON = 500
REPLICATIONS = 100
LOOP_REPLICATIONS = 6
S = 2.0  # the norm of the parameter
C = expit(S) * expit(-S)
DELTA = 0.05
THETA = np.full(D, S / math.sqrt(D))
SD = 0.1
N_USERS = 10
MEANS = np.array([0.9, 0.8, 0.7, 0.4, 0.2])
N_PLAYERS = 3

Generator = np.random.Generator


def draw_features(rng: Generator, horizon: int = HORIZON) -> Iterator[tuple[int, FloatArray]]:
    """Yield each round's index, from 0, and the features of the arms, (K, D)."""
    features = rng.standard_normal((horizon, K, D))
    return enumerate(features / np.linalg.norm(features, axis=2, keepdims=True))


def compute_widths(inverse: FloatArray, x: FloatArray) -> FloatArray:
    return np.sqrt((x @ inverse * x).sum(axis=-1))


def add_outer(inverse: FloatArray, x: FloatArray) -> float:
    """Update an inverse in place by the formula of Sherman and Morrison, and return the growth of the log det."""
    u = inverse @ x
    ratio = 1.0 + x @ u
    inverse -= np.outer(u, u / ratio)
    return math.log(ratio)


def play_glm(rng: Generator, *, on_means: bool) -> float:
    ridge = D if on_means else 1.0
    inverse = np.eye(D) / ridge
    theta = np.zeros(D)
    played = np.empty((HORIZON, D))
    rewards = np.empty(HORIZON)
    log_det = regret = 0.0
    for t, x in draw_features(rng):
        if on_means:
            radius = math.sqrt(log_det - 2 * math.log(DELTA)) / (4 * C) + S * math.sqrt(ridge)
            arm = np.argmax(expit(x @ theta) + radius * compute_widths(inverse, x))
        else:
            arm = np.argmax(x @ theta + compute_widths(inverse, x))
        means = expit(x @ THETA)
        regret += means.max() - means[arm]
        played[t] = x[arm]
        rewards[t] = rng.random() < means[arm]
        log_det += add_outer(inverse, x[arm])

        past = played[: t + 1]
        for _ in range(2):
            p = expit(past @ theta)
            hessian = past.T * (p * (1 - p)) @ past + ridge * np.eye(D)
            theta -= np.linalg.solve(hessian, (p - rewards[: t + 1]) @ past + ridge * theta)
    return regret


def play_gloc(rng: Generator) -> float:
    inverse = np.eye(D) / D
    theta = np.zeros(D)
    bound = 2 * C * S**2 * D
    regret = 0.0
    for _, x in draw_features(rng):
        level = math.log(2 / DELTA * math.sqrt(1 + 2 * bound / C + 4 * (S / C) ** 4 / DELTA**2))
        estimates = expit(x @ theta)
        arm = np.argmax(
            estimates + math.sqrt(1 + 4 * bound / C + 8 * (S / C) ** 2 * level) * compute_widths(inverse, x)
        )
        means = expit(x @ THETA)
        regret += means.max() - means[arm]

        add_outer(inverse, x[arm])
        gradient = (estimates[arm] - (rng.random() < means[arm])) * x[arm]
        step = inverse @ gradient / C
        bound += gradient @ step / 2
        theta -= step
        theta *= S / math.sqrt(theta @ theta)
    return regret


def minimise_in_ball(gram: FloatArray, centre: FloatArray, x: FloatArray, reward: float, times: int) -> FloatArray:
    """Take five projected gradient steps, which is cheaper than an exact minimum."""
    rate = 1 / (gram.trace() / D + 0.5)
    u = centre
    for _ in range(5):
        u = u - rate * (gram @ (u - centre) + times * (expit(x @ u) - reward) * x)
        u *= S / max(S, math.sqrt(u @ u))
    return u


def play_ecolog(rng: Generator) -> float:
    gram = np.eye(D)
    inverse = np.eye(D)
    theta = np.zeros(D)
    excess = regret = 0.0
    for t, x in draw_features(rng):
        square = 2 * S**2 + (1 + S) ** 2 * (0.5 + 2 * math.log(2 * math.sqrt(1 + (t + 1) / 4) / DELTA)) + excess
        arm = np.argmax(expit(x @ theta) + math.sqrt(square) * compute_widths(inverse, x))
        means = expit(x @ THETA)
        regret += means.max() - means[arm]

        reward = float(rng.random() < means[arm])
        theta = minimise_in_ball(gram, theta, x[arm], reward, 1)
        step = minimise_in_ball(gram, theta, x[arm], 0.5, 2) - theta
        z, change = x[arm] @ theta, x[arm] @ step
        loss = math.log1p(math.exp(z + change)) - math.log1p(math.exp(z)) - reward * change
        excess += 2 * (1 + S) * loss - math.sqrt(step @ gram @ step) / 2
        weighted = math.sqrt(expit(z) * expit(-z)) * x[arm]
        gram += np.outer(weighted, weighted)
        add_outer(inverse, weighted)
    return regret


def play_kernel(rng: Generator, *, draws: bool) -> float:
    """Keep the inverse of the Cholesky factor, so that a round is one matrix product."""
    inverse = np.zeros((HORIZON, HORIZON))
    played = np.empty((HORIZON, D))
    whitened = np.empty(HORIZON)
    regret = 0.0
    for t, x in draw_features(rng):
        phi = np.exp(-cdist(x, played[:t])) @ inverse[:t, :t].T
        estimates = phi @ whitened[:t]
        variances = 1 - (phi * phi).sum(axis=1)
        arm = np.argmax(estimates + np.sqrt(variances) * (rng.standard_normal(K) if draws else 1))
        means = x @ THETA
        regret += means.max() - means[arm]

        pivot = math.sqrt(variances[arm] + 1)
        played[t] = x[arm]
        inverse[t, :t] = -(phi[arm] @ inverse[:t, :t]) / pivot
        inverse[t, t] = 1 / pivot
        whitened[t] = (means[arm] + SD * rng.standard_normal() - estimates[arm]) / pivot
    return regret


class Regression:
    """A ridge regression, with the record of its tests for dLinUCB."""

    def __init__(self, ridge: float) -> None:
        self.inverse = np.eye(D) / ridge
        self.theta = np.zeros(D)
        self.count = 0
        self.failures: deque[bool] = deque(maxlen=20)
        self.badness = 0.0
        self.margin = 0.5

    def learn(self, x: FloatArray, reward: float) -> None:
        add_outer(self.inverse, x)
        self.theta += self.inverse @ x * (reward - x @ self.theta)
        self.count += 1

    def compute_beta(self) -> float:
        return SD * math.sqrt(D * math.log(1 + self.count / (0.1 * D)) + 2 * math.log(10)) + math.sqrt(0.1) * S


def play_change_points(rng: Generator) -> float:
    pool = [Regression(0.1)]
    regret = 0.0
    for t, x in draw_features(rng):
        leader = min(pool, key=lambda model: model.badness - model.margin * math.sqrt(math.log(20)))
        arm = np.argmax(x @ leader.theta + leader.compute_beta() * compute_widths(leader.inverse, x))
        means = x @ (THETA if t < HORIZON // 2 else -THETA)
        regret += means.max() - means[arm]

        reward = means[arm] + SD * rng.standard_normal()
        for model in pool:
            width = model.compute_beta() * compute_widths(model.inverse, x[arm])
            model.failures.append(bool(abs(x[arm] @ model.theta - reward) > width + 1.645 * SD))
            model.badness = sum(model.failures) / (len(model.failures) + 1)
            model.margin = math.sqrt(math.log(10) / (2 * len(model.failures) + 2))
            if not model.failures[-1]:
                model.learn(x[arm], reward)
        pool = [model for model in pool if model.badness <= model.margin + 0.1]
        if all(model.badness > model.margin + 0.02 for model in pool):
            pool.append(Regression(0.1))
    return regret


def compute_threshold(n: FloatArray | int) -> FloatArray:
    return np.sqrt((1 + np.log1p(n)) / (1 + n))


def play_sclub(rng: Generator) -> float:
    """Rows 0 to N - 1 of the tables are the users, and the other rows the clusters."""
    statistics = np.zeros((2 * N_USERS, D, D + 1))
    inverses = np.tile(np.eye(D), (2 * N_USERS, 1, 1))
    thetas = np.zeros((2 * N_USERS, D))
    counts = np.zeros(2 * N_USERS)
    cluster = np.full(N_USERS, N_USERS)
    marked = np.zeros(N_USERS, dtype=bool)
    regret = 0.0

    def refit(j: int) -> None:
        members = np.flatnonzero(cluster == j)
        total = statistics[members].sum(axis=0)
        inverses[j] = np.linalg.inv(np.eye(D) + total[:, :D])
        thetas[j] = inverses[j] @ total[:, D]
        counts[j] = counts[members].sum()

    for t, x in draw_features(rng):
        i = rng.integers(N_USERS)
        j = cluster[i]
        arm = np.argmax(x @ thetas[j] + SD * math.sqrt(math.log(t + 2)) * compute_widths(inverses[j], x))
        means = x @ (THETA if i < N_USERS // 2 else -THETA)
        regret += means.max() - means[arm]

        reward = means[arm] + SD * rng.standard_normal()
        statistics[i] += np.outer(x[arm], [*x[arm], reward])
        for row in i, j:
            add_outer(inverses[row], x[arm])
            thetas[row] += inverses[row] @ x[arm] * (reward - x[arm] @ thetas[row])
            counts[row] += 1
        marked &= (t + 1) & t != 0
        marked[i] = True

        sizes = np.bincount(cluster, minlength=2 * N_USERS)
        apart = math.sqrt(2) * compute_threshold(t + 1) * (t + 1)
        is_distant = np.linalg.norm(thetas[i] - thetas[j]) > compute_threshold(counts[[i, j]]).sum()
        if is_distant or abs(counts[i] - counts[j] / sizes[j]) > apart:
            cluster[i] = N_USERS + sizes[N_USERS:].argmin()
            refit(cluster[i])
            refit(j)
            sizes = np.bincount(cluster, minlength=2 * N_USERS)

        ready = np.flatnonzero((np.bincount(cluster, marked, 2 * N_USERS) == sizes) & (sizes > 0))
        widths = compute_threshold(counts[ready])
        rates = counts[ready] / sizes[ready]
        are_close = cdist(thetas[ready], thetas[ready]) < (widths + widths[:, None]) / 2
        for first, second in ready[np.argwhere(np.triu(are_close & (abs(rates - rates[:, None]) < apart / 2), 1))[:1]]:
            cluster[cluster == second] = first
            refit(first)
    return regret


def play_chairs(rng: Generator) -> float:
    players = np.arange(N_PLAYERS)
    pulls, total = np.zeros((2, N_PLAYERS, MEANS.size))
    ranking = np.indices(pulls.shape)[1]
    n_choices = np.full(N_PLAYERS, MEANS.size)
    seat = np.full(N_PLAYERS, -1)
    regret = HORIZON * MEANS[:N_PLAYERS].sum()
    for t in range(1, HORIZON + 1):
        arms = np.where(seat < 0, ranking[players, (rng.random(N_PLAYERS) * n_choices).astype(int)], seat)
        is_alone = np.bincount(arms)[arms] == 1
        regret -= MEANS[arms] @ is_alone
        if t > HORIZON // 4:
            seat = np.where(is_alone, arms, seat)
            continue

        pulls[players, arms] += is_alone
        total[players, arms] += is_alone & (rng.random(N_PLAYERS) < MEANS[arms])
        if t == HORIZON // 4:
            ranking = np.argsort(-total / np.maximum(pulls, 1))
            n_choices = np.minimum(
                MEANS.size, 1 + np.rint(np.log(pulls.sum(axis=1) / t) / math.log(1 - 1 / MEANS.size))
            )
    return regret


CLICKS = environment("linear", n_arms=K, n_features=D, parameter=THETA, link="logistic")
LINEAR = environment("linear", n_arms=K, n_features=D, parameter=THETA, sd=SD)
FLIP = environment(
    "changing_linear", n_arms=K, n_features=D, starts=[1, HORIZON // 2 + 1], parameters=[THETA, -THETA], sd=SD
)
USERS = environment(
    "multi_agent",
    of=environment("linear", n_arms=K, n_features=D, sd=SD),
    per_bandit={"parameter": [THETA.tolist(), (-THETA).tolist()]},
    assignment=[0] * (N_USERS // 2) + [1] * (N_USERS // 2),
    arrival="random",
)
ROWS = (
    (agent("glm_ucb", parameter_norm=S), CLICKS, partial(play_glm, on_means=True)),
    (agent("ucb_glm"), CLICKS, partial(play_glm, on_means=False)),
    (agent("kernel_ucb"), LINEAR, partial(play_kernel, draws=False)),
    (agent("kernel_ts"), LINEAR, partial(play_kernel, draws=True)),
    (agent("musical_chairs"), environment("channels", n_players=N_PLAYERS, means=MEANS), play_chairs),
    (agent("ecolog", parameter_norm=S), CLICKS, play_ecolog),
    (agent("gloc", parameter_norm=S), CLICKS, play_gloc),
    (agent("sclub"), USERS, play_sclub),
    (agent("change_point_linucb"), FLIP, play_change_points),
)


def main(names: list[str]) -> None:
    warnings.simplefilter("ignore")  # notes on the widths of proofs
    print("| agent | `bandits` | NumPy loop | ratio | regret | regret of the loop |\n|---|--:|--:|--:|--:|--:|")
    slower = []
    for player, instance, play in (row for row in ROWS if not names or row[0].name in names):
        simulate(instance, player, horizon=50, replications=REPLICATIONS)  # compiles
        rng = np.random.default_rng(0)
        ours = theirs = math.inf
        for _ in range(2):
            start = time.process_time()
            log = simulate(instance, player, horizon=HORIZON, replications=REPLICATIONS)
            middle = time.process_time()
            loop_regret = np.mean([play(rng) for _ in range(LOOP_REPLICATIONS)])
            ours = min(ours, 1e6 * (middle - start) / (HORIZON * REPLICATIONS))
            theirs = min(theirs, 1e6 * (time.process_time() - middle) / (HORIZON * LOOP_REPLICATIONS))

        regrets = f"{log.to_pandas(at=HORIZON)['regret'].mean():.1f} | {loop_regret:.1f}"
        print(f"| `{player.name}` | {ours:.1f} | {theirs:.0f} | {ours / theirs:.2f} | {regrets} |", flush=True)
        if ours > theirs:
            slower.append(player.name)
    if slower:
        sys.exit(f"slower than the NumPy loop: {', '.join(slower)}")


if __name__ == "__main__":
    main(sys.argv[1:])
