"""The draws and the state that the learners of a bandit share, by the form of the inner environment's class."""

import dis
from inspect import isfunction, signature
from typing import Any

import numpy as np

from bandits.fast_paths import has_user_methods
from bandits.numerics.streams import Stream, Streams
from bandits.protocol import IntArray
from bandits.simulation.attribute_paths import Path
from bandits.simulation.checking.effects import ARGUMENT, Effects, Write, find_effects
from bandits.simulation.checking.used_names import is_package_code
from bandits.simulation.plain.environment import is_plain_environment
from bandits.simulation.specs import Spec

from ..active_learning.failures import Failures
from ..side_observations.graph_feedback import GraphFeedback
from ..structured.structured import Structured

_ARITHMETIC = ("COMPARE_OP", "CONTAINS_OP", "BINARY_OP")
_RECORDS = {Write.ROUND, Write.GROWN}  # of the latest play, or of all plays


def describe_sharing(spec: Spec, bandit: IntArray, *, all_play: bool) -> str | None:
    """Say what the learners of a user's class share, unless the class has declared that."""
    if spec.built_in:
        return None
    if not all_play:
        return "The learners of a bandit play one environment, which takes a step when one of them arrives."
    if bandit.size == bandit.max() + 1 or takes_world_rng(spec):
        return None
    if is_plain_environment(get_innermost_class(spec)):
        return "The learners of a bandit share all draws of the constructor, and no later draw without world_rng."
    return "The learners of a bandit share the draws from streams.instance, not from streams.context or streams.reward."


def find_timed_changes(of: Spec, seed: int) -> list[str]:
    """Return the attributes that a user's ``step`` may change in certain rounds, such as at a change point."""
    innermost = of.layers[-1]
    entry = innermost.entries[0]
    may_store_round = not innermost.built_in and (not entry.is_plain or "observe" in entry.target.binding.methods)
    if not (may_store_round or _step_reads_round(of)):
        return []

    holder: Any = innermost.build(Streams(seed, 2))
    if entry.is_plain:
        holder = holder.sample_objects()[0]
        calls = {role: (method.name, method.call.names) for role, method in entry.target.binding.methods.items()}
    elif holder.problem.allows_idle:
        return []
    else:
        methods = {name: getattr(holder, name) for name in ("step", "observe", "outcomes") if hasattr(holder, name)}
        calls = {
            name: (name, dict(zip(("t", "arm"), signature(call).parameters, strict=False)))
            for name, call in methods.items()
        }
    if "step" not in calls:
        return []

    def trace(role: str, *followed: str) -> Effects:
        name, parameters = calls[role]
        return find_effects(holder, {name: parameters.get("t")}, filter(None, map(parameters.get, followed)))

    step = trace("step", "arm", "reward")
    changed = set(step.writes)
    if not _step_reads_round(of):
        changed = _find_changes_by_stored_round(step, trace("observe", "t")) if "observe" in calls else set()
    read = {path[0] for role in calls for path in trace(role).reads if path}
    return sorted({path[0] for path in changed if path and path[0] in read and not step.writes[path] <= _RECORDS})


def _find_changes_by_stored_round(step: Effects, observe: Effects) -> set[Path]:
    """Return the attributes that ``step`` changes because of the round which ``observe`` has stored or counted.

    A change that depends on the arm, or on the round of an earlier play, is caused by plays. No learner misses it.
    """
    clocks = {path for path, kinds in observe.writes.items() if kinds & {Write.ROUND, Write.COUNTED}}
    clocks -= {path for path, sources, _ in observe.changes if sources - {ARGUMENT, *_list_prefixes(path)}}
    timed = clocks | {ARGUMENT}  # also flags, as from self.is_due = t == 50
    for path, sources, conditions in observe.changes:
        if timed & (sources | conditions):
            timed.add(path)
    timed.remove(ARGUMENT)

    stamps = (change for change in step.changes if clocks & change.sources and not timed & change.conditions)
    of_plays = {ARGUMENT, *(change.path for change in stamps if change.path not in change.sources)}
    return {
        path
        for path, sources, conditions in step.changes
        if (timed & conditions or (clocks & sources and path in sources)) and not of_plays & (sources | conditions)
    }


def _list_prefixes(path: Path) -> list[Path]:
    return [path[:n] for n in range(len(path) + 1)]


def _step_reads_round(of: Spec) -> bool:
    """Return whether a user's ``step`` reads the round.

    On arrays every ``step`` takes the round for its streams, so only a comparison or arithmetic with the round counts.
    """
    entry = of.layers[-1].entries[0]
    if entry.is_plain:
        step = entry.target.binding.methods.get("step")
        return step is not None and "t" in step.call.names

    function = getattr(entry.target, "step", None)
    if not isfunction(function) or is_package_code(function):
        return False
    round_name = function.__code__.co_varnames[1]
    steps = list(dis.get_instructions(function))
    loads = [i for i, step in enumerate(steps) if "LOAD_FAST" in step.opname and round_name in np.ravel(step.argval)]
    loads = [i for i in loads if not (steps[i - 1].opname == "LOAD_ATTR" and hasattr(Stream, steps[i - 1].argval))]
    return any(step.opname in _ARITHMETIC for i in loads for step in steps[i + 1 : i + 4])


def get_innermost_class(of: Spec) -> type:
    """Return the class of the environment inside all layers."""
    target = of.layers[-1].entries[0].target
    return target if isinstance(target, type) else object


def takes_world_rng(of: Spec) -> bool:
    """Return whether a plain class has declared what its learners share."""
    return getattr(get_innermost_class(of), "takes_world_rng", False)


def get_innermost_environment(environment: object) -> Any:
    """Return the environment inside all layers."""
    while isinstance(environment, GraphFeedback | Structured):
        environment = environment.inner
    return environment


def find_array_state(environment: object) -> object | None:
    """Return the environment on arrays, inside any layers, if a play may change its state."""
    environment = get_innermost_environment(environment)
    cls = type(environment)
    is_stateless = is_package_code(cls) and not has_user_methods(cls) and not issubclass(cls, Failures)
    return None if is_stateless or is_plain_environment(cls) else environment
