"""A plain environment with ``compiled=True`` plays compiled inside `multi_agent`."""

import pytest
from compiled_plays import play

from bandits import environment
from bandits.simulation.plain.environment import PlainEnvironment


class Fatigue:
    may_skip_steps = True
    n_arms = 4
    reward_range = (0, 1)

    def __init__(self, rng):
        self.rng = rng
        self.rates = rng.random(4)

    def step(self, arm):
        self.rates[arm] *= 0.99
        return self.rng.random() < self.rates[arm], self.rates.max() - self.rates[arm]


VARIANTS = [{"activity": 0.7, "delay": 3}, {"arrival": "random", "n_bandits": 2}]


@pytest.mark.parametrize("options", [{}, *(pytest.param(options, marks=pytest.mark.slow) for options in VARIANTS)])
def test_team_calls_the_compiled_step(options, monkeypatch):
    def declare(register):
        return environment("multi_agent", of=register(Fatigue), n_learners=3, **options), "ucb1"

    def record_step(self, t, action):
        python_steps.add((t, action.size))
        return step(self, t, action)

    python_steps = set()
    step = PlainEnvironment.step
    monkeypatch.setattr(PlainEnvironment, "step", record_step)

    compiled = play(declare, True, horizon=300, replications=7)

    # The probe and the checks play in Python as far as their time allows, but never the whole batch to its end.
    assert (300, 7) not in python_steps
    assert compiled.equals(play(declare, False, horizon=300, replications=7))
    assert (300, 7) in python_steps
