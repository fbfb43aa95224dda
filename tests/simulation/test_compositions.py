"""Generated compositions of features keep their laws: see the package ``tests/compositions``."""

import inspect
import random
import re
from dataclasses import fields
from pathlib import Path

import numpy as np
import pytest
from compositions.cases import ARGUMENTS, FEATURES, SLOW_TWINS, Case, complete, draw_case, draw_cases, list_pairs
from compositions.playing import declare_experiment
from compositions.verdicts import FAILURES, judge, shrink

from bandits import agent, environment
from bandits.environments.multi_agent._inner import SimultaneousLearners
from bandits.environments.side_observations._revealed_outcomes import RevealedOutcomes
from bandits.problem_features import Layer
from bandits.registry import entries
from bandits.simulation.delays.round_state import RoundState
from bandits.simulation.delays.schedule import Arrivals
from bandits.simulation.recording.environment_log import EnvironmentColumns
from bandits.simulation.wrappers.rescaling import RewardScale
from bandits.simulation.wrappers.shuffled_arms import Shuffled
from bandits.simulation.wrappers.slate import SlateAgent

REFERENCE = Path(__file__).parents[2] / "docs" / "reference"
N_PARTS = 24  # of all pairs, so that several workers can share them


def list_failures(cases, folder):
    """Return a line for each case that fails, with the smallest case that fails in the same way."""
    verdicts = ((case, judge(case, folder)) for case in cases)
    return [f"{verdict}: {shrink(case, verdict, folder)}" for case, verdict in verdicts if verdict.kind in FAILURES]


@pytest.mark.parametrize("seed", range(4))
def test_sample_of_compositions_keeps_the_laws(seed, tmp_path):
    assert not list_failures(draw_cases(seed, 25), tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("part", range(N_PARTS))
def test_all_pairs_of_features_keep_the_laws(part, tmp_path):
    rng = random.Random(part)
    cases = [draw_case(pair, rng, slow_share=0.02) for pair in list_pairs()[part::N_PARTS]]

    assert not list_failures(cases, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("twin", SLOW_TWINS)
@pytest.mark.parametrize("features", [{"outcomes": "optional fee", "graph": "given"}, {"messages": "late", "delay": 2}])
def test_slow_twin_has_the_same_log(twin, features, tmp_path):
    assert judge(complete(Case(twin=twin, **features)), tmp_path).kind == "right"


@pytest.mark.slow
@pytest.mark.parametrize("twin", ["larger batch", "on ray", *SLOW_TWINS])
@pytest.mark.parametrize("drawn_network", [False, True])
def test_changing_graphs_and_several_exchanges_have_the_same_log(twin, drawn_network, tmp_path):
    case = Case(graph="each round", messages="lossy", exchanges=3, drawn_network=drawn_network, twin=twin)

    assert judge(complete(case), tmp_path) == ("right", set())


@pytest.mark.parametrize(
    "features",
    [
        {"action": "team", "messages": "late", "extra": "pair", "environment_log": "own columns", "idles": True},
        {"action": "team with own contexts", "context": "by_arm", "messages": "server", "sleeping": True},
        {"action": "team with one regret", "learners": "all", "delay": 2, "costs": "number"},
    ],
)
def test_coupled_learners_on_a_network_keep_the_laws(features, tmp_path):
    assert judge(complete(Case(**features)), tmp_path) == ("right", set())


# --- The generator knows all that the engine offers


def list_wrappers(kind):
    """Return the built-in agents or environments that take another as a parameter."""
    built_in = [entry for entry in entries(kind) if entry.built_in and isinstance(entry.target, type)]
    return [entry for entry in built_in if "Spec" in str(inspect.signature(entry.target))]


def test_every_wrapper_declares_a_layer_and_is_generated():
    names = set()
    for features in ({name: value} for name, values in FEATURES.items() for value in values):
        experiment = declare_experiment(
            complete(Case(**features)), environment("gaussian", means=[0] * 4), agent("ucb1")
        )
        names |= {entry.name for spec in (*experiment.environments, *experiment.agents) for entry in spec.entries}

    for entry in [*list_wrappers("agent"), *list_wrappers("environment")]:
        assert isinstance(getattr(entry.target, "layer", None), Layer), entry.name
        assert entry.name in names


def test_every_declared_layer_is_on_the_way_of_some_case(tmp_path, monkeypatch):
    table = (REFERENCE / "combinations.md").read_text().partition("| layer |")[2].partition("\n\n")[0]
    declared = {line.split("|")[1].strip() for line in table.splitlines()[2:]}
    asked = set()
    why_not_carried = Layer.why_not_carried
    monkeypatch.setattr(Layer, "why_not_carried", lambda *both: asked.add(both[0].name) or why_not_carried(*both))

    for features in (
        {"action": "slate", "shuffle": True, "delay": 2, "reward_range": "rescaled"},
        {"wrapper": "each_observation", "structure": "bounds"},
        {"wrapper": "centralised"},
        {"wrapper": "gossip"},
        {"activity": "rates"},
        {"wrapper": "fixed_budget"},
        {"missing": 0.3, "logged_rounds": 0},
        {"learners": "cyclic", "two_bandits": True, "environment_log": "own columns"},
    ):
        assert all(value in FEATURES[name] for name, value in features.items())
        judge(complete(Case(**features)), tmp_path)

    assert asked == declared


def test_every_documented_argument_and_delay_is_generated():
    methods = {
        "constructor of an agent": "agent",
        "`select_arm`": "select",
        "`update`": "update",
        "constructor of an environment": "environment",
        "`step`": "step",
        "`log`": "log",
    }
    table = (REFERENCE / "plain-arguments.md").read_text().partition("| method | arguments |")[2].partition("\n\n")[0]
    rows = re.findall(r"^\| (.+) \| (.+) \|$", table, flags=re.MULTILINE)
    assert len(rows) > len(methods)
    for title, arguments in rows:
        if "optimiser" not in title:  # whose adapter plays as an agent on arrays
            method = next(method for words, method in methods.items() if words in title)
            assert set(re.findall(r"\w+", arguments)) <= set(ARGUMENTS[method].split())

    assert {field.name for field in fields(Arrivals)} <= {field.name for field in fields(Case)}


# --- The generator finds planted faults


def reverse_learners(self, arrays):
    return np.ascontiguousarray(np.stack(arrays[::-1], axis=-2))


FAULTS = {
    "a graph drops the fee": (RevealedOutcomes, "_replace_reward", lambda *_: None, {"graph": "given"}),
    "a team mixes up contexts": (
        SimultaneousLearners,
        "_combine",
        reverse_learners,
        {"learners": "all", "context": "shared"},
    ),
    "shuffling forgets the answer": (
        Shuffled,
        "_translate_answer",
        lambda self: self.agent.answer(),
        {"shuffle": True, "answers": True},
    ),
    "a delay keeps the new context": (
        RoundState,
        "remind",
        lambda self, t, notes: notes[len(self._names) :],
        {"delay": 2, "context": "shared"},
    ),
    "a delay keeps the new graph": (
        RoundState,
        "remind",
        lambda self, t, notes: notes[len(self._names) :],
        {"delay": 2, "graph": "each round"},
    ),
    "a delayed slate asks twice": (
        SlateAgent,
        "_may_ask_again",
        lambda self: True,
        {"action": "slate", "delay": 2, "context": "shared"},
    ),
    "rescaling forgets the offset": (
        RewardScale,
        "rescale",
        lambda self, rewards: rewards / self.width,
        {"reward_range": "rescaled"},
    ),
    "the log goes on after an answer": (
        EnvironmentColumns,
        "freeze",
        lambda *_: None,
        {"answers": True, "environment_log": "own columns"},
    ),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_planted_fault_is_found(fault, tmp_path, monkeypatch):
    cls, method, faulty_method, features = FAULTS[fault]
    case = complete(Case(**features))
    assert judge(case, tmp_path).kind == "right"

    monkeypatch.setattr(cls, method, faulty_method)

    assert judge(case, tmp_path).kind == "silently wrong"


@pytest.mark.parametrize("costs", ["number", "pair"])
def test_agent_on_arrays_gets_its_costs_while_another_learner_is_inactive(costs, tmp_path):
    case = complete(Case(costs=costs, learners="all", activity="rates", agent="arrays"))

    assert judge(case, tmp_path).kind == "right"
