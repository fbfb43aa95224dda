"""Column detection for a table of A/B test results: by usual names, unless the user names the columns."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from ...errors import BadParameter
from ...io.tables.cells import numbers_in
from ...io.tables.table import Table

__all__ = ["find_columns", "is_yes_no", "role_of", "words_of"]

# The first name that a table has is taken. They are written as `_key` has them.
USUAL = {
    "variant": "variant variation variantname variationname variantid variationid testgroup experimentgroup abgroup "
    "group groupname arm version bucket treatment treated experience condition cohort branch cell option design "
    "creative landingpage page ad offer",
    "user": "userid user visitorid visitor customerid customer clientid memberid playerid participantid accountid uid "
    "cookieid deviceid",
    "visitors": "users visitors uniques people persons participants subjects customers players recipients members "
    "samplesize exposures exposed assigned assignments n visits sessions impressions views pageviews delivered sent "
    "emails trials shown reached reach size count total",
    "conversions": "conversions conversion converted converters converts success successes",
    "rate": "conversionrate conversionsrate cr cvr rate ctr clickrate clickthroughrate purchaserate signuprate",
    "revenue": "revenue revenues income turnover gmv amount amounts spent spending ordervalue revenueperuser "
    "revenuepervisitor purchaserevenue value profit",
    "squares": "sumsquares sumsquaredrevenue revenuesumsquares revenuesquared squaredrevenue revenuesquares sumsq "
    "revenuesumsq sumrevenuesquared squares",
    "date": "date day datetime timestamp time week month createdat visitedat startdate",
}
# Names of columns that may count conversions
GOALS = (
    "purchases purchase purchased orders order ordered transactions sales sale buyers bought signups signup signedup "
    "registrations registered subscriptions subscribed leads goals goal installs installed clicks click clicked "
    "responses responded replies opens opened bookings booked downloads completed outcome sum"
)
# Names of columns that tell several tests or metrics apart, which must not be added up
SEVERAL = "experiment experimentname experimentid test testname testid metric metricname event eventname goal goalname"
MOST_VARIANTS = 50
MOST_VISITS = 20  # of a visitor, on average
FILLERS = {"total", "number", "of", "unique", "the", "num", "no", "distinct", "all"}
YES_NO = {"yes", "no", "y", "n", "true", "false", "t", "f", "1", "0", "1.0", "0.0"}


def find_columns(table: Table, named: Mapping[str, str | None]) -> dict[str, str]:
    """The name of the column of each role, where there is one.

    Args:
        table: A row for each visitor, or totals.
        named: Columns that the user named, by their role; None or "none" where there is no such column.

    Raises:
        BadParameter: A role or a column that is named does not exist, or a column could be one of several.
    """
    for role in named:
        if role not in USUAL:
            raise BadParameter(f"unknown column role '{role}': choose from {', '.join(USUAL)}")
    columns = {role: table.find(name) for role, name in named.items() if name not in (None, "none")}
    names = {_key(str(name)): str(name) for name in table.frame.columns if name not in columns.values()}
    for role in USUAL.keys() - named.keys():
        if usual := next((names[name] for name in USUAL[role].split() if name in names), None):
            columns[role] = usual
    if "user" in columns and "user" not in named and not _are_ids(table.frame[columns["user"]]):
        del columns["user"]
    if "user" in columns and "visitors" not in named:  # a row for each visitor, who may have had several sessions
        columns.pop("visitors", None)
    if "revenue" in named and "conversions" not in named:
        columns.pop("conversions", None)
    rest = [name for name in names.values() if name not in columns.values()]
    for name in rest:
        if _key(name) in SEVERAL.split() and (several := table.frame[name].dropna().astype(str).unique()).size > 1:
            raise BadParameter(
                f"{table.name}: column '{name}' has {several.size:,} different entries, such as {several[0]} and "
                f"{several[1]}: keep the rows of one, so that they are not added up"
            )
    if "variant" not in columns:
        texts = [name for name in rest if _may_be_variant(table.frame[name])]
        columns["variant"] = _only(table, texts, "variant", "says which variant a visitor saw")
        rest = [name for name in rest if name != columns["variant"]]
    if "conversions" not in columns and not named.keys() & {"conversions", "revenue"}:
        goals = [names[name] for name in GOALS.split() if names.get(name) in rest]
        if goals:
            columns["conversions"] = _only(table, goals, "conversions", "is the metric of the test")
        elif not columns.keys() & {"revenue", "rate"}:
            numbers = [name for name in rest if _is_amount(table.frame[name])]
            yes_or_no = [name for name in rest if is_yes_no(table.frame[name])]
            if not yes_or_no and len(numbers) == 1 and "visitors" not in columns:  # such as minutes on a page
                columns["revenue"] = numbers[0]
            else:
                columns["conversions"] = _only(table, yes_or_no, "conversions", "says who converted")
    return columns


def words_of(name: str) -> list[str]:
    """The words of a name such as userId, User_ID or "user id"."""
    return re.findall(r"[^\W_]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name))


def _key(name: str) -> str:
    """A name without what differs between dashboards: letter case, spaces, and words such as "total"."""
    words = words_of(name.casefold() if name.isupper() else name)
    return "".join([word for word in map(str.casefold, words) if word not in FILLERS] or words).casefold()


def role_of(name: str) -> str | None:
    """What a column of this name usually holds."""
    key = _key(name)
    roles = (role for role, names in (*USUAL.items(), ("conversions", GOALS)) if key in names.split())
    return next(roles, None)


def _only(table: Table, names: list[str], role: str, what: str) -> str:
    """The one column that can have a role; if there are several or none, ask the user."""
    if len(names) == 1:
        return names[0]
    candidates = ", ".join(names or map(str, table.frame.columns[:10]))
    example = f"{role}={names[0] if names else 'NAME'}"
    amount = ", or revenue=NAME for an amount" if role == "conversions" and not names else ""
    raise BadParameter(
        f"{table.name}: cannot tell which column {what} (candidates: {candidates}). Add --columns {example}{amount} "
        f"(in Python columns={{'{role}': ...}})"
    )


def _are_ids(column: Any) -> bool:
    """Whether a column tells visitors apart; "customer" may also say whether, or of which kind, somebody is one."""
    return bool(column.nunique() > len(column) / MOST_VISITS)


def _is_amount(column: Any) -> bool:
    """Whether these are numbers that do not just number the rows."""
    return column.dtype.kind == "f" or (column.dtype.kind in "iu" and not column.is_unique)


def _may_be_variant(column: Any) -> bool:
    """Whether these are a few different texts, more than one."""
    if column.dtype.kind in "biufmM" or not 1 < column.nunique() <= MOST_VARIANTS:
        return False
    return numbers_in(map(str, column.dropna().unique())) is None  # such as 1.250, which can mean two things


def is_yes_no(column: Any) -> bool:
    """Whether a column holds nothing but yes and no, or 1 and 0."""
    return {str(value).lower() for value in column.dropna().unique()[:10]} <= YES_NO
