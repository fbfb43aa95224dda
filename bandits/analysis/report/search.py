"""The top of the report of a hyperparameter search: the winner or the Pareto front, and a table of all trials."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from ...text.html import Html, html, join_html
from ...text.numbers import number
from ..results.trial_log import NeuralLog
from ..results.trials.front import describe_front, front_note, front_table, score_trials
from ..results.trials.search import Ranked, describe_winner, rank_trials, ranking_table, selection_note
from .document import fold, header, notes, render_failures, section
from .tables import facts_table, table

TOP = 10  # trials in the table that is not folded


def render_search_result(opened: NeuralLog, facts: Mapping[str, Any], size: str, figures: Sequence[Html]) -> list[Html]:
    """Render the header, best trial, figures and ranking."""
    trials = rank_trials(opened)
    settings, value = describe_winner(opened, trials)
    heads, rows = ranking_table(opened, trials)
    numbered = [(str(rank), row) for rank, row in enumerate(rows, 1)]
    tables = [table(["#", *heads], numbered[:TOP])]
    if len(rows) > TOP:
        tables.append(fold(f"The other {len(rows) - TOP:,}", table(["#", *heads], numbered[TOP:])))

    parts = [
        header(facts, settings, size, html("<p>{value}</p>", value=value)),
        *render_failures(facts, opened.damaged),
    ]
    if trials and trials[0].is_best:
        parts.append(_render_best_trial(opened, trials[0]))
    return [*parts, *figures, section("Ranking", *tables)]


def render_front_result(opened: NeuralLog, facts: Mapping[str, Any], size: str, figures: Sequence[Html]) -> list[Html]:
    """Render the header, figures and Pareto front of a multi-objective search. Other trials are collapsed."""
    trials = score_trials(opened)
    front = [trial for trial in trials if trial.front]
    title, spent = describe_front(opened, trials)
    heads, rows = front_table(opened, trials)
    numbered = [(first, remaining) for first, *remaining in rows]

    parts = []
    if front:
        lines = [opened.search.get("note") or front_note(front)]
        if facts.get("front_files"):
            lines.insert(0, f"The files of trial 1 are in {shlex.quote(f'{front[0].facts.run}/front/1')}, and so on.")
        parts += [table(heads, numbered[: len(front)]), *notes(lines)]
    if others := numbered[len(front) :]:
        parts.append(fold(f"The other {len(others):,}", table(heads, others)))

    top = [header(facts, title, size, html("<p>{spent}</p>", spent=spent)), *render_failures(facts, opened.damaged)]
    return [*top, *figures, section("Pareto front", *parts)]


def _render_best_trial(opened: NeuralLog, best: Ranked) -> Html:
    """Return the section on the best trial: parameters, metrics and the path of the saved files."""
    facts = best.facts
    metrics = {name: number(float(opened.values(facts, name)[2].mean())) for name in opened.metrics(facts)}
    lines = [*best.settings.items(), *metrics.items()]
    if opened.files(facts.cell):
        lines.append(("files", shlex.quote(f"{facts.run}/best")))
    fixed_parameters = [f"{name}={value}" for name, value in facts.parameters.items() if name not in best.settings]
    if fixed_parameters:
        lines.append(("other parameters", ", ".join(fixed_parameters)))
    note = opened.search.get("note") or selection_note(best)
    return section("Best trial", join_html([facts_table(lines), *notes([note])]))
