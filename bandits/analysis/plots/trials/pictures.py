"""Grid of the images or series that trials saved: measurement, each method's reconstruction, and ground truth."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ....errors import NotLogged
from ...results.trial_log import NeuralLog
from ...results.trials.claims import by_task, representatives
from ...results.trials.variants import Variant
from ..style import wrapped

if TYPE_CHECKING:
    from matplotlib.figure import Figure

__all__ = ["draw_pictures", "kept_by_task"]

Kept = Mapping[int, NDArray[np.float64]]  # a tensor of each replication
Row = tuple[str, int, Mapping[str, Kept]]  # task, replication, and the columns of the task

LAST = "truth"  # a tensor of this name stands in the last column
MOST_ROWS = 8
MOST_COLUMNS = 14
PHOTOGRAPH = 64  # pixels on a side from which an image is drawn larger
_GAP = 0.04  # around each picture, of the room for it
DASHES = {"solid": "-", "dashed": "--", "dotted": ":", "dash-dotted": "-."}


def draw_pictures(opened: NeuralLog, inside: Any = None, *, each: int | None = None) -> Figure:
    """Draw the tensors that trials saved: a row for each task and replication, a column for each method.

    What all variants of a task have alike, such as the measurement, has one column before the others; the truth stands
    last. Of several variants of a method the best is drawn. (1, H, W) and (3, H, W) are images of values in [-1, 1];
    others are series, (L,) or (L, C).

    Args:
        opened: Log of the run.
        inside: A subfigure to draw in; by default a new figure.
        each: Replications of each task; by default as many as there is room for.

    Raises:
        NotLogged: No trial kept any.
    """
    from ..figure import Figure as Drawing

    tasks = {task: columns for task, columns in kept_by_task(opened).items() if columns}
    if not tasks:
        raise NotLogged("no trial kept a tensor")
    each = each or max(1, MOST_ROWS // len(tasks))
    rows = [
        (task, replication, columns)
        for task, columns in tasks.items()
        for replication in sorted({r for kept in columns.values() for r in kept})[:each]
    ][:MOST_ROWS]
    names = _in_order(rows)[:MOST_COLUMNS]
    drawn = [tensor for _, r, tensors in rows for tensor in _of(tensors, r)]
    images = [image for tensor in drawn if (image := _image(tensor)) is not None]
    high = 2.0 if any(len(image) >= PHOTOGRAPH for image in images) else 1.0
    wide = high if len(images) == len(drawn) else 1.5 * high
    size = (wide * len(names) + 1.3, high * len(rows) + 0.5)
    figure: Figure = inside or Drawing(figsize=size, layout="constrained")
    axis = figure.subplots()  # one for all: matplotlib takes a tenth of a second for each
    for line, (_, replication, columns) in enumerate(rows):
        for column, name in enumerate(names):
            if (tensor := columns.get(name, {}).get(replication)) is not None:
                _draw(axis, tensor, column, line, high / wide)
    titles = [f"{task}, {replication}" if task else f"replication {replication}" for task, replication, _ in rows]
    axis.set(xlim=(0, len(names)), ylim=(len(rows), 0), aspect=high / wide, frame_on=False)
    axis.set_anchor("NW")  # centred, the grid would seem to leave room for its labels, and the layout would cut them
    axis.set_xticks(np.arange(len(names)) + 0.5, [wrapped(name, int(16 * wide)) for name in names])
    axis.set_yticks(np.arange(len(rows)) + 0.5, [wrapped(name, 28) for name in titles])
    axis.tick_params(length=0, labelsize=7, labeltop=True, labelbottom=False)
    axis.grid(visible=False)
    figure.supxlabel("; ".join([*_dashes_in_words(drawn), *_left_out(tasks, rows, names)]), fontsize=7)
    return figure


def _left_out(tasks: Mapping[str, Any], rows: Sequence[Row], names: Sequence[str]) -> list[str]:
    """What has no room."""
    all_names = {name for _, _, columns in rows for name in columns}
    counts = {"tasks": (len({task for task, _, _ in rows}), len(tasks)), "columns": (len(names), len(all_names))}
    return [f"{n} of {most} {what}: the run folder has them all" for what, (n, most) in counts.items() if n < most]


def kept_by_task(opened: NeuralLog) -> dict[str, dict[str, Kept]]:
    """By task, the columns of the grid: their names, and of each its tensors by replication."""
    return {
        variants[0].task: _columns(opened, representatives(opened, variants)) for variants in by_task(opened.variants())
    }


def _columns(opened: NeuralLog, methods: Mapping[str, Variant]) -> dict[str, Kept]:
    """Tensors that all methods share, those of each, and the truth."""
    kept = {method: opened.kept(variant.first) for method, variant in methods.items()}
    names = list(dict.fromkeys(name for tensors in kept.values() for name in tensors))
    shared = {
        name: tensors for name in names if (tensors := _alike([own[name] for own in kept.values() if name in own]))
    }
    own = [name for name in names if name not in shared]
    columns: dict[str, Kept] = {name: shared[name] for name in shared if name != LAST}
    for method, its in kept.items():
        columns |= {method if len(own) == 1 else f"{name}: {method}": its[name] for name in own if name in its}
    return columns | {name: shared[name] for name in shared if name == LAST}


def _alike(tensors: Sequence[Kept]) -> Kept | None:
    """Tensors that are the same for several methods."""
    first = tensors[0]
    same = all(
        other.keys() == first.keys() and all(np.array_equal(other[r], first[r]) for r in first) for other in tensors[1:]
    )
    return first if same and len(tensors) > 1 else None


def _in_order(rows: Sequence[Row]) -> list[str]:
    """Names of all columns as they stand in rows that have them, the truth last."""
    positions: dict[str, int] = {}
    for _, _, columns in rows:
        for position, name in enumerate(columns):
            positions[name] = min(position, positions.get(name, position))
    return sorted(positions, key=lambda name: (name == LAST, positions[name]))


def _of(columns: Mapping[str, Kept], replication: int) -> list[NDArray[np.float64]]:
    return [kept[replication] for kept in columns.values() if replication in kept]


def _draw(axis: Any, tensor: NDArray[np.float64], column: int, line: int, narrow: float) -> None:
    """Draw into the cell from (column, line) to (column + 1, line + 1), whose height is ``narrow`` times its width."""
    left, right, top, bottom = column + _GAP, column + 1 - _GAP, line + _GAP, line + 1 - _GAP
    if (image := _image(tensor)) is not None:
        wide = narrow * image.shape[1] / image.shape[0]  # as wide as this where it is as high as the cell
        x, y = (right - left) / 2 * min(wide, 1.0), (bottom - top) / 2 / max(wide, 1.0)
        extent = (column + 0.5 - x, column + 0.5 + x, line + 0.5 + y, line + 0.5 - y)
        axis.imshow(image, cmap="gray", vmin=0.0, vmax=1.0, extent=extent)
        return
    known = np.isfinite(tensor)
    if not known.any():
        return
    least, most = tensor[known].min(), tensor[known].max()
    share = np.where(known, tensor - least, np.nan) / (most - least) if most > least else np.where(known, 0.5, np.nan)
    series = (bottom - (bottom - top) * share).reshape(len(tensor) if tensor.ndim else 1, -1)
    dashes = tuple(DASHES.values()) if 1 < series.shape[1] <= len(DASHES) else ("-",) * series.shape[1]
    for i, (values, dash) in enumerate(zip(series.T, dashes, strict=False)):
        axis.plot(np.linspace(left, right, len(series)), values, dash, color=f"C{i % 10}", linewidth=0.9)


def _dashes_in_words(tensors: Sequence[NDArray[np.float64]]) -> list[str]:
    """Which line is which, where a panel has a few: "lines in order: solid, dashed"."""
    most = max((tensor.shape[1] for tensor in tensors if tensor.ndim == 2), default=1)
    return [f"lines in order: {', '.join(list(DASHES)[:most])}"] if 1 < most <= len(DASHES) else []


def _image(tensor: NDArray[np.float64]) -> NDArray[np.float64] | None:
    """Values in [0, 1], (H, W) or (H, W, 3); None for what is no image."""
    if tensor.ndim != 3 or tensor.shape[0] not in (1, 3):
        return None
    tensor = tensor[0] if tensor.shape[0] == 1 else np.moveaxis(tensor, 0, -1)
    return np.clip((tensor + 1) / 2, 0.0, 1.0)
