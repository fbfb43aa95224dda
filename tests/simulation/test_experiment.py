"""Declarations: checkpoints, keys, parameters."""

from __future__ import annotations

import json
from itertools import pairwise

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest
from hypothesis import given
from hypothesis import strategies as st

from bandits import Experiment, agent, environment, register_agent
from bandits.cli.experiments import adjust_sizes
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.simulation.experiment import make_log_spaced_rounds

ENVIRONMENT = environment("bernoulli", means=[0.9, 0.8])


def make_experiment(**changes):
    fields = {"name": "e", "environments": [ENVIRONMENT], "agents": [agent("ucb1")], "horizon": 100, "replications": 4}
    return Experiment(**(fields | changes))


@given(horizon=st.integers(1, 10**9), count=st.integers(1, 400))
def test_log_spaced_rounds_are_as_many_as_asked_distinct_and_end_at_the_horizon(horizon, count):
    rounds = make_log_spaced_rounds(horizon, count)

    assert len(rounds) == min(horizon, count)
    assert rounds[-1] == horizon
    assert rounds[0] >= 1
    assert all(a < b for a, b in pairwise(rounds))


def test_log_spaced_rounds_are_even_in_log_t_once_integers_allow():
    rounds = make_log_spaced_rounds(10**6, 50)

    ratios = [b / a for a, b in zip(rounds[-20:], rounds[-19:], strict=False)]
    assert max(ratios) / min(ratios) < 1.01


def test_cell_key_depends_only_on_settings_that_affect_results():
    (cell,) = make_experiment().cells()
    same = [
        make_experiment(replications=9),
        make_experiment(name="other", summary="words"),
        make_experiment(agents=[agent("ucb1", c=2)]),
        make_experiment(agents=[agent("ucb1", c=2.0, tie="first")]),
        make_experiment(environments=[environment("bernoulli", means=(0.9, 0.8))]),
    ]

    assert {other.cells()[0].key for other in same} == {cell.key}
    different = [
        make_experiment(seed=1),
        make_experiment(horizon=101),
        make_experiment(agents=[agent("ucb1", c=2.5)]),
        make_experiment(environments=[environment("bernoulli", means=[0.8, 0.9])]),
        make_experiment(every=10),
    ]
    keys = {other.cells()[0].key for other in different}
    assert len(keys) == len(different)
    assert cell.key not in keys


def test_cell_key_is_stable_across_releases():
    """Else they could not be resumed."""
    coins = environment("bernoulli", means=[0.9, 0.8])
    declared = Experiment(name="k", environments=[coins], agents=[agent("ucb1")], horizon=10, replications=2, every=5)

    assert declared.cells()[0].key == "c8ae02f7d7fde2d8"


@pytest.mark.parametrize("parameters", [{}, {"decimal": None}])
def test_parameter_that_an_environment_got_later_changes_no_key(parameters):
    requests = environment("scored", **parameters)
    declared = Experiment(
        name="k", environments=[requests], agents=[agent("thompson_beta")], horizon=10, replications=2, seed=1
    )

    assert declared.cells()[0].key == "cd2b3e0504b44d58"


def test_cell_declared_twice_is_refused():
    with pytest.raises(BadParameter, match="declared twice"):
        make_experiment(agents=[agent("ucb1"), agent("ucb1", c=2.0)]).cells()


def test_declaration_survives_json():
    declared = make_experiment(agents=[agent("ucb1", c=0.5), agent("ucb1_numpy")], extras=("pulls",), every=7)
    read = Experiment.from_json(json.loads(json.dumps(declared.as_json())))

    assert [cell.key for cell in read.cells()] == [cell.key for cell in declared.cells()]


def test_default_that_cannot_be_stored_is_refused():
    @register_agent("odd_default")
    class OddDefault:
        """Takes an object."""

        def __init__(self, problem, streams, *, rule=NotImplemented):
            self.rule = rule

    with pytest.raises(BadParameter, match="rule: cannot store an object of type"):
        make_experiment(agents=[agent("odd_default")]).cells()


def test_override_changes_the_named_parameter_only():
    changed = make_experiment(agents=[agent("ucb1"), agent("ucb1_numpy")]).override("ucb1.c", 0.5)

    assert [spec.parameters["c"] for spec in changed.agents] == [0.5, 2.0]


def test_chained_sweeps_give_the_cartesian_product():
    swept = make_experiment(
        environments=[environment("gaussian", best=1.0, gap=0.5, n_arms=3), ENVIRONMENT],
        agents=[agent("ucb1"), agent("uniform")],
    )
    swept = swept.sweep("gaussian.gap", [0.1, 0.2]).sweep("ucb1.c", (0.5, 1, 2))

    assert [spec.label for spec in swept.agents] == ["ucb1(c=0.5)", "ucb1(c=1)", "ucb1(c=2)", "uniform"]
    assert [spec.name for spec in swept.environments] == ["gaussian", "gaussian", "bernoulli"]

    cells = swept.cells()
    assert len(cells) == len({cell.key for cell in cells}) == 3 * 4
    from bandits.analysis.results.log import Log

    table = Log.in_memory(pa.Table.from_pylist(*swept.describe(cells)), {}).parameters()
    np.testing.assert_array_equal(table["environment.gap"][::4], [0.1, 0.2, np.nan])
    np.testing.assert_array_equal(table["agent.c"][:4], [0.5, 1.0, 2.0, np.nan])
    assert "agent.reward_range" not in table.columns
    assert table[["environment", "agent"]].drop_duplicates().shape[0] == 12


def test_joint_sweep_is_replaced_by_a_later_sweep():
    joint = make_experiment(environments=[environment("gaussian", best=1.0, gap=0.5, n_arms=3)], agents=[agent("ucb1")])
    joint = joint.sweep("ucb1.c, ucb1.scale", [(1, 2), (2, 1)])

    assert [spec.label for spec in joint.agents] == ["ucb1(c=1, scale=2)", "ucb1(c=2, scale=1)"]
    again = joint.sweep("ucb1.c, ucb1.scale, gaussian.gap", [(3, 4, 0.1), (3, 4, 0.2), (4, 5, 0.2)])
    assert [cell.label for cell in again.cells()] == [
        f"ucb1(c={c}, scale={scale}) on gaussian(best=1, gap={gap}, n_arms=3)"
        for c, scale, gap in [(3, 4, 0.1), (3, 4, 0.2), (4, 5, 0.2)]
    ]
    assert [len(rows) for rows in again.tied] == [3]
    assert not again.override("ucb1.c", 1).override("ucb1.scale", 1).tied, "one parameter is tied to nothing"


def test_lists_and_numbers_can_change_together():
    arms = [[0.9, 0.5], [0.8, 0.2, 0.1]]
    swept = make_experiment().sweep("bernoulli.means, ucb1.c", [(arms[0], 1), (np.array(arms[1]), 4)])

    assert [(cell.environment.given["means"], cell.agent.given["c"]) for cell in swept.cells()] == [
        (arms[0], 1),
        (arms[1], 4),
    ]


@pytest.mark.parametrize(
    ("target", "values", "message"),
    [
        ("ucb1.c", [], "give a list of values"),
        ("ucb1.c", 2.0, "give a list of values, got 2.0"),
        ("ucb1.c", "abc", "give a list of values, got 'abc'"),
        ("ucb1", [1], "not of the form name.parameter"),
        ("ucb2.c", [1], "no .*'ucb2'"),
        ("ucb1.d", [1], "has no parameter 'd'"),
        ("ucb1.c", [1, 1.0], "declared twice"),
        ("ucb1.c, ucb1.scale", [(1, 2), (1, 2, 3)], r"expected 2 values in a row, got \[1, 2, 3\]"),
    ],
)
def test_invalid_sweep_is_rejected(target, values, message):
    with pytest.raises(BadParameter, match=message):
        make_experiment().sweep(target, values).cells()


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"horizon": 0}, "horizon must be"),
        ({"horizon": 2.5}, "horizon must be"),
        ({"horizon": True}, "horizon must be"),
        ({"replications": -1}, "replications must be"),
        ({"seed": 2**64}, "seed must be"),
        ({"seed": 1.5}, "seed must be"),
        ({"agents": []}, "has no agents"),
        ({"environments": []}, "has no environments"),
        ({"agents": [1]}, "must be declared with agent"),
        ({"agents": [ENVIRONMENT]}, "expected an agent, got environment"),
        ({"every": 0}, "every must be"),
        ({"extras": ("pull",)}, "extras may contain"),
    ],
)
def test_wrong_declaration_is_refused(changes, message):
    with pytest.raises(BadParameter, match=message):
        make_experiment(**changes)


@pytest.mark.parametrize("rounds", [(), (0, 5), (5, 101)])
def test_checkpoints_outside_the_horizon_are_refused(rounds):
    with pytest.raises(BadParameter, match="checkpoint"):
        make_experiment(checkpoints=rounds).cells()


def test_changed_horizon_keeps_earlier_listed_checkpoints():
    listed = make_experiment(checkpoints=(20, 40, 60))

    assert adjust_sizes(listed, horizon=45).recorded_rounds == (20, 40, 45)
    assert adjust_sizes(listed, horizon=10).recorded_rounds == tuple(range(1, 11)), "as if none were listed"
    assert adjust_sizes(listed, horizon=45, checkpoints=2).recorded_rounds == (1, 45)
    assert make_experiment(horizon=1000, checkpoints=(20, 40, 1000)).smoked().recorded_rounds == (20, 40, 50)
    assert adjust_sizes(listed, horizon=80).recorded_rounds == (20, 40, 60, 80)
    assert adjust_sizes(make_experiment(every=10), checkpoints=2).recorded_rounds == (1, 100), (
        "what is asked for now counts"
    )


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({}, "describe the instance in one way"),
        ({"means": [0.5], "prior": "uniform", "n_arms": 3}, "describe the instance in one way"),
        ({"means": [0.5, 0.2], "n_arms": 3}, "n_arms is 3 but means has 2"),
        ({"prior": "unifrom", "n_arms": 3}, "prior must be one of"),
        ({"prior": "beta:2", "n_arms": 3}, "2 numbers.*beta:1,1.*'beta:2'"),
        ({"prior": "uniform:1,0", "n_arms": 3}, "takes the lower number first"),
        ({"prior": "uniform"}, "n_arms must be .* at least 1, got no value"),
        ({"best": 0.5, "n_arms": 3}, "best and gap are both required"),
        ({"best": 0.5, "gap": -0.1, "n_arms": 3}, "gap must be at least 0"),
        ({"best": 0.5, "gap": 0.6, "n_arms": 3}, "not a probability"),
        ({"means": [[0.5]]}, "means .*list of numbers"),
        ({"means": "high"}, "means must be"),
    ],
)
def test_wrong_instance_is_refused(parameters, message):
    with pytest.raises(BadParameter, match=message):
        make_experiment(environments=[environment("bernoulli", **parameters)]).cells()


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"means": [[0.5, 0.4]], "starts": [2]}, "starts must be"),
        ({"means": [[0.5, 0.4]], "starts": [1.5]}, "starts .*list of whole numbers"),
        ({"means": [[0.5, 0.4], [0.4, 0.5]], "starts": [1]}, "starts must be"),
        ({"means": [[0.5, 0.4], [0.4, 0.5]], "starts": [1, 1]}, "starts must be"),
        ({"means": [[0.5, 0.4], [0.4]], "starts": [1, 5]}, "same number of arms"),
        ({"means": [[0.5, float("nan")]], "starts": [1]}, "finite"),
        ({"means": [[0.5, 2.0]], "starts": [1]}, "not a probability"),
        ({"means": [[0.5]], "starts": [1], "rewards": "poisson"}, "one of 'bernoulli', 'gaussian'"),
        ({"means": [[0.5]]}, "needs the parameter 'starts'"),
    ],
)
def test_wrong_piecewise_instance_is_refused(parameters, message):
    with pytest.raises(BadParameter, match=message):
        make_experiment(environments=[environment("piecewise", **parameters)]).cells()


def test_experiment_that_no_agent_can_play_is_refused():
    gaussian = environment("gaussian", means=[0.5, 0.2])

    with pytest.raises(UnsupportedProblem, match="no agent of 'e' can play"):
        make_experiment(environments=[gaussian], agents=[agent("thompson_beta")]).cells()


@pytest.mark.parametrize("values", [pd.Series([0.25, 0.5]), np.array([0.25, 0.5], np.float32), (0.25, 0.5)])
def test_array_like_parameters_are_equivalent_to_lists(values):
    """The label is that of the stored numbers, for tables are read from there."""
    spec = environment("bernoulli", means=values)
    plain = environment("bernoulli", means=[0.25, 0.5])

    assert (spec.parameters, spec.label) == (plain.parameters, plain.label)


def test_spec_copies_array_parameters():
    means = np.array([0.25, 0.5])
    first = environment("bernoulli", means=means)
    again = environment("bernoulli", means=(m for m in means))
    means[0] = 0.75

    assert first.parameters["means"] == again.parameters["means"] == [0.25, 0.5]
    assert (
        len(make_experiment(environments=[first, again.with_parameters(means=means)]).sweep("ucb1.c", [1, 2]).cells())
        == 4
    )


def test_data_frame_parameter_is_read_as_values():
    with pytest.raises(BadParameter, match=r"list of numbers.*\[\[0.25, 0.5\]\]"):
        environment("bernoulli", means=pd.DataFrame([[0.25, 0.5]])).parameters  # noqa: B018 - checks them


def test_title_changes_the_label_but_not_the_key():
    plain = make_experiment()
    named = make_experiment(environments=[ENVIRONMENT.named("E12: hub & $spokes$")])

    assert [c.key for c in named.cells()] == [c.key for c in plain.cells()]
    assert named.cells()[0].label.endswith(" on E12: hub & $spokes$")

    read = Experiment.from_json(json.loads(json.dumps(named.as_json())))
    assert read.environments[0].label == "E12: hub & $spokes$"
    assert "title" not in plain.as_json()["environments"][0]


def test_title_shows_later_parameter_changes():
    changed = make_experiment(agents=[agent("ucb1").named("classic")]).override("ucb1.c", 4.0)

    assert changed.agents[0].label == "classic(c=4)"
    assert [one.label for one in changed.sweep("ucb1.c", [1, 2]).agents] == ["classic(c=1)", "classic(c=2)"]


def test_agents_that_a_new_value_makes_equal_are_played_once():
    swept = make_experiment(agents=[agent("ucb1").named("mine"), agent("uniform")]).sweep("ucb1.c", [1, 2])

    assert [cell.agent.label for cell in swept.override("ucb1.c", 3).cells()] == ["mine(c=3)", "uniform"]


@pytest.mark.parametrize("title", ["", "  ", "two\nlines", None])
def test_title_is_one_line_of_text(title):
    with pytest.raises(BadParameter, match=r"title .*one line"):
        ENVIRONMENT.named(title)


def test_duplicate_titles_are_rejected():
    with pytest.raises(BadParameter, match=r"'ucb1'.*title"):
        make_experiment(agents=[agent("ucb1"), agent("moss").named("ucb1")])


def test_cells_are_in_the_declared_order():
    team = environment("collaborative")
    players = [agent("uniform"), agent("isolated_ucb")]
    study = Experiment(name="mixed", environments=[team], agents=players, horizon=5, replications=2)

    assert [cell.agent.name for cell in study.cells()] == ["uniform", "isolated_ucb"]
