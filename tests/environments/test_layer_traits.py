"""Traits and optional methods that graph_feedback, structured and multi_agent pass on from the inner environment."""

from dataclasses import replace

import numpy as np
import pandas as pd
import pytest

from bandits import Feedback, Problem, Streams, environment, simulate
from bandits.protocol import Traits

MEANS = np.array([0.25, 0.75, 0.5])
DECLARATIONS = {
    "regret_unknown": True,
    "regret_is_gap": False,
    "most_rounds": 17,
    "leading_metric": "revenue",
    "uniform_regret": 0.25,
    "unlisted_reward": -1.5,
}
LAYERS = {
    "graph": lambda of: environment("graph_feedback", of=of, graph="cycle"),
    "structure": lambda of: environment("structured", of=of, unimodal=True),
    "team": lambda of: environment("multi_agent", of=of, n_learners=2),
    "arrivals": lambda of: environment("multi_agent", of=of, n_learners=2, arrival="cyclic"),
}
DROPPED_TRAITS = {
    "team": ("uniform_regret", "unlisted_reward"),
    "arrivals": ("uniform_regret", "unlisted_reward", "leading_metric"),
}


class Shop:
    note = "Prices are net."

    def __init__(self, streams, *, trait="leading_metric", price=3.0):
        self.size = streams.size
        self.price = price
        self.problem = Problem(n_arms=3, reward_range=(0, 1))
        setattr(self, trait, DECLARATIONS[trait])

    def begin(self, horizon):
        self.problem = self.problem.replace(reward_range=(0, horizon))

    def observe(self, t):
        """There is no context."""

    def outcomes(self, t):
        means = np.repeat(MEANS[:, None], self.size, axis=1)
        return means, means

    def step(self, t, action):
        return Feedback(MEANS[action], MEANS.max() - MEANS[action])

    def best_action(self, t):
        return np.full(self.size, 1)

    def log(self, t):
        return {"revenue": np.full(self.size, self.price * t)}


def build_layer(layer, inner):
    return LAYERS[layer](inner).build(Streams(0, 2))


def test_declarations_cover_all_traits():
    assert {*DECLARATIONS, "note"} == vars(Traits()).keys()


@pytest.mark.parametrize("trait", DECLARATIONS)
@pytest.mark.parametrize("layer", LAYERS)
def test_layer_keeps_the_traits_that_still_hold(layer, trait):
    expected = {} if trait in DROPPED_TRAITS.get(layer, ()) else {trait: DECLARATIONS[trait]}

    traits = Traits.of(build_layer(layer, environment(Shop, trait=trait)))

    assert replace(traits, note=None) == Traits(**expected)
    assert traits.note.startswith(Shop.note)


@pytest.mark.parametrize("layer", LAYERS)
def test_layer_shows_the_problem_that_begin_has_set(layer):
    world = build_layer(layer, environment(Shop))

    world.begin(7)

    assert world.problem.reward_range == (0, 7)


@pytest.mark.parametrize("layer", ["graph", "structure"])
def test_layer_passes_on_optional_methods(layer):
    watched = []

    class WatchingShop(Shop):
        def watch(self, agent):
            watched.append(agent)

        def remarks(self, agent):
            return [f"{agent} ignores prices"]

    world = build_layer(layer, environment(WatchingShop))

    world.watch("greedy")

    assert watched == ["greedy"]
    assert world.remarks("greedy")[0] == "greedy ignores prices"
    assert world.best_action(1).tolist() == [1, 1]
    assert world.log(5)["revenue"].tolist() == [15, 15]


@pytest.mark.parametrize("layer", ["graph", "team", "arrivals"])
def test_layer_shows_contexts_in_the_form_that_the_agent_reads(layer):
    table = pd.DataFrame({"x": [0.5, 1.5, 3.5] * 2, "y": list("abcbca")})
    world = build_layer(layer, environment("classification", data=table, label="y"))
    assert not world.problem.context.sparse

    world.show_contexts("sparse")

    assert world.problem.context.sparse


def test_each_learner_logs_the_columns_of_its_bandit():
    shop = environment(Shop, trait="regret_unknown")
    team = environment("multi_agent", of=shop, per_bandit={"price": [2.0, 7.0]}, assignment=[1, 0, 1])

    log = simulate(team, "uniform", horizon=5, replications=2, checkpoints=1, extras=("learners",))

    assert log.to_pandas()["revenue"].tolist() == [35, 10, 35] * 2
    assert not {"regret", "worst_regret"} & {*log.to_pandas()}


def test_arriving_learners_of_one_bandit_log_its_columns_once():
    log = simulate(LAYERS["arrivals"](environment(Shop)), "uniform", horizon=5, replications=2, checkpoints=1)

    assert log.to_pandas()["revenue"].tolist() == [15, 15]


def test_arriving_learners_of_several_bandits_warn_of_dropped_log_columns():
    team = environment(
        "multi_agent", of=environment(Shop), per_bandit={"price": [2, 7]}, n_learners=2, arrival="cyclic"
    )

    with pytest.warns(UserWarning, match="log columns of .* are left out, because multi_agent with arriving"):
        log = simulate(team, "uniform", horizon=5, replications=2)

    assert "revenue" not in log.to_pandas()
