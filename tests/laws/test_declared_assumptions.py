"""An agent declares its assumptions where it is registered, whether it is built in or a user's."""

from __future__ import annotations

import re
import warnings
from pathlib import Path
from typing import get_args

import numpy as np
import pytest

from bandits import Assumption, Experiment, agent, environment, load_plugin, register_agent, run, simulate
from bandits.agents.stochastic.ucb1 import UCB1
from bandits.cli.source_copy import copy_source
from bandits.errors import AssumptionWarning, BadParameter
from bandits.registry import entries, find, lookup
from bandits.registry.assumptions import AssumptionName
from bandits.scheduler import Settings
from bandits.simulation.cells.assumptions.notes import COMMON_ASSUMPTIONS
from bandits.simulation.cells.assumptions.rules import RULES
from laws.verdicts import read_notes

# The built-in agents that declare nothing. List a new agent here only if test_all.py finds no missing note for it.
WITHOUT_ASSUMPTIONS = """
    always atsidakou bootstrapped_dqn cascade_ucb1 chawla_context_aware chawla_context_unaware chebcb ckl_ucb cma
    correlated_halving cts d_logistic_thompson double_thompson dqn ecolog fixed_budget fixed_omega glm_ucb gloc
    gosine_context_aware gosine_context_unaware greedy hashed_ucb horizon_index imed_ub instance_optimal isolated_ucb
    kl_lucb knowledge_gradient learned_sampling leverage_sampling lin_ts_auto linucb_auto logistic_thompson lora_linucb
    lp_thompson lp_tracking lucb mc_top_m mnl_ucb musical_chairs nelder_mead nsga2 oracle ossb osub pbm_ucb pooled_ids
    preference_psrl primal_dual_bwk projection_ensemble psrl pypop7 q_learning random_search rmed1 rucb
    same_bandit_gosine self_sparring sequential_halving sic_mmab stacked_ucb successive_elimination thompson_lp
    top_two_thompson toprank tpe track_and_stop tsallis_inf_binned ucb_bwk ucb_glm ucbvi_practical uniform wgs
"""
LARGE = environment("gaussian", means=[10.0, 70.0, 30.0], sd=20.0)
COUNTS = environment("arms", family="poisson", means=[30.0, 40.0])
RARE = environment("bernoulli", means=[0.01, 0.03, 0.005])


class Optimist:
    def __init__(self, n_arms, bonus=1.0, tie="first"):
        self.bonus = bonus
        self.pulls = np.ones(n_arms)
        self.sums = np.zeros(n_arms)

    def select_arm(self):
        return int(np.argmax(self.sums / self.pulls + self.bonus / np.sqrt(self.pulls)))

    def update(self, arm, reward):
        self.pulls[arm] += 1
        self.sums[arm] += reward


class OnArrays:
    def __init__(self, problem, streams, *, bonus=1.0):
        self.action = np.zeros(streams.size, dtype=np.int64)

    def act(self, t, context=None):
        return self.action

    def update(self, t, action, feedback):
        pass


def test_each_built_in_agent_declares_assumptions_or_is_listed_as_having_none():
    undeclared = {entry.name for entry in entries("agent") if entry.built_in and not entry.assumes}

    assert undeclared == set(WITHOUT_ASSUMPTIONS.split())


def test_built_in_agents_recommend_only_registered_agents():
    assumptions = [*COMMON_ASSUMPTIONS, *(assumption for entry in entries("agent") for assumption in entry.assumes)]

    assert {assumption.use for assumption in assumptions} - {""} <= {entry.name for entry in entries("agent")}


def test_each_name_has_a_rule_and_a_row_in_the_manual():
    page = (Path(__file__).parents[2] / "docs/reference/agent-rules.md").read_text(encoding="utf-8")
    rows = re.findall(r"(?m)^\| `(\w+)` \| (\w+) \|", page.partition("## Assumptions")[2].partition("\n## ")[0])

    assert list(get_args(AssumptionName)) == list(RULES)
    assert rows == [(name, rule.topic) for name, rule in RULES.items()]


@pytest.mark.parametrize("cls", [Optimist, OnArrays])
def test_users_agent_gets_the_note_that_it_declares(cls):
    register_agent("mine", assumes=[Assumption("unit_scale", tune="bonus", use="imed")])(cls)

    with pytest.warns(AssumptionWarning, match="vary by about 1, but .*: set bonus, or use imed$"):
        log = simulate(LARGE, "mine", horizon=100, replications=2)

    assert list(log.cells[0].assumptions) == ["scale"]
    assert read_notes(LARGE, agent("mine", bonus=30.0)) == []
    assert read_notes(RARE, "mine") == []


def test_declaration_changes_no_key_and_no_number():
    def play(**options):
        register_agent("mine", **options)(Optimist)
        (cell,) = Experiment(name="x", environments=[LARGE], agents=["mine"], horizon=50, replications=2).cells()
        return cell.key, simulate(LARGE, "mine", horizon=50, replications=2).to_pandas()["regret"].tolist()

    assert play() == play(assumes=["unit_scale"])


def test_advised_values_and_parameters_in_unless_remove_the_note():
    register_agent("mine", assumes=[Assumption("rare_ties", unless=["bonus"], tune={"tie": "random"})])(Optimist)

    assert read_notes(RARE, "mine")[0].endswith("lowest arm: set tie='random'")
    assert read_notes(RARE, agent("mine", tie="last"))
    assert read_notes(RARE, agent("mine", tie="random")) == []
    assert read_notes(RARE, agent("mine", bonus=0.1)) == []


def test_first_broken_assumption_of_a_topic_counts_in_any_order_of_declaration():
    register_agent("mine", assumes=["unit_scale", "declared_scale"])(Optimist)

    (note,) = read_notes(COUNTS, "mine")

    assert "declares neither a range nor a noise level" in note


def test_users_agent_keeps_its_note_inside_a_built_in_wrapper():
    register_agent("mine", assumes=["rare_ties"])(Optimist)
    team = environment("multi_agent", of=RARE, n_learners=3)

    assert "rarely tied" in read_notes(team, agent("centralised", learner="mine"))[0]


@pytest.mark.slow
def test_declaration_reaches_the_workers_of_a_run(tmp_path):
    register_agent("mine", assumes=[Assumption("unit_scale", unless=["bonus"])])(Optimist)
    study = Experiment(name="x", environments=[LARGE], agents=["mine"], horizon=50, replications=2)

    with pytest.warns(AssumptionWarning, match="vary by about 1"):
        run(study, tmp_path / "run", settings=Settings(backend="pool", workers=1))


@pytest.mark.parametrize(
    ("declare", "words"),
    [
        (lambda: "unit_scale", "assumes must be a list"),
        (lambda: ["unit_scal"], "'unit_scal' is no known assumption. Did you mean 'unit_scale'"),
        (lambda: [3], "3 is no known assumption"),
        (lambda: [Assumption("unit_scale", unless="bonsu")], "the parameter 'bonsu', which the agent does not have"),
        (lambda: [Assumption("unit_scale", tune={"c": 2})], "the parameter 'c', which the agent does not have"),
        (lambda: [Assumption("unit_scale", unless=3)], "unless must be the name of a parameter"),
        (lambda: [Assumption("unit_scale", tune=["bonus"])], "tune must be the name of a parameter"),
        (lambda: [Assumption("unit_scale", use=Optimist)], "use must be the name of a registered agent"),
        (lambda: [Assumption("unit_scale", use="imde")], "use='imde' names no agent"),
        (lambda: [Assumption("unit_scale", use="imed", use_if=True)], "use_if must be a function"),
    ],
)
def test_wrong_declaration_is_refused_in_one_line(declare, words):
    with pytest.raises(BadParameter, match=re.escape(words)) as caught:
        register_agent("mine", assumes=declare())(Optimist)

    assert "\n" not in str(caught.value)
    assert find("agent", "mine") is None


def test_subclass_inherits_no_declaration():
    class Mine(UCB1):
        pass

    with pytest.warns(UserWarning, match="Mine assumes that rewards have the scale 1"):
        assert read_notes(COUNTS, agent(Mine)) == []


@pytest.mark.parametrize("name", ["ucb1", "ucb1_numpy", "softmax"])
def test_copy_has_the_note_of_its_original_and_no_second_warning(plugin, name):
    load_plugin(plugin(copy_source(lookup("agent", name))))

    with warnings.catch_warnings(record=True, action="always") as caught:
        notes = read_notes(COUNTS, f"my_{name}")

    assert notes == read_notes(COUNTS, name)
    assert [warning.category for warning in caught] == [AssumptionWarning]
