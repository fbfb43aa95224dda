"""Plain classes that releases have bound in different ways. former_bindings.tar.xz has their runs and policies.

To write the archive's folder of a release, run this file as a script with that release.
"""

import numpy as np

from bandits import Experiment, Policy, Problem, __version__, agent, environment
from bandits.runs import start
from bandits.scheduler import Settings

COINS = environment("bernoulli", means=[0.3, 0.7, 0.5])
CYCLE = environment("bernoulli_side_observations", means=[0.2, 0.5, 0.7, 0.4], graph="cycle")


class Commit:
    """Explores for a tenth of its horizon, and then plays the result of its helper."""

    def __init__(self, n_arms, rng, horizon=150):
        self.exploration = horizon // 10
        self.pulls = np.zeros(n_arms)
        self.totals = np.zeros(n_arms)

    def answer(self):
        return int((self.totals / np.maximum(self.pulls, 1)).argmax())

    def select_arm(self, t):
        return t % len(self.pulls) if t <= self.exploration else self.answer()

    def update(self, arm, reward):
        self.pulls[arm] += 1
        self.totals[arm] += reward


class Tutor:
    """Chooses one lesson for a class of 25 learners."""

    n_arms = 3
    reward_range = (0, 1)

    def __init__(self, rng):
        self.rng = rng
        self.n_learners = 25
        self.rates = np.array([0.3, 0.7, 0.5])

    def step(self, action):
        passed = self.rng.binomial(self.n_learners, self.rates[action])
        return passed / self.n_learners, self.rates.max() - self.rates[action]


class Noting:
    """A greedy agent that notes its last arm."""

    def __init__(self, n_arms, seed):
        self.pulls = np.ones(n_arms)
        self.totals = np.ones(n_arms)

    def select_arm(self):
        return (self.totals / self.pulls).argmax()

    def played(self, arm):
        self.last = arm

    def update(self, arm, reward):
        self.pulls[arm] += 1
        self.totals[arm] += reward


def declare_studies(**options):
    sizes = {"horizon": 40, "replications": 3, "checkpoints": [20, 40], **options}
    return [
        Experiment(name="commit", environments=[COINS], agents=[agent(Commit)], **sizes),
        Experiment(name="tutor", environments=[environment(Tutor)], agents=[agent("ucb1")], **sizes),
        Experiment(
            name="noting", environments=[CYCLE], agents=[agent("each_observation", learner=agent(Noting))], **sizes
        ),
    ]


if __name__ == "__main__":
    for study in declare_studies():
        start(study, out=f"{__version__}/{study.name}", settings=Settings(backend="serial"))
    Policy(agent(Commit), Problem(n_arms=3), horizon=40).save(f"{__version__}/commit.npz")
