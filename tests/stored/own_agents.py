"""A plug-in with an agent in each documented form without torch, and a subclass of every agent of the package.

Releases 0.4.0 and 0.5.0 have saved policies of these classes: keep their attributes.
"""

import random

import numpy as np

from bandits import (
    ScalarAgent,
    external_agent,
    external_optimiser,
    index_policy,
    register_agent,
    register_learner,
)
from bandits.agents import UCB1
from bandits.numerics.kernels import kernel
from bandits.registry import entries

for entry in entries("agent"):
    if entry.built_in:
        name = f"sub_{entry.name}"
        globals()[name] = register_agent(name)(type(name, (entry.target,), {"__module__": __name__}))


@register_agent("as_formula")
@index_policy
def as_formula(mean, pulls, t, *, c: float = 1.0):
    return mean + c * np.sqrt(np.log(t) / pulls)


@register_agent("as_arrays")
class Arrays:
    def __init__(self, problem, streams):
        self.context = problem.context
        self._lane = np.arange(streams.size)
        self._losses = np.zeros((problem.n_arms, streams.size))

    def act(self, t, context=None):
        return self._losses.argmin(axis=0)

    def update(self, t, action, feedback):
        self._losses[action, self._lane] += 1 - feedback.reward


@kernel
def add_losses(losses, action, reward):
    for b in range(action.size):
        losses[action[b], b] += 1 - reward[b]


@register_agent("as_kernels")
class Kernels(Arrays):
    def update(self, t, action, feedback):
        add_losses(self._losses, action, feedback.reward)


@register_agent("as_scalar")
class Scalar(ScalarAgent):
    rows = 1

    def __init__(self, problem, streams):
        super().__init__(problem, streams)

    @staticmethod
    def init(state, p):
        state[0, 0] = 0.5

    @staticmethod
    def act(state, t, p, draw):
        return state[0].argmin()

    @staticmethod
    def update(state, t, arm, reward, p):
        state[0, arm] += 1 - reward


@register_agent("as_doubling")
class Doubling(UCB1):
    """Changes the private attributes of its parent without naming them."""

    def __init__(self, problem, streams):
        super().__init__(problem, streams, c=0.001)
        self._arguments = problem, streams
        self._epochs = 0

    def act(self, t, context=None):
        if t == 4 ** (self._epochs + 1):
            self._epochs += 1
            super().__init__(*self._arguments, c=10.0 * self._epochs)
        return super().act(t, context)


class Plain:
    def __init__(self, n_arms, seed):
        self._losses = [0.0] * n_arms

    def select_arm(self):
        return self._losses.index(min(self._losses))

    def update(self, arm, reward):
        self._losses[arm] += 1 - reward


class WithGenerator(Plain):
    def __init__(self, n_arms, rng):
        super().__init__(n_arms, None)
        self.rng = rng

    def select_arm(self):
        return 0 if self.rng.random() < 0.3 else super().select_arm()


class Seedless(Plain):
    def __init__(self, n_arms):
        super().__init__(n_arms, None)

    def select_arm(self):
        return 0 if random.random() < 0.3 else super().select_arm()


external_agent("as_plain", Plain)
external_agent("as_plain_with_generator", WithGenerator)
external_agent("as_plain_without_seed", Seedless)


@register_learner("as_learner")
class Learner:
    def __init__(self, view):
        self.losses = np.zeros(view.n_arms)

    def act(self, t):
        return self.losses.argmin()

    def update(self, t, arm, reward):
        self.losses[arm] += 1 - reward

    def send(self, t):
        return self.losses

    def receive(self, t, sender, message):
        self.losses = np.maximum(self.losses, message)


class RandomSearch:
    def __init__(self, box, rng):
        self.box = box
        self.rng = rng
        self.values = []

    def ask(self):
        return self.rng.uniform(self.box[:, 0], self.box[:, 1])

    def tell(self, point, value):
        self.values.append(value)


external_optimiser("as_optimiser", RandomSearch)
