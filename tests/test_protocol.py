"""Declared abilities and traits, and the protocols of optional methods."""

from __future__ import annotations

import inspect
import re
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from bandits import Bound, Problem, interfaces, protocol
from bandits.protocol import Abilities, Traits
from bandits.registry import entries

OPTIONAL = {
    name: member
    for kind in interfaces.__all__
    for name, member in vars(getattr(interfaces, kind)).items()
    if not name.startswith("_")
}


def test_abilities_are_read_from_class_attributes():
    class Declaring:
        learns_from = "preference"  # without the comma that makes a tuple
        remembers = ["p"]  # noqa: RUF012  # as people write it
        uses_horizon = True

    abilities = Abilities.of(Declaring)

    assert (abilities.learns_from, abilities.remembers, abilities.uses_horizon) == (("preference",), ("p",), True)
    assert Abilities.of(type("Terse", (), {"remembers": "chances"})).remembers == ("chances",)
    assert Abilities.of(object()) == Abilities()


def test_instance_data_named_like_an_ability_is_ignored():
    class WithData:
        def __init__(self):
            self.remembers = np.zeros(3)
            self.drawn_from = 0.5
            self.plays_lists = np.zeros(3)
            self.note = 1
            self.most_rounds = "many"

    assert Abilities.of(WithData()) == Abilities()
    assert Traits.of(WithData()) == Traits()


def test_problem_exposes_fields_and_the_best_slate():
    problem = Problem(n_arms=3, reward_range=(0.0, 1.0), n_learners=2)

    assert (problem.n_arms, problem.reward_range, problem.n_learners, problem.best_action) == (3, (0.0, 1.0), 2, None)
    np.testing.assert_array_equal(problem.best_list(np.array([[1.0], [3.0], [2.0]])), [[1]])


def test_protocol_documents_every_attribute_that_the_engine_reads():
    root = Path(__file__).parents[1]
    files = [path for folder in ("bandits", "environments") for path in (root / folder).rglob("*.py")]
    holder = r'(?:self\._)?(?:agent|player|environment|env|world)|lookup\("(?:agent|environment)", [\w.]+\)\.target'
    attribute_access = re.compile(rf'(?:method|getattr|hasattr)\((?:{holder}), "(\w+)"')
    accessed = {name for path in files for name in attribute_access.findall(path.read_text())}

    assert "bandit" in accessed
    text = Path(protocol.__file__).read_text() + Path(interfaces.__file__).read_text()
    documented = set(re.findall(r"(?:``|def |^    )(\w+)[(`:]", text, flags=re.M))
    assert accessed - documented == set()


def test_supports_needs_every_method_of_a_protocol_and_a_list_for_phases():
    holder = SimpleNamespace(holds=lambda arm: arm, keeps=3, phases=2)
    kinds = [name for name in interfaces.__all__ if interfaces.supports(holder, getattr(interfaces, name))]

    assert kinds == ["SupportsActiveArms"]
    holder.keeps = holder.holds
    holder.phases = [4, 2]
    kinds = [name for name in interfaces.__all__ if interfaces.supports(holder, getattr(interfaces, name))]
    assert kinds == ["SupportsActiveArms", "SupportsActiveSets", "SupportsPhases", "SupportsStickyArms"]


@pytest.mark.parametrize("name", OPTIONAL)
def test_built_in_classes_take_the_arguments_of_an_optional_method(name):
    expected = inspect.signature(getattr(OPTIONAL[name], "__func__", OPTIONAL[name])).parameters

    classes = [entry.target for kind in ("agent", "environment") for entry in entries(kind)]

    methods = [method for cls in classes if inspect.isfunction(method := getattr(cls, name, None))]
    assert methods or name == "adjacency"  # only users' environments compute a graph

    for method in methods:
        inspect.signature(method).bind(*expected)


def test_protocol_subclass_must_implement_the_methods():
    class Incomplete(interfaces.SupportsRecommendation):
        pass

    with pytest.raises(TypeError, match="answer"):
        Incomplete()


def test_numpy_scalars_are_valid_declarations():
    assert Abilities.of(type("Told", (), {"uses_horizon": np.True_})).uses_horizon
    assert Traits.of(type("Table", (), {"most_rounds": np.int64(7)})).most_rounds == 7


@pytest.mark.parametrize("constants", [5, 5.0, np.float32(5), np.array(5.0), [5.0]], ids=repr)
def test_bound_takes_a_number_or_a_list(constants):
    bound = Bound("own", constants, allocation=[np.nan, 2])
    assert bound.constant == 5.0
    assert bound.at(np.array([100])) == pytest.approx([5 * np.log(100)])
    assert (bound.allocation / 2)[1] == 1.0
