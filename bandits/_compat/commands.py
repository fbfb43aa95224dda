"""Adapters for the command line: commands as functions, their options, and how they end."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from inspect import Parameter, Signature, signature
from pathlib import Path
from types import SimpleNamespace
from typing import Annotated, Any, get_type_hints

from typer import Argument, Option

from ..analysis.results.log import Log, load_regret
from ..cli import COMMANDS, agent_names, experiments, run_end
from ..cli.options import Changes, Display, Execution, TrialChanges, file, path
from ..cli.runs import Stopping
from ..cli.signatures import adapt_for_typer
from ..io.plugins.files import load_plugin
from ..runs import Run, start
from ..scheduler.settings import Settings
from ..simulation.experiment import Experiment
from ..simulation.specs import Spec
from ..text.numbers import for_json
from ..text.tables import print_table

_FIELDS = {
    name: hint
    for group in (Display, Execution, Stopping)
    for name, hint in get_type_hints(group, include_extras=True).items()
}
Alpha = _FIELDS["alpha"]
Margin = _FIELDS["margin"]
MaxReplications = _FIELDS["max_replications"]
GpusPerJob = _FIELDS["gpus_per_job"]
RayAddress = _FIELDS["ray_address"]
TaskTimeout = _FIELDS["task_timeout"]
UntilSeparated = _FIELDS["until_separated"]
WithReport = _FIELDS["report"]
NameOrFile = Annotated[str, Argument(metavar="NAME|FILE.py", parser=path, help="An experiment, or a file with one.")]
NewFigure = Annotated[Path | None, Option("--out", metavar="FILE", parser=file, help="PNG, SVG or PDF, or a folder.")]
NewTable = Annotated[Path | None, Option("--out", metavar="FILE", parser=file, help="File to write.")]
OnlyAgents = Annotated[str | None, Option("--agents", help="Only these agents, separated by commas.")]
OnlyEnvironments = Annotated[list[str] | None, Option("--environment", metavar="NAME", help="Only this environment.")]


def _signature(positional: str, keywords: Sequence[str] = ()) -> Signature:
    kinds = dict.fromkeys(positional.split(), Parameter.POSITIONAL_OR_KEYWORD)
    others = [Parameter(name, Parameter.KEYWORD_ONLY, default=None) for name in keywords if name not in kinds]
    return Signature([*(Parameter(name, kind, default=None) for name, kind in kinds.items()), *others])


def _with_agents(given: dict[str, Any]) -> dict[str, Any]:
    """Rewrite arguments to have ``agents`` as a list, in place of a text or of ``only`` and ``agent``."""
    lists = given.pop("agents", None) or []
    lists = [
        *([lists] if isinstance(lists, str) else lists),
        *given.pop("only", ()),
        *(f"+{name}" for name in given.pop("agent", ())),
    ]
    return given | {"agents": lists} if lists else given


def _command(name: str, positional: str = "", keywords: str = "", **renamed: str) -> Any:
    """Wrap a command so that it takes one argument per option, under the former names and in the former order."""
    command = adapt_for_typer(COMMANDS[name])
    options = signature(command).parameters
    defaults = {key: option.default for key, option in options.items() if option.default is not option.empty}
    former = _signature(positional, [*dict.fromkeys([*options, *keywords.split(), *renamed])])

    def call(*values: Any, **named: Any) -> None:
        given = {renamed.get(key, key): value for key, value in former.bind(*values, **named).arguments.items()}
        load_plugins(given.pop("plugin", ()))
        if isinstance(given.get("runs"), str):
            given["runs"] = [given["runs"]]
        command(**defaults | (given if name == "bench" else _with_agents(given)))  # bench --only names workloads

    call.__signature__ = former  # type: ignore[attr-defined]  # what `inspect.signature` returns
    return call


_PLAYING = "replications seed plugin backend workers out quiet as_json"
abtest = _command(
    "abtest",
    "rates visitors days late weekend alpha replications seed as_json",
    visitors="daily_visitors",
    late="delay_days",
)
bench = _command("bench", "only replications horizon repeats neural device as_json")
bound = _command("bound", "means sigma horizon kind as_json", kind="program")
choose = _command("choose", f"arms rates visitors late every agents {_PLAYING}", late="mean_delay", every="batch_every")
clicks = _command("clicks", f"data action reward propensity features agents visitors {_PLAYING}")
compare = _command(
    "compare",
    "places at agents environment column against alpha every skip_damaged as_json",
    places="runs",
    against="reference",
    every="all_pairs",
)
export = _command("export", "places format_ table at agents environment column out skip_damaged", places="runs")
list_ = _command("list", "what plugin as_json")
plot = _command(
    "plot",
    "place kind out agents environment log band at reference against column style width skip_damaged",
    place="run",
    log="log_axes",
)
report = _command("report", "place skip_damaged", place="runs")
resume = _command("resume", place="folder")
run = _command("run", keywords="only agent")
show = _command("show", "places at agents environment column against best by skip_damaged as_json", places="runs")
tune = _command("tune", keywords="only", experiment="target")
verify = _command("verify", place="folder")

_CHANGES = _signature(
    "self seed set_ only sweep smoke full model images text horizon replications checkpoints every agent pulls "
    "per_learner shuffle_arms delay batch_every missing window",
    ["agents", "keep", "log"],  # which `dataclasses.replace` passes
)


def changes(*values: Any, **named: Any) -> None:
    given = _with_agents(_CHANGES.bind(*values, **named).arguments)
    self = given.pop("self")
    kind: Any = Changes if isinstance(self, Changes) else TrialChanges
    kind.__init__.__wrapped__(self, **given)


changes.__signature__ = _CHANGES  # type: ignore[attr-defined]  # as above


def only(self: Changes) -> list[str]:
    return [text for text in self.agents if not text.startswith("+")]


def added(self: Changes) -> list[str]:
    return [text[1:] for text in self.agents if text.startswith("+")]


def check_stopping(self: Stopping) -> None:
    any_experiment: Any = SimpleNamespace(horizon=1)
    self.check(any_experiment)


def load_plugins(paths: Sequence[Path]) -> None:
    for plugin in paths:
        load_plugin(plugin)


def adjust(experiment: Experiment, **changes: int | None) -> Experiment:
    return experiments.adjust_sizes(experiment, **{name: value for name, value in changes.items() if value is not None})


def choose_agents(experiment: Experiment, add: list[str], only: list[str]) -> Experiment:
    return agent_names.choose_agents(experiment, [*only, *(f"+{name}" for name in add)])


def read_agents(text: str, option: str) -> list[Spec]:
    return agent_names.read_agents([text], option)


def print_entries(group: str, found: Sequence[Any]) -> None:
    rows = [[entry.name, entry.summary, entry.source] for entry in found]
    print_table(f"{group} ({len(found)})", ["name", "what it is", "source"], rows, right=())


def as_records(table: Any) -> Any:
    return for_json(table if isinstance(table, list) else table.to_dict("records"))


def say_left_out(place: str) -> None:
    finished: Any = SimpleNamespace(place=place)
    run_end.print_left_out(finished)


def conclude(
    finished: Run, *, report: bool, as_json: bool, remedy: str | None = None, more: Mapping[str, Any] | None = None
) -> None:
    run_end.conclude_run(finished, Display(report=report, as_json=as_json), remedy, more)


def played(
    experiment: Experiment, out: str | None, settings: Settings, *, asked: bool, quiet: bool, as_json: bool
) -> tuple[str, Log]:
    finished = start(experiment, out, settings, Display(quiet=quiet or as_json).progress(experiment))
    if finished.interrupted or finished.failures:
        conclude(finished, report=False, as_json=as_json)
    if asked and (quiet or as_json):
        run_end.print_left_out(finished)
    return finished.place, load_regret(finished.place)
