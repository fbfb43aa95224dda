"""The built-in agents that make each assumption, and the remedies. The first broken row of a topic counts."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from ...specs import Spec
from . import rules
from .facts import InstanceFacts

RANDOM_ORDER = "<random order>"  # stands for the remedy that the environment allows
_FLAT_RIDGE = 0.01  # or less: the prior mean of 0 then has little weight

Exemption = Callable[[Spec, InstanceFacts], bool]


class Row(NamedTuple):
    """Agents that make an assumption.

    Attributes:
        assumption: The assumption.
        agents: Registered names, separated by spaces.
        remedy: The end of the note.
        is_exempt: Whether an agent's parameters, or the environment's declarations, remove the assumption.
    """

    assumption: rules.Assumption
    agents: str
    remedy: str
    is_exempt: Exemption = lambda agent, facts: False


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


def _has_wide_prior(agent: Spec, facts: InstanceFacts) -> bool:
    return _has_flat_prior(agent, facts) or _knows_norm(agent, facts)


def _needs_no_accuracy(agent: Spec, facts: InstanceFacts) -> bool:
    sd = facts.problem.noise_sd
    return "accuracy" in agent.given or (sd is not None and not sd.any())


def _ask_for(parameter: str, assumption: rules.Assumption, agents: str, alternative: str) -> Row:
    """Return a row whose assumption concerns only the default of one parameter."""
    return Row(assumption, agents, f"set {parameter} for this instance, or use {alternative}", _sets(parameter))


_LINUCB = "linucb linucb_disjoint"
_POOLED_UCB = "pooled_ucb ucb_n ucb_max_n"
_FOR_UNIT_INTERVAL = (
    "exp3 exp3_ix exp3_s tsallis_inf exp3_set exp3_g thompson_beta delayed_thompson discounted_thompson gittins ids "
    "bayes_optimal glr_kl_ucb ucb_chernoff consensus_thompson"
)
_TRY_EACH_ARM = (
    "bayes_ucb boltzmann_gumbel conversion_ucb d_ucb delayed_ucb dmed epsilon_greedy etc gittins glr_kl_ucb imed "
    "kl_ucb kl_ucb_plus kl_ucb_plus_plus moss rb_sda softmax sw_ucb thompson_gaussian thompson_jeffreys ucb1 "
    "ucb1_numpy ucb_alpha ucb_chernoff ucb_tuned ucb_v"
)
_RANDOM_TIES = "set tie='random'"

TABLE = (
    # the level of the rewards
    Row(rules.UNIT_MEANS, "exp3_set exp3_g", "rescale the rewards, or use ucb_n"),
    Row(rules.NO_OFFSET, _LINUCB, "set ridge=1e-6, or use linucb_auto", _has_flat_prior),
    Row(rules.NO_OFFSET, "lin_ts d_lin_ts", "set ridge=1e-6, or use lin_ts_auto", _has_wide_prior),
    Row(rules.NO_OFFSET, "oful d_linucb", "set parameter_norm, or use linucb_auto", _has_wide_prior),
    Row(rules.NO_OFFSET, "club dis_linucb", "set ridge=1e-6, or use linucb_auto", _has_flat_prior),
    Row(rules.NO_OFFSET, "bootstrapped_linear", "set prior_sd, or use lin_ts_auto", _knows_norm),
    Row(rules.NO_OFFSET, "epsilon_greedy_linear squarecb", "centre the rewards, or use linucb_auto", _sets("oracle")),
    # the scale of the rewards
    _ask_for("scale", rules.DECLARED_SCALE, "ucb1 ucb1_numpy ucb_alpha delayed_ucb", "rb_sda"),
    _ask_for("alpha", rules.DECLARED_SCALE, _LINUCB, "linucb_auto"),
    _ask_for("temperature", rules.DECLARED_SCALE, "softmax", "rb_sda"),
    _ask_for("m", rules.DECLARED_SCALE, "etc", "rb_sda"),
    Row(rules.FULL_RANGE, _FOR_UNIT_INTERVAL, "rescale the rewards to [0, 1]"),
    _ask_for("eta", rules.UNIT_SCALE_IF_UNBOUNDED, "exp3_set exp3_g", "ucb_n"),
    _ask_for("alpha", rules.UNIT_SCALE_IF_UNBOUNDED, _LINUCB, "linucb_auto"),
    Row(rules.UNIT_SCALE_IF_UNBOUNDED, "bootstrapped_linear", "set prior_sd, or use lin_ts_auto", _knows_norm),
    Row(rules.UNIT_SCALE_IF_UNBOUNDED, "oful", "set parameter_norm, or use linucb_auto", _knows_norm),
    Row(rules.UNIT_SCALE_IF_UNBOUNDED, "squarecb", "set gamma, or use linucb_auto", _sets("gamma", "oracle")),
    _ask_for("temperature", rules.UNIT_SCALE, "softmax", "boltzmann_gumbel"),
    _ask_for("rate", rules.UNIT_SCALE, "gradient_bandit", "boltzmann_gumbel"),
    _ask_for("c", rules.UNIT_SCALE, "epsilon_greedy_lp", "ucb_n"),
    _ask_for("alpha2", rules.UNIT_SCALE, "club", "linucb_auto"),
    Row(rules.UNIT_SCALE, "g_optimal", "set accuracy for these rewards", _needs_no_accuracy),
    _ask_for("epsilon", rules.UNIT_SCALE, "net_elimination", "linucb_auto"),
    _ask_for("alpha", rules.UNIT_WIDTH, _LINUCB, "linucb_auto"),
    Row(rules.UNIT_WIDTH, "gp_ucb gp_thompson", "set scale, the noise level", _sets("scale", "center", "spread")),
    Row(rules.NOISE_OF_CLICKS, "information_index", "use horizon_index"),
    Row(
        rules.NOISE_OF_CLICKS, "sharing_ucb clustered_thompson structured_index", "let the environment declare noise_sd"
    ),
    _ask_for("scale", rules.EQUAL_NOISE, "ucb_lp", "pooled_ucb"),
    Row(rules.UNIT_INTERVAL, "ucb_n ucb_max_n", "set scale to the width of the range", _sets("scale")),
    _ask_for("alpha", rules.EQUAL_NOISE, f"{_LINUCB} club dis_linucb", "linucb_auto"),
    _ask_for("scale", rules.EQUAL_NOISE, "lin_ts d_lin_ts oful", "lin_ts_auto"),
    # the numbering of the arms
    Row(rules.RARE_TIES, f"epsilon_greedy {_POOLED_UCB}", _RANDOM_TIES, _has_random_ties),
    Row(rules.RARE_TIES, "epsilon_greedy_linear each_observation", RANDOM_ORDER),
    Row(rules.EARLY_REWARDS, "epsilon_greedy gp_ei gp_ucb sw_ucb", _RANDOM_TIES, _has_random_ties),
    Row(rules.EARLY_REWARDS, "gittins ids", RANDOM_ORDER),
    Row(rules.FEW_ARMS, _TRY_EACH_ARM, RANDOM_ORDER, _has_random_ties),
    _ask_for("c", rules.MANY_EPISODES, "ucbvi", "ucbvi_practical"),
    Row(rules.OPTIMISTIC_START, "club dis_linucb", "set ridge=1e-6, or a larger alpha", _sets("ridge", "alpha")),
    Row(rules.ONE_BANDIT, "gosine gosine_async", "use gosine_context_unaware or sharing_ucb"),
    Row(rules.UNIQUE_OBSERVERS, "exp3_g", f"{RANDOM_ORDER}, or use epsilon_greedy_lp"),
    Row(rules.UNSORTED_ARMS, "cucb escb dueling_elimination epsilon_greedy_linear", RANDOM_ORDER),
    Row(rules.UNSORTED_ARMS, "gp_kg", _RANDOM_TIES, _has_random_ties),
    Row(rules.EVEN_STICKY_SETS, "gossip", f"{RANDOM_ORDER}, or set sticky='random'", _has_random_sticky_sets),
)
