"""Options that the commands for results share: which part of a log is shown, and under which labels."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Annotated, Any

from typer import Argument, Option

from ..errors import BadParameter
from ..text.labels import split_names
from .options import path

if TYPE_CHECKING:
    from ..analysis.results.log import Log
    from ..analysis.results.trial_log import NeuralLog


RunPaths = Annotated[list[str], Argument(metavar="RUN...", parser=path, help="Run folders, paths, URIs or patterns.")]
Column = Annotated[
    str | None,
    Option(
        help="Log column or metric, such as optimal, regret_per_log_t or seconds; default: regret, or the "
        "environment's own metric. For neural runs: a metric; default: all."
    ),
]
Over = Annotated[
    str | None,
    Option(
        metavar="PARAM,...",
        help="Average over the instances that these parameters of environments select, such as draw: agents are "
        "then paired by instance. 'none' keeps them apart. By default, many instances are averaged in "
        "tables and figures, but not in JSON and exports.",
    ),
]
Labels = Annotated[
    list[str],
    Option(metavar="NAME=LABEL", help="Another label for an agent, environment, trial or metric; may be repeated."),
]
Math = Annotated[bool, Option("--math", help="Typeset text between dollar signs in labels as mathematics.")]
SkipDamaged = Annotated[
    bool, Option("--skip-damaged", help="Skip damaged log files and list them. By default, they are an error.")
]


@dataclass(frozen=True)
class Selection:
    """Options that select a part of a log."""

    agents: Annotated[list[str], Option(metavar="NAME,...", help="Only these agents (or trials).")] = field(
        default_factory=list
    )
    environment: Annotated[
        list[str],
        Option(
            metavar="NAME",
            help="Only this environment, or those with settings such as n_arms=5,draw=3; may be repeated.",
        ),
    ] = field(default_factory=list)
    skip_damaged: SkipDamaged = False
    over: Over = None

    def load(self, runs: list[str]) -> Any:
        """Load the full log of a run, or the combined log of several runs."""
        from ..analysis.results.log import load

        return load(runs, skip_damaged=self.skip_damaged)

    def names(self, log: Log | None = None) -> list[str] | None:
        """Return the names of the selected agents or trials, or None if all are selected."""
        titles = () if log is None else {info.agent for info in log.cells}
        return split_names([text for text in self.agents if text], titles) or None

    def apply(
        self, log: Log | NeuralLog, default_over: str = "none", labels: Sequence[str] = (), *, exact: bool = False
    ) -> Any:
        """Return the selected part of a log, averaged over instances and relabelled as the options say.

        Args:
            log: The full log.
            default_over: The value of --over if the user gave none.
            labels: The values of --label, each NAME=LABEL.
            exact: Whether numbers in labels keep all their digits.
        """
        from ..analysis.results.log import Log

        if isinstance(log, Log):
            over = self.over or default_over
            view = log._view(over, self.environment or None, parse_labels(labels, log, over) or None, exact=exact)
            return view.select(self.names(log))

        for flag, value in (("--environment", self.environment), ("--over", self.over)):
            if value:
                raise BadParameter(f"{flag} does not work with neural runs")
        log = replace(log, rounded=not exact)
        if labels:
            log = log.relabel(parse_labels(labels, log, "none"))
        return log.select(self.names())


def parse_limits(flag: str, text: str | None) -> tuple[float | None, float | None] | None:
    """Parse LOW,HIGH."""
    if text is None:
        return None
    try:
        low, high = (float(end) if end.strip() else None for end in text.split(","))
    except ValueError:
        raise BadParameter(f"{flag} must be LOW,HIGH, such as 0,500 or ',500', got '{text}'") from None
    return low, high


def parse_colours(assignments: Sequence[str]) -> dict[str, str]:
    """Parse NAME=COLOUR options. The name may have equals signs."""
    colours = {}
    for text in assignments:
        name, _, colour = text.rpartition("=")
        if not name:
            raise BadParameter(f"--colour must be NAME=COLOUR, such as ucb1=tab:red, got '{text}'")
        colours[name] = colour
    return colours


def parse_labels(assignments: Sequence[str], log: Log | NeuralLog, over: str) -> dict[str, str]:
    """Parse NAME=LABEL options. Both parts may have equals signs: the name is the longest that the log has."""
    from ..analysis.results.log import Log

    if not assignments:
        return {}

    view = log if isinstance(log, Log) else log._view_all()
    cells = (*view._round_labels().cells, *view._view(over, None).cells)
    log_names = {name for info in cells for kind in ("agent", "environment") for name in info.list_further_names(kind)}

    labels = {}
    for text in assignments:
        if "=" not in text:
            raise BadParameter(f"--label must be NAME=LABEL, such as ucb1=UCB, got '{text}'")
        name = max((name for name in log_names if text.startswith(f"{name}=")), key=len, default=text.partition("=")[0])
        labels[name] = text[len(name) + 1 :]
    return labels
