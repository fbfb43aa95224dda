"""CPU time of a served request with propensities or absent arms, beside a plain one: 8 arms, 40 features.

python benchmarks/speed/propensities.py
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial

import numpy as np

from bandits import Context, Policy, Problem, agent
from bandits.protocol import FloatArray

N_ARMS = 8
N_FEATURES = 40
ROUNDS = 6_000  # that the policy has learnt from
N_REQUESTS = 40

Request = FloatArray | None


def measure_milliseconds(call: Callable[[Request], object], requests: Sequence[Request]) -> float:
    """Return the time of one call, from the fastest of five passes over the requests."""
    seconds = []
    for _ in range(5):
        start = time.process_time()
        for request in requests:
            call(request)
        seconds.append(time.process_time() - start)
    return 1e3 * min(seconds) / len(requests)


def measure_agent(name: str, is_contextual: bool) -> list[float]:
    """Train a policy on logged rounds, and return the milliseconds of each column."""
    random = np.random.default_rng(0)
    x = random.standard_normal((ROUNDS, N_FEATURES))
    arms = random.integers(N_ARMS, size=ROUNDS)
    context = Context(n_features=N_FEATURES, per_arm=False) if is_contextual else None
    policy = Policy(agent(name), Problem(n_arms=N_ARMS, reward_range=(0.0, 1.0), context=context))
    policy.learn(x if is_contextual else None, arms, arms == np.abs(x[:, :N_ARMS]).argmax(axis=1))

    def act_and_update(request: Request) -> None:
        policy.update(policy.act(request).t, random.random() < 1 / N_ARMS)

    requests = [row if is_contextual else None for row in x[:N_REQUESTS]]
    calls = policy.act, partial(policy.act, absent=[1]), act_and_update, policy.probabilities
    return [measure_milliseconds(call, requests) for call in calls]


def main() -> None:
    """Print a Markdown table of milliseconds."""
    print("| agent | `act` | `act` with `absent` | `act` and `update` | `probabilities` |\n|---|--:|--:|--:|--:|")
    for name in ("thompson_beta", "linucb_auto", "stacked_ucb", "hashed_ucb"):
        times = measure_agent(name, is_contextual=name != "thompson_beta")
        print(f"| `{name}` | {' | '.join(f'{ms:.2g}' for ms in times)} |")


if __name__ == "__main__":
    main()
