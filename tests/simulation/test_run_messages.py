"""A warning about an environment comes once, and a refusal recommends only agents that can play."""

import re
import warnings

import numpy as np
import pytest

from bandits import Experiment, Feedback, Problem, environment, simulate
from bandits.errors import BadParameter
from bandits.registry import entries
from bandits.simulation.job import SimulationJob

AGENTS = ["uniform", "ucb1", "thompson_beta"]
MEANS = [0.2, 0.4, 0.7]


def declare(where, agents):
    return Experiment(name="x", environments=[where], agents=agents, horizon=8, replications=2)


class Nearby:
    n_arms = 3
    reward_range = (0, 1)

    def __init__(self, rng, world_rng):
        self.means = world_rng.uniform(0.2, 0.8, 3) + rng.uniform(-0.05, 0.05, 3)

    def step(self, arm):
        return self.means[arm], self.means.max() - self.means[arm]


class OutOfRange:
    problem = Problem(n_arms=2, reward_range=(0, 1), observation_sd=np.full((2, 2), 0.5))

    def step(self, arm):
        return Feedback(0.5, 0.0, np.array([0.5, 1.5]))


class Complains:
    def select_arm(self):
        warnings.warn("a complaint", stacklevel=1)
        return 0

    def update(self, arm, reward):
        pass


def test_remark_of_the_plan_comes_once_and_names_the_agents():
    with pytest.warns(UserWarning, match="^uniform, ucb1 and thompson_beta on multi_agent.*world_rng") as caught:
        declare(environment("multi_agent", of=environment(Nearby), n_learners=3), AGENTS).plan()

    assert len(caught) == 1


def test_warning_of_a_round_comes_once_and_points_at_the_caller():
    with pytest.warns(UserWarning, match="outside its reward_range") as caught:
        simulate(OutOfRange, AGENTS, horizon=8, replications=2)

    assert [warning.filename for warning in caught] == [__file__]


def test_only_the_notes_of_an_agent_name_the_agent():
    cells = declare(OutOfRange, ["uniform", Complains]).cells()

    notes = {note for cell in cells for note in SimulationJob(cell).run(0, 2).list_notes()}

    assert sorted(note.partition(":")[0] for note in notes) == ["complains on out_of_range", "out_of_range"]


class Sleeping(Nearby):
    problem = Problem(n_arms=3, reward_range=(0, 1), absent=lambda t: np.arange(3) == t % 3)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    ("where", "refused", "recommended"),
    [
        (Sleeping, "exp3", {"ucb1"}),
        (
            environment("multi_agent", of=f"bernoulli(means={MEANS})", n_learners=2, arrival="random"),
            "gosine",
            {"broadcast_thompson", "centralised"},
        ),
        (
            environment("bernoulli_side_observations", means=MEANS, graphs=["cycle", "revealing"], self_loops=False),
            "ucb1",
            {"exp3_g"},
        ),
        (
            environment("bernoulli_side_observations", means=MEANS, graphs=["cycle", "star"]),
            "ucb_max_n",
            {"information_index", "pooled_thompson", "pooled_ucb"},
        ),
        (environment("bernoulli_side_observations", means=MEANS, graph="cycle"), "ucb_bwk", {"ucb1"}),
    ],
)
def test_refusal_recommends_only_agents_that_can_play(where, refused, recommended):
    _, (left_out,) = declare(where, [refused, *recommended]).plan()

    assert (
        set(re.findall(r"\w+", left_out.reason)) & {entry.name for entry in entries("agent")} - {refused} == recommended
    )


class Visitors:
    n_arms = 2

    def user(self, t):
        return t % 3

    def step(self, arm):
        return 1.0, 0.0


@pytest.mark.parametrize(
    ("members", "n_learners"), [({"n_users": 3}, None), ({"user_names": ["a", "b", "c"]}, None), ({}, 3)]
)
def test_number_of_users_is_declared_or_given(members, n_learners):
    team = environment(
        "multi_agent", of=environment(type("Users", (Visitors,), members)), arrival="users", n_learners=n_learners
    )

    log = simulate(team, "uniform", horizon=4, replications=1, extras="learners")

    assert log.to_pandas(at=4)["reward"].tolist() == [1, 2, 1]


def test_unknown_number_of_users_names_the_attribute():
    with pytest.raises(BadParameter, match="an attribute n_users"):
        simulate(environment("multi_agent", of=environment(Visitors), arrival="users"), "uniform", horizon=4)
