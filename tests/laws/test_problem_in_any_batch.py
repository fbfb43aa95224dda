"""Law of batches: the object of a plain agent sees the same `Problem`, whichever replications play beside it."""

import dataclasses
from collections.abc import Mapping
from contextlib import suppress

import numpy as np
import pytest
from environment_examples import EXAMPLES

from bandits import Feedback, Problem, Streams, agent, environment
from bandits.errors import UnsupportedProblem
from bandits.feedback_graph import FeedbackGraph
from bandits.simulation.cell import Cell

FOR_THE_ENGINE = {"extra_names", "preparation", "layers"}  # fields without values of a replication
SEEN = {}  # the problem of each object, by the object's seed


class Spy:
    learns_from = ("reward", "preference")

    def __init__(self, problem, seed):
        SEEN[seed] = problem

    def select_arm(self, available):
        return available[0]

    def update(self, arm, reward):
        pass


class LabelSpy(Spy):
    learns_from = ("label",)

    def estimate(self):
        return np.zeros(1)


class GraphSpy(Spy):
    def update(self, arm, reward, observations):
        pass


class SlateSpy(Spy):
    plays_lists = True


class PointSpy(Spy):
    chooses_points = True


class Hints:
    def __init__(self, streams):
        replications = streams.first + np.arange(streams.size)
        self.problem = Problem(
            n_arms=3,
            absent=lambda t: np.arange(3)[:, None] == (replications + t) % 3,
            info={"hint": lambda t: replications + t, "unit": "ms"},
        )

    def observe(self, t):
        return None

    def step(self, t, action):
        return Feedback(0.0 * action, 0.0 * action)


def describe(value):
    """Return a field as plain data, with the functions of the round called for round 1."""
    if isinstance(value, FeedbackGraph):
        return value.adjacency().tolist()
    if dataclasses.is_dataclass(value):
        fields = {}
        for name in {field.name for field in dataclasses.fields(value)} - FOR_THE_ENGINE:
            with suppress(UnsupportedProblem):  # some graphs have no noise matrix
                fields[name] = describe(getattr(value, name))
        return fields
    if isinstance(value, Mapping):
        return {name: describe(entry) for name, entry in value.items()}
    if callable(value):
        return describe(value(1))
    return value.tolist() if isinstance(value, np.ndarray) else repr(value)


def see_problems(spec, first, size, shuffle_arms=False):
    SEEN.clear()
    problem = spec.build(Streams(5, 2)).problem
    spy = SlateSpy if problem.n_places else Spy
    if problem.has_side_observations:
        spy = GraphSpy
    if problem.feedback == "label":
        spy = LabelSpy
    if problem.box is not None:
        spy = PointSpy
    cell = Cell(
        environment=spec, agent=agent(spy), seed=5, checkpoints=(20,), replications=8, shuffle_arms=shuffle_arms
    )
    streams = Streams(5, size, first)
    played = cell.build_environment(streams)
    player = cell.build_agent(played, streams)
    context = played.observe(1)
    if problem.arriving_learner is not None:  # the object of a learner is built at its first arrival
        player.act(1, context)
    return {seed: [describe(seen), describe(seen.feedback_graph)] for seed, seen in SEEN.items()}


PLAYABLE = [spec for spec in EXAMPLES if spec.name != "replaced_arms"]  # a plain class cannot forget an arm
FIXED = environment("linear", n_arms=5, n_features=3, fixed=True)


@pytest.mark.parametrize(
    "spec",
    [
        FIXED,
        environment("multi_agent", of=FIXED, n_learners=3),
        environment("multi_agent", of=FIXED, n_learners=3, arrival="random"),
        *(pytest.param(spec, marks=pytest.mark.slow) for spec in PLAYABLE),
    ],
    ids=lambda spec: spec.label,
)
def test_plain_agent_sees_the_same_problem_in_any_batch(spec):
    among_few = see_problems(spec, first=2, size=2)
    among_many = see_problems(spec, first=0, size=5)

    seeds = among_few.keys() & among_many.keys()
    assert len(seeds) >= 2
    for seed in seeds:
        np.testing.assert_equal(among_few[seed], among_many[seed])


def test_functions_of_the_round_give_the_values_of_the_own_replication():
    first, second = (problem for problem, _ in see_problems(environment(Hints), first=3, size=2).values())

    assert (first["info"], second["info"]) == ({"hint": [4], "unit": "'ms'"}, {"hint": [5], "unit": "'ms'"})
    assert (first["absent"], second["absent"]) == ([[False], [True], [False]], [[False], [False], [True]])
