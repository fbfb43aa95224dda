"""The target policy of an off-policy evaluation, as probabilities of the log's arms in every row."""

from collections.abc import Iterable, Mapping, Sequence, Sized
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

import numpy as np

from ...errors import BadParameter
from ...io.tables.alignment import align_rows, get_index
from ...io.tables.frames import convert_to_pandas, is_frame
from ...io.tables.sparse_columns import SparseColumn
from ...numerics.arrays import BoolArray, FloatArray, IntArray
from ...numerics.sparse_rows import SparseRows, is_scipy
from ...problem_features import DENSE_CONTEXTS, ONE_ARM_ONE_REWARD, Feature
from ...simulation.specs import Spec
from ...text.wording import count, join_first_names, one_line, shorten_text
from ..serving.arms import make_absent_masks
from ..serving.names import ArmNames
from ..serving.policy import Policy
from .fixed_log import FixedLog
from .records import Records, list_paths

TOTAL_DRAWS = 300_000  # simulated choices for all rows together, by default
DRAWS_PER_ROW = 3, 100  # default minimum and maximum of simulated choices per row
MAX_UNLOGGED_ARMS = 100  # arms that a rule may choose and the log lacks
TOLERANCE = 1e-3  # tolerated error in the sum of a row's probabilities, which may be rounded
# Problem features under which a policy chooses one arm per row, independently of the other rows.
_SUPPORTED_FEATURES = ONE_ARM_ONE_REWARD | DENSE_CONTEXTS | {Feature.SPARSE_CONTEXTS, Feature.SIDE_OBSERVATIONS}


@dataclass
class Target:
    """A policy's probabilities.

    Attributes:
        arms: Names of the policy's arms.
        probabilities: Probability of each arm in each row, (n, K).
        remarks: Notes on the probabilities, for the result.
    """

    arms: Sequence[Any]
    probabilities: FloatArray
    remarks: list[str] = field(default_factory=list)

    def match_logged_arms(self, logged: Sequence[str]) -> tuple[FloatArray, list[Any]]:
        """Return the probabilities of the log's arms, (n, K), and the policy's arms that the log lacks."""
        table = np.zeros((len(self.probabilities), len(logged)))
        unlogged = []
        for arm, column in zip(self.arms, self.probabilities.T, strict=True):
            k = _find_arm(arm, logged)
            if k is not None:
                table[:, k] += column
            elif column.any():
                unlogged.append(arm)
        return table, unlogged


def build_target(
    policy: Any, log: FixedLog, arms: Sequence[Any] | None, contexts: Any, draws: int | None, absent: Any = None
) -> Target:
    """Return the probabilities of a policy in any form that `evaluate_policy` takes."""
    n = len(log.rows)
    if log.is_shuffled and (not isinstance(policy, Policy) or contexts is not None or absent is not None):
        raise BadParameter(
            "every event of the log lists the arm that was shown first, so positions in its pools mean nothing: "
            "evaluate a Policy that reads the features of arms, without contexts and absent"
        )
    if isinstance(policy, Policy):
        return _query_policy(policy, log, arms, contexts, draws, absent)
    if absent is not None:
        raise BadParameter(
            f"absent is for a Policy, got a {type(policy).__name__}: let it choose available arms only, and declare "
            "the log as environment('logged', ..., changing_pool=True)"
        )
    if contexts is not None or draws is not None:
        raise BadParameter(f"contexts and draws are for a Policy, got a {type(policy).__name__}: leave them out")
    if isinstance(policy, Spec):
        raise BadParameter(
            f"{policy.label} is no fixed policy: train a Policy with it, or replay it as it learns with bandits.clicks"
        )

    if callable(policy):
        policy = [*map(policy, _build_rule_rows(log))]
    elif isinstance(policy, str | int | np.number | Mapping):
        policy = [policy] * n
    policy, remarks = _align_with_log(policy, log, "policy")
    target = _convert_table(policy, log, arms)
    target.remarks += remarks

    if len(target.probabilities) != n:
        raise BadParameter(f"policy must have a row for each of the log's {n:,}, got {len(target.probabilities):,}")
    total = target.probabilities.sum(axis=1, keepdims=True)
    is_valid = (target.probabilities >= 0) & (np.abs(total - 1) <= TOLERANCE)
    invalid_rows = np.flatnonzero(~is_valid.all(axis=1))
    if invalid_rows.size:
        row = target.probabilities[invalid_rows[0]].tolist()
        raise BadParameter(
            f"probabilities must be at least 0 and sum to 1, got {row!r:.80} in row {invalid_rows[0] + 1}"
        )
    target.probabilities = target.probabilities / total
    return target


@dataclass(frozen=True)
class _Columns:
    """The columns of a log, which all rows of a rule share.

    Attributes:
        dense: The names that every row has as keys.
        sparse: The columns that are 0 where a row lacks them.
        records: The nested records, if any.
        lost_records: The names of the records that a declaration has dropped when it cached a data frame.
    """

    dense: set[str]
    sparse: Mapping[str, SparseColumn]
    records: Records | None
    lost_records: set[str]

    @cached_property
    def without_records(self) -> _Columns:
        return replace(self, records=None)

    def __deepcopy__(self, memo: dict[int, Any]) -> _Columns:
        return self  # no row changes the columns


class _Row(dict[str, Any]):
    """A row for a user's rule. Missing sparse columns are 0. Nested records can be looked up, but are no keys."""

    def __init__(self, cells: Iterable[tuple[str, Any]], columns: _Columns, number: int) -> None:
        super().__init__(cells)
        self._columns = columns
        self._number = number

    @cached_property
    def _records(self) -> dict[str, Any]:
        fields = self._columns.records.read_row(self._number) if self._columns.records else {}
        return {name: cell for name, cell in fields.items() if name not in self._columns.dense}

    def __getstate__(self) -> dict[str, Any]:
        """Pickle or copy the row with its own records, and without the log."""
        return {"_columns": self._columns.without_records, "_records": self._records}

    def __contains__(self, name: Any) -> bool:
        if super().__contains__(name):
            return True
        if name in self._columns.lost_records:
            raise BadParameter(
                f"the rule looks up the record {name!r}, but a declared frame has only its fields: read these by "
                f"their whole names, as in '{name}.FIELD', or pass the frame itself as log"
            )
        records = self._columns.records
        return (records is None or records.may_have(name)) and self._records.get(name) is not None

    def get(self, name: str, default: Any = None, /) -> Any:
        return self[name] if name in self or name in self._columns.sparse else default

    def __missing__(self, name: str) -> Any:
        if name in self._columns.sparse:
            return self._columns.sparse[name].cell(0.0)
        if name in self._records:
            return self._records[name]
        columns = join_first_names([*map(repr, self)] or ["nothing"], "and")
        raise BadParameter(f"the rule reads {name!r}, but a row has only what was known before the choice: {columns}")


def _build_rule_rows(log: FixedLog) -> list[_Row]:
    sparse = {} if log.table is None else log.table.sparse
    dense = set(log.raw.columns)
    is_cached = log.numbered and log.table is not None and not Path(log.table.name).expanduser().exists()
    records = log.records.take_snapshot() if log.records else None  # a rule may keep its rows
    columns = _Columns(dense, sparse, records, list_paths(dense) - dense if is_cached else set())

    raw = log.raw.copy(deep=False)
    for name in raw.select_dtypes(["Int64", "UInt64"]):  # large ids, whose gaps are NaN like those of other numbers
        raw[name] = raw[name].to_numpy(dtype=object, na_value=np.nan)

    names = list(raw.columns)
    by_row = zip(*(_list_cells(raw[name]) for name in names), strict=True) if names else [()] * len(log.rows)
    rows = [_Row(zip(names, cells, strict=True), columns, i) for i, cells in enumerate(by_row)]
    for name, column in sparse.items():
        for row, value in zip(column.rows.tolist(), column.values.tolist(), strict=True):
            rows[row][name] = column.cell(value)
    return rows


def _list_cells(column: Any) -> list[Any]:
    """Return the cells of a column as Python's values, like ``to_dict("records")``, which is slower."""
    if column.dtype == "str" or (isinstance(column.dtype, np.dtype) and column.dtype.kind in "biuf"):
        return list(column.to_numpy().tolist())
    return list(column.reset_index(drop=True).to_dict().values())


def _convert_table(table: Any, log: FixedLog, arms: Sequence[Any] | None) -> Target:
    """Convert a frame or array of probabilities, or a list of answers: arms, or probabilities by name or position."""
    import pandas as pd

    if isinstance(table, list | tuple) and any(isinstance(answer, Mapping) for answer in table):
        rows = [answer if isinstance(answer, Mapping) else {answer: 1.0} for answer in table]
        names = list(dict.fromkeys(arm for row in rows for arm in row))
        table = pd.DataFrame([[row.get(arm, 0.0) for arm in names] for row in rows], columns=pd.Index(names))
    by_name = is_frame(table) and hasattr(table, "columns")
    if by_name and not isinstance(table, pd.DataFrame):
        table = convert_to_pandas(table)
    by_name = by_name and not isinstance(table.columns, pd.RangeIndex)

    try:
        dtype = None if hasattr(table, "__array__") else object
        array = np.asarray(table, dtype=dtype)
        if array.shape[2:] == (1,):  # obp has an axis for positions
            array = array[..., 0]
        if array.ndim == 1:
            chosen, distinct_arms = pd.factorize(array)
        elif array.ndim == 2:
            array = array.astype(np.float64)
        else:
            raise ValueError(array.shape)
    except TypeError, ValueError:
        raise BadParameter(
            "policy must be a Policy, a function of a row, or an arm or probabilities for each row, got "
            + shorten_text(one_line(repr(table)))
        ) from None

    if array.ndim == 1:
        return _convert_choices(chosen, distinct_arms.tolist(), log, arms)
    if by_name:
        return Target(_translate_arm_numbers([*table.columns], log, arms), array)
    if arms is None:
        _check_order_of_arms(log)
    return Target(_resolve_arm_names(array.shape[1], log, arms), array)


def _check_order_of_arms(log: FixedLog) -> None:
    """Refuse columns without names if the arms are texts such as "10" and "2", which have two usual orders."""
    numbers = [number for arm in log.arms if (number := _parse_number(arm)) is not None]
    if not log.numbered and len(numbers) == len(log.arms) and numbers != sorted(numbers):
        raise BadParameter(
            f"the log's arms {join_first_names([*map(repr, log.arms)], 'and')} are texts, so the policy's columns may "
            "be in the order of texts or of numbers: name them in the policy's order, with arms=[...]"
        )


def _align_with_log(values: Any, log: FixedLog, name: str) -> tuple[Any, list[str]]:
    """Match a pandas Series or frame to the log's rows by index; a remark says so if that moves a row."""
    if get_index(values) is None:
        return values, []
    index = log.rows.index if log.index is None else log.index
    matched = align_rows(values, index, name, "the log")
    if matched is values:
        return values, []
    return matched, [f"The rows of {name}= are matched to the log by index. To match by position, use .to_numpy()."]


def _convert_choices(chosen: IntArray, distinct_arms: list[Any], log: FixedLog, arms: Sequence[Any] | None) -> Target:
    """Build a deterministic target. ``chosen`` (n,) indexes ``distinct_arms``; -1 stands for an empty answer."""
    if (chosen < 0).any():
        raise BadParameter(f"the policy has no arm for row {chosen.argmin() + 1}: give one for every row")
    if len(distinct_arms) > len(log.arms) + MAX_UNLOGGED_ARMS:
        raise BadParameter(
            f"the policy has {len(distinct_arms):,} different answers, and the log {len(log.arms)} arms: give an arm "
            "for each row, or the probabilities of all arms"
        )
    return Target(
        _translate_arm_numbers(distinct_arms, log, arms),
        (chosen[:, None] == np.arange(len(distinct_arms))).astype(np.float64),
    )


def _query_policy(
    policy: Policy, log: FixedLog, arms: Sequence[Any] | None, contexts: Any, draws: int | None, absent: Any
) -> Target:
    """Compute or simulate the probabilities of a `Policy` in each row of the log."""
    problem = policy.problem
    n = len(log.rows)
    if reason := problem.why_unsupported(_SUPPORTED_FEATURES):
        raise BadParameter(f"off-policy evaluation {reason}: use a Policy that chooses single arms, without budgets")

    names = _resolve_arm_names(problem.n_arms, log, arms, problem.arm_names)
    contexts, remarks = _align_with_log(contexts, log, "contexts")
    if contexts is None:
        contexts = _get_contexts(policy, log)
    elif (n_contexts := _count_rows(contexts)) != n:
        raise BadParameter(f"contexts must have an entry for each of the log's {n:,} rows, got {n_contexts:,}")

    masks = None
    if absent is not None:
        absent, order_remarks = _align_with_log(absent, log, "absent")
        remarks += order_remarks
        masks = make_absent_masks(ArmNames(names).convert_list(absent), n, problem.n_arms)
    if masks is not None:
        _check_logged_arms_available(masks, names, log)

    if draws is None:
        draws = int(np.clip(TOTAL_DRAWS // n, *DRAWS_PER_ROW))
    if policy.t:
        remarks.append(
            f"The policy has played {count(policy.t, 'round')}. If it learnt from rows of this log, the estimates are "
            "too optimistic: evaluate it on other rows."
        )
    if not policy.exact:
        remarks.append(
            f"Its probabilities are from {count(draws, 'simulated choice')} for each row; the intervals include that "
            "noise, which more draws= reduce."
        )
    absent_arms = () if masks is None else masks
    return Target(names, policy.probabilities_many(contexts, absent=absent_arms, draws=draws), remarks)


def _count_rows(contexts: Any) -> int:
    if is_scipy(contexts):  # a SciPy sparse matrix has no length
        return int(contexts.shape[0])
    return len(contexts) if isinstance(contexts, Sized) else 1


def _check_logged_arms_available(absent: BoolArray, names: Sequence[Any], log: FixedLog) -> None:
    """Refuse masks (n, K) of the policy's arms that call a logged arm absent: rows or arms are mixed up then."""
    absent_by_logged_arm, _ = Target(names, absent.astype(np.float64)).match_logged_arms(log.arms)
    logged_arms = log.feedback["action"]
    conflicts = np.flatnonzero(absent_by_logged_arm[np.arange(len(logged_arms)), logged_arms])
    if conflicts.size:
        raise BadParameter(
            f"absent has arm {log.arms[logged_arms[conflicts[0]]]!r} in row {conflicts[0] + 1}, where the log "
            "shows it: give the policy's numbers of the unavailable arms, in the order of the log's rows"
        )


def _get_contexts(policy: Policy, log: FixedLog) -> Any:
    """Return the context of each row of the log, in the form that the policy takes."""
    context = policy.problem.context
    if context is None or context.features is not None:
        return len(log.rows)
    if policy.problem.preparation is not None:
        table = policy.problem.preparation()
        rows = log.with_features({source.column: "" if source.kind == "word" else 0.0 for source in table.sources})
        return rows.assign(**log.raw.filter([*table.time_units]))  # the raw times have their offsets
    if isinstance(log.contexts, SparseRows) and context.sparse:
        return log.contexts
    if isinstance(log.contexts, np.ndarray) and log.contexts.shape[1] == context.n_features and not context.per_arm:
        return log.contexts

    if context.sparse:
        raise BadParameter(
            "the policy takes sparse contexts, not the rows of this log: pass contexts=, one for each row"
        )
    shape: tuple[int, ...] = (len(log.rows), context.n_features)
    if context.per_arm:
        shape += (policy.problem.n_arms,)
    raise BadParameter(f"the policy takes arrays, not the rows of this log: pass contexts= with the shape {shape}")


def _translate_arm_numbers(answers: list[Any], log: FixedLog, arms: Sequence[Any] | None) -> list[Any]:
    """Translate a policy's answers to names from ``arms`` if all are arm numbers; otherwise keep the answers."""
    if arms is None or not {*answers} <= {*range(len(arms))}:
        return answers
    return [_resolve_arm_names(len(arms), log, arms)[int(number)] for number in answers]


def _resolve_arm_names(
    n_arms: int, log: FixedLog, arms: Sequence[Any] | None, policy_names: Sequence[str] | None = None
) -> Sequence[Any]:
    """Return the names of the arms 0..K-1: ``arms`` if given, or else inferred from the log and ``policy_names``."""
    if arms is not None:
        if isinstance(arms, str) or len({*arms}) != n_arms or len(arms) != n_arms:
            raise BadParameter(f"arms must name the policy's {n_arms} arms, each once, got {arms!r:.80}")
        return list(arms)

    numbers = [_parse_number(arm) for arm in log.arms]
    if policy_names and sum(_find_arm(arm, log.arms) is not None for arm in policy_names) == min(n_arms, len(log.arms)):
        return policy_names
    if not policy_names and n_arms == len(log.arms) and log.numbered:
        return log.arms
    if not policy_names and n_arms == len(log.arms) and None not in numbers:  # as texts, the order is 1, 10, 2
        return sorted(log.arms, key=lambda arm: _parse_number(arm) or 0.0)
    if 0 in numbers and {*numbers} <= {*range(n_arms)}:
        return range(n_arms)

    names_text = ""
    if policy_names:
        names_text = f", {join_first_names([*map(repr, policy_names)], 'and')},"
    raise BadParameter(
        f"cannot tell which of the policy's {n_arms} arms{names_text} are the log's "
        f"{join_first_names([*map(repr, log.arms)], 'and')}: name them in the policy's order, with arms=[...]"
    )


def _find_arm(arm: Any, logged: Sequence[str]) -> int | None:
    """Find an arm's index in the log, where 1 and 1.0 are the same arm; None if the log lacks the arm."""
    name = str(arm).strip()
    if name in logged:
        return logged.index(name)
    matches = [
        k
        for k, other in enumerate(logged)
        if _parse_number(other) is not None and _parse_number(other) == _parse_number(arm)
    ]
    return matches[0] if len(matches) == 1 else None


def _parse_number(name: Any) -> float | None:
    try:
        return float({"True": 1, "False": 0}.get(name, name))
    except TypeError, ValueError:
        return None
