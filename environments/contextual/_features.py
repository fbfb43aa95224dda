"""Feature preprocessing of a table: standardised numbers, one-hot categories and text embeddings.

- Numbers, also those in lists, get mean 0 and standard deviation 1. Yes and no count as 1 and 0.
- A missing number becomes the mean of its column, and gets an indicator.
- A category is an indicator, 0 or 1. Standardising would turn a rare one into a huge number. More than 1,000 categories
  are hashed into 256 indicators.
- A multi-label column, such as "comedy|drama", has an indicator for each label (multi-hot).
- An embedding is centred, and divided by one number so that its mean squared length is 1. It keeps its angles, and
  weighs as much as one column of numbers, whatever its dimension.

Features that do not vary are left out.
"""

from __future__ import annotations

import json
import math
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal

import numpy as np

from bandits.errors import BadParameter
from bandits.io.tables.cells import is_missing, numbers_in
from bandits.io.tables.columns import MOST_CHOICES, is_lists, is_words
from bandits.io.tables.encoders import PROBES, load
from bandits.io.tables.files import is_file, read_table, with_digest
from bandits.io.tables.frames import digest_of
from bandits.io.tables.hashing import BUCKETS, HASHING, bucket_of, hashed_texts
from bandits.io.tables.identifiers import numeric_ids
from bandits.io.tables.label_sets import find_separator, read_labels, split_cell
from bandits.io.tables.table import YES, Table, as_text, standardised
from bandits.problem import INDICATORS, Preparation, Source
from bandits.protocol import FloatArray
from bandits.text.wording import some

from ._embeddings import embed, embeddings
from ._rows import exact_moments, imputed, preparation_of

__all__ = [
    "NUMBERS",
    "Encoding",
    "Standardise",
    "assembled",
    "find_separators",
    "labels_of",
    "numbers_of",
    "prepared",
    "text_columns",
    "with_embedding",
    "word_columns",
    "words_of",
]

Standardise = Literal["all", "non_binary", "none"]

_FEW = 20  # different words, which are categories in a table of any length
_ROWS_EACH = 5  # on average, for more of them
_SENTENCE = 5  # words in the average cell of free text


@dataclass(frozen=True)
class Encoding:
    """The parameters of `classification` and `scored` that say how columns become features."""

    categories: tuple[str, ...] = ()
    text: tuple[str, ...] = ()
    encoder: str | None = None
    embedding: str | None = None
    standardise: Standardise = "all"
    shape: tuple[int, ...] = ()
    multi_hot: bool = False  # see `_multi_hot.py`


NUMBERS = Encoding()


def with_embedding(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """For the ``resolve`` of both environments: fill in ``digest``, and with an ``encoder`` also ``embedding``.

    That has two parts: a hash of the parameters that it was made for, and the digest of the embeddings.
    """
    given = with_digest(parameters)
    known = given.pop("embedding") if isinstance(given.get("embedding"), str) else None
    if (encoder := given.get("encoder")) is None or (isinstance(encoder, str) and encoder == HASHING):
        return given
    if isinstance(encoder, str) and str(known).startswith(_parameters_hash(given)):
        return given | {"embedding": known}
    if not isinstance(encoder, str | Path):
        load(encoder)  # refuses what is no function
    if not is_file(given.get("data")):
        raise BadParameter("encoder needs a table with a column of text: give a file or a data frame as data")
    table = read_table(given["data"], given["digest"], given.get("decimal"))
    features, categories, text = (_names(given, name) for name in ("features", "categories", "text"))
    names = [*map(table.find, features)]
    if not names and "label" in given:
        names = table.others(given["label"])
    elif not names and given.get("labels"):
        names = table.others(*_names(given, "labels"))
    columns = text_columns(table, names, Encoding(categories, text))
    given["encoder"], digest = embed(encoder, _texts(table, columns))
    return given | {"embedding": _parameters_hash(given) + digest}


def _names(given: Mapping[str, Any], parameter: str) -> tuple[str, ...]:
    if isinstance(names := given.get(parameter, ()), str) or names is None:
        raise BadParameter(f"{parameter} must be a list of columns, such as [{names or 'a, b'}], got {names!r}")
    return tuple(names)


def _parameters_hash(given: Mapping[str, Any]) -> str:
    """Hash the parameters that an embedding depends on."""
    said = [given.get(name) for name in ("encoder", "digest", "label")]
    said += [_names(given, name) for name in ("features", "categories", "text")]
    return digest_of(json.dumps(said, default=str).encode())[:6] + "-"


def prepared(
    table: Table, names: Sequence[str], encoding: Encoding, *, intercept: bool = True
) -> tuple[FloatArray, Preparation, str | None]:
    """Return the contexts (n, d) from these columns, how they were made, and a note on all but plain numbers."""
    probe = np.empty(0)
    texts: dict[str, FloatArray] = {}
    if encoding.encoder is not None:
        _check_named_columns(table, names, encoding)
        columns = text_columns(table, names, encoding)
        different = _texts(table, columns)
        if encoding.encoder == HASHING:
            probe, vectors = hashed_texts(PROBES), hashed_texts(different)
        else:
            probe, vectors = embeddings(encoding.encoder, different, str(encoding.embedding).partition("-")[2])
        at = {text: i for i, text in enumerate(different)}
        texts = {name: vectors[[at[text] for text in words_of(table, name)]] for name in columns}
    named = {*map(table.find, encoding.categories), *table.schema.categories}
    words = word_columns(table, names, encoding, texts)
    separators = find_separators(table, words, encoding)
    raw: list[tuple[Source, FloatArray]] = []
    for name in names:
        if name in separators:
            raw += _mark_labels(name, labels_of(table, name, separators[name]))
        elif name in words:
            raw += _indicators(table, name, name in named or encoding.encoder == HASHING)
        elif name in texts:
            raw += ((Source(name, "text", i), column) for i, column in enumerate(texts[name].T))
        else:
            raw += numbers_of(table, name)
    contexts, preparation = assembled(table.name, raw, encoding.standardise, intercept=intercept)
    note = _treatments(names, [source for source, _ in raw], separators)
    preparation = replace(preparation, encoder=encoding.encoder, probe=probe.ravel().tolist(), separators=separators)
    if not note:
        return contexts, preparation, None
    return contexts, preparation, f"{contexts.shape[1]} features; {note}."


def _check_named_columns(table: Table, names: Sequence[str], encoding: Encoding) -> None:
    for parameter in ("categories", "text"):
        if others := [name for name in getattr(encoding, parameter) if table.find(name) not in names]:
            raise BadParameter(
                f"{parameter} names '{others[0]}', which is not among the features: add it, or remove it"
            )
    if encoding.text and encoding.encoder is None:
        raise BadParameter("text needs an encoder, such as encoder='sentence-transformers/all-MiniLM-L6-v2'")


def word_columns(table: Table, names: Sequence[str], encoding: Encoding, texts: Collection[str]) -> list[str]:
    """Return the columns of categories: those that were named, and those of words that are no ``texts``."""
    _check_named_columns(table, names, encoding)
    named = {*map(table.find, encoding.categories), *table.schema.categories}
    if encoding.encoder == HASHING:
        named.update(numeric_ids(table, names))
    named.update(find_separators(table, [name for name in names if name not in texts], encoding))
    words = [
        name
        for name in names
        if name not in texts and (name in named or _holds_words(table, name) or _mixes_numbers_and_words(table, name))
    ]
    if words:  # among categories, t and y may be two of them
        words = [name for name in names if name in words or (name not in texts and _merges_words(table, name))]
    return words


def find_separators(table: Table, names: Sequence[str], encoding: Encoding) -> dict[str, str]:
    """Return the multi-label columns with their separators. A column that is named as categories is not split."""
    if not encoding.multi_hot:
        return {}
    named = {*map(table.find, encoding.categories), *table.schema.categories}
    return {name: separator for name in names if name not in named and (separator := find_separator(table, name))}


def labels_of(table: Table, name: str, separator: str) -> list[list[str]]:
    """Return the different labels in each cell of a multi-label column."""
    if is_lists(table.column(name)):
        return [sorted({label.strip() for label in labels}) for labels in read_labels(table, name)]
    return [sorted({*split_cell(cell, separator)}) for cell in words_of(table, name)]


def numbers_of(table: Table, name: str) -> list[tuple[Source, FloatArray]]:
    """Return the raw features, each (n,), of a column of numbers or of lists of them."""
    if is_lists(table.column(name)):
        return [(Source(name, "list", i), column) for i, column in enumerate(table.vectors(name).T)]
    return list(imputed(name, _quantities(table, name)).items())


def _treatments(names: Sequence[str], sources: Sequence[Source], split: Collection[str]) -> str:
    """Say which columns were encoded, imputed or left out."""
    kinds = {
        "word": "one-hot",
        "bucket": f"hashed into {BUCKETS} indicators",
        "text": "embedded",
        "missing": "missing numbers replaced by the mean, with an indicator",
    }
    done = {how: [source.column for source in sources if source.kind == kind] for kind, how in kinds.items()}
    done["one-hot"] = [name for name in done["one-hot"] if name not in split]
    done["split into labels"] = [*split]
    used = {source.column for source in sources}
    done["left out, with every number missing"] = [name for name in names if name not in used]
    return "; ".join(f"{how}: {some([*dict.fromkeys(columns)], 'and')}" for how, columns in done.items() if columns)


def assembled(
    name: str, raw: Sequence[tuple[Source, FloatArray]], standardise: Standardise, *, intercept: bool
) -> tuple[FloatArray, Preparation]:
    """Scale raw features, each (n,), and put them side by side; ``name`` is that of their table."""
    varying = {source: column for source, column in raw if column.min() < column.max() and exact_moments(column)[1] > 0}
    if not varying:
        raise BadParameter(f"{name} has no feature that varies: an agent could learn nothing from it")
    table = preparation_of(raw, intercept=intercept)
    variances = {
        column: math.fsum(
            sd * sd for source, sd in zip(table.sources, table.sd, strict=True) if source.column == column
        )
        for column in {source.column for source in table.sources if source.kind == "text"}
    }
    mean, sd = table.mean.copy(), table.sd.copy()
    contexts = np.ones((len(raw[0][1]), len(table.sources) + intercept))
    for i, source in enumerate(table.sources):
        column = varying[source]
        binary = standardise == "non_binary" and ((column == 0) | (column == 1)).all()
        if source.kind in INDICATORS or standardise == "none" or binary:
            mean[i] = 0.0
            sd[i] = 1.0
            contexts[:, i] = column
        elif source.kind == "text":
            sd[i] = math.sqrt(variances[source.column])
            contexts[:, i] = (column - mean[i]) / sd[i]
        else:
            contexts[:, i] = standardised(column[:, None], name)[:, 0]
    return contexts, replace(table, mean=mean, sd=sd)


def _quantities(table: Table, name: str) -> FloatArray:
    """Read a column of numbers, with NaN for missing ones. A lone word among them may be a mistake, or a category."""
    column = table.column(name)
    if is_words(column) and all(map(is_missing, column.unique())):
        return np.full(len(column), np.nan)
    try:
        return table.numbers(name, empty=np.nan)
    except BadParameter as error:
        if is_words(column) and column.nunique() <= _FEW:
            raise BadParameter(f"{error}. If it holds categories, name it in categories") from error
        raise


def words_of(table: Table, name: str) -> list[str]:
    """The cells of a column as they were written, such as 007; an empty one is ""."""
    column = table.as_written(name)
    return ["" if empty else as_text(cell) for cell, empty in zip(column.tolist(), column.isna(), strict=True)]


def _texts(table: Table, names: Sequence[str]) -> list[str]:
    """The different texts of these columns, in order."""
    return sorted({text for name in names for text in words_of(table, name)})


def _holds_words(table: Table, name: str) -> bool:
    """Whether a column is of words, but not of yes and no. A few words among numbers are more likely mistakes."""
    if is_lists(column := table.column(name)) or not is_words(column):
        return False
    cells = [str(cell) for cell in column.dropna().unique()]
    if all(cell.lower() in YES for cell in cells):
        return False
    filled = [cell for cell in cells if not is_missing(cell)]
    return 2 * sum(numbers_in([cell]) is None for cell in filled) > len(filled)


def _mixes_numbers_and_words(table: Table, name: str) -> bool:
    """Whether a column has few values, as 1, 2, 3 and "more", and every word among them repeats, unlike a mistake."""
    if is_lists(column := table.column(name)) or not is_words(column):
        return False
    rows = Counter(word for word in words_of(table, name) if not is_missing(word))
    if len(rows) > _FEW:
        return False
    words = [word for word in rows if numbers_in([word]) is None]
    return 0 < len(words) < len(rows) and all(rows[word] > 1 for word in words)


def _merges_words(table: Table, name: str) -> bool:
    """Whether different words would get the same number if they were read as yes and no."""
    if is_lists(column := table.column(name)) or not is_words(column):
        return False
    words = {word.lower() for word in words_of(table, name)}
    return words <= YES.keys() and len({word[0] for word in words}) > len({YES[word] for word in words})


def _are_categories(words: Sequence[str], most: float = math.inf) -> bool:
    """Whether the words of a column repeat as at ``most`` so many categories do, unlike identifiers and free text."""
    different = set(words)
    if len(different) <= _FEW:
        return len(different) < len(words)
    sentences = sum(len(word.split()) for word in different) >= _SENTENCE * len(different)
    return not sentences and len(different) <= min(most, len(words) / _ROWS_EACH)


def _are_phrases(cells: Sequence[str]) -> bool:
    """Whether most different cells have several words, and do not repeat as categories do."""
    different = set(cells)
    several = sum(" " in cell or not cell.isascii() for cell in different)  # some scripts have no spaces
    return 2 * several > len(different) and not _are_categories(cells)


def _indicators(table: Table, name: str, named: bool) -> Iterator[tuple[Source, FloatArray]]:
    """The one-hot or hashed encoding of a column, which was ``named`` as categories or must look like them."""
    words = words_of(table, name)
    where = f"{table.name}: column '{name}'"
    if not named and not _are_categories(words):
        raise BadParameter(
            f"{where} is not made of numbers, and has {len({*words}):,} different values in {len(words):,} rows, "
            f"such as {words[0][:40]!r}. If they are identifiers, leave it out of features; if text, give an encoder "
            "and name it in text (encoder='hashing' needs no model); if categories, name it in categories"
        )
    return _mark_labels(name, [(word,) for word in words])


def _mark_labels(name: str, rows: Sequence[Sequence[str]]) -> Iterator[tuple[Source, FloatArray]]:
    """Yield an indicator (n,) for each label that the rows of a column have, or for each bucket if there are many."""
    labels = sorted({label for row in rows for label in row})
    if len(labels) > MOST_CHOICES:
        sources = [Source(name, "bucket", i) for i in range(BUCKETS)]
        position = {label: bucket_of(label, BUCKETS) for label in labels}
    else:
        sources = [Source(name, "word", label) for label in labels]
        position = {label: i for i, label in enumerate(labels)}

    indicators = np.zeros((len(sources), len(rows)))
    row_of_label = np.repeat(np.arange(len(rows)), [*map(len, rows)])
    indicators[[position[label] for row in rows for label in row], row_of_label] = 1.0
    return zip(sources, indicators, strict=True)


def text_columns(table: Table, names: Sequence[str], encoding: Encoding) -> list[str]:
    """The columns to embed: those that were named, or else the only one of these that can be meant."""
    named = set(map(table.find, encoding.categories))
    if columns := list(dict.fromkeys(map(table.find, encoding.text))):
        for name in columns:
            if name in named or is_lists(table.column(name)) or not is_words(table.column(name)):
                raise BadParameter(f"{table.name}: column '{name}' holds numbers or categories: remove it from text")
        return columns
    named.update(table.schema.categories)
    words = [name for name in names if name not in named and _holds_words(table, name)]
    if encoding.encoder == HASHING:  # it takes any number of texts, and identifiers as categories
        split = find_separators(table, words, encoding)
        return [name for name in words if name not in split and _are_phrases(words_of(table, name))]
    if len(words) == 1:
        return words
    free = [name for name in words if not _are_categories(words_of(table, name), MOST_CHOICES)]
    if len(free) == 1:
        return free
    if not words:
        raise BadParameter(f"{table.name} has no text among its features: name its column in features, or drop encoder")
    raise BadParameter(
        f"{table.name} has words in {some(free or words, 'and')}: name the columns to embed, as in "
        f"text=['{(free or words)[-1]}']"
    )
