"""Result of an A/B test: its statistics, and their summary in words."""

from __future__ import annotations

import math
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from ...analysis.statistics.groups import split_p
from ...text.numbers import for_json, rounded_up
from ...text.tables import Parts, TextTable
from ...text.wording import MOST_NAMED, count, listed, some

LEAST_P = 0.001  # below this p-value, there is a sample ratio mismatch
MOST_TIMES = 20  # as many visitors again as there were: nobody waits so long


@dataclass(frozen=True)
class Variant:
    """Statistics of one variant.

    Attributes:
        name: As in the table.
        visitors: How many saw it.
        mean: Share of them who converted, or what a visitor brought on average.
        low, high: Interval for the mean.
        lead: By how much the leader is ahead of it; 0 for the leader.
        lead_low, lead_high: Interval for that. All leads hold together.
        p: P-value of no difference from the leader, corrected for all pairs of variants; None for the leader.
        chance: Probability that it is the best.
        risk: Expected loss per visitor if it is shipped, because another variant may be better.
    """

    name: str
    visitors: int
    mean: float
    low: float
    high: float
    lead: float
    lead_low: float
    lead_high: float
    p: float | None
    chance: float
    risk: float


@dataclass(frozen=True)
class Verdict:
    """Result of `abtest`. ``print`` it for the verdict in words.

    Attributes:
        winner: The variant that is significantly better than every other one; None if there is none.
        leader: The variant with the best mean.
        variants: All, in the order of the table.
        unit: Name of the amount, such as "revenue"; None if they converted or not.
        alpha: Significance level: the accepted probability that a winner is named though variants are equal.
        days: How long the test has run; None if that is not known.
        more_visitors: How many more visitors it takes to decide, with a power of 80 %, if the leader is as far ahead as
            it looks. None if it is decided, or if no variant is ahead.
        more_days: Days that these visitors take, at this traffic.
        split: Planned shares of the visitors.
        split_p: P-value of the chi-squared test for sample ratio mismatch.
        doubt: Why totals of the variants cannot be compared, such as a split that changed during the test, or None.
        remarks: What was assumed about the table, a sentence each.
        goal: "max" if more is better, "min" if less is.
        assigned: Units of randomisation of each variant, which the test for sample ratio mismatch counts.
        design: The columns that were taken for the ``variant``, ``outcome``, ``unit``, ``period`` and ``strata``,
            whether rows are ``paired``, and all of it in ``words``.
        warnings: What may mislead, such as one huge order, a sentence each.
    """

    winner: str | None
    leader: str
    variants: tuple[Variant, ...]
    unit: str | None
    alpha: float
    days: int | None
    more_visitors: int | None
    more_days: int | None
    split: tuple[float, ...]
    split_p: float
    doubt: str | None
    remarks: tuple[str, ...]
    goal: str = "max"
    assigned: tuple[int, ...] = ()
    design: dict[str, Any] = field(default_factory=dict)
    warnings: tuple[str, ...] = ()

    @property
    def split_as_planned(self) -> bool:
        """Whether the numbers of visitors fit the planned split; False means a sample ratio mismatch."""
        return self.split_p >= LEAST_P

    def __str__(self) -> str:
        return "\n".join(_in_words(self))

    def as_dict(self) -> dict[str, Any]:
        """All fields as plain values; None for what is not known."""
        fields: dict[str, Any] = for_json(asdict(self))
        return fields | {"split_as_planned": self.split_as_planned}

    def parts(self) -> Parts:
        """The design, the verdict in words, the numbers behind it, and how the table was read."""
        remarks = [f"{line[0].upper()}{line[1:]}." for line in self.remarks]
        lines = _in_words(self)
        if self.design:
            lines.insert(0, self.design["words"])
        return [*lines, _table(self), *remarks]


def _table(verdict: Verdict) -> TextTable:
    level = f"{100 * (1 - verdict.alpha):g} % interval"
    if verdict.unit is None:
        mean = _harmful_outcome(verdict) or "converted"
        ahead = f"{verdict.leader} ahead by, in points\n({level})"
    else:
        mean = f"{verdict.unit}\nper visitor"
        ahead = f"{verdict.leader} ahead by\n({level})"
    rows = verdict.variants
    columns = {
        "variant": [row.name for row in rows],
        "visitors": [f"{row.visitors:,}" for row in rows],
        mean: [_mean_text(verdict, row) for row in rows],
        level: [_range_text(verdict, row) for row in rows],
        ahead: [_lead_text(verdict, row) for row in rows],
        "p": [_p_cell(row) for row in rows],
        "chance to\nbe the best": [_chance_text(row.chance) for row in rows],
        "risk per\n1,000 visitors": [_risk_text(row) for row in rows],
    }
    title = count(sum(variant.visitors for variant in verdict.variants), "visitor")
    if verdict.days is not None:
        title += f" in {count(verdict.days, 'day')}"
    return TextTable.of(title, columns)


def _p_cell(variant: Variant) -> str:
    """Format the p-value for a table; the leader has none."""
    if variant.p is None:
        return ""
    return p_text(variant.p).removeprefix("p = ").removeprefix("p ")


def _in_words(verdict: Verdict) -> list[str]:
    """Return the verdict as lines: the winner and its p-value, the gain or the risk, and the sample size needed."""
    lines = []
    if not verdict.split_as_planned:
        lines.append(_split_line(verdict))
    lines += [f"{line}." for line in (verdict.doubt, *verdict.warnings) if line]
    sign = 1 if verdict.goal == "min" else -1
    best, *others = sorted(verdict.variants, key=lambda variant: (variant.name != verdict.leader, sign * variant.mean))
    if any(variant.p is not None and math.isnan(variant.p) for variant in others):
        return [*lines, f"{best.name} leads: {_means_phrase(verdict, [best, *others])}.", _why_untested(verdict)]
    if best.mean == others[-1].mean:
        return [
            *lines,
            f"{_names([best, *others])} did equally well: {_means_phrase(verdict, [replace(best, name='each')])}.",
        ]
    rivals = [variant for variant in others if (variant.p or 0.0) > verdict.alpha or variant.lead <= 0]
    beaten = [variant for variant in others if variant not in rivals]
    weakest = max((variant.p or 0.0 for variant in beaten), default=1.0)
    if not rivals:
        lines.append(f"{best.name} won: {_means_phrase(verdict, [best, *others])} ({p_text(weakest)}).")
        return [*lines, _gain_line(verdict, best, others[0]), *_ramp_up_warning(verdict)]
    least = min(variant.p or 0.0 for variant in rivals)
    p = p_text(least)
    if len(rivals) > 1 and least < 0.99:
        p += " or more"
    tied = [best, *rivals]
    lines.append(f"Not decided between {_names(tied)}: {_means_phrase(verdict, tied)} ({p}).")
    if beaten:
        lines.append(f"{best.name} is better than {_names(beaten)} ({p_text(weakest)}).")
    lines.append(
        f"{best.name} is the best with a probability of {_chance_text(best.chance)}. Showing it to everybody risks "
        f"{_risk_text(best)} {_unit_of_gains(verdict)} per 1,000 visitors."
    )
    if not verdict.warnings:
        lines += _sample_size_advice(verdict, rivals[0])
    return lines


def _why_untested(verdict: Verdict) -> str:
    """Explain why there is no p-value."""
    if verdict.doubt and any(math.isnan(variant.low) for variant in verdict.variants) and verdict.unit is None:
        return "Variants that never ran side by side cannot be tested."
    if min(verdict.assigned, default=2) < 2:
        return "A variant has only one unit of randomisation, which does not show whether that is chance."
    return (
        "Totals do not show whether that is chance. Bring a row for each visitor, or a column with the standard "
        "deviation or the sum of the squared amounts (--columns sd=NAME or squares=NAME)."
    )


def _ramp_up_warning(verdict: Verdict) -> list[str]:
    """The warning that an unequal split may be the mean of a ramp-up, which a table without periods cannot show."""
    if not verdict.design or verdict.design["period"] or verdict.doubt or verdict.design["paired"]:
        return []
    if split_p(verdict.assigned, [1] * len(verdict.assigned)) >= LEAST_P:
        return []
    return [
        "This holds only if the split never changed during the test. If it did, bring a row for each day and variant."
    ]


def _harmful_outcome(verdict: Verdict) -> str | None:
    """The name of an outcome of which less is better."""
    return str(verdict.design.get("outcome", "events")) if verdict.goal == "min" else None


def _unit_of_gains(verdict: Verdict) -> str:
    """Return the unit of gains and risks, such as "conversions"."""
    if verdict.unit:
        return verdict.unit
    if harm := _harmful_outcome(verdict):
        return f"cases of {harm}"
    return "conversions"


def _names(variants: list[Variant]) -> str:
    """Names in a sentence, the first few of many."""
    return some([variant.name for variant in variants], "and", "others")


def _means_phrase(verdict: Verdict, variants: list[Variant]) -> str:
    """Describe the means of some variants in a phrase."""
    means = [f"{_mean_text(verdict, variant)} with {variant.name}" for variant in variants[:MOST_NAMED]]
    if verdict.unit is None and _harmful_outcome(verdict):
        means[0] = f"the rate of {_harmful_outcome(verdict)} is {means[0]}"
    elif verdict.unit is None:
        means[0] = means[0].replace(" with", " of the visitors converted with", 1)
    else:
        means[0] = f"{verdict.unit} per visitor is {means[0]}"
    return ", ".join(means)


def _gain_line(verdict: Verdict, best: Variant, second: Variant) -> str:
    """Describe the winner's gain over the runner-up, with its confidence interval."""
    width = 1000 * (second.lead_high - second.lead_low)
    low = _rounded(1000 * second.lead_low, width)
    high = _rounded(1000 * second.lead_high, width)
    if verdict.goal == "max":
        more = "more"
    elif verdict.unit:
        more = "less"
    else:
        more = "fewer"
    return (
        f"Showing {best.name} to everybody brings {low} to {high} {more} {_unit_of_gains(verdict)} per 1,000 "
        f"visitors than {second.name} ({100 * (1 - verdict.alpha):g} % interval). It is the best with a probability of "
        f"{_chance_text(best.chance)}."
    )


def _sample_size_advice(verdict: Verdict, rival: Variant) -> list[str]:
    """Say how many more visitors and days the test needs for a power of 80 %."""
    if verdict.more_visitors is None:
        return []
    visitors = f"{rounded_up(verdict.more_visitors):,} more visitors"
    days = verdict.more_days
    if verdict.more_visitors > MOST_TIMES * sum(variant.visitors for variant in verdict.variants):
        return [
            f"If {verdict.leader} and {rival.name} differ as little as it looks, it takes over {MOST_TIMES} times as "
            "many visitors to see which is better. Choose between them on other grounds."
        ]
    time = f"{visitors} will show it (--days, the days so far, says how long that takes)"
    if days is not None:
        time = f"{rounded_up(days):,} more days at this traffic will show it ({visitors})"
    return [f"If {verdict.leader} is as far ahead as it looks, about {time}. Look again then, not every day."]


def _split_line(verdict: Verdict) -> str:
    """The warning of a sample ratio mismatch."""
    visitors = verdict.assigned or [variant.visitors for variant in verdict.variants]
    seen = listed([f"{n:,} with {variant.name}" for n, variant in zip(visitors, verdict.variants, strict=True)], "and")
    usual = [_usual_share(n / sum(visitors)) for n in visitors]
    check = "redirects and tracking before you trust the result"
    planned = " : ".join(f"{100 * share:.3g}" for share in verdict.split)
    mismatch = (
        f"Sample ratio mismatch: planned {planned}, observed {seen} (chi-squared test, {p_text(verdict.split_p)})."
    )
    if sum(usual) == 100 and split_p(visitors, usual) > 0.01:
        shares = ":".join(map(str, usual))
        return (
            f"{mismatch} If the observed split was planned, add --split {shares} (in Python split=); if not, check "
            f"{check}."
        )
    return f"{mismatch} Check {check}."


def _usual_share(share: float) -> int:
    """The nearest percentage that people plan: whole near the ends, else a multiple of 5."""
    percent = 100 * share
    return round(percent) if min(percent, 100 - percent) < 7.5 else 5 * round(percent / 5)


def _mean_text(verdict: Verdict, variant: Variant) -> str:
    """The mean of a variant: a percentage, or an amount."""
    return _with_percent(verdict, _scaled(verdict, variant.mean, _width(verdict)))


def _with_percent(verdict: Verdict, text: str) -> str:
    """Add a percent sign if the outcome is a rate."""
    return f"{text} %" if verdict.unit is None else text


def _range_text(verdict: Verdict, variant: Variant) -> str:
    """The interval for the mean."""
    if math.isnan(variant.low):
        return "?"
    low, high = (_scaled(verdict, value, _width(verdict)) for value in (variant.low, variant.high))
    return _with_percent(verdict, f"{low} to {high}")


def _lead_text(verdict: Verdict, variant: Variant) -> str:
    """Format the leader's lead over a variant, with its confidence interval."""
    if variant.p is None:  # the leader itself
        return ""
    lead, low, high = (
        _scaled(verdict, value, variant.lead_high - variant.lead_low)
        for value in (variant.lead, variant.lead_low, variant.lead_high)
    )
    return lead if math.isnan(variant.lead_low) else f"{lead} ({low} to {high})"


def _width(verdict: Verdict) -> float:
    """Width of the widest interval for a mean, so that all means have the same decimals."""
    return max(variant.high - variant.low for variant in verdict.variants)


def _scaled(verdict: Verdict, value: float, width: float) -> str:
    """A percentage, or an amount."""
    scale = 100 if verdict.unit is None else 1
    return _rounded(scale * value, scale * width)


def _rounded(value: float, width: float) -> str:
    """A number to two digits of half the width of its interval."""
    if not 0 < width < math.inf:
        return f"{value:,.4g}"
    return f"{value:z,.{max(0, 1 - math.floor(math.log10(width / 2)))}f}"


def _risk_text(variant: Variant) -> str:
    """Format the expected loss per 1,000 visitors of shipping a variant."""
    if math.isnan(variant.risk):
        return "?"
    risk = 1000 * variant.risk
    if risk < 0.1:
        return "under 0.1"
    if risk < 10:
        return f"{risk:.1f}"
    return f"{risk:,.0f}"


def _chance_text(chance: float) -> str:
    """A probability in percent."""
    if math.isnan(chance):
        return "?"
    if chance > 0.999:
        return "over 99.9 %"
    if chance < 0.001:
        return "under 0.1 %"
    if 0.01 <= chance <= 0.99:
        return f"{100 * chance:.0f} %"
    return f"{100 * chance:.1f} %"


def p_text(p: float) -> str:
    """A p-value without powers of ten."""
    return "p < 0.0001" if p < 0.0001 else f"p = {p:.2g}"
