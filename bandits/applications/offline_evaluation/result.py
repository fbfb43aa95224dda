"""Result of an offline evaluation: estimates for arms and policies, and conclusions in words."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ...analysis.results.log import Log
from ...text.tables import Parts, TextTable
from ...text.wording import count
from ..ab_testing.verdict import p_text
from .arms import ArmComparison, called, is_adaptive
from .phrases import Unit
from .policies import conclusions, doubts

MOST_ARMS = 12  # that a table shows
MOST_NAMED = 5  # of the columns that were left out
PLACE = ("position", "place", "slot", "rank")  # usual names of a column with places on a page
LEAST_ROUNDS = 50  # with fewer, no policy is played


@dataclass(frozen=True, eq=False)
class ClickResult:
    """Result of `clicks`. ``print`` it for the conclusions and tables.

    Attributes:
        data: Name of the log.
        log: What the log holds, such as its ``rows``, ``features`` and the columns ``left_out``.
        arms: Estimate of each arm's value: ``arms.rows``, ``arms.best``, and ``arms.words``.
        learning: How each policy that was replayed did, the best first.
        pairs: Comparisons of these policies.
        visitors: How many each of them served.
        replications: How often the log was replayed.
        played: The log of the replays, for `Log.plot` and the like; None if no policy was played.
    """

    data: str
    log: Mapping[str, Any]
    arms: ArmComparison
    learning: tuple[Mapping[str, Any], ...] = ()
    pairs: tuple[Mapping[str, Any], ...] = ()
    visitors: int = 0
    replications: int = 0
    played: Log | None = None

    @property
    def unit(self) -> Unit:
        """What figures are measured in."""
        return Unit(self.log["clicks"] is not None)

    @property
    def title(self) -> str:
        """How much the log holds."""
        about = self.log
        total = "" if about["clicks"] is None else f", {count(about['clicks'], 'click')}"
        rows = count(about["rows"], "visitor")
        if "by_place" in about:
            rows = f"{count(about['rows'], 'place')} on pages with {len(about['by_place'])}"
        return f"{self.data}: {rows}, {count(about['arms'], 'arm')}{total}"

    @property
    def policies(self) -> list[dict[str, Any]]:
        """What policies bring, the best first: those that learn, and always showing the best arm, if one is better."""
        rows = [*map(dict, self.learning), *([self._always] if self.arms.beats_some else [])]
        return sorted(rows, key=lambda row: -row["per_1000"])

    @property
    def _always(self) -> dict[str, Any]:
        """The row of the policy that shows the best arm to everybody."""
        best = self.arms.best
        fixed = {name: best[name] for name in ("per_1000", "low", "high")}
        return {"policy": f"always {best['arm']}", **fixed, "chance": 0.0, "simulator": None, "missed": None}

    @property
    def _shown(self) -> dict[str, Any]:
        """The row of the policy that wrote the log."""
        mean = 1000 * self.log["mean"]
        half = 1960 * self.log["mean_error"]
        return {"policy": "what was shown", "per_1000": mean, "low": mean - half, "high": mean + half}

    @property
    def rule(self) -> str | None:
        """Who should see what, if a rule with one feature does better than any single arm."""
        rule = self.log["rule"]
        if rule is None:
            return None
        show = ", ".join(f"{called(arm, self.log['action'])} if it is {groups}" for arm, groups in rule["show"])
        gain = f"{self.unit.text(1000 * rule['mean'])} {self.unit.name}, {p_text(rule['p'])}"
        return f"It pays to look at {rule['feature']}: show {show}. That brings {gain}."

    @property
    def conclusions(self) -> list[str]:
        """Whether a policy that learns would have done better."""
        against = self._always if self.arms.decided else self._shown
        return conclusions(self.learning, self.pairs, against, self.unit) if self.learning else []

    @property
    def remarks(self) -> list[str]:
        """What was assumed, how the policies were played, and what is doubtful."""
        about = self.log
        lines = [about["note"]] if about["note"] else []
        if is_adaptive(about):
            lines.append(
                "Arms are compared within periods, by adaptively weighted AIPW. This assumes that the gaps between "
                "them stay about the same."
            )
        for name in about["features"]:
            if name.lower() in PLACE:
                lines.append(f"If a page shows several arms, and the table has a row for each, add --position {name}.")
        if not self.learning:
            few = about["rounds"] < LEAST_ROUNDS
            return lines + ["The log has too few visitors for each arm to try policies that learn."] * few
        lines += doubts(self.learning, self.unit)
        if "by_place" not in about:
            named = about["left_out"][:MOST_NAMED]
            rest = about["left_out"][MOST_NAMED:]
            left_out = f" Left out: {', '.join(named + [f'{len(rest)} more'] * bool(rest))}." if named else ""
            lines.append(f"Known of visitors: {', '.join(about['features']) or 'nothing'}.{left_out}")
        replays_help = any(row["chance"] > 0.4 for row in self.learning)
        return [
            *lines,
            f"Each policy served {self.visitors:,} visitors in {self.replications} replays of the log. "
            f"{'More replays make' if replays_help else 'Only a longer log makes'} the intervals much narrower.",
            "With other settings than these, a policy may do better or worse.",
        ]

    @property
    def first(self) -> list[str]:
        """What to show, in words: to everybody, and to whom if that is better."""
        return [self.arms.words, *([self.rule] if self.rule else [])]

    def arm_parts(self) -> Parts:
        """What to show, and a table of the arms."""
        return [*self.first, self._arm_table()]

    def policy_parts(self) -> Parts:
        """Whether policies do better, a table of them, and the remarks."""
        return [*self.conclusions, *([self._policy_table()] if self.learning else []), *self.remarks]

    def _figures(self, rows: Sequence[Mapping[str, Any]]) -> dict[str, list[str]]:
        """The columns that arms and policies have alike."""
        cell = self.unit.cell
        return {
            self.unit.head: [cell(row["per_1000"]) for row in rows],
            "95 % interval": [f"{cell(row['low'])} to {cell(row['high'])}" for row in rows],
        }

    def _arm_table(self) -> TextTable:
        rows = self.arms.rows[:MOST_ARMS]
        rest = self.arms.rows[MOST_ARMS:]
        where = "at one of the places" if "by_place" in self.log else "shown to everybody"
        columns = {where: [row["arm"] for row in rows], "visitors": [f"{row['visitors']:,}" for row in rows]}
        table = TextTable.of(self.title, columns | self._figures(rows))
        if rest:
            table.rows.append([f"{len(rest)} more", "", "", ""])
        return table

    def _policy_table(self) -> TextTable:
        """The policies, and what was shown."""
        rows = [*self.policies, self._shown]
        columns = {"policy": [row["policy"] for row in rows], **self._figures(rows)}
        simulated = [
            "" if row.get("simulator") is None else self.unit.cell(row["simulator"]) + " (!)" * row["simulator_is_off"]
            for row in rows
        ]
        return TextTable.of("", columns | {"in a fitted\nsimulator": simulated} if any(simulated) else columns)

    def as_json(self) -> dict[str, Any]:
        """The result as plain data."""
        return {
            "data": self.data,
            "visitors": self.visitors,
            "answer": [*self.first, *self.conclusions],
            "log": dict(self.log),
            "arms": list(self.arms.rows),
            "policies": self.policies,
            "pairs": list(self.pairs),
            "replications": self.replications,
        }

    def __str__(self) -> str:
        """The words and tables."""
        return "\n".join(map(str, [*self.arm_parts(), *self.policy_parts()]))
