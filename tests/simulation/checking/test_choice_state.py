"""The attributes that describe a choice, as the analysis finds them in usual ways of writing an agent."""

from collections import deque
from functools import wraps
from textwrap import indent

import numba
import numpy as np
import pytest

from bandits.simulation.checking.choice_state import Lending, find_choice_state


class Expert:
    def __init__(self):
        self.weights = np.ones(3)

    def advise(self):
        self.p = self.weights / self.weights.sum()
        return self.p

    def learn(self, arm, reward):
        self.weights[arm] += reward / self.p[arm]


def logged(method):
    def wrapper(*arguments, **keywords):
        return method(*arguments, **keywords)

    return wrapper


def timed(method):
    return wraps(method)(logged(method))


@numba.njit
def add_reward(total, arm, reward):
    total[arm] += reward


def remember(agent, arm):
    agent.last = arm


class Base:
    def __init__(self):
        self.total = np.zeros(3)
        self.state = {}
        self.queue = deque()
        self.model = Expert()
        self.experts = [Expert(), Expert()]

    @property
    def chosen(self):
        return self.last

    def select_arm(self, t):
        self.last = self.total.argmin()

    @logged
    def choose_logged(self):
        self.last = self.total.argmin()

    @timed
    def choose_timed(self):
        self.last = self.total.argmin()


def analyse(choice, update, takes_arm=True, remembers=None):
    """Return the state of a class with these bodies of its methods. Such a class has no source file."""
    methods = f"def select_arm(self, t):\n{indent(choice, ' ')}\ndef update(self, arm, r):\n{indent(update, ' ')}"
    scope = dict(globals())
    exec(f"class Mine(Base):\n{indent(methods, ' ')}", scope)
    scope["Mine"].remembers = remembers
    return find_choice_state(scope["Mine"](), {"select_arm": "t"}, {"update": None}, takes_arm=takes_arm)


USES_LAST = "self.total[self.last] += r"
USES_P = "self.total[arm] += r / self.p[arm]"
RESTORED = [
    ("super().select_arm(t)", USES_LAST, "last"),
    ("Base.select_arm(self, t=t)", "self.total[self.chosen] += r", "last"),
    ("self.choose_logged()", USES_LAST, "last"),
    ("self.choose_timed()", USES_LAST, "last"),
    ("remember(self, t % 3)", USES_LAST, "last"),
    ("self.last = 0 if t < 3 else 1", f"{USES_LAST}\nself.last = None", "last"),
    ("self.last = self.forced or t % 3", USES_LAST, "last"),
    ("self.last = (self.last + 1) % 3", USES_LAST, "last"),
    ("try:\n self.last = f()\nexcept ValueError:\n self.last = 0", USES_LAST, "last"),
    ("self.last, self.p = f()", "self.total[self.last] += r / self.p", "last p"),
    ("self.p = np.exp(self.total)\nself.p /= self.p.sum()\nself.p += 0.1", USES_P, "p"),
    ("self.p = [w / 2 for w in self.total]", USES_P, "p"),
    ("for k in range(3):\n self.p[k] = self.total[k]", USES_P, "p"),
    ("self.p = []\nfor w in self.total:\n self.p.append(w)", USES_P, "p"),
    ("np.exp(self.total, out=self.p)", USES_P, "p"),
    ("np.copyto(self.p, self.total)", USES_P, "p"),
    ("self.p[:] = self.total", f"self.p[arm] += 0.1\n{USES_P}", "p"),
    ("if t % 2:\n self.x = f()\nelse:\n self.x = g()", "self.x = self.x[None]\nself.total += self.x", "x"),
    ("self.state['x'] = f()", "self.state['n'] += self.state['x']", "state.x"),
    ("return self.model.advise().argmax()", "self.model.learn(arm, r)", "model.p"),
    ("advice = [e.advise() for e in self.experts]", "for e in self.experts:\n e.learn(arm, r)", "experts.*.p"),
    ("for w, e in zip(self.total, self.experts):\n e.advise()", "self.experts[0].learn(arm, r)", "experts.*.p"),
    ("if t % 5:\n self.leader = self.experts[f()]", "self.leader.weights[arm] += r", "leader"),
]
LEFT_ALONE = [
    ("self.n += 1", "self.total[arm] += r / self.n"),
    ("self.pulls[f()] += 1", "self.total[arm] += r / self.pulls[arm]"),
    ("if t % 64 == 1:\n self.total = np.zeros(3)", "self.total[arm] += r"),
    ("if t % 64 == 1:\n self.model = Expert()", "self.model.weights[arm] += r"),
    ("self.total *= 0.9", "self.total[arm] += r"),
    ("self.total *= 0.9", "add_reward(self.total, arm, r)"),
    ("self.total = [0.9 * x for x in self.total]", "self.total[arm] += r"),
    ("self.work = f()", "self.work = g(r)\nself.total += self.work"),
    ("if self.is_done:\n self.is_done = False", "if not self.is_done:\n self.is_done = True"),
    ("self.queue.append(f())", "self.total[self.queue.popleft()] += r"),
    ("self.xs.append(f())", "self.total[arm] += r / len(self.xs)"),
    ("self.xs.append(f())", "self.total[arm] += r / self.xs.count(arm)"),
    ("if t % 9:\n self.active.append(f())", "if arm in self.active:\n self.total[arm] += r"),
    ("other = Expert()\nother.p = f()", USES_P),
]
REFUSED = [
    ("self.now = t", "self.total[arm] += r * self.now", "now holds a round"),
    ("now = float(t) - 1\nself.now = now", "self.total[arm] += r * self.now", "now holds a round"),
    ("self.n += 1", "self.total[arm] += r * self.table[self.n - 1]", "n holds a round"),
    ("self.xs.append(f())", "self.total[arm] += r * self.xs[-1]", "latest entry of Mine.xs"),
    ("self.xs.append(f())", "self.total[arm] += r * self.xs.pop()", "latest entry of Mine.xs"),
    ("self.xs.append(f())", "self.total[arm] += r * self.xs[len(self.xs) - 1]", "latest entry of Mine.xs"),
    ("self.xs.append(f())", "self.rewards[len(self.xs) - 1] = r", "latest entry of Mine.xs"),
    ("self.xs.clear()\nself.xs.append(f())", "self.total[arm] += r * (arm in self.xs)", "latest entry of Mine.xs"),
    ("self.xs[t] = f()", "self.total[arm] += r * self.xs[g()]", "latest entry of Mine.xs"),
]


@pytest.mark.parametrize(("choice", "update", "names"), RESTORED)
def test_attribute_of_the_choice_is_restored(choice, update, names):
    state = analyse(choice, update)
    assert [".".join(path) for path in state.attributes] == names.split() and state.refusal is None


@pytest.mark.parametrize(("choice", "update"), LEFT_ALONE)
def test_counters_and_learnt_state_keep_their_latest_values(choice, update):
    state = analyse(choice, update)
    assert not state.attributes and state.refusal is None


@pytest.mark.parametrize(("choice", "update", "reason"), REFUSED)
def test_attribute_with_two_readings_is_refused(choice, update, reason):
    assert reason in analyse(choice, update).refusal


@pytest.mark.parametrize(
    ("update", "builds_on_it"),
    [
        ("for k in range(3):\n self.p[k] = self.total[k]", False),
        ("for k in range(3):\n self.p[k] *= r", True),
        ("for k in range(3):\n self.p[k] += r", True),
        ("for k in f():\n self.p[k] = r", True),
        ("self.p[arm] = r", True),
    ],
)
def test_listed_array_may_be_computed_anew_in_a_loop(update, builds_on_it):
    state = analyse("return f(self.p)", f"{USES_P}\n{update}", remembers=("p",))
    assert bool(state.refusal) == builds_on_it


def test_counter_that_names_the_play_is_restored():
    assert analyse("self.n += 1", "self.total[self.n % 3] += r", takes_arm=False).attributes.keys() == {("n",)}


@pytest.mark.parametrize("update", ["self.row += r", "for k in range(len(self.row)):\n self.row[k] = r"])
def test_row_through_which_update_learns_is_not_copied(update):
    assert analyse("self.row = self.table[f()]", update).attributes == {("row",): Lending.REFERENCE}
