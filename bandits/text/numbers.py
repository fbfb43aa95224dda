"""Formatting of numbers, intervals and p-values for tables, figures and reports."""

from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import pandas as pd


CHANCE_CAP = 0.9  # a higher chance of the best mean is reserved for an agent that is separated from all others
CROSSED_NOTE = (
    "Pairs share item, noise and network. The t test counts items and networks as samples, not replications. With "
    "three networks or fewer, corrected p-values can be several times too small."
)


def number(value: float, digits: int = 4) -> str:
    """Format a number with ``digits`` significant figures, or as a dash if it is NaN."""
    if value is None or math.isnan(value):
        return "-"
    if math.isinf(value):
        return str(value)
    if value != 0 and (abs(value) >= 10 ** (digits + 2) or abs(value) < 1e-3):
        return f"{value:.{digits - 1}e}"
    decimals = 0
    if value:
        decimals = max(0, digits - 1 - math.floor(math.log10(abs(value))))
    return f"{value:,.{min(decimals, digits)}f}"


def interval(low: float, high: float, digits: int = 4) -> str:
    """Format an interval as "[low, high]", or as a dash if ``low`` is NaN."""
    if math.isnan(low):
        return "-"
    return f"[{number(low, digits)}, {number(high, digits)}]"


def count_text(count: float) -> str:
    """Format a mean of counts without trailing zeros, or as a dash if it is NaN."""
    if not math.isfinite(count):
        return number(count)
    if count == round(count):
        return f"{count:,.0f}"
    return re.sub(r"(\.\d*[1-9])0+$", r"\1", number(count))


def interval_note(summary: pd.DataFrame) -> str:
    """Return the note that explains the intervals of a neural run."""
    if not summary["shared"].any():
        return "Intervals are for the mean over replications (Student's t)."
    n_networks = int(summary["networks"].max())
    caveat = "With one network, they say nothing about other networks."
    if n_networks > 1:
        caveat = (
            f"With {n_networks} networks, intervals are wide if networks differ, "
            "and their coverage is slightly below 95 %."
        )
    return (
        "Intervals are for the mean over items and networks, if these are shared (crossed bootstrap, with the width of "
        f"Student's t). {caveat}"
    )


def format_with_interval(value: float, low: float, high: float) -> tuple[str, str, str]:
    """Format a value and the ends of its interval, with as many decimals as the interval's width justifies.

    No end is rounded to 0, which would hide on which side of 0 that end lies.
    """
    half_width = (high - low) / 2
    if not 0 < half_width < math.inf:
        return f"{value:.4g}", f"{low:.4g}", f"{high:.4g}"
    decimals = max(0, -math.floor(math.log10(half_width / 2)))  # no decimals for a half-width of 2 or more
    ends = [end for end in (low, high) if end]
    decimals += next((more for more in range(3) if all(round(end, decimals + more) for end in ends)), 0)

    def format_end(end: float) -> str:
        return f"{end:.1g}" if end and not round(end, decimals) else f"{end:z,.{decimals}f}"

    return f"{value:z,.{decimals}f}", format_end(low), format_end(high)


def whole(n: int) -> str:
    """Format an integer, with thousands separators from five digits on: 1000, 10,000."""
    return f"{n:,}" if n >= 10_000 else str(n)


def p_value(p: float) -> str:
    """Format a p-value, such as "p = 0.03" or "p < 1e-6"."""
    if p < 1e-6:
        return "p < 1e-6"
    return f"p = {p:.1e}" if p < 1e-3 else f"p = {p:.2g}"


def percent(share: float) -> str:
    """Format a Monte Carlo probability in per cent. Extreme values become "< 0.1 %" or "> 99.9 %"."""
    if math.isnan(share):
        return "-"
    if share < 0.001:
        return "< 0.1 %"
    return "> 99.9 %" if share > 0.999 else f"{100 * share:.1f} %"


def format_chance(chance: float) -> str:
    """Format an agent's probability of having the best mean. A value at the cap is only a lower bound."""
    return f"at least {100 * chance:g} %" if chance == CHANCE_CAP else percent(chance)


def rate_text(rate: float) -> str:
    """Format a click or conversion rate as it would be typed: 3.3 %."""
    return f"{100 * rate:.4g} %"


def for_json(value: Any) -> Any:
    """Convert nested data for JSON: NaN and infinities become None, and tuples become lists."""
    if isinstance(value, dict):
        return {name: for_json(entry) for name, entry in value.items()}
    if isinstance(value, tuple | list):
        return [for_json(entry) for entry in value]
    if isinstance(value, float) and not math.isfinite(value):
        return None
    return value


def round_up(n: float) -> int:
    """Round a number of at least 1 up to two significant digits."""
    unit = 10 ** max(0, math.floor(math.log10(n)) - 1)
    return int(math.ceil(n / unit) * unit)
