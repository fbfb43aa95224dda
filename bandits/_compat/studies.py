"""Adapters for what ``abtest``, ``bench``, ``bound``, ``choose`` and ``clicks`` compute and print."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass
from functools import partial
from types import SimpleNamespace
from typing import Any

import numpy as np

from ..applications.ab_testing.planning import forecast_parts
from ..applications.algorithm_selection import Situation, ranking_parts
from ..applications.offline_evaluation import policies
from ..applications.offline_evaluation import study as click_study
from ..applications.offline_evaluation.arms import compare_arms
from ..applications.offline_evaluation.result import LEAST_ROUNDS, ClickResult
from ..cli import typed_numbers
from ..cli.benchmark import workloads
from ..errors import BadParameter
from ..numerics.arrays import FloatArray
from ..scheduler.settings import Settings
from ..simulation.specs import Spec, environment
from ..text.numbers import for_json
from ..text.tables import print_parts
from ..theory.instance_bound import KINDS, InstanceBound
from .commands import played, read_agents


def as_row(self: Any) -> Callable[[], dict[str, Any]]:
    return partial(asdict, self)


def print_methods(answer: Mapping[str, Any]) -> None:
    print_parts(forecast_parts(answer))


class Workload(workloads.Workload):
    def __init__(
        self,
        name: str,
        what: str,
        environment: Spec,
        agent: Spec,
        normals: int = 0,
        uniforms: int = 0,
        n_learners: int = 1,
    ) -> None:
        super().__init__(name, what, agent, environment, None, normals, uniforms)  # the environment knows its learners


def n_learners(self: workloads.Workload) -> Any:
    return self.environment.parameters.get("n_learners", 1)


def read_means(text: str) -> FloatArray:
    return np.array(typed_numbers.read_means(text))


def read_sigma(text: str, n_arms: int) -> FloatArray:
    return np.array(typed_numbers.read_sigma(text, n_arms))


def describe_bound(means: Any, sigma: Any, kind: Any, horizon: int | None) -> Any:
    if kind not in KINDS:
        raise BadParameter(f"--kind must be lp or graves_lai, got '{kind}'")
    return for_json(InstanceBound(means, sigma, kind, horizon).as_json())


def print_bound(means: Sequence[float], answer: Mapping[str, Any]) -> None:
    solved: Any = InstanceBound.__new__(InstanceBound)
    value, exact = (np.inf if answer[key] is None else answer[key] for key in ("value", "graves_lai"))
    arrays = {key: np.array(answer[key], dtype=float) for key in ("allocation", "dual")}
    solved.bound = SimpleNamespace(**{**answer, **arrays, "value": value})
    solved.exact = SimpleNamespace(value=exact)
    solved.means = means
    solved.horizon = answer.get("horizon")
    print_parts(solved.parts())


def problems(self: Situation) -> Spec:
    return self.experiment(None, 2, 0).environments[0]


def describe_choice(
    situation: Situation,
    agents: str | None,
    replications: int,
    seed: int,
    out: str | None,
    settings: Settings,
    *,
    quiet: bool = False,
    as_json: bool = False,
) -> dict[str, Any]:
    experiment = situation.experiment(read_agents(agents, "--agents") if agents else None, replications, seed)
    run, log = played(experiment, out, settings, asked=bool(agents), quiet=quiet, as_json=as_json)
    return situation.ranking(log) | {"run": run}


def print_choice(answer: Mapping[str, Any]) -> None:
    print_parts([*ranking_parts(answer), f"run     {answer['run']}"])


@dataclass(frozen=True)
class ClickStudy:
    data: str
    columns: Mapping[str, str | None]
    features: str | None = None
    agents: str | None = None
    visitors: int | None = None
    replications: int = 20
    seed: int = 0

    @property
    def replay(self) -> Spec:
        given: dict[str, Any] = {name: column for name, column in self.columns.items() if column is not None}
        if self.features is not None:
            given["features"] = [] if self.features == "none" else [name.strip() for name in self.features.split(",")]
        return environment("logged", data=self.data, **given)


def describe_clicks(
    study: ClickStudy, out: str | None, settings: Settings, *, quiet: bool = False, as_json: bool = False
) -> dict[str, Any]:
    agents = read_agents(study.agents, "--agents") if study.agents else None
    today = click_study.ClickStudy(**vars(study) | {"features": study.replay.given.get("features"), "agents": agents})
    if today.experiment is None:
        raise BadParameter(f"{study.data} can tell how fewer than {LEAST_ROUNDS} visitors would have fared")
    run, log = played(today.experiment, out, settings, asked=bool(agents), quiet=quiet, as_json=as_json)
    result = today.result(log)
    return result.as_json() | {"policies": list(result.learning), "run": run}


def _click_result(answer: Mapping[str, Any]) -> ClickResult:
    same = {key: answer[key] for key in ("data", "log", "pairs", "visitors", "replications")}
    return ClickResult(**same, arms=compare_arms(answer["log"]), learning=answer["policies"])


def conclusions(answer: Mapping[str, Any]) -> list[str]:
    result = _click_result(answer)
    return policies.conclusions(result.learning, result.pairs, result._logging_policy_row, result.unit)


def print_clicks(answer: Mapping[str, Any]) -> None:
    result = _click_result(answer)
    print_parts([result.title, *result.policy_parts(), f"run     {answer['run']}"])
