"""``bandits watch``: mean regret in the terminal while a run goes on, plain lines where there is no terminal.

Watching reads the run folder and nothing else, so it may begin, end and be repeated at will, on any machine that sees
the folder.
"""

from __future__ import annotations

import shlex
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.text import Text

from ..analysis.plots.heights import height_of
from ..analysis.results.cells import CellInfo, by_environment
from ..analysis.results.log import Curve, Log, load_regret
from ..errors import UsageError
from ..text.numbers import number
from ..text.terminal import rich_line, say
from ..text.wording import count
from .tables import print_summary
from .terminal_plot import COLOURS, plot

_STILL_S = 10.0  # seconds without news after which it is asked whether anybody plays


@dataclass(frozen=True)
class Look:
    """A run at one moment.

    Attributes:
        log: What it has logged so far.
        status: "running", "complete", "failed" or "interrupted".
        curves: Mean regret by cell, or reward where the regret is unknown.
    """

    log: Log
    status: str
    curves: dict[str, Curve]

    @property
    def done(self) -> int:
        """Finished replications of all cells."""
        return sum(curve.replications for curve in self.curves.values())

    @property
    def environments(self) -> dict[str, list[CellInfo]]:
        """Cells by environment, in order."""
        return by_environment(self.log.cells)

    def head(self) -> str:
        """Return the progress of the run in one line."""
        asked = sum(facts.replications for facts in self.log.cells)
        return f"{self.status}: {self.done:,} of {count(asked, 'replication')} in {count(len(self.log.cells), 'cell')}"


def watch(run: str | Path, *, pause: float = 2.0) -> None:
    """Look at a run every ``pause`` seconds until it is over, then print its table; Ctrl-C leaves it running."""
    console = Console()
    drawn = console.is_terminal and "utf" in (console.encoding or "").lower()
    looks = _poll(run, pause)
    last = None
    try:
        if drawn:
            looks = _drawn(console, looks)
        for now in looks:
            if not drawn and (last is None or (now.done, now.status) != (last.done, last.status)):
                _say(now)
            last = now
    except KeyboardInterrupt:
        return
    assert last is not None
    if drawn:
        say(last.head())
    if last.status == "running":
        remedy = f"bandits resume {shlex.quote(str(run))}"
        say(f"this run has stopped: continue it with '{remedy}'")
    if last.done:
        print_summary(last.log, last.log.summary())


def look(run: str | Path) -> Look:
    """Read the finished part of a run."""
    log = load_regret(run)
    if log.folder is None:
        raise UsageError(f"{run} matches {len(log.folders)} runs: choose one to watch")
    status = str(log.folder.facts()["status"])
    return Look(log, status, {facts.cell: log.curve(facts) for facts in log.cells})


def _poll(run: str | Path, pause: float) -> Iterator[Look]:
    """Poll a run until it is over or abandoned."""
    done = -1
    news = time.monotonic()
    while True:
        begun = time.monotonic()
        now = look(run)
        yield now
        if now.done != done or now.log.folder is None or not now.log.folder.is_abandoned():
            done, news = now.done, begun  # somebody plays
        if now.status != "running" or begun - news > _STILL_S:
            return
        time.sleep(max(pause, 4 * (time.monotonic() - begun)))  # reading must not slow the run down


def _drawn(console: Console, looks: Iterator[Look]) -> Iterator[Look]:
    with Live(console=console, auto_refresh=False, transient=True) as live:
        for page, now in enumerate(looks):
            live.update(render(now, console.width, console.height, page), refresh=True)
            yield now


def render(now: Look, width: int, height: int, page: int = 0) -> RenderableType:
    """Render as many environments as fit, with their curves; page by page if there are more.

    Args:
        now: The run.
        width: Letters in a line of the terminal.
        height: Lines of the terminal.
        page: Counts up; chooses which environments are shown.
    """
    groups = list(now.environments.items())
    most_agents = max(len(cells) for _, cells in groups)
    least = most_agents + 9  # title, six lines of curves, two of axis
    fit = max(1, min(len(groups), (height - 2) // least))
    pages = -(-len(groups) // fit)
    shown = groups[page % pages * fit :][:fit]
    lines = max(4, min(16, (height - 2) // fit - most_agents - 3))
    head = now.head()
    if pages > 1:
        head += f"; environments page by page, {len(groups)} in all"
    parts: list[Text] = [Text(head)]
    for environment, cells in shown:
        parts += [rich_line(environment, "bold"), *_panel(now, cells, min(width, 100), lines)]
    return Group(*parts)


def _panel(now: Look, cells: list[CellInfo], width: int, height: int) -> Iterator[Text]:
    known = {facts.agent: now.curves[facts.cell] for facts in cells if now.curves[facts.cell].replications}
    colours = {facts.agent: COLOURS[i % len(COLOURS)] for i, facts in enumerate(cells)}
    if known:
        bound = cells[0].bound
        top, _ = height_of({agent: curve.mean for agent, curve in known.items()})
        log_t = bound is not None and len(bound.starts) == 1
        lines = {agent: (curve.t, curve.mean) for agent, curve in known.items()}
        yield plot(lines, colours, top=top, width=width, height=height, log_t=log_t)
    for facts in cells:
        yield Text.assemble(
            ("━━ ", colours[facts.agent]), rich_line(_state(facts, now.curves[facts.cell])), no_wrap=True
        )


def _state(facts: CellInfo, curve: Curve) -> str:
    reached = "no replication yet"
    if curve.replications:
        reached = number(float(curve.mean[-1]))
    if curve.replications > 1:
        reached += f" ± {number(float(curve.half_width[-1]), 2)}"
    return f"{facts.agent}  {reached}  ({curve.replications:,} of {facts.replications:,})"


def _say(now: Look) -> None:
    """Print how far the run is in plain lines."""
    say(now.head())
    if now.status == "running":
        for environment, cells in now.environments.items():
            known = [_state(facts, now.curves[facts.cell]) for facts in cells if now.curves[facts.cell].replications]
            if known:
                say(f"  {environment}: {'; '.join(known)}")
