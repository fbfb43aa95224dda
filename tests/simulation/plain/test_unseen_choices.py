"""With late rewards, a choice that changes what the analysis of bytecode has not seen is refused."""

import numpy as np
import pandas as pd
import pytest

from bandits import Policy, agent, environment, simulate
from bandits.errors import BanditsError

COINS = environment("bernoulli", means=[0.3, 0.5, 0.7])
LATE = COINS.late(delay=5)

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


class Exp3:
    def __init__(self, rng):
        self.rng, self.weights, self.p = rng, np.ones(3), np.ones(3)
        self.table = pd.DataFrame({"p": np.ones(3)})

    def keep(self, p):
        self.p = p

    def select_arm(self):
        p = 0.9 * self.weights / self.weights.sum() + 0.1 / 3
        self.keep(p)
        return int(self.rng.choice(3, p=p))

    def update(self, arm, reward):
        self.weights[arm] *= np.exp(0.1 * reward / self.p[arm])


class Sets(Exp3):
    def keep(self, p):
        setattr(self, "p", p)  # noqa: B010  # a write that the code does not show


class FillsTable(Exp3):
    def keep(self, p):
        self.table.loc[:, "p"] = p

    def update(self, arm, reward):
        self.weights[arm] *= np.exp(0.1 * reward / self.table["p"][arm])


class FillsBuffer(Exp3):
    def keep(self, p):
        self.p = p
        self.table.loc[:, "p"] = p


class SetsAsLearner(Sets):
    act, select_arm = Sets.select_arm, None

    def __init__(self, view):
        super().__init__(view.rng)


class SetsOnArrays:
    def __init__(self, problem, streams):
        self.p = np.zeros(streams.size)

    def act(self, t, context=None):
        setattr(self, "p", self.p + 1)  # noqa: B010  # a write that the code does not show
        return np.zeros(self.p.size, dtype=np.int64)

    def update(self, t, action, feedback):
        self.weighted = feedback.reward / self.p


def play(problem, cls):
    return simulate(problem, cls, horizon=60, replications=2).to_pandas(at=60)["regret"].tolist()


@pytest.mark.parametrize(
    ("problem", "cls", "name"),
    [
        (LATE, Sets, "p"),
        (LATE, FillsTable, "table"),
        (LATE, SetsOnArrays, "p"),
        (environment("multi_agent", of=COINS, n_learners=2, delay=5), SetsAsLearner, "p"),
    ],
    ids=["setattr", "data frame", "arrays", "learner"],
)
def test_unseen_change_is_refused(problem, cls, name):
    with pytest.raises(BanditsError, match=rf"changes {cls.__name__}\.{name} .*remembers = \('{name}',\)"):
        play(problem, cls)


def test_class_plays_like_the_usual_form_with_the_remedy_or_without_a_delay():
    assert play(LATE, type("Remembers", (Sets,), {"remembers": ("p",)})) == play(LATE, Exp3)
    assert play(COINS, Sets) == play(COINS, Exp3)


def test_unseen_change_that_update_does_not_read_is_harmless():
    assert play(LATE, FillsBuffer) == play(LATE, Exp3)


def test_policy_refuses_only_a_late_reward():
    policy = Policy(agent(Sets), COINS)
    policy.update(policy.act().t, 1.0)
    first = policy.act()
    policy.act()

    with pytest.raises(BanditsError, match=r"changes Sets\.p .*remembers"):
        policy.update(first.t, 1.0)
