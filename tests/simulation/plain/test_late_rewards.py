"""Delayed rewards in plain classes: ``remembers``, the warning of a wrong pairing, and the round in ``update``."""

import warnings
from functools import partial

import numpy as np
import pytest

from bandits import Experiment, agent, environment, external_agent, register_agent, simulate, step_through

MEANS = [0.2, 0.7, 0.4]
LATE = [{"delay": 3}, {"delay": [0, 2, 7]}, {"batch_every": 4}, {"delay": 2, "missing": 0.3}, {"window": 2}]


def play(env, player, horizon=30, **options):
    """Return the regret of each replication, and the stored warnings."""
    with warnings.catch_warnings(action="ignore"):
        log = simulate(env, player, horizon=horizon, replications=3, **options)
    return log.to_pandas(at=horizon)["regret"].tolist(), " ".join(log.cells[0].warnings)


class Keeping:
    """Greedy least mean squares, with the chosen features in an array that every choice overwrites."""

    def __init__(self, n_features):
        self.weights = np.ones(n_features)
        self.x = np.zeros(n_features)

    def select_arm(self, arm_features):
        arm = (arm_features @ self.weights).argmax()
        self.x[:] = arm_features[arm]
        return arm

    def update(self, arm, reward):
        self.learn(self.x, reward)

    def learn(self, x, reward):
        self.weights += (reward - x @ self.weights) * x


class Asking(Keeping):
    def update(self, chosen_features, reward):
        self.learn(chosen_features, reward)


class Remembering(Keeping):
    remembers = ("x",)


class Queueing(Keeping):
    remembers = ()

    def __init__(self, n_features):
        super().__init__(n_features)
        self.queue = []

    def select_arm(self, arm_features):
        arm = super().select_arm(arm_features)
        self.queue.append(self.x.copy())
        return arm

    def update(self, arm, reward):
        self.learn(self.queue.pop(0), reward)


class FixedPolicy(Keeping):
    def update(self, arm, reward):
        pass


class IgnoresContext(Keeping):
    def select_arm(self, context):
        return 1


class KeepsArm:
    def __init__(self, n_arms):
        self.total = np.zeros(n_arms)

    def select_arm(self):
        self.arm = self.total.argmin()
        return self.arm

    def update(self, reward):
        self.total[self.arm] += reward


class KeepsArmInBase(KeepsArm):
    def select_arm(self):
        return int(super().select_arm())


class KeepsArmInMethod(KeepsArm):
    find_arm = KeepsArm.select_arm

    def select_arm(self):
        return self.find_arm()


class KeepsArmInList:
    def __init__(self, n_arms):
        self.total = np.zeros(n_arms)
        self.arms = []

    def select_arm(self):
        self.arms.append(self.total.argmin())
        return self.arms[-1]

    def update(self, reward):
        self.total[self.arms[-1]] += reward


class Restless:
    """Needs no arm in ``update``, since a choice leaves no trace."""

    remembers = ()

    def __init__(self, n_arms):
        self.arm = 0

    def select_arm(self):
        return self.arm

    def update(self, reward):
        self.arm = int(reward < 0)


class WithOwnData(Keeping):
    remembers = "all its rewards"


def make_linear(**arrivals):
    return environment("linear", n_arms=4, n_features=3, **arrivals)


@pytest.mark.parametrize("arrivals", [{"delay": 1}, {"batch_every": 3}, {"delay": "exponential:2"}], ids=str)
def test_update_without_the_context_gets_a_warning_if_rewards_are_late(arrivals):
    assert "Give update the argument chosen_features" in play(make_linear(**arrivals), Keeping)[1]


def test_own_data_under_the_name_remembers_declare_nothing():
    regrets, stored = play(make_linear(delay=2), WithOwnData)
    assert regrets == play(make_linear(delay=2), Keeping)[0]
    assert "later choice" in stored and "not restored" not in stored


@pytest.mark.parametrize("player", [KeepsArm, KeepsArmInBase, KeepsArmInMethod, KeepsArmInList])
def test_update_without_the_arm_gets_a_warning_whose_remedies_agree(player):
    def update(self, arm, reward):
        self.total[arm] += reward

    env = environment("bernoulli", means=MEANS, delay=2)
    wrong, stored = play(env, player)
    assert "Give update the argument arm, or list the attributes that select_arm sets" in stored
    right, _ = play(env, type("Told", (player,), {"update": update}))
    listed = ["arms" if player is KeepsArmInList else "arm"]
    assert play(env, type("Listing", (player,), {"remembers": listed})) == (right, "")
    assert wrong != right


@pytest.mark.parametrize(
    ("base", "kept", "name"), [(Queueing, [], "queue"), (Keeping, ["x"], "weights")], ids=["queue", "sums"]
)
def test_remembered_attribute_that_update_changes_is_named_with_a_right_remedy(base, kept, name):
    env = make_linear(delay=3)
    stored = play(env, type("Listing", (base,), {"remembers": [*kept, name]}))[1]
    assert stored.count("remove") == 1 and f"If '{name}' is a queue or a running sum, remove it" in stored
    assert play(env, type("Mended", (base,), {"remembers": kept})) == play(env, Asking)


def test_advice_keeps_a_value_that_only_prepares_the_next_choice():
    class Late:
        remembers = ("p",)

        def __init__(self, n_arms, rng):
            self.rng = rng
            self.weights = np.ones(n_arms)
            self.p = self.weights / n_arms

        def select_arm(self):
            self.p = self.weights / self.weights.sum()
            return self.rng.choice(len(self.p), p=self.p)

        def update(self, arm, reward):
            self.weights[arm] *= np.exp(0.05 * (reward - 1) / self.p[arm])

    class Early(Late):
        def select_arm(self):
            return self.rng.choice(len(self.p), p=self.p)

        def update(self, arm, reward):
            super().update(arm, reward)
            self.p = self.weights / self.weights.sum()

    env = environment("bernoulli", means=MEANS, delay=5)
    regret, stored = play(env, Early)
    assert play(env, Late) == (regret, "")
    assert "If 'p' only prepares the next choice" in stored and "the class is right" in stored


def test_update_may_discard_a_remembered_array():
    class Discarding(Remembering):
        def select_arm(self, arm_features):
            self.x = np.zeros(3)
            return super().select_arm(arm_features)

        def update(self, arm, reward):
            self.learn(self.x, reward)
            self.x = None

    assert play(make_linear(delay=3), Discarding) == play(make_linear(delay=3), Asking)


def test_fixed_features_need_no_warning_only_if_update_looks_up_its_arm():
    class LookingUp(Keeping):
        def select_arm(self, arm_features):
            self.rows = arm_features
            return super().select_arm(arm_features)

        def update(self, arm, reward):
            self.learn(self.rows[arm], reward)

    class NotingArm(Keeping):
        def select_arm(self, arm_features):
            self.row = arm_features[0]
            return 0

        def update(self, arm, reward):
            self.last = arm
            self.learn(self.row, reward)

    fixed = environment("linear", features=[[1, 0], [0, 1], [0.6, 0.8]], delay=3)
    assert play(fixed, LookingUp) == play(fixed, Asking)
    for env, player in (fixed, Keeping), (fixed, NotingArm), (make_linear(delay=3), LookingUp):
        assert "later choice" in play(env, player)[1]


@pytest.mark.parametrize(
    ("player", "arrivals"),
    [
        *((Keeping, arrivals) for arrivals in ({}, {"delay": 0}, {"missing": 0.5})),
        *((player, {"delay": 2}) for player in (Asking, Remembering, Queueing, FixedPolicy, IgnoresContext, Restless)),
    ],
)
def test_right_pairing_gets_no_warning(player, arrivals):
    assert play(make_linear(**arrivals), player)[1] == ""


@pytest.mark.parametrize("arrivals", LATE[:-1], ids=str)
def test_remembered_features_equal_those_that_the_engine_passes(arrivals):
    env = make_linear(**arrivals)
    assert play(env, Remembering)[0] == play(env, Asking)[0] != play(env, Keeping)[0]


@pytest.mark.parametrize("arrival", ["all", pytest.param("random", marks=pytest.mark.slow)])
def test_independent_copies_remember(arrival):
    env = environment("multi_agent", of=make_linear(), n_learners=2, arrival=arrival, delay=[1, 4])
    assert play(env, Remembering)[0] == play(env, Asking)[0] != play(env, Keeping)[0]


@pytest.mark.slow
def test_class_that_remembers_plays_in_python_despite_compiled():
    register_agent("compiled_remembering", compiled=True)(Remembering)
    assert play(make_linear(delay=2), "compiled_remembering")[0] == play(make_linear(delay=2), Asking)[0]


class Node:
    visits = 0


class Auditor:
    """Checks in every method that it has the values of the right round."""

    remembers = ("round", "path", "inner.arm", "next_arm")

    def __init__(self, n_arms):
        self.round = 0
        self.node = Node()
        self.inner = Node()
        self.next_arm = np.zeros(1, dtype=int)
        self.updates = 0

    def select_arm(self, t):
        self.round += 1
        assert self.round == t  # the present value is back after an update
        assert self.next_arm[0] == self.updates == self.node.visits  # the writes of an update stay
        self.path = [self.node, {"arm": t % 3}]
        self.inner.arm = t % 3
        return t % 3

    def update(self, arm, reward):
        assert arm == self.round % 3 == self.path[1]["arm"] == self.inner.arm
        self.updates += 1
        self.path[0].visits += 1
        self.next_arm[:] = self.updates


@pytest.mark.parametrize("arrivals", LATE, ids=str)
def test_attributes_of_any_type_are_lent_to_the_update_of_their_play(arrivals):
    with pytest.warns(UserWarning, match="changes 'next_arm'"):
        *_, last = step_through(environment("bernoulli", means=MEANS, **arrivals), Auditor, horizon=40)
    assert last.agent.updates > 15


def test_learner_remembers():
    class Learner:
        remembers = ("chosen",)

        def __init__(self, view):
            self.number = view.number
            self.updates = 0

        def act(self, t):
            self.chosen = (t + self.number) % 3
            return self.chosen

        def update(self, t, arm, reward):
            assert self.chosen == arm
            self.updates += 1

    env = environment("multi_agent", of=environment("bernoulli", means=MEANS), n_learners=2, delay=[1, 2, 4])
    *_, last = step_through(env, Learner, horizon=20)
    assert all(learner.updates >= 16 for learner in last.agent)


def test_each_position_of_a_late_slate_gets_the_values_of_its_round():
    class Filling:
        remembers = ("round",)

        def __init__(self, n_arms):
            self.ages = []

        def select_arm(self, t, available):
            self.round = t
            return available[0]

        def update(self, t, arm, reward):
            self.ages.append(t - self.round)

    *_, last = step_through(environment("several_arms", means=MEANS, n_places=2, delay=3), Filling, horizon=6)
    assert last.agent.ages == [3] * 6


def compute_key(player, release=None, **arrivals):
    study = Experiment(
        name="s", environments=[make_linear(**arrivals)], agents=[player], horizon=9, replications=2, release=release
    )
    with warnings.catch_warnings(action="ignore"):
        return study.cells()[0].key


@pytest.mark.parametrize(
    ("remembers", "arrivals", "is_new"),
    [
        (("x",), {"delay": 1}, True),
        (("x",), {"batch_every": 2}, True),
        (("x",), {}, False),
        (("x",), {"missing": 0.2}, False),
        ((), {"delay": 1}, False),
        ("all its rewards", {"delay": 1}, False),
        (7, {"delay": 1}, False),
    ],
)
def test_only_cells_that_restore_attributes_get_a_new_key(remembers, arrivals, is_new):
    register_agent("mine")(type("Mine", (Keeping,), {"remembers": remembers}))
    assert (compute_key(agent("mine"), **arrivals) != compute_key(agent("mine"), "0.14.0", **arrivals)) == is_new


@pytest.mark.parametrize("cause", ["pin", "factory", "misspelt"])
def test_attribute_that_is_not_restored_keeps_the_numbers_and_is_named(cause):
    external_agent("made", lambda n_features: Remembering(n_features))
    players = {
        "pin": agent(Remembering).pin("0.14.0"),
        "factory": "made",
        "misspelt": type("Misspelt", (Keeping,), {"remembers": ("xx",)}),
    }
    regrets, stored = play(make_linear(delay=2), players[cause])
    assert regrets == play(make_linear(delay=2), Keeping)[0]
    assert "remembers is not restored" in stored


def test_partial_of_a_class_remembers():
    external_agent("partly", partial(Remembering))
    assert play(make_linear(delay=2), "partly") == play(make_linear(delay=2), Asking)


@pytest.mark.parametrize(
    ("arrivals", "expected"),
    [
        ({"delay": 2}, [(1, 3), (2, 4), (3, 5), (4, 6)]),
        ({"batch_every": 3}, [(1, 1), (2, 2), (3, 3), (4, 4), (5, 5), (6, 6)]),
        ({"batch_every": 3, "delay": 1}, [(1, 1), (2, 2), (3, 4), (4, 5), (5, 6)]),
    ],
    ids=str,
)
def test_round_in_update_is_that_of_the_arrival_or_of_the_batch(arrivals, expected):
    class Noting:
        remembers = ("round",)

        def __init__(self, n_arms):
            self.pairs = []

        def select_arm(self, t):
            self.round = t
            return 0

        def update(self, t, arm, reward):
            self.pairs.append((self.round, t))

    *_, last = step_through(environment("bernoulli", means=MEANS, **arrivals), Noting, horizon=6)
    assert last.agent.pairs == expected
