"""A user's choice in a logged round: the changes that are refused, the two declarations, and a refused policy."""

import itertools
import random
import threading
from collections import Counter
from dataclasses import dataclass
from types import SimpleNamespace
from typing import TypeVar

import numpy as np
import pandas as pd
import pytest

from bandits import Experiment, Policy, agent, environment, external_agent, run, simulate
from bandits.errors import UnsupportedProblem
from bandits.scheduler import Settings

COINS = environment("bernoulli", means=[0.3, 0.5, 0.7])
WARM = environment("warm_start", of=COINS, rounds=12)
ARMS, REWARDS = [0, 1, 2, 2, 1] * 4, [0.0, 0.0, 1.0, 1.0, 1.0] * 4
REMEDIES = "make the change in update.*learns_own_choices = False.*asked_in_logged_rounds = False"


@dataclass(slots=True)
class Arm:
    pulls: int = 0


@dataclass
class Model:
    """A helper that has a length and can be called, like a network of layers."""

    t: int = 0

    def __len__(self):
        return 1

    def __call__(self):
        return self.t


class Leader:
    """Plays the arm with the best optimistic mean. `define` adds the choice, and `update` reads the state."""

    level = 1.0
    kind = TypeVar("Kind")  # which cannot be pickled

    def __init__(self):
        self.pulls, self.total = np.zeros(3), np.zeros(3)
        self.t, self.last, self.plays, self.counter = 0, -1, [], Counter()
        self.arms, self.table = [Arm(), Arm(), Arm()], pd.DataFrame({"n": np.zeros(3)})
        self.model, self.lock, self.untried = Model(), threading.Lock(), iter(range(30))
        self.rng, self.choices = np.random.default_rng(0), []

    def rate(self):
        return (self.total + 1) / (self.pulls + 1)

    def update(self, arm, reward):
        self.pulls[arm] += 1
        self.total[arm] += reward
        return self.t, self.last, self.plays, self.counter, self.arms, self.table, self.model, self.lock, self.level


def define(line, **declarations):
    source = f"def select_arm(self, t):\n    arm = int(self.rate().argmax())\n    {line}\n    return arm"
    namespace = {"np": np, "random": random, "__name__": __name__}
    exec(source, namespace)
    return type("Mine", (Leader,), {"select_arm": namespace["select_arm"], **declarations})


def read_object(policy):
    return policy._agent.objects_of(0)[0]


def summarise(instance, with_rng=True):
    state = vars(instance) | {"level": instance.level, "lock": None, "untried": instance.untried.__length_hint__()}
    return repr(state | {"rng": instance.rng.bit_generator.state if with_rng else None})


CHANGES = {
    "self.pulls[arm] += 1": "pulls",
    "self.plays.append(arm)": "plays",
    "self.counter.update([arm])": "counter",
    "sorted(self.arms, key=id)[0].pulls += 1": "arms",
    "self.table.loc[arm, 'n'] += 1": "table",
    "setattr(self, 'last', arm)": "last",
    "view = self.total[:2]; view *= 0.9": "total",
    "self.level *= 0.9": "level",
    "self.model.t = self.rng.random()": "model.t",
    "next(self.untried)": "untried",
    "if t == 7: self.last = arm": "last",
    "if t < 7: self.t += 1": "t",
    "if t == 7: self.t = t": "t",
    "self.p = arm; getattr(self, 'p')": "p",
}


@pytest.mark.parametrize(("line", "name"), CHANGES.items())
def test_change_is_refused_and_leaves_the_policy_as_it_was(line, name):
    policy = Policy(agent(define(line)), COINS)
    before = summarise(read_object(policy))

    with pytest.raises(UnsupportedProblem, match=f"select_arm changes {name},.*{REMEDIES}"):
        policy.learn(None, ARMS, REWARDS)

    assert summarise(read_object(policy)) == before
    assert policy.act().t == 1


def test_refused_round_takes_back_the_draws_from_global_generators():
    cls = define("self.plays.append(random.random() + np.random.rand())")
    refused, untouched = Policy(agent(cls), COINS), Policy(agent(cls), COINS)

    with pytest.raises(UnsupportedProblem, match="changes plays"):
        refused.act(arm=2)

    assert refused.act() == untouched.act()
    assert read_object(refused).plays == read_object(untouched).plays != []


def test_iterator_that_hides_its_position_is_refused_before_its_use():
    class Cycles:
        def __init__(self):
            self.arms = itertools.cycle([1, 2, 0])

        def select_arm(self):
            return next(self.arms)

        def update(self, arm, reward):
            pass

    policy = Policy(agent(Cycles), COINS)
    with pytest.raises(UnsupportedProblem, match="may change arms"):
        policy.act(arm=0)

    assert policy.act().arm == 1


def test_value_that_is_only_returned_counts_as_read():
    class Switches:
        arm = 0

        def select_arm(self, t):
            if t == 3:
                self.arm = 1
            return self.arm

        def update(self, arm, reward):
            pass

    with pytest.raises(UnsupportedProblem, match="changes arm"):
        Policy(agent(Switches), COINS).learn(None, ARMS, REWARDS)


@pytest.mark.parametrize("counts_plays", [False, True])
def test_variables_of_a_factory_are_compared(counts_plays):
    def make():
        rounds, plays = 0, [0, 0, 0]

        def select_arm():
            nonlocal rounds
            rounds += 1
            plays[0] += counts_plays
            return rounds % 3

        return SimpleNamespace(select_arm=select_arm, update=lambda arm, reward: None)

    external_agent(f"counting_factory_{counts_plays:d}", make)
    policy = Policy(agent(f"counting_factory_{counts_plays:d}"), COINS)
    if counts_plays:
        with pytest.raises(UnsupportedProblem, match="changes plays"):
            policy.learn(None, [0], [1.0])
    else:
        policy.learn(None, [0], [1.0])

    assert policy.act().arm == (1 if counts_plays else 2)


def learn_by_hand(cls, *, asks):
    instance = cls()
    for t, (arm, reward) in enumerate(zip(ARMS, REWARDS, strict=True), start=1):
        if asks:
            instance.select_arm(t)
        instance.update(arm, reward)
    return summarise(instance, with_rng=False)


HARMLESS = [
    "self.t += 1",
    "self.t = t - 1",
    "self.model.t += 1",
    "self.index = self.rate(); arm = int(self.index.argmax())",
    "self.choices.append(arm)",
    "self.rng.random()",
]


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("one_by_one", [False, True])
@pytest.mark.parametrize(
    ("line", "declarations"),
    [
        *((line, {}) for line in HARMLESS),
        ("self.level *= 0.9", {"learns_own_choices": False}),
        ("if self.last < 0: self.last = arm", {"learns_own_choices": False}),
        ("if self.last < 0: self.last = arm", {"asked_in_logged_rounds": False}),
        ("self.t += 1", {"asked_in_logged_rounds": False}),
    ],
)
def test_logged_rounds_equal_a_loop_by_hand(line, declarations, one_by_one):
    cls = define(line, **declarations)
    policy = Policy(agent(cls), COINS)
    if one_by_one:
        for arm, reward in zip(ARMS, REWARDS, strict=True):
            policy.update(policy.act(arm=arm).t, reward)
    else:
        policy.learn(None, ARMS, REWARDS)

    asks = "asked_in_logged_rounds" not in declarations
    assert summarise(read_object(policy), with_rng=False) == learn_by_hand(cls, asks=asks)


class Counts:
    """Plays arm 1 if it was asked before its first update, and else arm 2."""

    def __init__(self):
        self.asked, self.learnt = [], 0

    def select_arm(self):
        self.asked += [self.learnt]
        return 1 if self.asked[0] == 0 else 2

    def update(self, arm, reward):
        self.learnt += 1


class CountsAsLearner(Counts):
    act, select_arm = Counts.select_arm, None

    def __init__(self, view):
        super().__init__()


class CountsOnArrays(Counts):
    def __init__(self, problem, streams):
        super().__init__()
        self.size = streams.size

    def act(self, t, context=None):
        return np.full(self.size, super().select_arm())

    def update(self, t, action, feedback):
        self.learnt += 1

    select_arm = None


def in_team(**parameters):
    return environment("multi_agent", of=WARM, n_learners=2, **parameters)


@pytest.mark.parametrize(
    ("cls", "problem"),
    [
        (Counts, WARM),
        (Counts, in_team()),
        (Counts, in_team(activity=0.8)),
        (CountsAsLearner, in_team()),
        (CountsOnArrays, WARM),
        (CountsOnArrays, in_team(activity=0.8)),
    ],
    ids=["plain", "copies", "inactive copies", "learner", "arrays", "inactive arrays"],
)
def test_both_declarations_work_for_every_form(cls, problem):
    asked = type("Asked", (cls,), {"learns_own_choices": False})
    told = type("Told", (cls,), {"asked_in_logged_rounds": False})
    expected = [agent("always", arm=1), agent("always", arm=2)]

    with pytest.warns(UserWarning, match=f"left out.*changes asked.*{REMEDIES}"):
        log = simulate(problem, [cls, asked, told, *expected], horizon=5, replications=2, checkpoints=1)

    regrets = log.to_pandas()["regret"].tolist()
    assert regrets[:4] == regrets[4:]


@pytest.mark.parametrize(("name", "arm"), [("learns_own_choices", 1), ("asked_in_logged_rounds", 2)])
def test_policy_on_arrays_follows_its_declaration(name, arm):
    policy = Policy(agent(type("Declared", (CountsOnArrays,), {name: False})), COINS)

    policy.update(policy.act(arm=0).t, 1.0)
    policy.learn(None, ARMS, REWARDS)

    assert policy.act().arm == arm


def test_class_that_is_not_asked_gets_the_logged_contexts():
    class Told:
        asked_in_logged_rounds = False

        def __init__(self):
            self.rows = []

        def select_arm(self, context):
            raise AssertionError

        def update(self, context, arm, reward):
            self.rows.append((context.tolist(), arm, reward))

    policy = Policy(agent(Told), environment("linear", n_arms=3, n_features=2, shared=True))
    policy.learn([[1.0, 2.0]], [2], [0.5])
    policy.update(policy.act([3.0, 4.0], arm=1).t, 0.25)

    assert read_object(policy).rows == [([1.0, 2.0], 2, 0.5), ([3.0, 4.0], 1, 0.25)]


class ChangesLate:
    arm = 0

    def select_arm(self, t):
        if t == 280:  # after the rounds that the plan tries
            self.arm = 1
        return self.arm

    def update(self, arm, reward):
        pass


LONG = WARM.with_parameters(rounds=300)


def test_refusal_during_play_leaves_out_only_that_agent():
    with pytest.warns(UserWarning, match=f"left out.*changes_late.*changes arm.*{REMEDIES}"):
        log = simulate(LONG, [ChangesLate, "uniform"], horizon=5, replications=2)

    assert log.summary()["agent"].tolist() == ["uniform"]
    with pytest.raises(UnsupportedProblem, match=r"no agent.*changes arm"):
        simulate(LONG, ChangesLate, horizon=5, replications=2)


def test_run_goes_on_after_a_refusal_during_play(tmp_path):
    study = Experiment(name="late", environments=[LONG], agents=[ChangesLate, "uniform"], horizon=5, replications=2)

    with pytest.warns(UserWarning, match=f"changes arm.*{REMEDIES}"):
        log = run(study, tmp_path / "run", settings=Settings(backend="serial"))

    assert set(log.to_pandas()["agent"]) == {"uniform"}
