"""Sparse contexts in serving: convert requests to sparse rows, and check them against their pools of arms."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

import numpy as np

from ...errors import BadParameter
from ...io.tables.frames import is_frame, pandas_frame
from ...io.tables.named_features import Named, RowBuilder, named_in_dict, named_in_request
from ...io.tables.sparse_files import read_events
from ...numerics.sparse_rows import ENTRY, SHARED, Entries, SparseRows, is_scipy
from ...protocol import BoolArray, Context, Problem
from ...text.wording import one_line, some
from .observed import LARGEST_FEATURE


def sparse_rows(problem: Problem, requests: Any) -> SparseRows:
    """Convert the contexts of n requests: a matrix, a data frame, or a list of contexts as `Policy.act` takes them."""
    facts = problem.context
    assert facts is not None  # it is sparse
    if is_frame(requests):
        requests = pandas_frame(requests).to_dict("records")
    if isinstance(requests, SparseRows):
        rows = requests
    elif not facts.per_arm and _is_matrix(requests):
        rows = SparseRows.of_matrix(requests)
    elif is_scipy(requests) or isinstance(requests, str | Mapping) or not isinstance(requests, Collection):
        raise BadParameter(f"contexts must be a list with one for each request, got {_brief(requests)}")
    else:
        builder = RowBuilder(facts.n_features)
        for request in requests:
            shared, arms = _parts(facts, request)
            builder.add(shared, arms)
        rows = builder.rows()
    if rows.n_features != facts.n_features:
        raise BadParameter(f"contexts must have {facts.n_features:,} features, got {rows.n_features:,}")
    return checked(problem, rows)


def checked(problem: Problem, rows: SparseRows) -> SparseRows:
    """Refuse rows with values that are not finite or too large, or with pools that do not fit the problem."""
    if not (np.abs(rows.entries["value"]) <= LARGEST_FEATURE).all():
        raise BadParameter(
            f"context holds NaN or a number beyond {LARGEST_FEATURE:g}: remove that feature, or scale it"
        )
    sizes = rows.pool_sizes()
    if problem.context is None or not problem.context.per_arm:
        if sizes.any():
            raise BadParameter("context has features of arms, but the problem has none: declare Context(per_arm=True)")
    elif (sizes > problem.n_arms).any():
        raise BadParameter(f"a pool may have at most n_arms={problem.n_arms} arms, got {sizes.max()}: raise n_arms")
    elif (sizes < (least := problem.n_places or 1)).any():
        raise BadParameter(f"a pool must have at least {least} of the arms, each with a feature, got {sizes.min()}")
    return rows


def check_pools(problem: Problem, contexts: Any, absent: BoolArray | None, arms: Any = None) -> None:
    """Refuse ``absent`` arms (n, K) that leave too few of a request's pool, and shown ``arms`` that are not in it."""
    facts = problem.context
    if facts is None or not (facts.sparse and facts.per_arm) or (absent is None and arms is None):
        return
    for i, entries in enumerate(contexts):
        size = int(entries["arm"].max()) + 1
        if absent is not None and np.count_nonzero(~absent[i, :size]) < (problem.n_places or 1):
            raise BadParameter(f"absent leaves too few of the {size} arms in the pool of request {i}: leave out fewer")
        if arms is not None and np.max(arms[i]) >= size:
            raise BadParameter(f"arm must be a position from 0 to {size - 1} in the pool of request {i}, got {arms[i]}")


def logged_events(problem: Problem, path: str) -> tuple[SparseRows, list[int], Any]:
    """Return the contexts, arms and rewards of a log of Vowpal Wabbit."""
    if problem.context is None or not problem.context.sparse or problem.preparation is not None:
        raise BadParameter(
            "learn_log needs a policy for named features: declare it with Context(n_features=2**32, sparse=True, "
            "per_arm=...), or use learn"
        )
    if (events := read_events(path)) is None:
        raise BadParameter(f"{path} is no log of Vowpal Wabbit: pass the columns of a table to learn")
    rows = checked(problem, events.rows)
    shown = events.table.frame["action"].tolist()
    if not problem.context.per_arm:
        names = problem.arm_names or tuple(str(k + 1) for k in range(problem.n_arms))
        if unknown := {*map(str, shown)} - {*names}:
            raise BadParameter(
                f"{path} shows action {min(unknown)}, but the policy has {some(names, 'and')}: declare the log's "
                "actions as arm_names"
            )
        shown = [names.index(str(action)) for action in shown]
    return rows, shown, events.table.numbers("reward", "rewards")


def of_arm(entries: Entries, arm: int) -> Entries:
    """Return the entries of the round and of one arm, which are all that is needed to learn from its reward."""
    kept: Entries = entries[((entries["arm"] == SHARED) | (entries["arm"] == arm)) & (entries["value"] != 0)]
    return kept


def _parts(facts: Context, request: Any) -> tuple[Named, list[Named]]:
    """Split a request into the features of the round and those of each arm."""
    if isinstance(request, str) and "|" in request:
        return named_in_request(request, facts.per_arm)
    if facts.per_arm and isinstance(request, list) and request and all(isinstance(x, str) for x in request):
        return named_in_request("\n".join(request), per_arm=True)  # as Vowpal Wabbit's own predict takes them
    if not facts.per_arm:
        return _features(facts, request), []
    is_pair = isinstance(request, tuple | list) and len(request) == 2
    if not is_pair or not (isinstance(request[1], tuple | list) or _is_matrix(request[1])):
        raise BadParameter(
            "context must be a pair of its features and a list of the arms' features, such as ({'town': 'Graz'}, "
            f"[{{'topic': 'sport'}}, {{'topic': 'arts'}}]), got {_brief(request)}"
        )
    shared, pool = request
    if is_scipy(pool):
        pool = pool.tocsr()
        pool = [pool[[k]] for k in range(pool.shape[0])]
    arms = [[(key, value) for key, value in _features(facts, arm) if value != 0] for arm in pool]
    if not all(arms):
        raise BadParameter(f"arm {arms.index([])} of the pool has no feature: give it one, such as {{'id': 'a17'}}")
    return () if shared is None else _features(facts, shared), list(arms)


def _features(facts: Context, given: Any) -> Named:
    """The features of a dict, of a row of a matrix, of a line of Vowpal Wabbit, or of an environment's context."""
    if isinstance(given, str) and "|" in given:
        if "\n" in given.strip():
            raise BadParameter(f"each part of a pair must be one line, got {_brief(given)}: give each arm its own")
        return named_in_request(given, per_arm=False)[0]
    if isinstance(given, Mapping) or (hasattr(given, "iloc") and given.ndim == 1):
        return named_in_dict(given)
    if isinstance(given, np.ndarray) and given.dtype == ENTRY:
        return zip(given["index"].tolist(), given["value"].tolist(), strict=True)
    row = given if is_scipy(given) else _as_array(given)
    if row is None:
        raise BadParameter(
            f"features must be a dict, a row of a matrix or a line of Vowpal Wabbit, got {_brief(given)}"
            + (": begin the features of a line with '|'" if isinstance(given, str) else "")
        )
    if row.shape not in ((facts.n_features,), (1, facts.n_features)):
        raise BadParameter(f"a row of features must have the shape ({facts.n_features},), got {row.shape}")
    entries = SparseRows.of_matrix(row.reshape((1, -1))).entries
    return zip(entries["index"].tolist(), entries["value"].tolist(), strict=True)


def _as_array(given: Any) -> Any:
    """Return a list of numbers as an array; None for anything else."""
    try:
        return np.asarray(given, dtype=np.float64) if isinstance(given, list | tuple | np.ndarray) else None
    except (TypeError, ValueError):
        return None


def _is_matrix(given: Any) -> bool:
    is_array = is_scipy(given) or isinstance(given, np.ndarray)
    return bool(is_array and given.ndim == 2 and given.dtype.kind in "biuf")


def _brief(given: Any) -> str:
    return f"a matrix of shape {given.shape}" if is_scipy(given) else one_line(f"{given!r:.80}")
