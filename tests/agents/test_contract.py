"""The contract of every registered agent, on every environment that the agent accepts.

Agents are played as declared (or on each of their ``examples``), and once with every other value of each parameter
that is a choice. The rules of every round, in `agent_rules`, are checked once on each kind of problem, and on each
environment by some agent. All other pairs must play valid arms, the same in any batch.

The tests find the valid pairs, not the collection: that compiles kernels, and every process of pytest collects.
"""

from __future__ import annotations

import inspect
import itertools
import math
import typing
from functools import cache

import numpy as np
import pytest
from agent_rules import (
    CHECKS,
    FOR_VARIANTS,
    HORIZON,
    SEED,
    assert_survives_pickling,
    build,
    cell_of,
    keeps,
    play,
    same_in_two_batches,
)

from bandits import Problem, Streams, agent, environment, registry
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.interfaces import SupportsRecommendation, supports
from bandits.neural.agents import TorchAgent
from bandits.registry import Entry, entries
from bandits.simulation.experiment import Cell
from bandits.simulation.plain.optimiser import OptimiserAgent
from bandits.simulation.specs import Spec

DOCUMENTED_AGENTS = [
    entry
    for entry in entries("agent")
    if entry.origin.startswith("bandits.") and not issubclass(entry.target, OptimiserAgent)  # see test_optimisers
]
AGENTS = [entry for entry in DOCUMENTED_AGENTS if not issubclass(entry.target, TorchAgent)]  # see test_torch_contract
TESTED_APART = ("click_model", "logged", "logged_pages", "failures")  # made of a log or a pool: see their own tests
ENVIRONMENTS = [
    environment(entry.name, **parameters)
    for entry in entries("environment")
    if entry.origin.startswith("bandits.") and entry.name not in TESTED_APART
    for parameters in getattr(entry.target, "examples", ())
]

# Where formulas divide by zero, take logarithms of it, or overflow: no agent may give a warning or no arm.
MANY_MEANS = [0.1 + 0.01 * k for k in range(HORIZON + 15)]  # more arms than rounds
EXTREMES = [
    environment("multi_agent", of="linear(n_arms=1, n_features=2)", n_learners=2),
    environment("preferred_episodes", transitions=[[[1.0]]], rewards=[[0.5]], episode=2),
    environment("bernoulli", means=[0.5]),
    environment("gaussian", means=[0.5]),
    environment("arms", family="poisson", means=[1e-9]),
    environment("bernoulli", means=MANY_MEANS),
    environment("gaussian", means=MANY_MEANS),
    environment("bernoulli", means=[0.0, 1.0, 1.0]),
    environment("bernoulli", means=[0.0, 0.0]),
    environment("gaussian", means=[0.5, 0.5, 0.2], sd=0.0),
    environment("gaussian", means=[0.0, 0.0], sd=[1.0, 0.0]),
    environment("gaussian", means=[1e6, -1e6, 1e6], sd=1e-6),
    environment("gaussian", means=[1.0, -1.0], sd=1e6),
    environment("mdp", transitions=[[[1.0]]], rewards=[[0.5]]),
    environment("mdp", transitions=[[[0.0, 1.0]] * 3, [[0.0, 1.0]] * 3], rewards=[[0.0, 1.0, 1.0]] * 2, episode=1),
    environment("duels", ratings=[1000]),
    environment("duels", wins=[[0.5, 1.0, 0.5], [0.0, 0.5, 0.5], [0.5, 0.5, 0.5]]),
    environment("duels", ratings=list(range(12))),  # more pairs than rounds
    environment("collaborative", n_learners=3, means=[[0.5]]),
    environment("collaborative", n_learners=2, means=[MANY_MEANS, MANY_MEANS[::-1]]),
    environment("collaborative", n_learners=4, means=[[0.0, 1.0, 1.0], [0.5, 0.5, 0.5]], network="same_bandit"),
    environment("collaborative", n_learners=5, n_arms=4, rewards="gaussian", sd=0.0, network="star"),
    environment("several_arms", means=[0.5], n_places=1),
    environment("several_arms", means=[0.0, 1.0, 1.0], n_places=3),
    environment("several_arms", means=MANY_MEANS, n_places=2),
    environment("ranking", attraction=[0.0, 1.0, 1.0], n_places=2),
    environment("assortment", attraction=[0.5], n_places=1),
    environment("assortment", attraction=[0.0, 1.0, 1.0], n_places=2),
    environment("budget", budget=1.0, means=[0.5]),
    environment("budget", budget=1e9, means=[0.0, 1.0, 1.0], costs=[0.0, 0.0, 1.0]),
    environment("budget", budget=5.0, means=MANY_MEANS),
    environment("structured", of="bernoulli(means=[0.5])", unimodal=True, lipschitz=1.0),
    environment("structured", of="bernoulli(means=[0.0, 1.0, 1.0])", concave=True, lipschitz=2.0, low=0.0, high=1.0),
    environment("structured", of="gaussian(means=[1e6, -1e6, 1e6], sd=[1, 0, 1e-6])", unimodal=True, lipschitz=0.0),
    environment("labels", side=1),
    environment("channels", n_players=1, means=[0.5]),
    environment("channels", n_players=3, means=[0.0, 1.0, 1.0]),
    environment("graph_feedback", of="linear(n_arms=1, n_features=1)", graph="cycle"),
    environment("linear", n_arms=1, n_features=1),
    environment("linear", n_arms=1, n_features=1, link="logistic"),
    environment("linear", n_arms=3, n_features=HORIZON + 15, link="logistic"),  # more features than rounds
    environment("linear", n_arms=HORIZON + 15, n_features=2),
    environment("linear", features=[[0.0, 0.0], [0.0, 0.0]], parameter=[1.0, 1.0]),
    environment("linear", features=[[0.6, 0.8], [0.6, 0.8]], parameter=[1e6, -1e6], sd=0.0),
    environment("linear", features=[[1e6, 1e-6], [-1e6, 1e6]], parameter=[1.0, 1.0], sd=1e6),
]


_BUILT_ENVIRONMENTS = {}  # by the id of a spec, with the spec, so that no other one gets this id


def get_environment(env: Spec):
    """The environment, built once: agents look at it and do not play."""
    if id(env) not in _BUILT_ENVIRONMENTS:
        _BUILT_ENVIRONMENTS[id(env)] = env, cell_of(env, agent("uniform")).build_environment(Streams(SEED, 2))
    return _BUILT_ENVIRONMENTS[id(env)][1]


def has_one_arm(env: Spec) -> bool:
    """Beside that which skips a round, where there is a budget."""
    problem = get_environment(env).problem
    return problem.n_arms == (1 if problem.budgets is None else 2)


def can_play(cell: Cell, declines: tuple[type[Exception], ...] = (UnsupportedProblem,)) -> bool:
    """False if the agent declines; one that breaks in another way counts as playing, so that the tests show it."""
    env = get_environment(cell.environment)
    learns_from = registry.lookup("agent", cell.agent.name).abilities.learns_from
    if learns_from and env.problem.feedback not in learns_from:
        return False  # the engine takes long to word this refusal: it looks for all agents that can
    try:
        cell.build_agent(env, Streams(SEED, 2))
    except declines:
        return False
    except Exception:  # whatever breaks is not hidden: the tests that play the pair meet it again
        return True
    return True


def list_examples(entry: Entry) -> list[Spec]:
    return [agent(entry.name, **parameters) for parameters in getattr(entry.target, "examples", ({},))]


def vary_choices(spec: Spec) -> list[Spec]:
    """The agent with every other value of each parameter that is one of a few words, or true or false."""
    others = []
    entry = registry.lookup("agent", spec.name)
    defaults = {name: parameter.default for name, parameter in inspect.signature(entry.target).parameters.items()}
    for name, hint in typing.get_type_hints(entry.user_class.__init__).items():
        values = (False, True) if hint is bool else typing.get_args(hint) if is_choice(hint) else ()
        others += [spec.with_parameters(**{name: v}) for v in values if v != {**defaults, **spec.parameters}[name]]
    return others


def is_choice(hint) -> bool:
    return typing.get_origin(hint) is typing.Literal


def shows_context(env: Spec) -> bool:
    return get_environment(env).problem.context is not None


def find_cells(spec: Spec, declines: tuple[type[Exception], ...] = (UnsupportedProblem,)) -> list[Cell]:
    """Where the agent plays; if that is also without a context, then of those with one only the first."""
    plain = [c for env in ENVIRONMENTS if not shows_context(env) and can_play(c := cell_of(env, spec), declines)]
    contextual = (c for env in ENVIRONMENTS if shows_context(env) and can_play(c := cell_of(env, spec), declines))
    return [*plain, *itertools.islice(contextual, 1 if plain else None)]


def classify_problem(env: Spec) -> tuple:
    """Return the structure of a problem: the fields that are set, and the kind of feedback."""
    problem = get_environment(env).problem
    stated = tuple(name for name, value in vars(problem).items() if value is not None and name != "n_items")  # a number
    per_arm = problem.context and problem.context.per_arm
    return stated, per_arm, problem.feedback, env.arrivals is None, hasattr(get_environment(env), "renewed")


def pick_one_per_kind(cells: list[Cell]) -> list[Cell]:
    """The first cell on each kind of problem."""
    return list({classify_problem(cell.environment): cell for cell in reversed(cells)}.values())


@cache
def list_cells_by_example(name: str) -> list[list[Cell]]:
    """Where an agent plays: a list for each way in which it is declared."""
    return [find_cells(spec) for spec in list_examples(registry.lookup("agent", name))]


def list_representative_cells(entry: Entry) -> list[Cell]:
    return [cell for cells in list_cells_by_example(entry.name) for cell in pick_one_per_kind(cells)]


def list_keywords(entry: Entry) -> list[inspect.Parameter]:
    return list(inspect.signature(entry.target).parameters.values())[2:]


def list_float_parameters(entry: Entry) -> list[str]:
    hints = typing.get_type_hints(entry.user_class.__init__)
    return [p.name for p in list_keywords(entry) if float in (hints[p.name], *typing.get_args(hints[p.name]))]


def parametrize_agents(agents):
    return pytest.mark.parametrize("entry", list(agents), ids=lambda entry: entry.name)


every_agent = parametrize_agents(AGENTS)
agents_with_declared_abilities = parametrize_agents(entry for entry in AGENTS if not entry.is_plain)
torch_agents_too = parametrize_agents(DOCUMENTED_AGENTS)


# --- documentation and parameters


@torch_agents_too
def test_agent_has_a_summary_and_a_source(entry: Entry):
    """A baseline (an agent without parameters) comes from no paper."""
    assert len(entry.summary) > 10
    assert entry.summary[-1] in ".;:"
    assert entry.source or not list_keywords(entry)


@torch_agents_too
def test_constructor_takes_problem_streams_and_documented_keywords(entry: Entry):
    assert list(inspect.signature(entry.target).parameters)[:2] == ["problem", "streams"]
    for parameter in list_keywords(entry):
        assert parameter.kind is parameter.KEYWORD_ONLY
        shown = any(parameter.name in spec.given for spec in list_examples(entry))
        if list_examples(entry):  # one that needs trained weights has no example
            assert shown or parameter.default is not parameter.empty, f"{parameter.name} has no default or example"
        assert f"{parameter.name}:" in inspect.getdoc(entry.target), f"{parameter.name} is not documented"


@torch_agents_too
def test_unknown_parameter_is_rejected_by_name(entry: Entry):
    with pytest.raises(BadParameter, match="no parameter 'no_such_parameter'"):
        _ = agent(entry.name, no_such_parameter=1).parameters


@parametrize_agents(entry for entry in DOCUMENTED_AGENTS if list_keywords(entry) and not entry.is_plain)
def test_parameter_of_the_wrong_type_is_rejected_by_name(entry: Entry):
    """An object is the right type for none. A plain class gets its parameters unchecked."""
    for spec in list_examples(entry):
        for parameter in list_keywords(entry):
            with pytest.raises(BadParameter, match=rf"\b{parameter.name} must be "):
                _ = spec.with_parameters(**{parameter.name: {"an": "object"}}).parameters


@parametrize_agents(filter(list_float_parameters, AGENTS))
def test_nan_is_rejected_wherever_a_number_is_expected(entry: Entry):
    """By the type check or by the constructor: a cell with NaN in its key is never played."""
    for first, *_ in list_cells_by_example(entry.name):
        for name in list_float_parameters(entry):
            with pytest.raises(BadParameter, match=name):
                build(cell_of(first.environment, first.agent.with_parameters(**{name: math.nan})))


@every_agent
def test_agent_accepts_at_least_one_environment(entry: Entry):
    assert all(list_cells_by_example(entry.name))


# --- supported problems


@every_agent
def test_unsupported_problem_is_rejected_with_a_reason(entry: Entry):
    """A problem with only the number of arms must reach no assert."""
    for spec in list_examples(entry):
        try:
            spec.build(Problem(n_arms=3), Streams(SEED, 2))
        except (UnsupportedProblem, BadParameter) as refusal:
            assert len(str(refusal)) > len(spec.label) + 20


@every_agent
def test_agent_accepts_a_single_arm(entry: Entry):
    for spec in list_examples(entry):
        assert any(can_play(cell_of(env, spec)) for env in (*EXTREMES, *ENVIRONMENTS) if has_one_arm(env))


@pytest.mark.slow
@every_agent
def test_agent_plays_valid_arms_on_degenerate_problems(entry: Entry):
    """One arm, more arms than rounds, certain or enormous rewards, no noise: without a warning, for any batch."""
    for env_spec, spec in itertools.product(EXTREMES, list_examples(entry)):
        cell = cell_of(env_spec, spec)
        if can_play(cell):
            assert_valid_arms(cell)


def assert_valid_arms(cell: Cell):
    log = same_in_two_batches(cell)
    problem = get_environment(cell.environment).problem
    pulls_per_round = 1 if problem.arriving_learner else problem.n_learners or problem.n_places or 1
    stops = "samples" in log.column_names  # an agent that has answered stops; samples are the plays of all learners
    expected = log["samples"].to_numpy() if stops else pulls_per_round * log["t"].to_numpy()
    assert (np.array(log["pulls"].to_pylist()).sum(axis=1) == expected).all(), cell.label


def test_every_agent_of_gaussian_arms_tries_an_arm_that_has_no_noise():
    """A bonus in proportion to the arm's noise is 0 there, also for an arm that was never played."""
    env = environment("gaussian", means=[0.5, 0.9], sd=[1.0, 0.0])
    cells = [cell for entry in AGENTS for spec in list_examples(entry) if can_play(cell := cell_of(env, spec))]

    assert cells
    assert [cell.label for cell in cells if not (play(*build(cell)) == 1).any(axis=0).all()] == []


# --- the rules of every round


@pytest.mark.slow
@every_agent
def test_agent_keeps_every_rule(entry: Entry):
    for cell in list_representative_cells(entry):
        keeps(cell, *CHECKS)


@pytest.mark.parametrize("name", sorted({env.name for env in ENVIRONMENTS}))
def test_some_agent_keeps_every_rule_on_each_environment(name: str):
    pairs = (cell for entry in AGENTS for cells in list_cells_by_example(entry.name) for cell in cells)
    keeps(next(cell for cell in pairs if cell.environment.name == name), *CHECKS)


@pytest.mark.slow
@every_agent
def test_agent_plays_valid_arms_in_any_batch_on_every_instance(entry: Entry):
    for cell in itertools.chain(*list_cells_by_example(entry.name)):
        same_in_two_batches(cell)


def list_variants(entry: Entry) -> list[Spec]:
    return [variant for spec in list_examples(entry) for variant in vary_choices(spec)]


@pytest.mark.slow
@parametrize_agents(filter(list_variants, AGENTS))
def test_agent_keeps_the_rules_with_other_parameters(entry: Entry):
    declines = (UnsupportedProblem, BadParameter)  # some values go with another parameter
    cells = [cell for spec in list_variants(entry) for cell in pick_one_per_kind(find_cells(spec, declines))]

    assert cells

    for cell in cells:
        keeps(cell, *FOR_VARIANTS)


# --- as the learner of a multi-agent algorithm; independent copies are among the cells above

TEAM = environment("collaborative", n_learners=5, n_bandits=2, n_arms=7, delay=1)  # three learners and two


@pytest.mark.slow
@agents_with_declared_abilities
def test_agent_keeps_the_rules_inside_multi_agent_wrappers(entry: Entry):
    """Regret minimisers that play as independent copies can be centralised, and can gossip if they leave out arms."""
    learner = list_examples(entry)[0]
    plays = can_play(cell_of(TEAM, learner)) and not entry.abilities.plays_population and not entry.abilities.is_oracle
    is_learner = plays and not supports(entry.target, SupportsRecommendation)
    wrappers = [
        (agent("centralised"), is_learner),
        (agent("gossip", first_phase=3), is_learner and entry.abilities.leaves_out_arms),
    ]

    for wrapper, accepts in wrappers:
        cell = cell_of(TEAM, wrapper.with_parameters(learner=learner))
        assert can_play(cell) == accepts, cell.label
        if accepts:
            assert_valid_arms(cell)
            keeps(cell, assert_survives_pickling)


# --- privileged information


@every_agent
def test_agent_gets_privileged_information_only_if_declared(entry: Entry, monkeypatch):
    target = entry.target
    cells = list_representative_cells(entry)
    seen = []
    original = target.__init__

    def spy(self, problem, streams, **parameters):
        original(self, problem, streams, **parameters)  # may first refuse rewards that the engine then rescales
        seen.append(problem)

    spy.__signature__ = inspect.signature(original)
    monkeypatch.setattr(target, "__init__", spy)
    for cell in cells:
        build(cell)

    assert len(seen) == len(cells) > 0
    for problem in seen:
        assert (problem.horizon is not None) == getattr(target, "uses_horizon", False)
        assert (problem.best_action is not None) == getattr(target, "is_oracle", False)
        assert (problem.bandit is not None) == getattr(target, "knows_bandits", False)
        assert (problem.play_in_turn is not None) == getattr(target, "plays_in_turn", False)


@agents_with_declared_abilities
def test_graph_without_self_loops_is_accepted_only_if_declared(entry: Entry):
    """Arm 1 does not see itself: its reward of 0 would be taken for a bad one."""
    env = environment("gaussian_side_observations", means=[0.1, 0.9], sigma=[[1.0, 1.0], ["inf", "inf"]])

    for spec in list_examples(entry):
        plays = can_play(cell_of(env, spec))
        can_do_without = entry.abilities.learns_from in ((), ("reward", "observations"))
        assert plays == (can_do_without and not entry.abilities.chooses_points)
