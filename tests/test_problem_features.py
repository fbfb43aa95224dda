"""Problem features: every field belongs to a feature, and consumers reject undeclared features."""

import dataclasses

import numpy as np
import pytest

from bandits import Context, Policy, Problem, agent
from bandits.errors import UnsupportedProblem
from bandits.feedback_graph import FeedbackGraph
from bandits.problem_features import Feature
from bandits.simulation.wrappers.shuffled_arms import why_not_shuffled


def test_every_field_of_a_problem_belongs_to_one_feature():
    owned = [name for feature in Feature for name in feature.fields]

    assert sorted(owned) == sorted(field.name for field in dataclasses.fields(Problem))


@pytest.mark.parametrize(
    ("fields", "features"),
    [
        ({}, set()),
        ({"noise_sd": np.ones(2)}, {Feature.REWARD_LAW}),
        ({"noise_sd": np.array([1.0, 2.0])}, {Feature.REWARD_LAW, Feature.UNEQUAL_NOISE}),
        ({"feedback": "preference"}, {Feature.OTHER_FEEDBACK}),
        ({"observation_sd": np.ones((2, 2))}, {Feature.SIDE_OBSERVATIONS}),
        ({"edge_probability": 0.5}, {Feature.UNCERTAIN_GRAPH}),
        ({"context": Context(n_features=3, per_arm=True)}, {Feature.CONTEXTS, Feature.ARM_CONTEXTS}),
        ({"context": Context(n_features=3, per_arm=False, sparse=True)}, {Feature.CONTEXTS, Feature.SPARSE_CONTEXTS}),
    ],
)
def test_problem_features_follow_the_set_fields(fields, features):
    assert Problem(n_arms=2, **fields).features == {Feature.ARMS, *features}


def test_asking_for_features_makes_no_noise_matrix():
    problem = Problem(n_arms=2, observation_sd=FeedbackGraph.of_matrix(np.ones((2, 2))))

    assert Feature.SIDE_OBSERVATIONS in problem.features
    assert "_matrix" not in vars(problem)


def test_undeclared_feature_is_unsupported():
    problem = Problem(n_arms=3, n_places=2, reward_range=(0.0, 1.0))

    assert problem.why_unsupported({Feature.SLATES}) is None
    assert problem.why_unsupported({Feature.BUDGETS}) == "does not support slates"
    assert problem.why_unsupported((), {Feature.SLATES: "takes one arm"}) == "takes one arm"


def test_arms_in_groups_are_not_shuffled():
    assert "arms in groups" in why_not_shuffled(Problem(n_arms=3, arm_groups=np.array([0, 0, 1])))


def test_policy_asks_for_the_horizon_only_if_the_agent_lacks_nothing_else():
    with pytest.raises(UnsupportedProblem, match=r"horizon=$"):
        Policy(agent("sequential_halving"), Problem(n_arms=3, reward_range=(0.0, 1.0)))
    with pytest.raises(UnsupportedProblem) as refusal:
        Policy(agent("linucb_disjoint"), Problem(n_arms=3))
    assert "horizon" not in str(refusal.value)
