"""Analysis of an A/B test: significance, confidence intervals, sample ratio mismatch and sample size.

For example:

    verdict = abtest("results.csv")
    print(verdict)         # in words
    verdict.winner         # "B", or None if nothing is decided
    verdict.variants       # the numbers of each
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from ...analysis.statistics.groups import Difference, Group, best_of, difference, interval, split_p, tail_of_each
from ...errors import BadParameter
from ...io.tables.files import read_table
from .outcomes import Outcomes, read_outcomes
from .verdict import Variant, Verdict
from .z_test import check_alpha, sample_size_factor

__all__ = ["abtest", "judge"]


def abtest(
    data: Any,
    columns: Mapping[str, str | None] | None = None,
    *,
    split: str | Sequence[float] | None = None,
    days: int | None = None,
    alpha: float = 0.05,
    decimal: str | None = None,
) -> Verdict:
    """Analyse an A/B test: whether one variant is significantly better than all others.

    Conversion rates are compared by the score test (Fisher's exact test if conversions are rare), and amounts by
    Welch's t test. With more than two variants, Tukey's correction covers all pairs. A chi-squared test checks for
    sample ratio mismatch: numbers of visitors that do not fit the planned split.

    Args:
        data: A file or a data frame, with a row for each variant, for each day and variant, or for each visitor.
        columns: Names of columns that are not recognised, such as ``{"variant": "page", "conversions": "bought"}``.
        split: Planned shares of the visitors, in the order of the table, such as "90:10"; equal by default.
        days: How long the test has run, if the table has no dates.
        alpha: Significance level: the accepted probability that a winner is named though variants are equal.
        decimal: The decimal mark, "," or ".", where a number such as 1,250 is ambiguous.

    Returns:
        A `Verdict`. Its ``winner`` is None unless one variant is significantly better than all others, and
        ``variants`` has the statistics of each. ``print`` it for the result in words.

    Raises:
        BadParameter: The table cannot be read, or is ambiguous.

    Example:
        >>> import pandas as pd
        >>> from bandits import abtest
        >>> totals = pd.DataFrame({"variant": ["A", "B"], "visitors": [1000, 1000], "conversions": [50, 95]})
        >>> verdict = abtest(totals)
        >>> verdict.winner, verdict.split_as_planned
        ('B', True)
    """
    outcomes = read_outcomes(read_table(data, decimal=decimal), columns or {})
    return judge(outcomes, split=split, days=days, alpha=alpha)


def judge(
    outcomes: Outcomes, *, split: str | Sequence[float] | None = None, days: int | None = None, alpha: float = 0.05
) -> Verdict:
    """Test the variants for significant differences; for the arguments see `abtest`."""
    groups, n_variants = outcomes.groups, len(outcomes.groups)
    check_alpha(alpha)
    visitors = [group.n for group in groups]
    usual = [1] * n_variants if outcomes.doubt is None else visitors  # where the split changed, it has no one plan
    planned = np.asarray(usual if split is None else _shares(split), dtype=np.float64)
    if len(planned) != n_variants or not (planned > 0).all() or not np.isfinite(planned).all():
        raise BadParameter(
            f"the planned split needs a share above 0 for each of the {n_variants} variants "
            f"({', '.join(outcomes.names)}), got {':'.join(f'{share:g}' for share in planned)}"
        )
    if days is not None and days < 1:
        raise BadParameter(f"days must be at least 1, got {days}")
    days, level = days or outcomes.days, 1 - alpha
    first = max(range(n_variants), key=lambda k: groups[k].mean)
    leads = [difference(group, groups[first], level, n_variants) for group in groups]
    chance, risk = best_of(groups)
    variants = []
    for k, group in enumerate(groups):
        low, high = interval(group, level)
        lead = leads[k] if k != first else Difference(0.0, 0.0, 0.0, math.nan)
        variants.append(
            Variant(
                name=outcomes.names[k],
                visitors=group.n,
                mean=group.mean,
                low=low,
                high=high,
                lead=lead.difference,
                lead_low=lead.low,
                lead_high=lead.high,
                p=None if k == first else lead.p,
                chance=float(chance[k]),
                risk=float(risk[k]),
            )
        )
    rivals = [k for k in range(n_variants) if k != first and not leads[k].p <= alpha]
    more = None
    if rivals and not math.isnan(leads[rivals[0]].p):
        rival = max(rivals, key=lambda k: groups[k].mean)
        more = _more_visitors(groups, groups[first], groups[rival], alpha)
    return Verdict(
        winner=None if rivals else outcomes.names[first],
        leader=outcomes.names[first],
        variants=tuple(variants),
        unit=outcomes.unit,
        alpha=alpha,
        days=days,
        more_visitors=more,
        more_days=math.ceil(more * days / sum(visitors)) if more and days else None,
        split=tuple((planned / planned.sum()).tolist()),
        split_p=split_p(visitors, planned.tolist()),
        doubt=outcomes.doubt,
        remarks=outcomes.remarks,
    )


def _shares(split: str | Sequence[float]) -> Sequence[float]:
    """Planned shares from a text such as 90:10 or 90 % / 10 %, or as they are."""
    if not isinstance(split, str):
        return split
    try:
        return [float(share) for share in re.split("[:/]", split.replace("%", ""))]
    except ValueError:
        raise BadParameter(f"split must be the planned shares of the visitors, such as 90:10, got '{split}'") from None


def _more_visitors(groups: Sequence[Group], first: Group, rival: Group, alpha: float) -> int | None:
    """Visitors of all variants until the leader is told apart from a rival, if it is as far ahead as it looks."""
    gap, error = first.mean - rival.mean, math.sqrt(first.spread**2 / first.n + rival.spread**2 / rival.n)
    if gap <= 1e-9 * error:
        return None
    times = sample_size_factor(gap, error, tail_of_each(1 - alpha, len(groups)))
    times = max(times, 2.0)  # the test of rare conversions asks for more than the normal law
    return math.ceil(sum(group.n for group in groups) * (times - 1))
