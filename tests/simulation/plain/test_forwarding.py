"""A constructor or method that forwards ``*args`` and ``**kwargs`` is bound like the parent that gets them."""

import warnings

import numpy as np
import pytest

from bandits import agent, environment, simulate, step_through
from bandits.errors import BadParameter

COINS = environment("bernoulli", means=[0.2, 0.5, 0.8])


class Parent:
    def __init__(self, n_arms, c=2.0, horizon=None):
        self.given = n_arms, c, horizon
        self.rows = []

    def select_arm(self, t=0):
        return t % 3

    def update(self, reward, arm):
        self.rows.append((arm, reward))


class Child(Parent):
    def __init__(self, *args, **kwargs):
        super().__init__(*args, **kwargs)

    def select_arm(self, *args, **kwargs):
        return super().select_arm(*args, **kwargs)

    def update(self, *args, **kwargs):
        super().update(*args, **kwargs)


class Grandchild(Child):
    def __init__(self, note="", **kwargs):
        super().__init__(**kwargs)


class Supplier(Parent):
    def __init__(self, k, **kwargs):
        super().__init__(k, **{"c": 0.5} | kwargs)


def play(player, problem=COINS):
    with warnings.catch_warnings(action="ignore"):
        return list(step_through(problem, player, horizon=5))[-1]


@pytest.mark.parametrize("cls", [Child, Grandchild])
@pytest.mark.parametrize("given", [{}, {"c": 7.0, "horizon": 9}])
def test_subclass_gets_what_its_parent_gets(cls, given):
    assert vars(play(agent(cls, **given)).agent) == vars(play(agent(Parent, **given)).agent)


@pytest.mark.parametrize(("given", "c"), [({}, 0.5), ({"c": 2.0}, 2.0)])
def test_value_of_the_subclass_stays_unless_the_user_sets_another(given, c):
    assert play(agent(Supplier, **given)).agent.given == (3, c, 5)


class FixesHorizon(Parent):
    def __init__(self, **kwargs):
        super().__init__(horizon=50, **kwargs)


class NamesArguments(Parent):
    def __init__(self, n_arms, c=2.0):
        super().__init__(n_arms, c, horizon=50)


def test_argument_that_the_subclass_passes_too_is_refused_with_the_remedy():
    with pytest.raises(BadParameter, match=r"passes n_arms and horizon through \*\*kwargs.*name the other arguments"):
        play(FixesHorizon)

    assert play(NamesArguments).agent.given == (3, 2.0, 50)


def test_doubtful_default_of_the_parent_is_refused_in_the_subclass():
    class Averager(Parent):
        def __init__(self, k=10):
            super().__init__(k)

    class Forgetter(Averager):
        def __init__(self, rate=1.0, **kwargs):
            super().__init__(**kwargs)

    with pytest.raises(BadParameter, match=r"'k' of .* name it n_arms"):
        play(Forgetter)
    assert play(agent(Forgetter, k=3)).agent.given[0] == 3


def test_star_arguments_alone_get_nothing():
    class Positional(Parent):
        def __init__(self, *args):
            super().__init__(*args)

    with pytest.raises(BadParameter, match=r"takes \*args.* such as n_arms, horizon"):
        play(Positional)


def test_environment_gets_no_seed_as_its_parameter():
    class Shop:
        n_arms = 2

        def __init__(self, price=3.0):
            self.price = price

        def step(self, arm):
            return self.price

    class NotedShop(Shop):
        def __init__(self, *args, **kwargs):
            super().__init__(*args, **kwargs)

    assert [play("uniform", shop).reward for shop in (NotedShop, environment(NotedShop, price=4.0))] == [3.0, 4.0]


class Abstract:
    def __init__(self, n_arms, rng=None):
        self.rng = rng

    def select_arm(self, context):
        raise NotImplementedError

    def update(self, arm, reward):
        pass


class BuildsGenerator(Abstract):
    def __init__(self, n_arms, seed, **kwargs):
        super().__init__(n_arms, rng=np.random.default_rng(seed), **kwargs)

    def select_arm(self):
        return int(self.rng.integers(2, 3))


def test_parent_parameter_that_the_subclass_builds_is_not_passed():
    assert simulate(COINS, BuildsGenerator, horizon=5, replications=2).summary().regret[0] == 0
