"""The arguments that an agent must get for a play, as the reference describes them.

Plays are in the environment's numbering of the arms. ``order`` has the environment's arm for each arm of the agent.
"""

import math

import numpy as np

from .playing import EDGE_PROBABILITIES, count_learners, get_activity
from .spies import ADJACENCY, HORIZON, N_ARMS, REWARD_RANGE, SLATE_SIZE


def has_own_clock(case):
    """Return whether the agent counts its own plays, and not the rounds of the environment."""
    return case.agent != "learner" and (case.plays_some_rounds or case.wrapper == "centralised")


def expect_constructor(case, served):
    """Return the arguments of a plain agent that plays for these learners."""
    rates, joins = get_activity(case, "activity"), get_activity(case, "joins")
    horizon = math.ceil(round(sum(rates[i] * (HORIZON - joins[i] + 1) for i in served), 6))
    if case.has_arrivals:
        horizon = math.ceil(horizon / count_learners(case))
    adjacency = get_adjacency(case) if case.wrapper != "each_observation" else None
    return {
        "n_arms": 1 if case.action == "point" else N_ARMS,
        "horizon": horizon,
        "n_features": {"features": N_ARMS}.get(case.structure, case.context and 2),
        "adjacency": adjacency,
        "option": None,
    }


def get_adjacency(case, play=None):
    if case.graph == "each round":
        adjacency = play and play.round.graph
    else:
        adjacency = {None: None, "empty": np.eye(N_ARMS, dtype=bool)}.get(case.graph, ADJACENCY)
    return adjacency & (EDGE_PROBABILITIES > 0) if case.unequal_edges and adjacency is not None else adjacency


def expect_round(case, play, t):
    """Return the arguments that tell of the round of a play."""
    context = play.round.contexts[play.learner] if case.context else None
    if case.structure == "features":
        context = np.eye(N_ARMS)

    arm_features = None
    if case.context_form == "by_arm":
        arm_features = context.T
    adjacency = get_adjacency(case, play) if case.wrapper != "each_observation" else None
    return {
        "t": t,
        "adjacency": adjacency,
        "context": context,
        "arm_features": arm_features,
        "info": play.round.info,
        "option": None,
    }


def expect_choices(case, play, t, order):
    """Return the arguments of each call that chooses the action of a play."""
    slate = np.argsort(order)[play.action].tolist() if case.fills_slate else [None]
    calls = []
    for position in range(len(slate)):
        absent = sorted(play.round.absent + slate[:position])
        options = {"absent": absent, "available": [arm for arm in range(N_ARMS) if arm not in absent]}
        if case.wrapper == "gossip":  # which decides on the absent arms itself
            options = {}
        calls.append(expect_round(case, play, t) | options)
    return calls


def rescale(case, reward, n_positions=1):
    low, high = REWARD_RANGE
    return (reward - n_positions * low) / (high - low) if case.reward_range == "rescaled" else reward


def expect_observations(case, play, reward):
    """Return ``observations``: those of a graph, of a slate, or as the environment has returned them."""
    returned = play.further.get("observations")
    if case.graph:
        values = returned if case.graph == "declared" else play.round.outcomes
        if case.graph != "declared" and case.outcomes == "own draw":  # step draws the played arm's reward
            values = np.where(np.arange(len(values)) == play.action, play.reward, values)
        hidden = [] if case.graph == "declared" else play.round.absent
        neighbours = np.flatnonzero(get_adjacency(case, play)[play.action]).tolist()
        return {arm: rescale(case, values[arm]) for arm in neighbours if arm not in hidden}
    if case.action == "slate":
        return rescale(case, returned)
    if returned is None and case.agent == "learner" and case.learners:
        return {play.action: reward}
    return returned


def expect_updates(case, play, logged_reward, t, order):
    """Return the arguments of each ``update`` that is due for a play."""
    arm = play.action if case.action == "point" else np.argsort(order)[play.action]
    reward = rescale(case, logged_reward, SLATE_SIZE if case.action == "slate" else 1)
    observations = expect_observations(case, play, reward)
    updates = [{"arm": arm, "reward": reward, "observations": observations}]

    # These wrappers turn each observation into a play of its own.
    if case.fills_slate:
        updates = [{"arm": a, "reward": r, "observations": None} for a, r in zip(arm, observations, strict=True)]
    elif case.wrapper == "each_observation":
        updates = [{"arm": a, "reward": r, "observations": None} for a, r in observations.items()]

    shared = expect_round(case, play, t) | {name: play.further.get(name) for name in ("costs", "extra")}
    for update in updates:
        update |= shared | {"arms": update["arm"], "chosen_features": None}
        if case.context_form == "by_arm":
            update["chosen_features"] = shared["context"][:, update["arm"]]
        for name in ("extra", "observations"):
            if getattr(case, name) == "by_arm" and isinstance(update[name], np.ndarray):
                update[name] = update[name][order]
    return updates
