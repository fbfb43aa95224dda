"""Each numeric parameter of a built-in environment changes the play, is refused, gets a warning, or has a reason."""

from __future__ import annotations

import inspect
import pickle
import warnings
from collections.abc import Sequence
from typing import get_args, get_origin, get_type_hints

import numpy as np
import pandas as pd
import pytest
from environment_examples import SIZE, any_actions, build, every_environment

from bandits import environment, simulate
from bandits.environments import Collaborative, Piecewise
from bandits.errors import UsageError
from bandits.protocol import Traits
from bandits.simulation.specs import Spec

TOLD = "agents are told the value, and rewards do not depend on it"
REASONS = {
    "collaborative": {"peers": TOLD, "max_exchanges": TOLD},
    "multi_agent": {"peers": TOLD, "max_exchanges": TOLD},
    "structured": dict.fromkeys(["lipschitz", "low", "high", "positions"], TOLD),
    "warm_start": {"rounds": "agents learn these rounds, and rewards do not depend on them"},
    "arms": {"interval": TOLD},
    "scored": {"not_rated": "a code that a table need not have"},
    "relaxation": {"interval": TOLD},
    "reward_sequence": {"interval": TOLD},
    "gymnasium": {"reward_range": TOLD},
    "deep_sea": {"solved_below": "defines a metric"},
    "failures": {"neighbours": "defines a metric"},
}
CONDITIONAL_REASONS = [
    ({"graph": "standard"}, {"edge_probability", "sigma"}, "the graph has no edges, as the run's note says"),
    ({"graph": "barabasi_albert"}, {"draw"}, "the examples have so few arms that there is only one such graph"),
    ({"budget": 3}, {"away", "splits"}, "the example's messages run out before the fault ends"),
    ({"graph": [[0, 1], [1, 2, 3]]}, {"graph"}, "the order of cliques has no meaning"),
]
TABLE = pd.DataFrame(np.random.default_rng(0).random((60, 3)), columns=["x", "y", "z"])
FURTHER_EXAMPLES = {
    "arms": [{"data": TABLE}],
    "changing_linear": [{"n_arms": 2, "n_features": 2, "parameters": [[0.3, 0.4]]}],
    "labels": [{"data": TABLE, "label": "y"}],
    "scored": [{"data": TABLE, "scores": ["x", "y"]}],
}


def list_leaves(annotation):
    """Return the types and the literal values inside an annotation."""
    if get_origin(annotation) is None:
        return [annotation]
    return [get_origin(annotation), *(leaf for part in get_args(annotation) for leaf in list_leaves(part))]


def list_other_values(value, leaves):
    """Return some other values of a number, or of a list of numbers."""
    if isinstance(value, list | tuple) and value:
        return [[*value[:-1], last] for last in list_other_values(value[-1], leaves)] + [value[::-1]]
    if isinstance(value, list | tuple) or (value is None and Sequence in leaves):
        return [1, 2, 0.37, [-1, 2], [[0, 2, 9]], *([0.37] * n for n in range(2, 6)), [1]]
    if float in leaves:
        return [0.6 * value, 0.01 * value, 3.0 * value] if isinstance(value, int | float) and value else [0.37, 2.5]
    return [value + 1, value - 1, 2] if isinstance(value, int) else [1, 2, 3]


def record_play(name, parameters):
    """Return all that agents get from random actions, with the warnings; None if the parameters are refused."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        try:
            env = build(environment(name, **parameters))
        except UsageError, ValueError:
            return None
        network = env.problem.network
        rounds = []
        for t, action in enumerate(any_actions(env)[: Traits.of(env).most_rounds], start=1):
            rounds.append(pickle.dumps(env.observe(t)))
            if env.problem.absent is not None:
                rounds.append(pickle.dumps(env.problem.absent(t)))
            rounds.append(pickle.dumps(env.step(t, np.ascontiguousarray(action))))
            if network is not None:
                arrives = network.route(t, np.ones((len(network.pairs), SIZE), dtype=np.int64))
                rounds.append(pickle.dumps((arrives, network.pairs, network.delay)))
    return rounds, " ".join(str(warning.message) for warning in caught)


def includes(parameters, part):
    return all(repr(parameters.get(name)) == repr(value) for name, value in part.items())


def find_idle_parameters(entry):
    """Yield each numeric parameter without an effect, with its example. The examples also get each choice of words."""
    leaves = {name: list_leaves(hint) for name, hint in get_type_hints(entry.target.__init__).items()}
    choices = [{name: leaf} for name in leaves for leaf in leaves[name] if isinstance(leaf, str)]
    choices += [{name: flag} for name in leaves if bool in leaves[name] for flag in (False, True)]
    numeric = [name for name in leaves if {int, float} & {*leaves[name]} and name not in REASONS.get(entry.name, ())]
    defaults = {name: parameter.default for name, parameter in inspect.signature(entry.target).parameters.items()}
    aliases = dict(getattr(entry.target, "parameter_aliases", ()))

    for example in (*entry.target.examples, *FURTHER_EXAMPLES.get(entry.name, ())):
        example = {aliases.get(name, name): value for name, value in example.items()}
        other_choices = [choice for choice in choices if not includes(defaults | example, choice)]
        for given in (example | choice for choice in ({}, *other_choices)):
            if (expected := record_play(entry.name, given)) is None:
                continue
            for name in numeric:
                value = (defaults | given)[name]
                others = [other for other in list_other_values(value, leaves[name]) if other != value]
                plays = [play for other in others if (play := record_play(entry.name, given | {name: other}))]
                is_implied = name.startswith("n_") and value is None and len(plays) == 1  # other sizes are refused
                is_idle = all(rounds == expected[0] and name not in said.split() for rounds, said in plays)
                if plays and is_idle and not is_implied:
                    yield name, given


@pytest.mark.slow
@every_environment
def test_no_numeric_parameter_is_silently_ignored(entry):
    unexplained = [
        (name, given)
        for name, given in find_idle_parameters(entry)
        if not any(name in names and includes(given, condition) for condition, names, _ in CONDITIONAL_REASONS)
    ]

    assert unexplained == []


@pytest.mark.parametrize(
    ("name", "given", "idle", "remedy"),
    [
        ("linear", {"n_arms": 2, "n_features": 2, "link": "logistic"}, "sd", {"link": "identity"}),
        ("changing_linear", {"n_arms": 2, "n_features": 2, "link": "logistic"}, "sd", {"link": "identity"}),
        ("linear", {"n_arms": 2, "n_features": 1, "parameter": [0.5]}, "parameter_norm", {"parameter": None}),
        ("duels", {"ratings": [1100, 1200]}, "spread", {"ratings": None, "n_options": 2}),
        ("labels", {"data": TABLE, "label": "y"}, "side", {"data": "spring", "label": None}),
        ("scored", {"data": TABLE, "scores": ["x", "y"]}, "cost_weight", {"costs": [0.1, 0.2]}),
    ],
)
def test_idle_parameter_gets_a_warning_that_both_remedies_end(name, given, idle, remedy):
    default = inspect.signature(environment(name, **given).entries[0].target).parameters[idle].default
    for value in (3, default):
        with pytest.warns(UserWarning, match=f"^{idle} has no effect"):
            build(environment(name, **given, **{idle: value}))

    with warnings.catch_warnings(action="error"):
        build(environment(name, **given))
        build(Spec.from_json("environment", environment(name, **given).as_json()))  # as `resume` does
        build(pickle.loads(pickle.dumps(environment(name, **given))))  # as a worker does
        build(environment(name, **environment(name, **given).parameters))  # a copy
        build(environment(name, **given | remedy, **{idle: 3}))


def test_sweep_of_rewards_beside_one_sd_plays_and_stores_the_warning():
    team = environment("collaborative", means=[[0.3, 0.8]], n_learners=2, sd=0.1, rewards="bernoulli")

    with pytest.warns(UserWarning, match="rewards='gaussian'"):
        log = simulate([team, team.with_parameters(rewards="gaussian")], "ucb1", horizon=10, replications=2)

    assert len(log.summary()) == 2
    assert str(log).count("sd has no effect") == 1


class Forwarding(Piecewise):
    def __init__(self, streams, *, sd: float = 1.0):
        super().__init__(streams, means=[[0.3, 0.8]], starts=[1], sd=sd)


class ForwardingTeam(Collaborative):
    def __init__(self, streams, *, sd: float = 1.0):
        super().__init__(streams, means=[[0.3, 0.8]], n_learners=2, sd=sd)


@pytest.mark.parametrize("sd", [0.25, 1.0])
@pytest.mark.parametrize(
    ("subclass", "parent"),
    [
        (Forwarding, environment("piecewise", means=[[0.3, 0.8]], starts=[1], rewards="gaussian")),
        (ForwardingTeam, environment("collaborative", means=[[0.3, 0.8]], n_learners=2, rewards="gaussian")),
    ],
)
def test_subclass_that_passes_only_sd_plays_gaussian_rewards(subclass, parent, sd):
    built, expected = build(environment(subclass, sd=sd)), build(parent.with_parameters(sd=sd))
    action = np.zeros((2, SIZE) if subclass is ForwardingTeam else SIZE, dtype=np.int64)

    assert np.array_equal(built.step(1, action).reward, expected.step(1, action).reward)


@pytest.mark.parametrize("weight", [1, 3])
def test_weight_of_costs_by_name_gets_no_warning(weight):
    ratings = pd.DataFrame({"who": [1, 1, 2, 2], "what": ["y", "x", "x", "y"], "stars": [1, 2, 3, 5]})
    columns = {"user": "who", "item": "what", "rating": "stars"}

    with warnings.catch_warnings(record=True, action="always") as caught:
        build(environment("scored", data=ratings, **columns, costs={"y": 0.5, "x": 0.25}, cost_weight=weight))

    assert caught == []
