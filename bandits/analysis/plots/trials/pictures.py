"""Grid of the images or series that trials saved: measurement, each method's reconstruction, and ground truth."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ....errors import NotLogged
from ...results.trial_log import NeuralLog
from ...results.trials.claims import name_representatives
from ...results.trials.images import TensorByReplication, find_white_levels, standardise_images
from ...results.trials.variants import Variant
from ..figure import Figure
from ..style import wrap_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes


Row = tuple[str, Sequence[int], Mapping[str, TensorByReplication]]  # task, replications, and the columns of the task

GROUND_TRUTH = "truth"  # a tensor of this name stands in the last column
MAX_ROWS = 8
MAX_COLUMNS = 14
LARGE_IMAGE_PIXELS = 64  # pixels on a side from which an image is drawn larger
_MIN_PIXELS = 128  # smaller images are enlarged by repeating pixels, since some SVG viewers would blur them
_GAP = 0.04  # margin around each image, as a fraction of a grid cell
_REPLICATION_GAP = 0.25  # space between replications in a row, in grid cells
DASHES = {"solid": "-", "dashed": "--", "dotted": ":", "dash-dotted": "-."}


def draw_pictures(opened: NeuralLog, inside: Any = None, *, each: int | None = None) -> Figure:
    """Draw the tensors that trials saved: a row for each task and replication, a column for each method.

    Tensors that all variants of a task share, such as the measurement, come first, and the ground truth comes last.
    Each method is represented by its best variant. If there are few columns, further replications stand side by side.
    Images are enlarged without smoothing; other tensors are series, (L,) or (L, C).

    Args:
        opened: Log of the run.
        inside: A subfigure to draw in; by default a new figure.
        each: Replications of each task; by default as many as there is room for.

    Raises:
        NotLogged: No trial saved a tensor.
    """
    tasks = {task: columns for task, columns in collect_tensors_by_task(opened).items() if columns}
    if not tasks:
        raise NotLogged("no trial kept a tensor")

    rows_per_task = each or max(1, MAX_ROWS // len(tasks))
    rows = _lay_out_rows(tasks, rows_per_task, 1)
    names = _order_columns(rows)[:MAX_COLUMNS]
    all_tensors = [tensor for _, (r,), tensors in rows for tensor in _list_tensors(tensors, r)]
    images = [image for tensor in all_tensors if (image := _to_image(tensor)) is not None]
    cell_height = 2.0 if any(len(image) >= LARGE_IMAGE_PIXELS for image in images) else 1.0
    cell_width = cell_height if len(images) == len(all_tensors) else 1.5 * cell_height
    if each is None:
        replications_per_row = max(1, int(MAX_COLUMNS / cell_width / len(names)))
        rows = _lay_out_rows(tasks, rows_per_task, replications_per_row)
    blocks = max(len(replications) for _, replications, _ in rows)
    block_lefts = np.arange(blocks) * (len(names) + _REPLICATION_GAP)
    lefts = np.add.outer(block_lefts, np.arange(len(names)))  # left edges, (blocks, columns)
    width = lefts.max() + 1
    size = (cell_width * width + 1.3, cell_height * len(rows) + 0.5)

    figure: Figure = inside or Figure(figsize=size, layout="constrained")
    axis = figure.subplots()  # a single Axes for all images: each Axes costs a tenth of a second
    for row, (_, replications, columns) in enumerate(rows):
        for replication, block in zip(replications, lefts, strict=False):
            for left, name in zip(block, names, strict=True):
                if (tensor := columns.get(name, {}).get(replication)) is not None:
                    _draw_tensor(axis, tensor, left, row, cell_height / cell_width)

    axis.set(xlim=(0, width), ylim=(len(rows), 0), aspect=cell_height / cell_width, frame_on=False)
    # If the grid were centred, the layout would overestimate the room for labels and cut them off.
    axis.set_anchor("NW")
    axis.set_xticks(lefts.ravel() + 0.5, [wrap_text(name, int(16 * cell_width)) for name in names] * blocks)
    axis.set_yticks(np.arange(len(rows)) + 0.5, [_label_row(task, numbers) for task, numbers, _ in rows])
    axis.tick_params(length=0, labelsize=7, labeltop=True, labelbottom=False)
    axis.grid(visible=False)
    figure.supxlabel("; ".join([*_describe_dashes(all_tensors), *_describe_omissions(tasks, rows, names)]), fontsize=7)
    return figure


def _lay_out_rows(
    tasks: Mapping[str, Mapping[str, TensorByReplication]], rows_per_task: int, replications_per_row: int
) -> list[Row]:
    """Distribute the first replications of each task over rows."""
    rows: list[Row] = []
    for task, columns in tasks.items():
        numbers = sorted({r for by_replication in columns.values() for r in by_replication})
        numbers = numbers[: rows_per_task * replications_per_row]
        rows += [(task, numbers[first::rows_per_task], columns) for first in range(min(rows_per_task, len(numbers)))]
    return rows[:MAX_ROWS]


def _label_row(task: str, replications: Sequence[int]) -> str:
    numbers = ", ".join(map(str, replications))
    if len(replications) > 1:
        return f"{wrap_text(task, 28)}\nreplications {numbers}".lstrip()
    label = f"{task}, {numbers}" if task else f"replication {numbers}"
    return wrap_text(label, 28)


def _describe_omissions(tasks: Mapping[str, Any], rows: Sequence[Row], names: Sequence[str]) -> list[str]:
    """Return notes on the images that do not fit into the figure."""
    all_names = {name for _, _, columns in rows for name in columns}
    counts = {"tasks": (len({task for task, _, _ in rows}), len(tasks)), "columns": (len(names), len(all_names))}
    return [f"{n} of {total} {noun}: the run folder has them all" for noun, (n, total) in counts.items() if n < total]


def collect_tensors_by_task(opened: NeuralLog) -> dict[str, dict[str, TensorByReplication]]:
    """Return the grid's tensors, indexed by task, column name and replication.

    Columns that equal the first column in every task are merged into one, as when a control returns the measurement.
    ``opened`` is the log of the run.
    """
    white_levels = find_white_levels(map(opened.kept, opened.trials))
    tasks = {task: _build_columns(opened, methods, white_levels) for task, methods in name_representatives(opened)}
    grids = list(tasks.values())
    if not grids or not grids[0]:
        return tasks

    first, *others = grids[0]
    duplicates = [
        name
        for name in others
        if name != GROUND_TRUTH
        and all({first, name} <= grid.keys() and _find_shared_tensors([grid[first], grid[name]]) for grid in grids)
    ]
    titles = {first: " = ".join([first, *duplicates])}
    return {
        task: {titles.get(name, name): tensors for name, tensors in grid.items() if name not in duplicates}
        for task, grid in tasks.items()
    }


def _build_columns(
    log: NeuralLog, methods: Mapping[str, Variant], white_levels: Mapping[str, float]
) -> dict[str, TensorByReplication]:
    """Return a task's columns: the tensors that all methods share, each method's own tensors, and the ground truth."""
    by_method = {
        method: standardise_images(log.kept(variant.first), white_levels) for method, variant in methods.items()
    }
    names = list(dict.fromkeys(name for tensors in by_method.values() for name in tensors))
    shared = {
        name: tensors
        for name in names
        if (tensors := _find_shared_tensors([saved[name] for saved in by_method.values() if name in saved]))
    }

    unshared = [name for name in names if name not in shared]
    columns: dict[str, TensorByReplication] = {name: shared[name] for name in shared if name != GROUND_TRUTH}
    for method, method_tensors in by_method.items():
        for name in unshared:
            if name in method_tensors:
                heading = method if len(unshared) == 1 else f"{name}: {method}"
                columns[heading] = method_tensors[name]
    return columns | {name: shared[name] for name in shared if name == GROUND_TRUTH}


def _find_shared_tensors(tensors: Sequence[TensorByReplication]) -> TensorByReplication | None:
    """Return the tensors if there are several methods and all saved the same tensors; otherwise None."""
    first = tensors[0]
    all_equal = all(
        other.keys() == first.keys() and all(np.array_equal(other[r], first[r]) for r in first) for other in tensors[1:]
    )
    return first if all_equal and len(tensors) > 1 else None


def _order_columns(rows: Sequence[Row]) -> list[str]:
    """Return the column names, ordered by their earliest position in any row, with the ground truth last."""
    positions: dict[str, int] = {}
    for _, _, columns in rows:
        for position, name in enumerate(columns):
            positions[name] = min(position, positions.get(name, position))
    return sorted(positions, key=lambda name: (name == GROUND_TRUTH, positions[name]))


def _list_tensors(columns: Mapping[str, TensorByReplication], replication: int) -> list[NDArray[np.float64]]:
    return [by_replication[replication] for by_replication in columns.values() if replication in by_replication]


def _draw_tensor(axis: Axes, tensor: NDArray[np.float64], column: float, row: int, aspect: float) -> None:
    """Draw a tensor into the grid cell at (column, row), whose height is ``aspect`` times its width."""
    left = column + _GAP
    right = column + 1 - _GAP
    top = row + _GAP
    bottom = row + 1 - _GAP
    if (image := _to_image(tensor)) is not None:
        image_width = aspect * image.shape[1] / image.shape[0]  # width in cells, at the full height of a cell
        x = (right - left) / 2 * min(image_width, 1.0)
        y = (bottom - top) / 2 / max(image_width, 1.0)
        extent = (column + 0.5 - x, column + 0.5 + x, row + 0.5 + y, row + 0.5 - y)
        zoom = -(-_MIN_PIXELS // max(image.shape[:2]))
        image = image.repeat(zoom, 0).repeat(zoom, 1)
        axis.imshow(image, cmap="gray", vmin=0.0, vmax=1.0, extent=extent, interpolation="none")
        return

    finite = np.isfinite(tensor)
    if not finite.any():
        return
    low, high = tensor[finite].min(), tensor[finite].max()
    share = np.where(finite, 0.5, np.nan)  # a constant series lies in the middle
    if high > low:
        share = np.where(finite, tensor - low, np.nan) / (high - low)

    steps = len(tensor) if tensor.ndim else 1
    series = (bottom - (bottom - top) * share).reshape(steps, -1)
    dashes: tuple[Any, ...] = ("-",) * series.shape[1]
    if 1 < series.shape[1] <= len(DASHES):
        dashes = tuple(DASHES.values())
    for i, (values, dash) in enumerate(zip(series.T, dashes, strict=False)):
        axis.plot(np.linspace(left, right, len(series)), values, dash, color=f"C{i % 10}", linewidth=0.9)


def _describe_dashes(tensors: Sequence[NDArray[np.float64]]) -> list[str]:
    """Return a legend in words for panels with a few lines: "lines in order: solid, dashed"."""
    n_lines = max((tensor.shape[1] for tensor in tensors if tensor.ndim == 2), default=1)
    if not 1 < n_lines <= len(DASHES):
        return []
    return [f"lines in order: {', '.join(list(DASHES)[:n_lines])}"]


def _to_image(tensor: NDArray[np.float64]) -> NDArray[np.float64] | None:
    """Convert a tensor to an image in [0, 1], (H, W) or (H, W, 3); None if the tensor is not an image."""
    if tensor.ndim != 3 or tensor.shape[0] not in (1, 3):
        return None
    tensor = tensor[0] if tensor.shape[0] == 1 else np.moveaxis(tensor, 0, -1)
    return np.clip((tensor + 1) / 2, 0.0, 1.0)
