"""Imports that the tests' worker processes inherit by forking, which saves most workers four seconds."""

import sklearn.datasets  # noqa: F401 - for the bundled data sets
import torch._dynamo  # for the first optimiser

import bandits.runs  # by every file with an agent or a trial
import bandits.simulation.warm  # noqa: F401 - loaded for the workers
from bandits import agent, environment, simulate
from bandits.registry import load_builtin

load_builtin("experiment")  # as does every file that declares an experiment
torch.set_num_threads(1)
# Load the kernels that most workers need.
simulate(environment("bernoulli", means=[0.9, 0.1]), [agent("ucb1"), agent("uniform")], horizon=5, replications=2)
