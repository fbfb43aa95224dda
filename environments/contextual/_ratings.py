"""A long table of user, item and rating as scores: a row for each user, and an arm for each item.

Features of users alone are the context of all arms. With features of items, each arm has its own: for dense agents the
products of the user's and the item's features, as in [1]; for sparse agents a pool, which they cross themselves.

References:
    [1] Li, Chu, Langford and Schapire, "A Contextual-Bandit Approach to Personalized News Article Recommendation",
        WWW 2010.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import lru_cache

import numpy as np

from bandits.io.tables.cells import quoted
from bandits.io.tables.columns import is_lists
from bandits.io.tables.files import read_table
from bandits.io.tables.hashing import HASHING, index_of_name
from bandits.io.tables.table import Table, as_text
from bandits.numerics.sparse_rows import MOST_FEATURES, SparseRows
from bandits.protocol import Context, FloatArray, IntArray
from bandits.text.wording import count

from ._features import Encoding
from ._forms import Features, sparse_features, table_features
from ._rows import Pairs, context_of
from ._score_table import ScoreTable, empty_scores

__all__ = ["Ratings", "rating_table"]


@dataclass(frozen=True)
class Ratings:
    """The columns of a long table, as the parameters of `Scored` name them."""

    user: str
    item: str
    rating: str
    features: tuple[str, ...]
    item_features: tuple[str, ...]


@lru_cache(maxsize=4)
def rating_table(
    data: str, columns: Ratings, digest: str | None, decimal: str | None, encoding: Encoding, form: str | None
) -> ScoreTable:
    """Read a long table, with contexts in a ``form`` or in its own."""
    whole = read_table(data, digest, decimal)
    _check_roles(whole, columns, encoding)
    ratings = whole.numbers(columns.rating, "ratings", empty=np.nan)
    is_rated = ~np.isnan(ratings)
    table = whole.rows(is_rated)
    users, user = table.choices(columns.user, "user", most=math.inf)
    items, item = table.choices(columns.item, "item", most=math.inf)
    arms = tuple(map(as_text, items))
    scores = empty_scores(data, (len(users), len(items)), np.nan)
    pairs, times = np.unique(user * len(items) + item, return_counts=True)
    if times.max() > 1:
        twice = divmod(pairs[times.argmax()], len(items))
        raise ValueError(
            f"{data}: user {quoted(users[twice[0]])} has {times.max()} ratings of item {quoted(arms[twice[1]])}, "
            "expected at most one: keep the last, or take their mean"
        )
    scores[user, item] = ratings[is_rated]

    if columns.item_features and encoding.encoder == HASHING and form is None:
        form = "sparse"
    made = _features_of(table, columns.features, user, encoding, form, "user")
    if (of_items := _features_of(table, columns.item_features, item, encoding, form, "item")) is not None:
        made = _with_items(data, made, of_items, scores, arms)
    note = f"{count(len(table), 'rating')} of {count(len(items), 'item')} by {count(len(users), 'user')}."
    if len(table) < scores.size:
        note += " Items that a user has not rated are absent."
    return ScoreTable.of(scores, arms, made, table.note, note)


def _check_roles(table: Table, columns: Ratings, encoding: Encoding) -> None:
    roles = [*map(table.find, (columns.user, columns.item, columns.rating))]
    features = {*map(table.find, (*columns.features, *columns.item_features))}
    if len(set(roles)) < len(roles):
        raise ValueError(f"user, item and rating must be three different columns, got {roles}")
    if roles[-1] in features:
        raise ValueError(f"'{roles[-1]}' is the rating, which is known only after the choice: remove it from features")
    if others := [name for name in (*encoding.categories, *encoding.text) if table.find(name) not in features]:
        raise ValueError(f"'{others[0]}' is not among the features: add it to features or item_features")
    if columns.item_features and encoding.encoder not in (None, HASHING):
        raise ValueError("item_features take no model as encoder: use 'hashing', or a column of embeddings as lists")


def _features_of(
    table: Table, names: Sequence[str], owner: IntArray, encoding: Encoding, form: str | None, kind: str
) -> Features | None:
    """Make a row of features for each user or item, by its ``kind``; ``owner`` has its number in each row."""
    if not names:
        return None
    names = [*dict.fromkeys(map(table.find, names))]
    first = np.unique(owner, return_index=True)[1]
    for name in names:
        cells = table.vectors(name) if is_lists(table.column(name)) else table.column(name).factorize()[0][:, None]
        if (others := np.flatnonzero((cells != cells[first[owner]]).any(axis=1))).size:
            raise ValueError(
                f"{table.name}: column '{name}' differs between the rows {first[owner[others[0]]] + 1} and "
                f"{others[0] + 1}, which have the same {kind}: name those of users in features, and those of items in "
                "item_features"
            )
    own = replace(
        encoding,
        categories=tuple(name for name in encoding.categories if table.find(name) in names),
        text=tuple(name for name in encoding.text if table.find(name) in names),
    )
    is_first = np.zeros(len(table), dtype=np.bool_)
    is_first[first] = True
    made = table_features(table.rows(is_first), names, own, True, form)
    return made._replace(rows=made.rows[owner[is_first].argsort()])


def _with_items(
    name: str, users: Features | None, items: Features, scores: FloatArray, arms: Sequence[str]
) -> Features:
    """Combine the features of the users, if they have any, with those of the items."""
    note = " ".join(
        f"{kind}: {made.note}" for kind, made in {"Users": users, "Items": items}.items() if made and made.note
    )
    if isinstance(items.rows, SparseRows):
        made = sparse_features(name, _pools(None if users is None else users.rows, items.rows, scores, arms))
        return made._replace(note=note)
    pairs = Pairs(np.ones((len(scores), 1)) if users is None else users.rows, items.rows)
    norms = [context_of(rows).feature_norm or 0.0 for rows in pairs]
    user_range, item_range = ([rows.min(), rows.max()] for rows in pairs)
    corners = np.outer(user_range, item_range)
    context = Context(
        n_features=pairs.users.shape[1] * pairs.items.shape[1],
        per_arm=True,
        feature_norm=math.prod(norms),
        feature_range=(float(corners.min()), float(corners.max())),
    )
    return Features(pairs, context, note=note)


def _pools(users: SparseRows | None, items: SparseRows, scores: FloatArray, arms: Sequence[str]) -> SparseRows:
    """Give each user the items that they have rated as a pool. An item has its features, and one for its name."""
    user, item = np.nonzero(~np.isnan(scores))
    rated = items[item]
    names = np.array([index_of_name(f"id={arm}") for arm in arms])
    parts = [  # of row, index, value and arm
        (user, names[item], np.ones(len(item)), item),
        (user[rated.row], rated.entries["index"], rated.entries["value"], item[rated.row]),
    ]
    if users is not None:
        parts.append((users.row, users.entries["index"], users.entries["value"], users.entries["arm"]))
    row, index, value, arm = map(np.concatenate, zip(*parts, strict=True))
    return SparseRows.of_entries((len(scores), MOST_FEATURES), row, index, value, arm)
