"""The words in the heading of a column, and the headings of identifiers."""

from __future__ import annotations

import re

# These match the `normalise_heading` of a name.
ID_NAME = re.compile(
    r"(?:.* )?(?:id|uid|identifier)(?: (?:number|no|nr))?|id .*"
    r"|(?:row|user|customer|client|patient|passenger|subject|sample|record|order|item|product|session)id"
)
ROW_NUMBER_NAME = re.compile(r"row ?(?:names?|number|num|no|nr|index)|index|idx|level 0|unnamed 0(?: \d+)?|sl? no")


def split_name(name: str) -> list[str]:
    """Split a name such as userId, User_ID or "user id" into its words."""
    return re.findall(r"[^\W_]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name))


def normalise_heading(name: object) -> str:
    """Return the words of a name in lower case, separated by spaces."""
    return " ".join(split_name(str(name))).casefold()
