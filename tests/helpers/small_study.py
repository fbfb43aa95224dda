"""A small experiment whose run many tests read."""

from bandits import Experiment, agent, environment
from bandits.scheduler.settings import Settings

SERIAL = Settings("serial")
EASY = environment("bernoulli", means=[0.9, 0.5])
HARD = environment("bernoulli", means=[0.6, 0.5])
STUDY = Experiment(
    name="study",
    environments=[EASY, HARD],
    agents=[agent("ucb1"), agent("uniform"), agent("thompson_beta")],
    horizon=200,
    replications=60,
    seed=4,
)
