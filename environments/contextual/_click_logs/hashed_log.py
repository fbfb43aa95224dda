"""A click log with sparse contexts: all events of a log of Vowpal Wabbit, or a table with its words hashed."""

from __future__ import annotations

from typing import NamedTuple

from bandits.io.tables.files import asks_for_all, cache_reader, is_file, read_table
from bandits.io.tables.hashing import HASHING
from bandits.io.tables.sparse_files import read_events
from bandits.protocol import IntArray
from bandits.text.wording import join_first_names

from .._tables.features import Encoding, read_words
from .._tables.forms import Features, choose_hashed_columns, make_hashed_features, make_sparse_features
from .clicks import ClickLog, build_click_log, find_roles
from .features import MAX_WORDS, encode_column, explain_exclusion, warn_of_outcomes


class HashedLog(NamedTuple):
    """A log of n rows.

    Attributes:
        log: The arms and rewards, and the few dense features of the reward model.
        features: The sparse contexts.
        position: The position of the shown arm among each row's candidates, (n,); None if the arms have no features.
    """

    log: ClickLog
    features: Features
    position: IntArray | None = None


@cache_reader
def read_hashed_log(
    data: str,
    action: str,
    reward: str,
    propensity: str | None,
    features: tuple[str, ...] | None,
    digest: str | None,
    decimal: str | None,
    changing_pool: bool,
) -> HashedLog:
    """Read a log; the arguments are as for `Logged`."""
    if not is_file(data):
        raise ValueError(f"encoder='hashing' needs a file or a data frame as data, got '{data}'")
    if (events := read_events(data, digest)) is not None:
        if features is not None and not asks_for_all(events.table, features):
            raise ValueError(f"encoder='hashing' takes all features of the events in {data}: leave out features")
        contexts = make_sparse_features(data, events.rows)
        has_pools = contexts.context.per_arm
        log = build_click_log(events.table, action, reward, propensity, (), changing_pool or has_pools)
        if has_pools:
            return HashedLog(log, contexts, events.table.frame["action"].to_numpy("int64"))
        return HashedLog(log, contexts)

    table = read_table(data, digest, decimal)
    roles = find_roles(table, action, reward, propensity)
    left_out = {}
    requested = features
    takes_all = asks_for_all(table, features)
    if features is None or takes_all:
        rewards = table.numbers(roles[1], "rewards")
        reasons = {
            name: explain_exclusion(table, name, rewards, hashing=True, takes_all=takes_all)
            for name in table.others(*roles)
        }
        left_out = {name: reason for name, reason in reasons.items() if reason}
        features = tuple(name for name in reasons if name not in left_out)
        model_features = None
    else:
        features = tuple(table.find_features(features))
        model_features = features

    warn_of_outcomes(table, features, roles[1], requested)
    without_times = [name for name in features if table.times(name) is None]
    kinds = choose_hashed_columns(table, without_times, Encoding(encoder=HASHING))
    numbers = [encode_column(table, name, table.column(name)) for name in features if name not in kinds]
    raw = [part for column in numbers for parts in column.values() for part in parts.items()]
    cells = {name: read_words(table, name) for name in kinds}
    contexts = make_hashed_features(data, len(table), raw, cells, kinds, "all")
    if left_out:
        exclusions = [f"{name} ({reason})" for name, reason in left_out.items()]
        contexts = contexts._replace(note=f"{contexts.note} Left out: {join_first_names(exclusions, 'and')}.")

    if model_features is not None:
        model_features = tuple(
            name for name in model_features if name not in kinds or table.column(name).nunique() <= MAX_WORDS
        )
    return HashedLog(build_click_log(table, action, reward, propensity, model_features, changing_pool), contexts)
