"""The log of every round, which says whether two agents are the same."""

from __future__ import annotations

from bandits import environment
from bandits.simulation.declaring.experiment import Cell
from bandits.simulation.job import SimulationJob

HORIZON, REPLICATIONS = 150, 70

ENVIRONMENTS = [
    environment("bernoulli", means=[0.5, 0.45, 0.4]),
    environment("bernoulli", prior="uniform", n_arms=7),
    environment("gaussian", means=[0.3, 0.1, 0.0, 0.25], sd=[1.0, 0.5, 2.0, 0.1]),
    environment("gaussian", prior="normal", n_arms=5, sd=0.3),
]


def log_of(spec, env, *, batch=None, seed=21, horizon=HORIZON, first=0, count=REPLICATIONS):
    """Every round of every replication: regret, reward and pulls."""
    cell = Cell(env, spec, seed, tuple(range(1, horizon + 1)), REPLICATIONS, ("pulls",))
    return SimulationJob(cell, batch).run(first, count).combine_chunks()
