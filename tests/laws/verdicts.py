"""Play an agent on an instance and on its changed forms, and judge each law."""

from __future__ import annotations

import json
import warnings
from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

import numpy as np

from bandits import Experiment, agent, simulate
from bandits.errors import UnsupportedProblem
from bandits.registry import entries, lookup
from bandits.simulation.specs import Spec

from .instances import FEEDBACK, INSTANCES, MILD_SCALES, Change, Instance

SEED = 31
STANDARD_ERRORS = 4.0  # thousands of comparisons are made
TOLERANCE = 0.2  # of the larger regret: the order of the first plays may matter a little
MILD_TOLERANCE = 0.5  # for a mild change of the unit: a factor of 2
RESOLUTION = 0.002  # regret in a round
REPLICATIONS = 48
SLOW_REPLICATIONS = 6
SLOW_AGENTS = (
    "neural_linear", "neural_ucb", "neural_thompson", "stacked_ucb", "dqn", "bootstrapped_dqn", "projection_ensemble",
    "tpe", "nsga2", "gp_cdpp", "kernel_ucb", "kernel_ts", "glm_ucb", "ucb_glm", "neural_ucb_auto",
    "neural_thompson_auto",
)  # fmt: skip  # a list of names

EXEMPT = {
    "always": "plays the arm that the user names",
    "fixed_omega": "plays the arm that the user names",
    "uniform": "is the control",
    "random_search": "is the control",
    "leverage_sampling": "chooses a design, and ignores rewards",
    "learned_sampling": "needs trained weights",
    "pypop7": "needs an optional package",
    "lora_linucb": "needs a pre-trained model",
}
PARAMETERS = {"epsilon_greedy_lp": {"d": 0.5, "c": 5.0}, "each_observation": {"learner": "ucb1"}}
AGENTS = [
    *(
        agent(entry.name, **PARAMETERS.get(entry.name, {}))
        for entry in entries("agent")
        if entry.built_in and entry.name not in EXEMPT
    ),
    agent("linucb_auto", prior="fitted"),
    agent("epsilon_greedy", tie="random"),
    agent("gossip", learner="epsilon_greedy"),
]


class Outcome(NamedTuple):
    """Each replication's loss in the original unit, with and without a best-arm agent's cost of sampling."""

    losses: np.ndarray
    answer_losses: np.ndarray
    noted_topics: set[str]


class Verdict(NamedTuple):
    """A law on one instance, with the mean losses that were compared."""

    instance: str
    law: str
    usual: float
    other: float
    holds: bool
    is_noted: bool


def list_instances(player: Spec) -> list[str]:
    """Return the names of the instances of an agent's setting."""
    setting = lookup("agent", player.name).origin.split(".")[2]
    return [name for name, instance in INSTANCES.items() if {setting, player.name} & {*instance.settings}]


def read_notes(instance: Spec, player: Spec | str, **options: bool) -> list[str]:
    """Return the notes of a pair, without playing."""
    study = Experiment(name="notes", environments=[instance], agents=[player], horizon=500, replications=2, **options)
    (row,), _ = study.describe(study.cells())
    return list(json.loads(row["assumptions"] or "{}").values())


def play(player: Spec, instance: Instance, change: Change) -> Outcome | None:
    """Return None if the agent refuses. A best-arm agent that has answered plays its answer in all rounds."""
    replications = SLOW_REPLICATIONS if player.name in SLOW_AGENTS else REPLICATIONS
    sizes = {"horizon": instance.horizon, "replications": replications, "checkpoints": 1}
    with warnings.catch_warnings(action="ignore"):
        try:
            log = simulate(instance.build(change), player, seed=SEED, **sizes)
        except UnsupportedProblem:
            return None

    rows = log.to_pandas()
    losses = answer_losses = rows["regret"] if "regret" in rows else -rows["reward"]
    if "simple_regret" in rows:
        answer_losses = (instance.horizon * rows["simple_regret"]).fillna(losses)
        losses = losses + instance.horizon * rows["simple_regret"].fillna(0.0)
    topics = set(log.cells[0].assumptions)
    return Outcome(losses.to_numpy() / change.scale, answer_losses.to_numpy() / change.scale, topics)


@cache
def play_control(name: str, horizon: int) -> np.ndarray:
    instance = (INSTANCES | FEEDBACK)[name]._replace(horizon=horizon)
    return play(agent(instance.control), instance, Change()).losses


def compute_standard_error(first: np.ndarray, second: np.ndarray) -> float:
    return np.sqrt(first.var(ddof=1) / first.size + second.var(ddof=1) / second.size)


def judge(player: Spec, name: str) -> Iterator[Verdict]:
    """Yield a verdict for each law that the instance can express. A refusal misleads no user, and has no verdict."""
    instance = (INSTANCES | FEEDBACK)[name]
    usual = play(player, instance, Change())
    if usual is None:
        return

    mean = usual.losses.mean()
    for law, change in instance.changes.items():
        if changed := play(player, instance, change):
            other = changed.losses.mean()
            error = STANDARD_ERRORS * compute_standard_error(usual.losses, changed.losses)
            tolerance = MILD_TOLERANCE if law in MILD_SCALES else TOLERANCE
            margin = max(error, tolerance * max(mean, other), RESOLUTION * instance.horizon)
            topics = {"order"} if change.arms or change.learners else {"level", "scale"}
            yield Verdict(name, law, mean, other, abs(other - mean) <= margin, bool(topics & changed.noted_topics))
            if not change.shift and "scale" in changed.noted_topics - usual.noted_topics:
                is_same = mean > 0 and np.allclose(usual.losses, changed.losses)
                yield Verdict(name, f"{law} is blamed only if it matters", mean, other, not is_same, is_noted=False)

    if instance.is_easy:
        if player.gives_answers:  # a proved stopping rule needs more rounds
            instance = instance._replace(horizon=10 * instance.horizon)
            usual = play(player, instance, Change())
        if player.name == "fixed_budget" and np.array_equal(usual.losses, usual.answer_losses):
            return  # it samples uniformly, and this instance judges no answer
        uniform = play_control(name, instance.horizon)
        mean = usual.answer_losses.mean()
        wins = mean + 2.0 * compute_standard_error(usual.answer_losses, uniform) < uniform.mean()
        yield Verdict(name, "beats uniform play", mean, uniform.mean(), wins, bool(usual.noted_topics))


def list_silent_breaches(verdicts: list[Verdict]) -> list[Verdict]:
    return [verdict for verdict in verdicts if not verdict.holds and not verdict.is_noted]
