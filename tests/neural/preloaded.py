"""What worker processes in tests are forked with: libraries that most of them would import for four seconds."""

import sklearn.datasets  # noqa: F401 - for the data sets that come with it
import torch._dynamo  # for the first optimiser

import bandits.runs  # by every file with an agent or a trial
import bandits.simulation.warm  # noqa: F401 - loaded for the workers
from bandits import agent, environment, simulate
from bandits.registry import load_builtin

load_builtin("experiment")  # as every file does that declares one
torch.set_num_threads(1)
# the kernels that most of them would load
simulate(environment("bernoulli", means=[0.9, 0.1]), [agent("ucb1"), agent("uniform")], horizon=5, replications=2)
