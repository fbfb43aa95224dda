"""Mean curves as a wide table, for pgfplots and other plotting programs."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import chain, count
from typing import TYPE_CHECKING, get_args

import numpy as np

from ....errors import BadParameter, NotLogged
from ....errors.doubts import add_doubt
from ....numerics.arrays import FloatArray
from ....text.labels import shorten_labels
from ..caveats.mixed_code import describe_mixed_code
from ..caveats.partial_means import describe_partial_means
from ..cells import CellInfo
from ..records import BandKind, Records
from ..sweeps.families import arrange_sweep, describe_omitted_environments, make_value_index
from .running_time import list_timing_caveats, select_timed_cells
from .summaries import estimate_column, explain_uncounted_column

if TYPE_CHECKING:
    import pandas as pd

_SUFFIXES = ("", "_low", "_high")


def curves(
    log: Records, against: str | None = None, at: int | None = None, *, column: str | None = None, band: BandKind = "t"
) -> pd.DataFrame:
    """Return the curves of `plot` as a table for pgfplots: a row for each round, and three columns for each curve.

    Args:
        log: The log of the run.
        against: A coordinate, as for `pivot`, whose values take the place of the rounds.
        at: With ``against``, the round; by default the horizon.
        column: Log column; the default comes from `Log.column`.
        band: The kind of band, such as "t", "sd", "se" or "quartiles": see `Band`.

    Returns:
        Columns such as t, ucb1, ucb1_low and ucb1_high. Names have only letters, digits, dots, hyphens and underscores,
        and begin with the environment if there are several. A plus sign is spelt ``plus``, and a star ``star``.
        NaN stands where a curve has no point.
    """
    import pandas as pd

    if band not in get_args(BandKind):
        raise BadParameter(f"band must be {', '.join(get_args(BandKind))}, got '{band}'")
    if at is not None and against is None:
        raise BadParameter("at needs against: without it, the table has whole curves")
    if not log.cells:
        raise NotLogged(log.why_empty())
    column = log.column(column)

    notes = describe_partial_means(log, column if against else "", at) + describe_mixed_code(log)
    points = {}
    if against is None:
        values = np.unique(np.concatenate([cell.checkpoints for cell in log.cells])).tolist()
        index = pd.Index(values, name="t")
        for cell in log.cells:
            heights = _read_band(log, cell, column, band)
            points[cell.get_label("environment"), cell.agent] = dict(zip(cell.checkpoints, heights, strict=True))
    else:
        values, rows = arrange_sweep(log.cells, against)
        notes += describe_omitted_environments(log.cells, rows, against)
        notes += list_timing_caveats(log, select_timed_cells(log, column, band))
        index = make_value_index(values, against.rpartition(".")[2])
        for key, row in rows.items():
            points[key] = {x: _read_point(log, cell, column, band, at) for x, cell in row.items()}
    for note in notes:
        add_doubt(note)

    missing = np.full(len(_SUFFIXES), np.nan)
    table = np.hstack([[curve.get(x, missing) for x in values] for curve in points.values()])
    return pd.DataFrame(table, index, _name_columns(list(points), index.name)).reset_index()


def _read_point(log: Records, cell: CellInfo, column: str, kind: BandKind, at: int | None) -> FloatArray:
    """Return the centre, lower end and upper end at one round, (3,)."""
    if log._is_running_time(cell, column):
        return np.array([estimate_column(log, cell, column, cell.checkpoint(at), 0.95)[1].mean, np.nan, np.nan])
    return np.asarray(_read_band(log, cell, column, kind)[cell.position(at)])


def _read_band(log: Records, cell: CellInfo, column: str, kind: BandKind) -> FloatArray:
    """Return the centre, lower end and upper end at each checkpoint, (C, 3)."""
    if explain_uncounted_column(log, cell, column):
        return np.full((cell.checkpoints.size, len(_SUFFIXES)), np.nan)
    if kind == "t":  # a curve is read part by part, so the log need not fit into memory
        curve = log.curve(cell, column)
        return np.column_stack([curve.mean, curve.mean - curve.half_width, curve.mean + curve.half_width])
    band = log.band(cell, kind, column)
    return np.column_stack([band.middle, band.low, band.high])


def _name_columns(keys: Sequence[tuple[str, str]], x_name: str) -> list[str]:
    """Return distinct names for the curves of (environment, agent). No curve gets a name that is another's label."""
    environments = list(dict.fromkeys(environment for environment, _ in keys))
    short_labels = dict(zip(environments, shorten_labels(environments)[0], strict=True))
    labels = {key: key[1] if len(environments) == 1 else f"{short_labels[key[0]]} {key[1]}" for key in keys}
    stems = {key: _spell_name(label) for key, label in labels.items()}

    names = {}
    taken = {x_name}
    # Labels that need no change choose first, and "ucb_low" chooses before "ucb", whose band would have that name.
    for key in sorted(keys, key=lambda key: (_spell_name(key[1]) != key[1], -len(stems[key]))):
        numbered = (f"{stems[key]}_{number}" for number in count(2))
        candidates = chain([stems[key]], (name for name in numbered if name not in stems.values()))
        names[key] = next(name for name in candidates if taken.isdisjoint(name + suffix for suffix in _SUFFIXES))
        taken |= {names[key] + suffix for suffix in _SUFFIXES}

    if renamed := [f"'{labels[key]}' is {names[key]}" for key in keys if names[key] != stems[key]]:
        add_doubt(f"Names of columns clash, so {', '.join(renamed)}. Choose others with relabel or --label.")
    return [names[key] + suffix for key in keys for suffix in _SUFFIXES]


def _spell_name(label: str) -> str:
    """Return a label without the characters that TeX would interpret. "KL-UCB+" becomes ``KL-UCB_plus``."""
    label = re.sub(r"\+(?!\d)", " plus ", label.replace("...", "")).replace("*", " star ")
    return re.sub(r"[^\w.-]+", "_", label).strip("_-") or "curve"
