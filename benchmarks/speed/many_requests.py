"""Time to choose and to learn for many requests in one call, beside MABWiser if that is installed.

    pip install --no-deps --target build/peers mabwiser==2.7.4
    OMP_NUM_THREADS=1 PYTHONPATH=build/peers python benchmarks/speed/many_requests.py [REQUESTS FEATURES ARMS]

Each arm has its own model. Figures are the mean CPU time of ten batches, after one that compiles and trains.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from importlib.util import find_spec
from typing import Any

import numpy as np

from bandits import Context, Policy, Problem, agent


def timed(call: Callable[..., Any], *arguments: Any) -> tuple[float, Any]:
    """Milliseconds of a call, and its result."""
    start = time.process_time()
    result = call(*arguments)
    return 1000 * (time.process_time() - start), result


def ours(name: str, d: int, n_arms: int) -> Callable[..., list[float]]:
    """A function that times `act_many`, `update_many` and `learn` on a batch."""
    problem = Problem(n_arms=n_arms, reward_range=(0.0, 1.0), context=Context(n_features=d, per_arm=False))
    live, logged = Policy(agent(name), problem), Policy(agent(name), problem)

    def play(x: Any, arms: Any, rewards: Any) -> list[float]:
        choose, (t, _) = timed(live.act_many, x)
        return [choose, timed(live.update_many, t, rewards)[0], timed(logged.learn, x, arms, rewards)[0]]

    return play


def mabwiser(name: str, d: int, n_arms: int) -> Callable[..., list[float]]:
    """The same for ``predict`` and ``partial_fit``, which is also its warm start."""
    from mabwiser.mab import MAB, LearningPolicy

    model = MAB(list(range(n_arms)), getattr(LearningPolicy, name)(alpha=1.0))
    model.fit(np.arange(n_arms), np.zeros(n_arms), np.zeros((n_arms, d)))

    def play(x: Any, arms: Any, rewards: Any) -> list[float]:
        return [timed(model.predict, x)[0], *[timed(model.partial_fit, arms, rewards, x)[0]] * 2]

    return play


def main(n: int = 10_000, d: int = 100, n_arms: int = 10) -> None:
    """Print the table."""
    names = "linucb_disjoint", "linucb_auto", "lin_ts", "lin_ts_auto"
    players = {f"`{name}`": ours(name, d, n_arms) for name in names}
    if find_spec("mabwiser"):
        players |= {f"MABWiser {name}": mabwiser(name, d, n_arms) for name in ("LinUCB", "LinTS")}
    rng = np.random.default_rng(0)
    times: dict[str, list[list[float]]] = {name: [] for name in players}
    for _ in range(11):
        batch = rng.standard_normal((n, d)), rng.integers(n_arms, size=n), rng.integers(2, size=n).astype(float)
        for name, play in players.items():
            times[name].append(play(*batch))
    print("| agent | choose | update | warm start |\n|---|--:|--:|--:|")
    for name, measured in times.items():
        print(f"| {name} | {' | '.join(f'{ms:.0f}' for ms in np.mean(measured[1:], axis=0))} |")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
