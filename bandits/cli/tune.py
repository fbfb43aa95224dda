"""The command ``tune``: hyperparameter search over a command, a function or the trials of a neural experiment."""

from __future__ import annotations

import shlex
import time
from dataclasses import asdict
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Literal

from typer import Argument, Option

from .._text.terminal import print_json, remark, say
from ..errors import BadParameter, BanditsError, did_you_mean
from .options import Batch, Changes, Display, Execution, NewRun, Plugins, TrialChanges, path

if TYPE_CHECKING:
    from ..applications.tuning.search import SearchResult, Try
    from ..simulation.specs import Spec

__all__ = ["tune"]

TOP = 5  # tries in the table


def tune(
    target: Annotated[
        str,
        Argument(
            metavar="COMMAND|FILE.py:FUNCTION|NAME|FILE.py",
            parser=path,
            help="A command with placeholders such as {lr}, a Python function, or an experiment by its name or file.",
        ),
    ],
    budget: Annotated[int, Option(min=1, help="Number of replications of all trials together, or of evaluations.")],
    changes: TrialChanges,
    execution: Execution,
    display: Display,
    metric: Annotated[
        str | None, Option(help="What decides which is best, such as psnr: a metric, or a word that is printed.")
    ] = None,
    goal: Annotated[Literal["min", "max"] | None, Option(help="Whether less or more of it is better.")] = None,
    by: Annotated[
        str | None,
        Option(
            metavar="AGENT", help="Agent that spends the budget; default: sequential_halving, and tpe for a command."
        ),
    ] = None,
    out: NewRun = None,
    batch: Batch = None,
    plugin: Plugins = [],
) -> None:
    """Tune hyperparameters of a command, a function or neural trials.

    A command has placeholders for its hyperparameters, such as {lr}, and {seed} if it takes a seed. The objective is
    the last number that it prints, or the one after --metric; of a function, what it returns. --workers sets the
    number of parallel evaluations.

    Example: bandits tune 'python train.py --lr {lr}' --sweep lr=0.0001..0.1 --goal min --budget 60

    Example: bandits tune guided.py --sweep 'guided.weight=[1,2,4,8]' --metric sharpness --budget 100
    """
    if "{" in target or ".py:" in target:  # a command, or a function in a file
        _search(target, metric, goal, budget, _agent(by or "tpe"), changes, execution.workers or 1, out, display)
        return
    from ..applications.tuning.trials import tune as tune_trials
    from ..neural.experiment import NeuralExperiment
    from .experiments import find_experiment, with_changes
    from .run_end import conclude

    settings = execution.settings()
    declared, remarks = with_changes(find_experiment(target), Changes(**vars(changes)), settings)
    if not isinstance(declared, NeuralExperiment):
        raise BadParameter(
            f"'{declared.name}' is not a neural experiment. Compare its agents with run --until-separated"
        )
    for line in remarks:
        remark(line)
    if metric is None or goal is not None:
        raise BadParameter("tuning an experiment needs --metric and takes no --goal: its trials declare the direction")
    player, progress = _agent(by or "sequential_halving"), partial(display.progress, declared)
    tuned = tune_trials(declared, metric, budget, player, out, settings, progress, batch)
    spent = {trial.label: n for trial, n in zip(declared.cells(), tuned.spent, strict=True)}
    best = None if tuned.best is None else tuned.best.label
    if best is not None and not display.as_json:
        say(f"The best trial is {best}, with {spent[best]:,} of {sum(tuned.spent):,} replications.")
    remedy = f"the same command, with --out {shlex.quote(tuned.run.place)}"
    conclude(tuned.run, display, remedy, {"best": best, "spent": spent})


def _agent(text: str) -> Spec:
    from .agent_names import read_agents

    first, *others = read_agents([text], "--by")
    if others:
        raise BadParameter(f"--by takes one agent, got '{text}'")
    return first


def _search(
    target: str,
    metric: str | None,
    goal: Literal["min", "max"] | None,
    budget: int,
    by: Spec,
    changes: TrialChanges,
    at_once: int,
    out: str | None,
    display: Display,
) -> None:
    """Search the settings of a command or a function, and print what came out."""
    from ..applications.tuning.command import Command
    from ..applications.tuning.search import goal_of, search

    function = Command(target, metric) if "{" in target else _function(target)
    for name in ("set_", "agents", "smoke", "full", "model", "images", "text"):
        if getattr(changes, name):
            raise BadParameter(
                f"--{name.rstrip('_')} works only with experiments. Put a command's fixed arguments into its text"
            )
    ranges = dict(map(_setting, changes.sweep))
    if isinstance(function, Command):
        function.check(ranges)
    goal, seed = goal or goal_of(metric), changes.seed or 0
    out = out or time.strftime("results/tune-%Y%m%dT%H%M%SZ", time.gmtime())

    def tell(number: int, attempt: Try) -> None:
        if not display.quiet:
            remark(f"{number:>4}  {attempt.label}  {attempt.error or f'{attempt.value:.6g}'}")

    try:
        result = search(
            function, ranges, tries=budget, goal=goal, by=by, at_once=at_once, seed=seed, out=out, tell=tell
        )
    except KeyboardInterrupt:
        raise BanditsError(f"interrupted. To continue, repeat the command with --out {shlex.quote(out)}") from None
    if display.as_json:
        best = None if result.best is None else asdict(result.best)
        print_json({"best": best, "again": result.again, "tries": len(result.tries), "run": out})
    else:
        _print(result, out)


def _function(target: str) -> Any:
    """The function that ``train.py:loss`` names."""
    from ..io.plugins import load_plugin

    file, _, name = target.rpartition(":")
    module = load_plugin(file)
    if not callable(getattr(module, name, None)):
        raise BadParameter(f"{file} has no function '{name}'.{did_you_mean(name, vars(module))}")
    return getattr(module, name)


def _setting(item: str) -> tuple[str, Any]:
    """``lr=0.0001..0.1`` or ``depth=[2,4]`` as `search` takes it."""
    from .experiments import parse_assignment

    name, value = parse_assignment(item)
    if isinstance(value, str) and ".." in value:
        return name, tuple(parse_assignment(f"{name}={end}")[1] for end in value.split("..", 1))
    return name, value


def _print(result: SearchResult, folder: str) -> None:
    say(result)
    if result.best is None:
        raise BanditsError("no try has worked")
    say("")
    for line in result.table.drop(columns="seconds").head(TOP).to_string(index=False).splitlines():
        say(line)
    if failed := sum(bool(attempt.error) for attempt in result.tries):
        say(f"{failed:,} of {len(result.tries):,} tries failed: see the column error of tries.csv")
    say(f"run     {folder}/tries.csv")
