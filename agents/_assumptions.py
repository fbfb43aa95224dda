"""Assumptions that several agents declare, and the conditions under which an agent is exempt from an assumption.

An agent names a remedy only if that remedy is known to help: tests/laws/test_advice.py follows each remedy.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from bandits import Assumption

if TYPE_CHECKING:
    from bandits.simulation.cells.assumptions.facts import InstanceFacts
    from bandits.simulation.specs import Spec

_FLAT_RIDGE = 0.01  # or less: the prior mean of 0 then has little weight
_LARGE_SPREAD = 1.5  # of rewards; beyond, a width for unit rewards is nearly greedy, and can beat self-tuning
_SMALL_RIDGE = {"ridge": 1e-6}


def _sets(agent: Spec, *names: str) -> bool:
    return any(agent.given.get(name) is not None for name in names)


def has_random_ties(agent: Spec, facts: InstanceFacts) -> bool:
    """Return whether the agent breaks ties at random."""
    return agent.parameters.get("tie") == "random"


def _has_flat_prior(agent: Spec, facts: InstanceFacts) -> bool:
    ridge = agent.parameters.get("ridge")
    if ridge is not None:
        return bool(ridge <= _FLAT_RIDGE)
    return facts.is_noise_learnt and not _sets(agent, "alpha", "scale")


def knows_norm(agent: Spec, facts: InstanceFacts) -> bool:
    """Return whether the environment or the user states the size of a linear model's parameter."""
    context = facts.problem.context
    is_declared = context is not None and context.parameter_norm is not None
    return is_declared or _sets(agent, "parameter_norm", "prior_sd", "oracle")


def has_wide_prior(agent: Spec, facts: InstanceFacts) -> bool:
    """Return whether the prior of a linear model covers the rewards."""
    return _has_flat_prior(agent, facts) or knows_norm(agent, facts)


def has_moderate_rewards(agent: Spec, facts: InstanceFacts) -> bool:
    """Return whether the rewards are small enough for a self-tuning agent to beat a fixed width."""
    return facts.spread <= _LARGE_SPREAD


def has_range(agent: Spec, facts: InstanceFacts) -> bool:
    """Return whether the environment declares the range of its rewards."""
    return facts.problem.reward_range is not None


def is_noiseless(agent: Spec, facts: InstanceFacts) -> bool:
    """Return whether the environment declares that no arm has noise."""
    sd = facts.problem._arm_sd
    return sd is not None and not sd.any()


def _follows_unit(agent: Spec, facts: InstanceFacts) -> bool:
    """Exempt LinUCB where its default alpha is in proportion to the rewards: see the docstring of its module."""
    context = facts.problem.context
    if context is None or facts.problem._arm_sd is None:
        return False

    sd = float(facts.problem._arm_sd.max())
    if context.parameter_norm is not None and context.parameter_norm <= max(sd, 1.0):
        return True
    return sd >= 1.0 and math.hypot(facts.mean, facts.spread) <= 2.0 * sd


def _has_positions(agent: Spec, facts: InstanceFacts) -> bool:
    context = facts.problem.context
    has_positions = _sets(agent, "positions") or facts.problem.arm_values is not None
    return has_positions and context is not None and context.features is not None


def _pools_objective(agent: Spec, facts: InstanceFacts) -> bool:
    design = facts.problem.design
    return bool(agent.parameters.get("pooled")) or (design is not None and design.has_common_objective)


DECLARED_SCALE = Assumption("declared_scale", tune="scale", use="rb_sda")
FULL_RANGE = Assumption("full_range", use="horizon_index")
FEW_ARMS = Assumption("few_arms", unless=has_random_ties, shuffle=True)
EARLY_REWARDS = Assumption("early_rewards", tune={"tie": "random"})
RARE_TIES = Assumption("rare_ties", tune={"tie": "random"})
RARE_TIES_WITHOUT_REMEDY = Assumption("rare_ties", unless=has_random_ties)
UNSORTED_ARMS = Assumption("unsorted_arms", shuffle=True)
NO_FEATURES = Assumption("no_features", unless=_has_positions, use="linucb_auto")
ONE_BANDIT = Assumption("one_bandit", use="sharing_ucb", use_if=lambda agent, facts: facts.problem.context is None)
POOLED_OBJECTIVE = Assumption("own_objective", unless=_pools_objective)

CONSENSUS = (Assumption("equal_plays", use="gossip_ucb"), POOLED_OBJECTIVE)
GRAPH_EXP3 = (
    Assumption("unit_means", use="ucb_n"),
    FULL_RANGE,
    Assumption("close_scale_if_unbounded", unless="eta", use="ucb_n"),
)
GP_WIDTH = (NO_FEATURES, Assumption("unit_width", unless=["scale", "center", "spread"]))
LASSO = (
    Assumption("new_features", use="linucb_auto"),
    Assumption("unit_variance", unless="penalty"),
    Assumption("penalty_scale", unless="penalty"),
    Assumption("unsorted_arms", unless=has_random_ties),
)
LINUCB = (
    Assumption("no_offset", unless=_has_flat_prior, tune=_SMALL_RIDGE),
    Assumption("declared_scale", tune="alpha", use="linucb_auto", use_if=has_moderate_rewards),
    Assumption(
        "unit_scale_if_unbounded", unless=["alpha", _follows_unit], use="linucb_auto", use_if=has_moderate_rewards
    ),
    Assumption("unit_width", unless="alpha"),
    Assumption("equal_noise", unless="alpha", use="linucb_auto"),
)
LIN_TS = (
    Assumption("no_offset", unless=has_wide_prior, tune=_SMALL_RIDGE),
    Assumption("equal_noise", unless="scale", use="lin_ts_auto"),
)
TEAM_LINUCB = (
    Assumption("lasting_arms", unless=lambda agent, facts: True),  # unlike other teams, these agents read features
    Assumption("no_offset", unless=_has_flat_prior, tune=_SMALL_RIDGE),
    Assumption("optimistic_start", unless=["ridge", "alpha"], tune=_SMALL_RIDGE),
)
