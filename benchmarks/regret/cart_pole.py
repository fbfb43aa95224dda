"""`dqn` on CartPole beside a plain torch DQN with the same settings: mean return of the last 20 of 100 episodes.

    python benchmarks/regret/cart_pole.py [REPLICATIONS]

The control is the textbook loop on ``gymnasium.make``. It does not see the time, and bootstraps at the time limit,
where `dqn` treats the limit as the end. The two share no random numbers, so the interval of the difference is Welch's.
The settings were not tuned.
"""

from __future__ import annotations

import sys
from copy import deepcopy

import gymnasium
import numpy as np
import torch
from scipy import stats
from torch import nn

from bandits import agent, environment, simulate

EPISODES = 100
LAST = 20
LIMIT = 200  # steps of an episode
SETTINGS = {"lr": 0.003, "target_every": 100}
HIDDEN = 64  # this and the following are the defaults of dqn
EPSILON = 0.1
DISCOUNT = 0.99
BATCH_SIZE = 64
TRAIN_EVERY = 2
CAPACITY = 10_000


def play_plain(seed: int) -> float:
    """Return the mean return of a plain DQN's last episodes."""
    torch.manual_seed(seed)
    rng = np.random.default_rng(seed)
    env = gymnasium.make("CartPole-v1", max_episode_steps=LIMIT)
    net = nn.Sequential(nn.Linear(4, HIDDEN), nn.ReLU(), nn.Linear(HIDDEN, 2))
    target = deepcopy(net)
    adam = torch.optim.Adam(net.parameters(), lr=SETTINGS["lr"], fused=True)
    memory = np.zeros((CAPACITY, 11), dtype=np.float32)  # state, next state, action, reward, whether it goes on
    returns = np.zeros(EPISODES)
    steps = 0
    for episode in range(EPISODES):
        state, _ = env.reset(seed=int(rng.integers(2**32)))
        is_over = False
        while not is_over:
            with torch.no_grad():
                action = int(rng.integers(2) if rng.random() < EPSILON else net(torch.from_numpy(state)).argmax())
            following, reward, terminated, truncated, _ = env.step(action)
            memory[steps % CAPACITY] = [*state, *following, action, reward, not terminated]
            returns[episode] += float(reward)
            steps += 1
            state = following
            is_over = terminated or truncated
            if steps % TRAIN_EVERY == 0:
                batch = torch.from_numpy(memory[rng.integers(min(steps, CAPACITY), size=BATCH_SIZE)])
                with torch.no_grad():
                    values = batch[:, 9] + DISCOUNT * batch[:, 10] * target(batch[:, 4:8]).amax(1)
                adam.zero_grad()
                nn.functional.mse_loss(net(batch[:, :4]).gather(1, batch[:, 8:9].long())[:, 0], values).backward()
                adam.step()
            if steps % SETTINGS["target_every"] == 0:
                target.load_state_dict(net.state_dict())
    return float(returns[-LAST:].mean())


def play_engine(name: str, replications: int, **settings: float) -> np.ndarray:
    """Return the mean return of an agent's last episodes, for each replication."""
    pole = environment("gymnasium", id="CartPole-v1", episode=LIMIT)
    ends = [LIMIT * (EPISODES - LAST), LIMIT * EPISODES]
    log = simulate(pole, agent(name, **settings), horizon=ends[1], replications=replications, checkpoints=ends)
    totals = log.to_pandas().pivot(index="replication", columns="t", values="reward")
    return np.asarray(totals[ends[1]] - totals[ends[0]]) / LAST


def main(replications: int = 12) -> None:
    """Print the means with their 95 % intervals."""
    torch.set_num_threads(1)
    results = {
        "uniform": play_engine("uniform", replications),
        "dqn": play_engine("dqn", replications, **SETTINGS),
        "plain torch": np.array([play_plain(seed) for seed in range(replications)]),
    }
    for name, returns in results.items():
        low, high = stats.ttest_1samp(returns, 0).confidence_interval()
        print(f"{name:12} {returns.mean():4.0f}  {low:4.0f} to {high:4.0f}")
    low, high = stats.ttest_ind(results["dqn"], results["plain torch"], equal_var=False).confidence_interval()
    print(f"{'difference':12} {(low + high) / 2:4.0f}  {low:4.0f} to {high:4.0f}")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
