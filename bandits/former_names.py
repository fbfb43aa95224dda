"""Names of version 0.1.0 that have moved or changed: programs that import them go on working.

The modules themselves know nothing of this. When Python imports one that is listed here, it gets the former names, too.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from functools import wraps
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import FunctionType, ModuleType
from typing import Any

__all__ = ["MOVED", "RENAMED", "install"]

MOVED = {  # modules, without "bandits."
    "cli.bench": "bench.rounds",
    "cli.neural_bench": "bench.neural",
    "cli.requests": "cli.experiments",
    "numerics.number_files": "tables.number_files",
    "neural.training.weights": "store.cache",
    "plots.gains": "plots.trials.gains",
    "plots.pictures": "plots.trials.pictures",
    "plots.quality": "plots.trials.quality",
    "results.arms": "results.trials.variants",
    "results.claims": "results.trials.claims",
    "results.trial_records": "results.trials.records",
    "results.trial_summaries": "results.trials.summaries",
}
RENAMED = {  # by module: the former name, and where it is today
    "cli.bench": {name: f"bench.workloads:{name}" for name in ("WORKLOADS", "Workload")},
    "cli.bound": {name: f"cli.typed_numbers:{name}" for name in ("read_means", "read_sigma")},
    "errors": {
        "place_in": "errors:location_in",
        "place_of": "errors:location_of",
        "with_place": "errors:with_location",
    },
    "neural.pipelines.encoder": {"find_encoder": "former_names:_find_encoder"},
    "neural.pipelines.folder": {"nothing_at": "former_names:_nothing_at"},
    "neural.pipelines.pretrained": {
        "expect_family": "former_names:_expect_family",
        "place_of": "neural.pipelines.pretrained:location_of",
    },
    "neural.training.loop": {
        "digest_of": "neural.training.model_files:digest_of",
        **{name: f"neural.training.trained:{name}" for name in ("Trained", "code_of", "kept_tensor", "obtain")},
    },
    "neural.training.weights": {"expect": "neural.pipelines.folder:expect"},
    "numerics.kernels": {"place": "numerics.kernels:unsigned"},
    "plots.answer": {"draw_answer": "plots.trials.overview:draw_overview"},
    "plots.files": {"save_answer": "plots.files:save_overview"},
    "plots.trials": {"draw_steps": "plots.trials.steps:draw_steps"},
    "plugins.trust": {"seal": "plugins.trust:signature"},
    "results.arms": {"Arm": "results.trials.variants:Variant", "arms_of": "results.trials.variants:variants_of"},
    "results.cells": {"told_apart": "results.several_runs:as_one_run"},
    "results.claims": {"Answer": "results.trials.claims:Outcome", "answers": "results.trials.claims:outcomes_of"},
    "results.identification": {"apart": "former_names:_apart"},
    "results.tables": {"as_text": "former_names:_as_text"},
    "scheduler.run_jobs": {"terminate_as_interrupt": "scheduler.processes:terminate_as_interrupt"},
    "scheduler.jobs": {"CellJob": "scheduler.jobs:Job"},
    "simulation.cell": {"told": "simulation.pairing:problem_for"},
    "simulation.shuffled": {"told_apart": "simulation.shuffled:why_not_shuffled"},
    "store.checksums": {"seal": "store.checksums:with_checksum", "unseal": "store.checksums:verified"},
    "text.comparisons": {"answer_line": "text.comparisons:claim_line"},
}
ARGUMENTS = {"variant": "arm", "variants": "arms"}  # of functions that are asked for by a former name: what they were


def install() -> None:
    """Let Python ask this file first when it imports a module."""
    sys.meta_path.insert(0, _Finder())


class _Finder:
    def find_spec(self, name: str, path: Sequence[str] | None, target: Any = None) -> ModuleSpec | None:
        short = name.removeprefix("bandits.")
        if short == name or (short not in MOVED and short not in RENAMED):
            return None
        spec = PathFinder.find_spec(name, path) or ModuleSpec(name, None)
        spec.loader = _Loader(name, spec.origin or "")
        return spec


class _Loader(SourceFileLoader):
    """Runs a module's file, if it still has one, and adds the former names."""

    def exec_module(self, module: ModuleType) -> None:
        if self.path:
            super().exec_module(module)
        short = self.name.removeprefix("bandits.")
        renamed = RENAMED.get(short, {})

        def look_up(name: str) -> Any:
            if name not in renamed and (short not in MOVED or name.startswith("__")):
                raise AttributeError(f"module {self.name!r} has no attribute {name!r}")
            home, _, today = (renamed.get(name) or f"{MOVED[short]}:{name}").partition(":")
            value = getattr(import_module(f"bandits.{home}"), today)
            return _with_former_arguments(value) if isinstance(value, FunctionType) else value

        home = import_module(f"bandits.{MOVED[short]}") if short in MOVED else module
        vars(module).update(__getattr__=look_up, __all__=[*getattr(home, "__all__", ()), *renamed])


def _with_former_arguments(function: FunctionType) -> Any:
    from inspect import signature

    today = {ARGUMENTS[name]: name for name in signature(function).parameters if name in ARGUMENTS}

    @wraps(function)
    def call(*values: Any, **named: Any) -> Any:
        return function(*values, **{today.get(name, name): value for name, value in named.items()})

    return call if today else function


def _apart(log: Any, summary: Any) -> Any:
    from .results.identification import answer_tables, answering, answers

    cells = [facts.cell for facts in answering(log)]
    return (answer_tables(answers(log)) if cells else []), summary[~summary["cell"].isin(cells)]


def _as_text(table: Any) -> str:
    return str(table)


def _expect_family(found: Any, model: str, *families: str) -> None:
    from .neural.pipelines.pretrained import examine

    examine(model, families=families)


def _find_encoder(model: str) -> Any:
    from .neural.pipelines import encoder, folder

    return folder.find(model, encoder.INDEX)


def _nothing_at(model: str) -> Exception:
    from .neural.errors import WeightsNotFound

    return WeightsNotFound(f"no pre-trained model at '{model}': give its folder, or fetch it with 'hf download'")
