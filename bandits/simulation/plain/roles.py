"""The names that a plain class can ask for. The adapters bind by this table, and the reference is generated from it.

A *role* is a value that the engine can pass, such as "arm" or "reward".
"""

from __future__ import annotations

import re
from functools import cache
from typing import NamedTuple


class Role(NamedTuple):
    """One value that the engine can pass.

    Attributes:
        places: The functions that can take the value, separated by spaces: the constructor of an "agent" or an
            "environment", or the methods "act", "update" and "step".
        meaning: The text of the reference; empty for a role that the reference omits.
        synonyms: A pattern for further usual names, in lower case and without underscores.
    """

    places: str
    meaning: str
    synonyms: str = ""


_ARM_COUNT = r"[kn]|(n|nb|no|num|number|k)?(of)?(arms|actions)|(n|nb|num|k)(arm|action|bandits)|(arm|action)s?count"
_FEATURE_COUNT = r"d|(n|num|context|feature)?(dims?|dimensions?)|numfeatures"
_ARM = r"[aik]|(chosen|selected|pulled|played|last)?(arm|action)(index|idx|id|chosen|pulled|played)?|choice|idx"

ROLES = {
    "n_arms": Role("agent", "the number of arms", _ARM_COUNT),
    "seed": Role("agent environment", "a seed below 2^32 for the object", r".*seed|seed(value|no|number)|randomstate"),
    "rng": Role("agent environment", "a NumPy generator for the object", r"prng|generator|nprandom"),
    "world_rng": Role("environment", "a NumPy generator whose draws the learners of a bandit share"),
    "horizon": Role("agent", "the number of rounds", r"t|timehorizon|(n|num|total)(rounds|steps)"),
    "n_features": Role("agent", "the number of features", _FEATURE_COUNT),
    "observation_sd": Role("agent", "the noise matrix of the feedback graph, (K, K); the row is the arm played"),
    "adjacency": Role("agent", "the feedback graph, bool (K, K); the row is the arm played", r"adjacencymatrix"),
    "problem": Role("agent", "the whole `Problem`, for example for its `box` or `n_places`"),
    "t": Role("act update step", "the round, counted from 1", r"round|time|(time)?step"),
    "arm": Role("update step", "the arm played, an int", _ARM),
    "arms": Role("update step", "in place of `arm`: a slate, a point or all learners' arms", r"actions?|slate|point"),
    "reward": Role(
        "update step",
        "the reward, a float; in `step`, the played arm's reward from `outcomes`",
        r"[ry]|(observed|last)?(reward|rew|payoff)|value|outcome",
    ),
    "context": Role("act update", "shape (d,) if all arms share the features, and otherwise (d, K)"),
    "features": Role("act update", "", r"xs?|xt|ctx|contexts|contextvector|feature|featurevector|state"),
    "arm_features": Role("act update", "shape (K, d), with a row for each arm; a learner gets (d, K)"),
    "chosen_features": Role("update", "the features of the arm played, shape (d,)"),
    "available": Role("act", "the list of the arms that can be played", r"(available|awake)(arms|actions)?"),
    "absent": Role("act", "the list of the other arms", r"(absent|sleeping)(arms|actions)?"),
    "observations": Role(
        "update", "on a feedback graph, a dict from revealed arm to value; else as returned", r"sideobs(ervations)?"
    ),
    "costs": Role("update", "the costs, as the environment returned them"),
    "loss": Role("update", "", r"losses|regret"),  # recognised in order to refuse it
    "info": Role("act update", "the environment's further information, as a dict"),
    # of external optimisers
    "box": Role("", "", r"bounds"),
    "lower": Role("", "", r"low|lowerbounds?|lb"),
    "upper": Role("", "", r"high|upperbounds?|ub"),
    "point": Role("", "", r"xs?|params|solution|candidate"),
    "value": Role("", "", r"[yf]|fx|fval|loss|cost|objective"),
    "maximised": Role("", "", r"reward"),
}

# The optional methods that the engine calls, each with the roles that it takes beside the optional round.
HOOKS: dict[str, dict[str, tuple[str, ...]]] = {
    "agent": dict.fromkeys(("log", "answer", "leading", "estimate", "propensities"), ())
    | {"estimate_rewards": ("context",), "played": ("arm",)},
    "learner": {"log": (), "answer": ()},
    "environment": dict.fromkeys(("log", "bound", "outcomes", "adjacency", "user"), ())
    | dict.fromkeys(("best_action", "informed_action", "best_single_arm"), ())
    | {"gap_of": ("arm",), "begin": ("horizon",)},
}


def list_roles(place: str, *, without: tuple[str, ...] = ()) -> tuple[str, ...]:
    """Return the roles that a constructor or method can take: see `Role.places`."""
    return tuple(name for name, role in ROLES.items() if place in role.places.split() and name not in without)


@cache
def is_name_for_role(role: str, name: str) -> bool:
    """Return whether this is a usual name of a role, in any case and with any underscores."""
    name = name.lower().replace("_", "")
    return bool(name and (name == role.replace("_", "") or re.fullmatch(ROLES[role].synonyms, name)))
