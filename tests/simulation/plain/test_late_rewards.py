"""Delayed rewards in plain classes: the attributes that ``update`` gets back, refusals, and the round in ``update``."""

import warnings
from functools import partial
from types import SimpleNamespace

import numpy as np
import pytest

from bandits import environment, external_agent, register_agent, simulate, step_through
from bandits.errors import BadParameter, BanditsError, BindingWarning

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


class Latest(Keeping):
    remembers = ()


class WithOwnData(Keeping):
    remembers = "all its rewards"


def make_linear(**arrivals):
    return environment("linear", n_arms=4, n_features=3, **arrivals)


@pytest.mark.parametrize("arrivals", [{"delay": 1}, {"batch_every": 3}, {"delay": "exponential:2"}], ids=str)
@pytest.mark.parametrize("player", [Keeping, WithOwnData])
def test_update_gets_back_what_the_choice_has_set(player, arrivals):
    assert play(make_linear(**arrivals), player) == play(make_linear(**arrivals), Asking)


def test_run_says_once_what_it_restores():
    with pytest.warns(BindingWarning) as notes:
        simulate([make_linear(delay=2), make_linear(delay=3)], Keeping, horizon=9, replications=3)
    (note,) = notes
    assert "Keeping: with a late reward, update gets x as the rewarded choice has set" in str(note.message)


def learn_from_arm(self, arm, reward):
    self.total[arm] += reward


@pytest.mark.parametrize("player", [KeepsArm, KeepsArmInBase, KeepsArmInMethod])
def test_update_without_the_arm_equals_one_that_takes_it(player):
    env = environment("bernoulli", means=MEANS, delay=2)
    assert play(env, player) == play(env, type("Told", (player,), {"update": learn_from_arm}))


def test_list_of_choices_is_refused_with_remedies_that_agree():
    env = environment("bernoulli", means=MEANS, delay=2)
    with pytest.raises(BadParameter, match=r"latest entry of KeepsArmInList.arms .* the argument arm"):
        play(env, KeepsArmInList)
    assert play(env, type("Told", (KeepsArmInList,), {"update": learn_from_arm})) == play(env, KeepsArm)


@pytest.mark.parametrize(
    ("base", "kept", "name"), [(Queueing, [], "queue"), (Keeping, ["x"], "weights")], ids=["queue", "sums"]
)
def test_declaration_that_would_lose_rewards_is_refused(base, kept, name):
    env = make_linear(delay=3)
    with pytest.raises(BadParameter, match=f"lists '{name}', but update builds on .* remove it"):
        play(env, type("Listing", (base,), {"remembers": [*kept, name]}))
    assert play(env, type("Mended", (base,), {"remembers": kept})) == play(env, Asking)


def test_misspelt_declaration_is_refused():
    with pytest.raises(BadParameter, match="lists 'xx', which no method uses"):
        play(make_linear(delay=2), type("Misspelt", (Keeping,), {"remembers": ("xx",)}))


def test_undeclared_queue_plays_only_while_rewards_keep_their_order():
    undeclared = type("Undeclared", (Queueing,), {"remembers": None})
    assert play(make_linear(delay=3), undeclared) == play(make_linear(delay=3), Asking)
    for arrivals in {"delay": [1, 4]}, {"missing": 0.2}:
        with pytest.raises(BadParameter, match=r"first entry of Undeclared.queue"):
            play(make_linear(**arrivals), undeclared)


def test_change_that_the_code_does_not_show_stops_the_run():
    class Scaling(Keeping):
        def update(self, arm, reward):
            self.learn(self.x, reward)
            np.negative(self.x, self.x)

    with pytest.raises(BanditsError, match=r"both the choice and update change Scaling.x"):
        play(make_linear(delay=2), Scaling)


def test_declared_value_may_prepare_the_next_choice():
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
    assert play(env, Late) == play(env, Early)


def test_update_may_discard_a_remembered_array():
    class Discarding(Remembering):
        def select_arm(self, arm_features):
            self.x = np.zeros(3)
            return super().select_arm(arm_features)

        def update(self, arm, reward):
            self.learn(self.x, reward)
            self.x = None

    assert play(make_linear(delay=3), Discarding) == play(make_linear(delay=3), Asking)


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
    assert play(env, Remembering)[0] == play(env, Asking)[0] != play(env, Latest)[0]


@pytest.mark.parametrize("arrival", ["all", pytest.param("random", marks=pytest.mark.slow)])
def test_independent_copies_remember(arrival):
    env = environment("multi_agent", of=make_linear(), n_learners=2, arrival=arrival, delay=[1, 4])
    assert play(env, Remembering)[0] == play(env, Keeping)[0] == play(env, Asking)[0] != play(env, Latest)[0]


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
    *_, last = step_through(environment("bernoulli", means=MEANS, **arrivals), Auditor, horizon=40)
    assert last.agent.updates > 15


@pytest.mark.parametrize("declared", [("chosen",), None])
def test_learner_remembers(declared):
    class Learner:
        remembers = declared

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


def make_from_methods(n_features):
    inner = Keeping(n_features)
    return SimpleNamespace(select_arm=inner.select_arm, update=inner.update)


def make_from_lambdas(n_features):
    inner = Keeping(n_features)
    return SimpleNamespace(
        select_arm=lambda arm_features: inner.select_arm(arm_features), update=lambda reward: inner.update(0, reward)
    )


def make_from_closures(n_features):
    inner, x = Keeping(n_features), None

    def select_arm(arm_features):
        nonlocal x
        arm = (arm_features @ inner.weights).argmax()
        x = arm_features[arm]
        return arm

    return SimpleNamespace(select_arm=select_arm, update=lambda reward: inner.learn(x, reward))


@pytest.mark.parametrize(
    "make",
    [
        partial(Remembering),
        lambda n_features: Remembering(n_features),
        make_from_methods,
        make_from_lambdas,
        make_from_closures,
    ],
)
def test_object_of_a_factory_gets_back_its_choice(make):
    external_agent("made", make)
    assert play(make_linear(delay=2), "made") == play(make_linear(delay=2), Asking)


class OnArrays:
    """Keeps its arm for three rounds, so a choice builds on the one before."""

    def __init__(self, problem, streams):
        self.total = np.zeros((problem.n_arms, streams.size))
        self.lanes = np.arange(streams.size)

    def act(self, t, context=None):
        if t % 3 == 1:
            self.arm = self.total.argmin(axis=0)
        return self.arm

    def update(self, t, action, feedback):
        self.total[self.arm, self.lanes] += feedback.reward + 0.1


class ToldOnArrays(OnArrays):
    def update(self, t, action, feedback):
        self.total[action, self.lanes] += feedback.reward + 0.1


@pytest.mark.parametrize("arrivals", LATE, ids=str)
def test_class_on_arrays_gets_back_its_arrays(arrivals):
    env = environment("bernoulli", means=MEANS, **arrivals)
    assert play(env, OnArrays) == play(env, ToldOnArrays)


def test_column_numbers_that_act_sets_stay_in_their_columns():
    class Numbering(ToldOnArrays):
        def act(self, t, context=None):
            self.lanes = np.arange(self.total.shape[1])
            return super().act(t)

    env = environment("bernoulli", means=MEANS, delay="exponential:5")
    assert play(env, Numbering) == play(env, ToldOnArrays)


def test_array_in_which_update_learns_unseen_is_refused():
    class Discounting(ToldOnArrays):
        def act(self, t, context=None):
            self.total *= 0.9
            return self.total.argmin(axis=0)

        def update(self, t, action, feedback):
            np.put_along_axis(self.total, action[None], feedback.reward + 0.1, axis=0)

    class Declaring(Discounting):
        remembers = ()

    env = environment("bernoulli", means=MEANS, delay=2)
    with pytest.raises(BanditsError, match=r"both the choice and update change Discounting.total"):
        play(env, Discounting)
    assert play(env, Declaring)[1] == ""


def test_number_that_a_class_on_arrays_sets_for_update_is_refused():
    class Cooling(ToldOnArrays):
        def act(self, t, context=None):
            self.rate = 1 / t
            return super().act(t)

        def update(self, t, action, feedback):
            self.total[self.arm, self.lanes] += self.rate * feedback.reward

    with pytest.raises(BanditsError, match=r"act changes Cooling.rate for update.* remembers = \('arm',\)"):
        play(environment("bernoulli", means=MEANS, delay=2), Cooling)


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
