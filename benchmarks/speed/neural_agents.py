"""A torch agent's replications as one batch, against loops over them: CPU time of a round of one replication.

    python benchmarks/speed/neural_agents.py [ROUNDS]

All play the digits with the same perceptron (64 hidden units), epsilon-greedy, and one step of fused Adam on 32
replayed rounds in each round. The control has an ordinary module and optimiser for each replication; its replay and its
draws are batched like the others', which favours it. Times include the environment and the log, on one thread.
"""

from __future__ import annotations

import sys
import time

import torch
from torch import Tensor, nn

from bandits import Problem, Streams, agent, environment, register_agent
from bandits.neural.agents import ModuleAgent
from bandits.scheduler import Settings
from bandits.simulation.cell import Cell
from bandits.simulation.job import make_job

REPEATS = 3
SIZES = {"plain_loop": (8,), "not_vectorised": (8,), "batched": (2, 8, 64)}


@register_agent("batched")
class Batched(ModuleAgent):
    """All replications under vmap."""

    def network(self) -> nn.Module:
        """Return the perceptron."""
        return nn.Sequential(nn.Linear(self.n_features, 64), nn.ReLU(), nn.Linear(64, self.n_arms))


@register_agent("not_vectorised")
class NotVectorised(Batched):
    """The engine's loop, for modules that vmap cannot run."""

    vectorised = False


@register_agent("plain_loop")
class PlainLoop(Batched):
    """The control: a module and an optimiser for each replication."""

    def __init__(self, problem: Problem, streams: Streams) -> None:
        super().__init__(problem, streams)
        self.modules = [self.nets[b] for b in range(self.size)]
        self.optimisers = [self.make_optimiser(list(module.parameters())) for module in self.modules]
        self.stream = streams.agent

    def choose(self, t: int, context: Tensor) -> Tensor:
        """Ask the modules one after the other."""
        scores = torch.stack([module(x) for module, x in zip(self.modules, context, strict=True)])
        return self.tensor(self.stream.categorical(t, self.explore(t, scores).numpy().T))

    def learn(self, t: int, context: Tensor, action: Tensor, reward: Tensor) -> None:
        """Train them one after the other."""
        self.memory.add(context=context, action=action, reward=reward)
        rounds = self.memory.sample(self.noise(t, "replay"), self.batch_size)
        for module, optimiser, *own in zip(self.modules, self.optimisers, *rounds.values(), strict=True):
            optimiser.zero_grad()
            self.loss(module, *own).backward()
            optimiser.step()


def measure(name: str, size: int, rounds: int) -> tuple[float, float]:
    """Return the CPU microseconds of a round of one replication, and the mean regret of the first two."""
    cell = Cell(environment("classification", data="digits"), agent(name), 0, (rounds,), size)
    job = make_job(cell, Settings(device="cpu"))
    start = time.process_time()
    rows = job.rows(0, size)
    seconds = time.process_time() - start
    return 1e6 * seconds / rounds / size, float(rows["regret"].to_numpy()[:2].mean())


def main(rounds: int = 200) -> None:
    """Print the best of some timings, taken in turn so that all meet the same load."""
    cases = [(name, size) for name, sizes in SIZES.items() for size in sizes]
    for name, size in cases:
        measure(name, size, 2)  # imports and compiles
    results = [[measure(name, size, rounds) for name, size in cases] for _ in range(REPEATS)]
    best = [min(of_case) for of_case in zip(*results, strict=True)]
    print(f"{'agent':15} {'batch':>5} {'us':>6} {'speed-up':>8} {'regret':>7}")
    for (name, size), (microseconds, regret) in zip(cases, best, strict=True):
        print(f"{name:15} {size:5} {microseconds:6.0f} {best[0][0] / microseconds:8.1f} {regret:7.1f}")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
