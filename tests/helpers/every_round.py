"""Logs with a checkpoint at every round, to test that two agents play identically."""

from __future__ import annotations

from bandits import environment
from bandits.simulation.experiment import Cell
from bandits.simulation.job import SimulationJob

HORIZON = 150
REPLICATIONS = 70

ENVIRONMENTS = [
    environment("bernoulli", means=[0.5, 0.45, 0.4]),
    environment("bernoulli", prior="uniform", n_arms=7),
    environment("gaussian", means=[0.3, 0.1, 0.0, 0.25], sd=[1.0, 0.5, 2.0, 0.1]),
    environment("gaussian", prior="normal", n_arms=5, sd=0.3),
]


def log_of(spec, env, *, batch=None, seed=21, horizon=HORIZON, first=0, count=REPLICATIONS):
    """Return regret, reward and pulls at every round of every replication."""
    cell = Cell(env, spec, seed, tuple(range(1, horizon + 1)), REPLICATIONS, ("pulls",))
    return SimulationJob(cell, batch).run(first, count).combine_chunks()
