"""A user's class on arrays may keep the actions, contexts and feedback that it is given, in every layer and wrapper."""

import numpy as np
import pytest

from bandits import Feedback, Problem, agent, environment, simulate, step_through
from bandits.agents import UCB1

COINS = environment("bernoulli", means=[0.2, 0.7, 0.4])
LINEAR = environment("linear", n_arms=3, n_features=2)


class Keeper:
    """Keeps the latest arrays that it is given, and fails once one of them has changed."""

    kept = ()

    def keep(self, *values):
        assert all(array.tobytes() == data for array, data in self.kept)
        self.kept = [*self.kept[-20:], *((array, array.tobytes()) for array in values if array is not None)]


class KeepingAgent(Keeper):
    remembers = ()
    leaves_out_arms = True

    def __init__(self, problem, streams):
        self.problem = problem
        self.action = np.zeros(streams.size, dtype=np.int64)

    def act(self, t, context=None):
        self.keep(context)
        self.action[:] = t % 3
        if self.problem.absent is not None:
            self.action[:] = self.problem.absent(t)[np.roll(range(3), t)].argmin(axis=0) - t
        return np.remainder(self.action, 3, out=self.action)

    def update(self, t, action, feedback):
        self.update_some(t, action, feedback, None)

    def update_some(self, t, action, feedback, seen):
        self.keep(action, feedback.reward, feedback.observations)


class KeepingSubclass(Keeper, UCB1):
    def learn_each(self, t, action, reward, lanes=None):
        self.keep(action, reward, lanes)
        super().learn_each(t, action, reward, lanes)


class KeepingEnvironment(Keeper):
    def __init__(self, streams):
        self.problem = Problem(n_arms=3, reward_range=(0.0, 1.0))
        self.streams = streams
        self.means = np.full((streams.size, 3), [0.2, 0.7, 0.4]).T

    def observe(self, t):
        return None

    def outcomes(self, t):
        return self.means, self.means

    def step(self, t, action, reward=None):
        self.keep(action)
        return Feedback(self.means[action, 0], 0.7 - self.means[action, 0])


def make_team(env, **options):
    return environment("multi_agent", of=env, n_learners=2, **options)


SETTINGS = {
    "alone": COINS,
    "contexts": LINEAR,
    "constant delay": COINS.with_parameters(delay=2),
    "random delay": COINS.with_parameters(delay=[0, 1, 3]),
    "batches": COINS.with_parameters(batch_every=3),
    "graph": environment("graph_feedback", of=COINS, graph="cycle"),
    "late slates": environment("several_arms", means=[0.2, 0.7, 0.4], n_places=2, delay=2),
    "team": make_team(LINEAR),
    "late team": make_team(COINS, delay=2),
    "arriving learners": make_team(LINEAR, arrival="cyclic"),
}


@pytest.mark.parametrize("player", [KeepingAgent, KeepingSubclass])
@pytest.mark.parametrize("setting", SETTINGS)
def test_agent_keeps_what_it_is_given(setting, player):
    assert len(list(step_through(SETTINGS[setting], player, horizon=25))) == 25


@pytest.mark.parametrize(
    ("wrap", "player"),
    [
        (lambda env: env, "ucb1"),
        (lambda env: env, KeepingAgent),
        (lambda env: environment("graph_feedback", of=env, graph="cycle"), "ucb1"),
        (make_team, "ucb1"),
        (make_team, "centralised"),
        (lambda env: make_team(env, arrival="cyclic"), "ucb1"),
    ],
)
def test_environment_keeps_its_actions(wrap, player):
    assert len(list(step_through(wrap(environment(KeepingEnvironment)), player, horizon=25))) == 25


def test_cost_of_switching_counts_in_a_run():
    class Switching(KeepingEnvironment):
        last = 0

        def step(self, t, action):
            cost, self.last = 1.0 * (action != self.last), action
            return Feedback(np.zeros(action.size), cost)

    log = simulate(Switching, agent("etc", m=4), horizon=12, replications=2)  # plays the arms in turn
    assert log.to_pandas(at=12)["regret"].tolist() == [11, 11]
