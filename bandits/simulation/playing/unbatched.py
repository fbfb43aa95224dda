"""Recognise an agent or environment that is written for one replication, but registered as playing a batch."""

import inspect
import traceback
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any, cast

import numpy as np

from ...errors import BadParameter, UnsupportedProblem
from ...numerics.streams import Streams
from ...protocol import Agent, Environment, Problem, method
from ...registry import lookup
from ...system.signatures import read_signature
from ..checking.observation_checks import check_noise_matrix
from ..plain.forms import accepts_arguments, has_plain_methods
from ..specs import Spec
from ..specs.classes import FUNCTION_REMEDY

REMEDY = "For a class that plays one replication, let the constructor take rng, not streams"
_NEEDS_BATCHED_METHODS = "needs act(t, context) and update(t, action, feedback) for all replications at once"


def build_batched_environment(spec: Spec, streams: Streams) -> Environment:
    """Construct an environment, and check that it has what the protocol needs.

    Raises:
        BadParameter: The constructor fails, or a required method or attribute is missing.
    """
    try:
        environment: Environment = spec.build(streams)
    except BadParameter as error:
        entry = lookup("environment", spec.name)
        if error.__cause__ is None or "streams" in read_signature(entry.target).parameters:
            raise
        if inspect.isfunction(entry.target):
            raise BadParameter(f"environment {spec.label} is a function without streams. {FUNCTION_REMEDY}") from error
        raise BadParameter(f"{error}. {REMEDY}") from error
    check_environment(spec, environment)
    return environment


def check_environment(spec: Spec, environment: Environment) -> None:
    """Raise `BadParameter` unless an environment has a problem, and methods for all replications at once."""
    if spec.built_in:  # the contract tests have checked it
        return
    if isinstance(environment, Spec):
        raise BadParameter(f"environment {spec.label} returns a declaration. {FUNCTION_REMEDY}")
    if not isinstance(getattr(environment, "problem", None), Problem):
        raise BadParameter(f"environment {spec.label} has no attribute 'problem' of type Problem. {REMEDY}")
    for name, arguments in (("step", ("t", "action")), ("observe", ("t",))):
        if not accepts_arguments(method(environment, name), arguments):
            requirement = f"needs a method {name}({', '.join(arguments)}) for all replications at once"
            raise BadParameter(f"environment {spec.label} {requirement}. {REMEDY}")

    if not isinstance(environment.problem.info, Mapping | None):
        raise BadParameter(
            f"environment {spec.label}: info must be a dict by name, got {environment.problem.info!r:.60}"
        )
    try:
        check_noise_matrix(environment.problem)
    except ValueError as error:
        raise BadParameter(f"environment {spec.label}: {error}") from error


def build_batched_agent(spec: Spec, problem: Problem, streams: Streams) -> Agent:
    """Construct an agent, and check that a user's class is not written for a single replication.

    Raises:
        BadParameter: The class is written for a single replication.
        UnsupportedProblem: The agent cannot play the problem.
    """
    entry = lookup("agent", spec.name)
    cls = entry.target
    if entry.built_in or not inspect.isclass(cls):
        return cast(Agent, spec.build(problem, streams))

    remedy = "For a class that plays one replication, let the constructor take n_arms and rng, not streams"
    try:
        agent: Agent = spec.build(problem, streams)
    except UnsupportedProblem:
        raise
    except Exception:
        if has_plain_methods(cls):
            raise BadParameter(f"agent {spec.label} {_NEEDS_BATCHED_METHODS}. {remedy}") from None
        raise

    if has_plain_methods(agent):
        raise BadParameter(f"agent {spec.label} {_NEEDS_BATCHED_METHODS}. {remedy}")
    return agent


def takes_array_for_number(environment: Environment, error: BaseException) -> bool:
    """Return whether the error arose because the environment's code used an array as a single number."""
    if str(error) not in _collect_scalar_errors():
        return False
    frames = traceback.walk_tb(error.__traceback__)
    return any(frame.f_locals.get("self") is environment for frame, _ in frames)


def has_scalar_reward(feedback: object) -> bool:
    """Return whether a step returned a single reward, in any wrapping."""
    reward = feedback[0] if isinstance(feedback, tuple) and feedback else getattr(feedback, "reward", feedback)
    return isinstance(reward, int | float | np.number | np.bool_)


@cache
def _collect_scalar_errors() -> set[str]:
    """Collect this NumPy version's messages for an array that is used as a condition, number, index or key."""
    uses: list[Callable[[Any], object]] = [bool, float, range, hash, {0: 0}.get, np.ndarray.item]
    messages = set()
    for use in uses:
        try:
            use(np.arange(2))
        except (TypeError, ValueError) as error:
            messages.add(str(error))
    return messages
