"""The steps from the saved policies of earlier releases to the present format. Format 1 ended with 0.19.0.

A policy has metadata, and a state: arrays, numbers and texts by their paths in the agent, such as "models/theta". A
step finds an agent by the names of its arrays, so that it also serves a user's subclass, and a class that holds the
agent. The last axis of an array is the replication.

Format 2 ended with 0.21.0. Since then, the object of a plain class is no part of the state, but a snapshot under the
key "objects" of the metadata. A file without that key needs no step: its paths still lead into the object.
"""

from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np

from .pins import drop_fields_of_pins
from .releases import find_version_in_release, is_before, list_retired_versions
from .version_table import LAST_RELEASES

FORMAT = 3

Metadata = dict[str, Any]
State = dict[str, Any]

_STAKE_ROWS = 10
_NEW_PAYOUTS = (0.0, 0.0, 0.0, 0.0, 0.0, 1e150, 1.0)  # an arm without rewards: no ceiling, and the factor 1


def migrate_policy(metadata: Mapping[str, Any], state: Mapping[str, Any]) -> tuple[Metadata, State]:
    """Return the metadata and the state of a policy in the present format."""
    metadata, state = dict(metadata), dict(state)
    if metadata["format"] == 1:
        metadata = _add_defaults(_mark_synonyms(_mark_scratch(_list_versions(metadata))), state)
        metadata = _add_fills(metadata)
        for step in _STATE_STEPS:
            state = step(state, metadata)
    state = _add_stacked_payouts(state, metadata)
    return _mark_raw_networks(metadata, state) | {"format": FORMAT, "agent": _drop_pins(metadata["agent"])}, state


# --- Metadata


def _list_versions(metadata: Metadata) -> Metadata:
    """List the version of each agent that may be part of the policy. Format 1 has at most that of the outermost."""
    agent = metadata["agent"]
    release = agent.get("release") or metadata["version"]
    versions = {name: find_version_in_release("agent", name, release) for name in LAST_RELEASES["agent"]}
    versions[agent["name"]] = metadata.get("agent_version", versions.get(agent["name"], 1))
    return metadata | {"versions": versions}


def _mark_scratch(metadata: Metadata) -> Metadata:
    """Mark a file of 0.3.0 or earlier, which also holds attributes that the agent has not learnt."""
    return metadata | {"has_scratch": is_before(metadata["version"], "0.4.0")}


def _mark_synonyms(metadata: Metadata) -> Metadata:
    """Mark that a plain class has learnt with the run's values in synonyms that have a default, such as ``K=10``."""
    return metadata | {"fills_synonyms": True}


def _add_defaults(metadata: Metadata, state: State) -> Metadata:
    """State the defaults with which the agent has learnt, where the file lacks them and the present ones differ."""
    agent = metadata["agent"]
    defaults = agent.get("defaults")
    if defaults is None and agent["name"] == "glr_kl_ucb":  # 0.1.0 saved no defaults
        defaults = {"budget": "code"}

    name = agent["name"] if agent["name"] == "neural_thompson_auto" else "neural_ucb_auto"
    is_self_tuning = {"trained/unit", "noise/level"} <= state.keys()
    if is_self_tuning and metadata["versions"][name] == 1:  # the network has learnt from raw values
        defaults = {"standardise": False, **(defaults or {})}
    return metadata | {"agent": agent | {"defaults": defaults}}


def _add_fills(metadata: Metadata) -> Metadata:
    """Give a table the values for its empty cells. 0.3.0 saved the mean only of columns that were standardised."""
    table = metadata["problem"].get("preparation")
    if table is None or "fills" in table:
        return metadata

    statistics = zip(table["sources"], table["mean"], table["sd"], strict=True)
    fills = {column: mean for (column, kind, *_), mean, sd in statistics if kind == "number" and (mean, sd) != (0, 1)}
    return metadata | {"problem": metadata["problem"] | {"preparation": table | {"fills": fills}}}


def _mark_raw_networks(metadata: Metadata, state: State) -> Metadata:
    """Mark that no network of the agent standardises its values, as up to version 1 of `neural_ucb_auto`.

    A user's class keeps such a network when it is saved again, so this step serves every format.
    """
    has_networks = any(True for _ in _find_agents(state, ("trained/unit",)))
    standardises = any(True for _ in _find_agents(state, ("trained/centre",)))
    return metadata | {"keeps_raw_values": has_networks and not standardises}


def _drop_pins(stored: Any) -> Any:
    """Return a stored agent without its pin and the versions of built-in agents: a policy goes on in any release."""
    if isinstance(stored, list):
        return [*map(_drop_pins, stored)]
    if not isinstance(stored, Mapping):
        return stored

    fields = {name: _drop_pins(value) for name, value in stored.items()}
    if "name" in fields and "parameters" in fields:
        fields.pop("release", None)
        if list_retired_versions("agent", fields["name"]):
            for part in (fields, fields["parameters"], fields.get("types", {})):
                part.pop("version", None)
    return drop_fields_of_pins(fields)


# --- State


def _find_agents(state: State, having: tuple[str, ...], lacking: tuple[str, ...] = ()) -> Iterator[str]:
    """Yield the start of the paths of each agent that has all of some arrays, and none of others."""
    for path in list(state):
        prefix = path.removesuffix(having[0])
        is_candidate = f"/{path}".endswith(f"/{having[0]}") and all(prefix + name in state for name in having)
        if is_candidate and not any(prefix + name in state for name in lacking):
            yield prefix


def _drop_second_experts(state: State, metadata: Metadata) -> State:
    """Drop the experts of the discarded replication, which `stacked_ucb` saved in 0.4.0."""
    discarded = tuple(f"{prefix}experts/1/" for prefix in _find_agents(state, ("experts/1/knots", "log_odds")))
    return {path: state[path] for path in state if not path.startswith(discarded)}


def _drop_copies_in_optimisers(state: State, metadata: Metadata) -> State:
    """Drop the copies of weights and moments that 0.4.0 saved with an optimiser of torch in a user's attribute."""
    prefixes = tuple(_find_agents(state, ("_zero_grad_profile_name",)))
    if not prefixes:
        return state
    originals = [value for path, value in state.items() if not path.startswith(prefixes)]

    def is_copy(path: str) -> bool:
        is_tensor = path.startswith(prefixes) and path.endswith("/tensor")
        return is_tensor and any(np.array_equal(state[path], original) for original in originals)

    return {path: state[path] for path in state if not is_copy(path)}


def _convert_hash_table(state: State, metadata: Metadata) -> State:
    """Convert version 1 of `hashed_ucb`, whose table had the replication as its second axis.

    That version counted no plays, and no sizes of lone numbers. So contexts of up to four features get another scale,
    to which their weights must adapt.
    """
    state = dict(state)
    for prefix in _find_agents(state, ("weights/keys", "weights/table", "weights/n_filled", "tally")):
        state[f"{prefix}weights/slots"] = state.pop(f"{prefix}weights/keys")[None, :, 0]
        state[f"{prefix}weights/values"] = state.pop(f"{prefix}weights/table")[None, :, 0]
        state[f"{prefix}weights/n_filled"] = state[f"{prefix}weights/n_filled"][:1]

        size = state[f"{prefix}tally"].shape[-1]
        state[f"{prefix}pulls"] = np.zeros((metadata["problem"]["n_arms"], size))
        state[f"{prefix}sizes"] = np.zeros((2, 2, size))
    return state


def _add_payouts(state: State, metadata: Metadata) -> State:
    """Complete the statistics of prices and skewed rewards in `linucb_auto` up to version 4, and `hashed_ucb` up to 3.

    The models stay. Where the statistics begin anew, their rules wait until each arm has new rewards.
    """
    state = dict(state)
    linear = list(_find_agents(state, ("radius", "span", "models/gram", "pulls"), lacking=("models/lower", "stack")))
    for prefix in (*linear, *_find_agents(state, ("weights/slots", "tally", "pulls"))):
        n_models, size = state[f"{prefix}pulls"].shape
        shape = n_models if n_models > 1 else metadata["problem"]["n_arms"], size  # a holder may pass on fewer arms
        payouts = np.stack([np.full(shape, value) for value in _NEW_PAYOUTS])
        if (saved := state.get(f"{prefix}payouts")) is not None:
            state[f"{prefix}payouts"] = np.concatenate([saved, np.ones((len(payouts) - len(saved), *saved.shape[1:]))])
            continue

        state |= {f"{prefix}payouts": payouts, f"{prefix}stakes": np.zeros((_STAKE_ROWS, size))}
        if prefix in linear:
            state |= {f"{prefix}rich_pulls": np.zeros(shape), f"{prefix}has_amounts": np.zeros(size, np.bool_)}
    return state


def _add_thompson_payouts(state: State, metadata: Metadata) -> State:
    """Complete `lin_ts_auto` up to version 2."""
    return _start_payouts(state, metadata, ("radius", "span", "models/lower", "pulls"))


def _add_stacked_payouts(state: State, metadata: Metadata) -> State:
    """Complete version 1 of `stacked_ucb`, which formats 1 and 2 hold."""
    return _start_payouts(state, metadata, ("radius", "span", "stack", "log_odds", "pulls"))


def _start_payouts(state: State, metadata: Metadata, having: tuple[str, ...]) -> State:
    """Give empty payouts to the agents with these arrays. No arm counts as surely bad until it has new rewards."""
    state = dict(state)
    for prefix in _find_agents(state, having, lacking=("payouts",)):
        n_models, size = state[f"{prefix}pulls"].shape
        context = metadata["problem"]["context"]  # None if a holder makes the features itself
        if context and n_models in (1, metadata["problem"]["n_arms"]):
            n_models = 1 if context["per_arm"] else metadata["problem"]["n_arms"]
        shape = n_models, size
        state[f"{prefix}payouts"] = np.stack([np.full(shape, value) for value in _NEW_PAYOUTS])
    return state


def _add_concentrations(state: State, metadata: Metadata) -> State:
    """Complete version 1 of `information_index`, which gave all observations of an arm equal weights."""
    state = dict(state)
    for prefix in _find_agents(state, ("frozen", "tree", "count", "work"), lacking=("concentration",)):
        count = state[f"{prefix}count"]
        state[f"{prefix}concentration"] = (count > 0) / np.maximum(count, 1)
        state[f"{prefix}pending"] = np.zeros(count.shape)
        state[f"{prefix}unanswered"] = np.zeros_like(state[f"{prefix}work"])
    return state


def _add_dispersions(state: State, metadata: Metadata) -> State:
    """Complete version 1 of `horizon_index`, which counted bounded rewards as clicks."""
    state = dict(state)
    for prefix in _find_agents(state, ("held_until", "candidates", "information", "mean"), lacking=("dispersion",)):
        mean = state[f"{prefix}mean"]
        state[f"{prefix}squares"] = np.maximum(state[f"{prefix}information"] * mean * (1 - mean), 0.0)
        state[f"{prefix}shortfall"] = np.zeros(mean.shape)
        state[f"{prefix}dispersion"] = np.ones(mean.shape)
    return state


_STATE_STEPS = (
    _drop_second_experts,
    _drop_copies_in_optimisers,
    _convert_hash_table,
    _add_payouts,
    _add_thompson_payouts,
    _add_concentrations,
    _add_dispersions,
)
