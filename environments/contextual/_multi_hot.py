"""Keys and stored runs of tables with multi-label columns, whose cells were single categories up to release 0.5.0."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Any

from bandits.errors import BadParameter
from bandits.io.tables.files import checked_content, read_sparse_table, reading, with_digest
from bandits.io.tables.formats import unpacked
from bandits.io.tables.label_sets import find_separator
from bandits.io.tables.libsvm import is_libsvm
from bandits.io.tables.revisions import MULTI_HOT
from bandits.io.tables.wabbit_labels import is_labelled

__all__ = ["mark_label_sets", "splits_label_sets"]

_SIGNS = re.compile(rb"""[|;"'\0]""")  # of a separator, of quotes around commas, or of a binary format


def mark_label_sets(parameters: Mapping[str, Any], declared: Mapping[str, Any]) -> dict[str, Any]:
    """`with_digest`, marked if the table has a multi-label column. A digest that was ``declared`` stays as it is.

    The mark depends on the table alone, because a declaration keeps its digest when its features are changed.
    """
    given = with_digest(parameters)
    is_kept = declared.get("digest") is not None and isinstance(declared.get("data"), str | Path)
    if is_kept or given.get("digest") is None or "data" not in given:
        return given
    with suppress(BadParameter):  # it is reported when the table is played
        if _has_label_sets(given["data"], given["digest"]):
            given["digest"] += MULTI_HOT
    return given


def splits_label_sets(digest: str | None) -> bool:
    """Whether a declaration with this digest gives each label of a multi-label column a feature."""
    return digest is None or digest.endswith(MULTI_HOT)


@lru_cache(maxsize=64)
def _has_label_sets(data: str, digest: str) -> bool:
    with reading(data):
        content = unpacked(checked_content(data, digest))
    commas_end_cells = b"," not in content or (b"," in content[: content.find(b"\n")] and b"\t" not in content)
    if (commas_end_cells and not _SIGNS.search(content)) or is_libsvm(content) or is_labelled(content):
        return False  # without the time to parse it

    table = read_sparse_table(data, digest)
    return any(find_separator(table, name) for name in table.frame.select_dtypes(exclude="number").columns)
