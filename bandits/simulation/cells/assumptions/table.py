"""The built-in agents that make each assumption, and the remedies. The first broken row of a topic counts."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from typing import NamedTuple

from ...specs import Spec
from . import rules
from .facts import InstanceFacts

ALL_LEARNERS = "<all>"  # stands for the built-in agents that learn
RANDOM_ORDER = "<random order>"  # stands for shuffle_arms=True
_FLAT_RIDGE = 0.01  # or less: the prior mean of 0 then has little weight
_LARGE_SPREAD = 1.5  # of rewards; beyond, a width for unit rewards is nearly greedy, and can beat self-tuning

Exemption = Callable[[Spec, InstanceFacts], bool]


class Row(NamedTuple):
    """Agents that make an assumption.

    Attributes:
        assumption: The assumption.
        agents: Registered names, separated by spaces.
        remedy: Values of the agent's parameters, the name of another agent, or `RANDOM_ORDER`. None if no remedy is
            known to help: tests/laws/test_advice.py follows each remedy.
        is_exempt: Whether an agent's parameters, or the environment's declarations, remove the assumption.
        does_remedy_help: Whether the remedy helps on an instance. If not, the note names no remedy.
        parameter: A parameter that removes the assumption if the user sets it. The note names it before the remedy.
        switch: Like ``parameter``, for a parameter that must be true.
    """

    assumption: rules.Assumption
    agents: str
    remedy: Mapping[str, object] | str | None = None
    is_exempt: Exemption = lambda agent, facts: False
    does_remedy_help: Callable[[InstanceFacts], bool] = lambda facts: True
    parameter: str = ""
    switch: str = ""


def _sets(*names: str) -> Exemption:
    """Exempt an agent for which the user has chosen any of these parameters."""
    return lambda agent, facts: any(agent.given.get(name) is not None for name in names)


def _has_random_ties(agent: Spec, facts: InstanceFacts) -> bool:
    return agent.parameters.get("tie") == "random"


def _has_random_sticky_sets(agent: Spec, facts: InstanceFacts) -> bool:
    return agent.parameters.get("sticky") == "random"


def _has_flat_prior(agent: Spec, facts: InstanceFacts) -> bool:
    ridge = agent.parameters.get("ridge")
    if ridge is not None:
        return bool(ridge <= _FLAT_RIDGE)
    return rules.learns_noise(facts) and not _sets("alpha", "scale")(agent, facts)


def _knows_norm(agent: Spec, facts: InstanceFacts) -> bool:
    context = facts.problem.context
    is_declared = context is not None and context.parameter_norm is not None
    return is_declared or _sets("parameter_norm", "prior_sd", "oracle")(agent, facts)


def _knows_norm_or_range(agent: Spec, facts: InstanceFacts) -> bool:
    return _knows_norm(agent, facts) or facts.problem.reward_range is not None


def _knows_norm_or_gamma(agent: Spec, facts: InstanceFacts) -> bool:
    return _knows_norm(agent, facts) or _sets("gamma")(agent, facts)


def _has_wide_prior(agent: Spec, facts: InstanceFacts) -> bool:
    return _has_flat_prior(agent, facts) or _knows_norm(agent, facts)


def _needs_no_accuracy(agent: Spec, facts: InstanceFacts) -> bool:
    sd = facts.problem._arm_sd
    return "accuracy" in agent.given or (sd is not None and not sd.any())


def _follows_unit(agent: Spec, facts: InstanceFacts) -> bool:
    """Exempt LinUCB where its default alpha is in proportion to the rewards: see the docstring of its module."""
    context = facts.problem.context
    if _sets("alpha")(agent, facts):
        return True
    if context is None or facts.problem._arm_sd is None:
        return False

    sd = float(facts.problem._arm_sd.max())
    if context.parameter_norm is not None and context.parameter_norm <= max(sd, 1.0):
        return True
    return sd >= 1.0 and math.hypot(facts.mean, facts.spread) <= 2.0 * sd


def _is_from(*folders: str, names: str = "") -> Exemption:
    """Exempt the agents of these folders or names, and wrappers, whose inner agents have notes of their own."""
    exempt = {*folders, *names.split(), "centralised", "each_observation", "gossip"}
    return lambda agent, facts: bool({agent.entries[0].folder, agent.name} & exempt)


def _pools_objective(agent: Spec, facts: InstanceFacts) -> bool:
    design = facts.problem.design
    is_common = design is not None and design.has_common_objective
    return bool(agent.parameters.get("pooled")) or (is_common and agent.name in _POOLING.split())


def _plays_apart(agent: Spec, facts: InstanceFacts) -> bool:
    """Exempt agents whose copies draw apart: on channels, such selfish players do well."""
    return rules.NO_COLLISIONS.find_breach(facts) is None or not facts.do_copies_agree(agent)


def _has_positions(agent: Spec, facts: InstanceFacts) -> bool:
    context = facts.problem.context
    has_positions = _sets("positions")(agent, facts) or facts.problem.arm_values is not None
    return has_positions and context is not None and context.features is not None


def _has_moderate_rewards(facts: InstanceFacts) -> bool:
    return facts.spread <= _LARGE_SPREAD


def _has_no_contexts(facts: InstanceFacts) -> bool:
    return facts.problem.context is None


_KERNELS = "kernel_ucb kernel_ts"
_LASSO = "dr_lasso sa_lasso thresholded_lasso"
_LINUCB = "linucb linucb_disjoint"
_POOLING = "centralised centralised_ucb consensus_thompson consensus_ucb dducb dis_linucb full_sharing gossip_ucb"
_FOR_UNIT_INTERVAL = (
    "exp3 exp3_ix exp3_s tsallis_inf exp3_set exp3_g thompson_beta delayed_thompson discounted_thompson gittins ids "
    "glr_kl_ucb ucb_chernoff consensus_thompson"
)
_TRY_EACH_ARM = (
    "bayes_ucb boltzmann_gumbel conversion_ucb d_ucb delayed_ucb dmed epsilon_greedy etc gittins glr_kl_ucb imed "
    "kl_ucb kl_ucb_plus kl_ucb_plus_plus moss rb_sda softmax sw_ucb thompson_gaussian thompson_jeffreys ucb1 "
    "ucb1_numpy ucb_alpha ucb_chernoff ucb_tuned ucb_v"
)
_READS_CONTEXTS = _is_from("contextual", "episodic", "solver_tuning", "active_learning", names="club sclub dis_linucb")
_RANDOM_TIES = {"tie": "random"}
_SMALL_RIDGE = {"ridge": 1e-6}

TABLE = (
    # the kind of feedback
    Row(rules.OBSERVED_POSITIONS, ALL_LEARNERS),
    Row(rules.NO_STATES, ALL_LEARNERS, "psrl", _is_from("episodic")),
    Row(rules.NO_FEATURES, "gp_ei gp_kg gp_thompson gp_ucb", "linucb_auto", _has_positions),
    Row(rules.LASTING_ARMS, ALL_LEARNERS, "linucb_auto", _READS_CONTEXTS),
    Row(rules.FREE_PLAYS, ALL_LEARNERS, "thompson_lp", _is_from("knapsacks")),
    Row(rules.POOL_OF_ITEMS, "ask_neighbours gp_cdpp"),
    Row(rules.NO_COLLISIONS, ALL_LEARNERS, "mc_top_m", _plays_apart),
    Row(rules.EQUAL_PLAYS, "consensus_thompson consensus_ucb dducb", "gossip_ucb"),
    Row(rules.EQUAL_ACTIVITY, "centralised"),
    Row(rules.EQUAL_MEANS, "broadcast_thompson broadcast_ucb"),
    Row(rules.OWN_OBJECTIVE, ALL_LEARNERS, None, _pools_objective),
    Row(rules.UNDIRECTED_GRAPH, "ucb_max_n", "horizon_index"),
    Row(rules.STRONG_OBSERVABILITY, "pooled_thompson", "horizon_index"),
    Row(rules.STRONG_OBSERVABILITY, "exp3_set"),
    # the level of the rewards
    Row(rules.UNIT_MEANS, "exp3_set exp3_g", "ucb_n"),
    Row(rules.NO_OFFSET, f"{_LINUCB} club sclub dis_linucb", _SMALL_RIDGE, _has_flat_prior),
    Row(rules.NO_OFFSET, "lin_ts d_lin_ts", _SMALL_RIDGE, _has_wide_prior),
    Row(rules.NO_OFFSET, "oful d_linucb", "linucb_auto", _has_wide_prior),
    Row(rules.NO_OFFSET, "change_point_linucb", None, _has_wide_prior),
    Row(rules.NO_OFFSET, f"{_KERNELS} dr_lasso thresholded_lasso"),
    Row(rules.NO_OFFSET, "bootstrapped_linear", "lin_ts_auto", _knows_norm),
    Row(rules.NO_OFFSET, "epsilon_greedy_linear squarecb", "linucb_auto", _sets("oracle")),
    Row(rules.WIDE_PRIOR, "neural_linear neural_ucb neural_thompson", None, _sets("scale")),
    Row(rules.ONE_PAYING_ARM, "neural_ucb_auto neural_thompson_auto", "linucb_auto", switch="standardise"),
    # the scale of the features and rewards
    Row(rules.NEW_FEATURES, _LASSO, "linucb_auto"),
    Row(rules.UNIT_VARIANCE, _LASSO, None, _sets("penalty")),
    Row(rules.PENALTY_SCALE, _LASSO, None, _sets("penalty")),
    Row(rules.DECLARED_SCALE, "ucb1 ucb1_numpy ucb_alpha delayed_ucb", "rb_sda", parameter="scale"),
    Row(rules.DECLARED_SCALE, _LINUCB, "linucb_auto", does_remedy_help=_has_moderate_rewards, parameter="alpha"),
    Row(rules.DECLARED_SCALE, "softmax", "rb_sda", parameter="temperature"),
    Row(rules.DECLARED_SCALE, "etc", "rb_sda", parameter="m"),
    Row(rules.FULL_RANGE, _FOR_UNIT_INTERVAL, "horizon_index"),
    Row(rules.FULL_RANGE, "bayes_optimal"),
    Row(rules.CLOSE_SCALE_IF_UNBOUNDED, "exp3_set exp3_g", "ucb_n", _sets("eta")),
    Row(rules.UNIT_SCALE_IF_UNBOUNDED, _LINUCB, "linucb_auto", _follows_unit, _has_moderate_rewards),
    Row(rules.UNIT_SCALE_IF_UNBOUNDED, "bootstrapped_linear", "lin_ts_auto", _knows_norm),
    Row(rules.UNIT_SCALE_IF_UNBOUNDED, "oful", "linucb_auto", _knows_norm, _has_moderate_rewards),
    Row(rules.UNIT_SCALE_IF_UNBOUNDED, "squarecb", "linucb_auto", _knows_norm_or_gamma),
    Row(rules.CLOSE_UNIT_SCALE, "softmax", "imed", _sets("temperature")),
    Row(rules.CLOSE_UNIT_SCALE, "gradient_bandit", "imed", _sets("rate")),
    Row(rules.UNIT_SCALE, "epsilon_greedy_lp", "ucb_n", _sets("c")),
    Row(rules.UNIT_SCALE, "club", None, _sets("alpha2")),
    Row(rules.UNIT_SCALE, "sclub", None, _sets("alpha_theta")),
    Row(rules.UNIT_SIZE, _KERNELS, None, _sets("alpha")),
    Row(rules.UNIT_SIZE, "change_point_linucb", None, _knows_norm_or_range),
    Row(rules.UNIT_SCALE, "g_optimal", None, _needs_no_accuracy),
    Row(rules.UNIT_SCALE, "net_elimination", None, _sets("epsilon")),
    Row(rules.UNIT_WIDTH, _LINUCB, None, _sets("alpha")),
    Row(rules.UNIT_WIDTH, "gp_ucb gp_thompson", None, _sets("scale", "center", "spread")),
    Row(rules.NOISE_OF_CLICKS, "information_index", "horizon_index"),
    Row(rules.NOISE_OF_CLICKS, "sharing_ucb clustered_thompson structured_index"),
    Row(rules.EQUAL_NOISE, "ucb_lp", None, _sets("scale")),
    Row(rules.UNIT_INTERVAL, "ucb_n ucb_max_n", None, _sets("scale")),
    Row(rules.EQUAL_NOISE, f"{_LINUCB} club", "linucb_auto", _sets("alpha")),
    Row(rules.EQUAL_NOISE, "dis_linucb", None, _sets("alpha")),
    Row(rules.EQUAL_NOISE, "lin_ts d_lin_ts oful", "lin_ts_auto", _sets("scale")),
    # the numbering of the arms
    Row(rules.RARE_TIES, "epsilon_greedy ucb_n", _RANDOM_TIES, _has_random_ties),
    Row(rules.RARE_TIES, "epsilon_greedy_linear", RANDOM_ORDER),
    Row(rules.RARE_TIES, "each_observation pooled_ucb ucb_max_n", None, _has_random_ties),
    Row(rules.EARLY_REWARDS, "epsilon_greedy gp_ei gp_ucb sw_ucb", _RANDOM_TIES, _has_random_ties),
    Row(rules.EARLY_REWARDS, "gittins", RANDOM_ORDER),
    Row(rules.EARLY_REWARDS, "ids"),
    Row(rules.FEW_ARMS, _TRY_EACH_ARM, RANDOM_ORDER, _has_random_ties),
    Row(rules.MANY_EPISODES, "ucbvi", "ucbvi_practical", _sets("c")),
    Row(rules.OPTIMISTIC_START, "club sclub dis_linucb", _SMALL_RIDGE, _sets("ridge", "alpha")),
    Row(rules.OPTIMISTIC_START, "kernel_ucb", None, _sets("alpha")),
    Row(rules.ONE_BANDIT, "gosine gosine_async", "sharing_ucb", does_remedy_help=_has_no_contexts),
    Row(rules.UNIQUE_OBSERVERS, "exp3_g"),
    Row(rules.UNSORTED_ARMS, "cucb dueling_elimination epsilon_greedy_linear", RANDOM_ORDER),
    Row(rules.UNSORTED_ARMS, "escb"),
    Row(rules.UNSORTED_ARMS, _LASSO, None, _has_random_ties),
    Row(rules.UNSORTED_ARMS, "gp_kg", _RANDOM_TIES, _has_random_ties),
    Row(rules.EVEN_STICKY_SETS, "gossip", {"sticky": "random"}, _has_random_sticky_sets),
    # the memory of an agent
)
