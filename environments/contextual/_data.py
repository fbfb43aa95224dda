"""Labelled data sets for `classification`: those of scikit-learn, a synthetic one, and a user's own tables."""

from __future__ import annotations

import warnings
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import lru_cache
from importlib.util import find_spec
from itertools import count
from pathlib import Path
from typing import Any

import numpy as np

from bandits.io.tables.alignment import aligned, index_of, is_default, is_reordering
from bandits.io.tables.columns import is_number
from bandits.io.tables.files import is_file, read_table
from bandits.io.tables.frames import is_frame, pandas_frame
from bandits.io.tables.hashing import HASHING
from bandits.io.tables.identifiers import numeric_ids, without_identifiers
from bandits.io.tables.named_features import RowBuilder, named_in_dict
from bandits.io.tables.sparse_files import SparseFile, keep_rows, read_labelled
from bandits.io.tables.table import Table, as_text
from bandits.numerics.sparse_rows import MOST_FEATURES, SparseRows, is_scipy
from bandits.numerics.streams import Streams
from bandits.problem import Preparation
from bandits.protocol import Context, FloatArray, IntArray
from bandits.text.installing import install_command
from bandits.text.wording import one_line

from ._features import NUMBERS, Encoding, with_embedding
from ._forms import column_features, sparse_features, table_features
from .linear import longest

__all__ = ["OUTCOME", "PROPENSITY", "SHOWN", "Labelled", "labelled", "snake_case", "with_arrays"]

BUILT_IN = ("digits", "breast_cancer", "covertype_like")
MOST_COLUMNS = 5000  # of a sparse matrix that becomes a dense table: linear agents keep 400 MB for each arm by then
_MOST_CELLS = 2**25  # of a wider LIBSVM file that still does, for an agent that needs it

# Columns by which a log of shown arms is known: what was shown, how it did, and how likely it was to be shown.
SHOWN = {
    "action", "arm", "shown", "displayed", "chosen_action", "chosen_arm", "ad", "article", "banner", "item", "offer",
    "treatment", "variant",
}  # fmt: skip  # a list of words
OUTCOME = {"reward", "click", "clicked", "clicks", "is_click", "is_clicked", "conversion", "converted"}
PROPENSITY = {"propensity", "propensity_score", "pscore", "action_prob", "action_probability"}


def snake_case(column: str) -> str:
    """The name of a column as the sets above spell it."""
    return column.strip().lower().replace(" ", "_")


@dataclass(frozen=True)
class Labelled:
    """A data set.

    Attributes:
        features: The prepared features, after them a 1 if asked for: (n, d); or sparse rows.
        labels: Class of each row, 0..K-1, shape (n,).
        context: What agents may know of the features.
        note: What was assumed while the file was read; None if nothing was.
        preparation: How the features were made. Columns of a built-in data set are called x0, x1 and so on.
        classes: Names of the classes.
    """

    features: Any
    labels: IntArray
    context: Context
    note: str | None = None
    preparation: Preparation | None = None
    classes: tuple[str, ...] = ()


def with_arrays(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """The ``resolve`` of `classification`: `with_embedding`, also for arrays and a data frame of rewards."""
    given = _as_frame(dict(parameters))
    data = given.get("data")
    if isinstance(data, str | Path) and str(data) not in BUILT_IN and not is_file(str(data)) and Path(data).is_file():
        given["data"] = f"./{data}"  # LIBSVM's files, such as a9a, have no suffix
    matrix: Any = given.get("rewards")
    if hasattr(matrix, "iterrows") and matrix.index.tolist() != [*range(len(matrix))]:
        given["rewards"] = {as_text(name): row.tolist() for name, row in matrix.iterrows()}
    return with_embedding(given)


def _as_frame(given: dict[str, Any]) -> dict[str, Any]:
    """Replace arrays, given as ``data=(X, y)`` or as ``X`` and ``y``, by a data frame and its ``label``."""
    if "X" in given and "data" not in given:
        given["data"] = given.pop("X"), given.pop("y", None)
    data = given.get("data")
    if data is None or isinstance(data, str | Path) or is_frame(data):
        return given
    if not isinstance(data, tuple | list) or len(data) != 2 or data[1] is None or "label" in given:
        raise ValueError(
            "data must be a name, a file, a data frame, or arrays as in data=(X, y) without label, got "
            + one_line(f"{data!r:.60}")
        )
    import pandas as pd

    features = data[0]
    labels = np.asarray(_in_order_of(features, data[1]))
    if (rows := _as_sparse_rows(features, given)) is not None:
        _check_labels(labels, len(rows))
        name, digest = keep_rows(rows, labels.ravel())
        return given | {"data": name, "digest": digest}
    if hasattr(features, "toarray"):  # a sparse matrix
        features = features.toarray()
    if getattr(features, "ndim", 2) > 2:
        raise ValueError(f"X must have the shape (n, d), got {features.shape}: pass X.reshape(len(X), -1)")
    frame = pandas_frame(features) if is_frame(features) else pd.DataFrame(features).infer_objects()
    frame = frame.rename(columns=lambda name: name if isinstance(name, str) else f"x{name}")
    frame = frame.astype(
        {name: kind.subtype for name, kind in frame.dtypes.items() if isinstance(kind, pd.SparseDtype)}
    )
    used = given.get("features") or frame.columns
    categorical = frame.select_dtypes("category")
    if codes := [name for name in categorical if name in used and is_number(frame[name].cat.categories)]:
        given.setdefault("categories", codes)
    _check_labels(labels, len(frame))
    label = next(name for i in count() if (name := f"y{i or ''}") not in map(snake_case, frame.columns))
    return given | {
        "data": pd.concat([frame, pd.Series(labels.ravel(), frame.index, name=label)], axis=1),
        "label": label,
    }


def _as_sparse_rows(features: Any, given: Mapping[str, Any]) -> SparseRows | None:
    """Return X as sparse rows if it must not become a table: a wide matrix, or any matrix or dicts for hashing."""
    hashing = isinstance(given.get("encoder"), str) and given["encoder"] == HASHING
    if is_scipy(features) and features.ndim == 2 and (hashing or features.shape[1] > MOST_COLUMNS):
        if features.shape[1] > MOST_FEATURES:
            raise ValueError(f"X may have at most 2**32 columns, got {features.shape[1]:,}: hash them into fewer")
        return SparseRows.of_matrix(features)
    if hashing and isinstance(features, list | tuple) and all(isinstance(row, Mapping) for row in features):
        builder = RowBuilder()
        for row in features:
            builder.add(named_in_dict(row))
        return builder.rows()
    return None


def _check_labels(labels: Any, n_rows: int) -> None:
    if labels.dtype.kind == "f" and 2 * len(np.unique(labels)) > max(len(labels), 40):
        raise ValueError(f"y must hold classes, got {len(np.unique(labels)):,} different numbers: put them into bins")
    if labels.shape not in ((n_rows,), (n_rows, 1)):
        raise ValueError(f"y must have one class for each of the {n_rows:,} rows of X, got shape {labels.shape}")


def _in_order_of(features: Any, labels: Any) -> Any:
    """Match ``y`` to the rows of ``X``: by index if both have one of their own, else by position."""
    rows = index_of(features)
    own = index_of(labels)
    if rows is None or own is None:
        return labels
    if not is_default(rows) and not is_default(own):
        return aligned(labels, rows, "y", "X")
    if is_reordering(own, rows):  # one of them was shuffled, or both were and one has lost its index since
        warnings.warn(
            "X and y have the same index in different orders. Rows are matched by position, as in scikit-learn: pass "
            "y.loc[X.index] to match them by index, or y.to_numpy() to confirm",
            stacklevel=2,
        )
    return labels


@lru_cache(maxsize=6)
def labelled(
    data: str,
    label: str | None,
    digest: str | None,
    intercept: bool,
    decimal: str | None = None,
    features: tuple[str, ...] = (),
    encoding: Encoding = NUMBERS,
    form: str | None = None,
) -> Labelled:
    """Load a data set as `Classification` declares it, with contexts in a ``form``, or for None in its own."""
    if form == "dense" or (form == "sparse" and encoding.encoder == HASHING):  # most often that is its own
        own = labelled(data, label, digest, intercept, decimal, features, encoding, None)
        if own.context.sparse == (form == "sparse"):
            return own
    notes: list[str | None] = []
    if data in BUILT_IN:
        if label is not None or digest is not None:
            raise ValueError(f"label and digest apply only to a file, but '{data}' is built in: leave them out")
        _refuse_columns(data, features, encoding)
        numbers, labels = covertype_like() if data == "covertype_like" else _from_scikit_learn(data)
        made = column_features(data, numbers, encoding, intercept, form)
        classes = list(range(labels.max() + 1))
    elif not is_file(data):
        raise ValueError(f"data must be {', '.join(BUILT_IN)} or a file, such as flowers.csv, got '{data}'")
    elif (file := read_labelled(data, digest)) is not None and not _is_read_as_table(file, features, encoding, form):
        _refuse_columns(data, features, encoding)
        classes, labels = _choices(file.table, file.table.label_column(label, "classes"))
        made = sparse_features(data, file.rows)
        if form not in (None, "sparse") and file.rows.n_features <= MOST_COLUMNS:
            made = column_features(data, file.rows.dense(), encoding, intercept, form)
    else:
        table = read_table(data, digest, decimal)
        label = table.label_column(label, "classes")
        names = list(dict.fromkeys(map(table.find, features)))
        notes.append(table.note)
        if not names:
            categories = [*map(table.find, encoding.categories), *table.schema.categories]
            others = table.others(table.find(label))
            if encoding.encoder == HASHING:
                categories += numeric_ids(table, others)
            names, left_out = without_identifiers(table, others, keep=categories, words=encoding.encoder is None)
            notes.append(left_out)
        classes, labels = _classes(table, label, names)
        made = table_features(table, names, encoding, intercept, form)
    context = made.context
    if isinstance(made.rows, np.ndarray):
        context = replace(context, feature_norm=longest(made.rows))
    note = " ".join(filter(None, (*notes, made.note))) or None
    return Labelled(made.rows, labels, context, note, made.preparation, tuple(map(as_text, classes)))


def _refuse_columns(data: str, features: tuple[str, ...], encoding: Encoding) -> None:
    if features or encoding.categories or encoding.text:
        raise ValueError(f"features, categories and text name columns of a file: leave them out for '{data}'")


def _is_read_as_table(file: SparseFile, features: tuple[str, ...], encoding: Encoding, form: str | None) -> bool:
    """Whether a LIBSVM file becomes a dense table: if its columns are named or few, or a dense agent can have them."""
    if not file.is_libsvm:
        return False
    if features or encoding.categories:
        return True
    n_columns = len(np.unique(file.rows.entries["index"]))
    if form is None:
        return n_columns <= MOST_COLUMNS and encoding.encoder != HASHING
    return form != "sparse" and (n_columns <= MOST_COLUMNS or n_columns * len(file.rows) <= _MOST_CELLS)


def _from_scikit_learn(name: str) -> tuple[FloatArray, IntArray]:
    """A table inside scikit-learn, which is not imported: that takes seconds."""
    package = find_spec("sklearn")
    if package is None or not package.submodule_search_locations:
        raise ValueError(
            f"data '{name}' comes with scikit-learn, which is not installed: {install_command('data')}, or take "
            "covertype_like"
        )
    folder = Path(package.submodule_search_locations[0], "datasets", "data")
    if name == "digits":
        table = np.loadtxt(folder / "digits.csv.gz", delimiter=",")
    else:
        table = np.loadtxt(folder / "breast_cancer.csv", delimiter=",", skiprows=1)  # a line of names
    return np.ascontiguousarray(table[:, :-1]), table[:, -1].astype(np.int64)


def covertype_like(n_rows: int = 10_000) -> tuple[FloatArray, IntArray]:
    """Draw data shaped like UCI's Covertype: 7 classes as unbalanced, 10 numbers, 4 areas and 40 soils.

    Given its class, the numbers of a row are normal around a mean of the class, and its area and soil are drawn with
    probabilities of the class: a linear rule is right for some three quarters of the rows.
    """
    shares = np.array([0.365, 0.488, 0.061, 0.005, 0.016, 0.030, 0.035])
    classes = Streams(seed=0xC0DE, size=len(shares)).instance  # a lane per class
    means = 0.4 * classes.normals(0, 10)
    areas = classes.uniforms(1, 4) ** 2
    soils = classes.uniforms(2, 40) ** 2
    rows = Streams(seed=0xDA7A, size=n_rows).instance  # a lane per row
    labels = rows.categorical(0, np.repeat(shares[:, None], n_rows, axis=1))
    numbers = means[:, labels] + rows.normals(1, 10)
    area = rows.categorical(2, areas[:, labels])
    soil = rows.categorical(3, soils[:, labels])
    one_hot = np.concatenate([np.eye(4)[area], np.eye(40)[soil]], axis=1)
    return np.concatenate([numbers.T, one_hot], axis=1), labels


def _classes(table: Table, label: str, names: list[str]) -> tuple[list[Any], IntArray]:
    """Return the classes and the class of each row, after checking the label against the features ``names``."""
    if table.find(label) in names:
        raise ValueError(f"'{label}' is the label, which an agent must not see: remove it from features")
    if not names:
        raise ValueError(f"{table.name} has no column but '{label}'. Add at least one feature column.")
    classes, labels = _choices(table, label)
    numeric = table.frame[names].select_dtypes("number").to_numpy(np.float64)
    _refuse_log(table.name, label, names, any(_are_propensities(column, labels) for column in numeric.T))
    return classes, labels


def _choices(table: Table, label: str) -> tuple[list[Any], IntArray]:
    classes, labels = table.choices(label, "class")
    if len(classes) < 2:
        raise ValueError(f"{table.name}: column '{label}' holds one class, {classes[0]!r}, expected at least two")
    return classes, labels


def _are_propensities(column: FloatArray, shown: IntArray) -> bool:
    """Whether the sum of 1 / column over the rows of each arm is about the number of all rows, as for propensities.

    As a share of all rows, that sum estimates the share of the visitors who could have been shown the arm.
    """
    if not ((column > 0) & (column <= 1)).all():
        return False
    weight = 1 / column
    n = len(shown)
    share = np.bincount(shown, weight) / n
    rows = np.bincount(shown)
    expected = rows / share  # an arm with far fewer rows than that is no chance
    error = np.maximum(np.sqrt(np.bincount(shown, weight**2)) / n, 1 / np.sqrt(expected))
    return bool((abs(share - 1) <= 3 * error).all())


def _refuse_log(path: str, label: str, names: list[str], has_propensities: bool) -> None:
    """Refuse a log of shown arms, known by its columns: it says how one arm did in each row, not which one is right.

    Features of other data look like propensities, too, now and then: that counts only beside an outcome.
    """
    kind = snake_case(label)
    beside: set[str] = set()  # names of columns that make a log of the table, together with this label
    if kind in OUTCOME:
        beside = SHOWN
    elif kind in SHOWN or has_propensities:
        beside = OUTCOME
    signs = [name for words in (PROPENSITY, beside) for name in names if snake_case(name) in words]
    if signs:
        raise ValueError(
            f"{path} looks like a log of shown arms (columns '{label}' and '{signs[0]}'), with bandit feedback, but "
            "classification needs the true class of every row. Use 'bandits clicks' to replay such a log. If "
            f"'{label}' is the true class, leave '{signs[0]}' out"
        )
