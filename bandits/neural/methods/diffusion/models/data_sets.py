"""Images in Hugging Face data sets on disk, read with pyarrow alone.

What ``save_to_disk`` writes is a folder of Arrow files beside ``state.json``, which lists them. An encoded image is a
cell with ``bytes`` and ``path``; an array is a list of lists. Data sets on the hub are Parquet files with the same
columns.
"""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq
from numpy.typing import NDArray

from bandits.errors import BadParameter, in_one_line
from bandits.io.tables.file_formats.arrow_streams import list_saved_files, read_arrow_streams


def resolve_single_split(path: Path) -> Path:
    """Return the path of the only split of a ``DatasetDict`` folder. Any other path is returned unchanged.

    Raises:
        BadParameter: The folder has several splits, such as train and test.
    """
    parts = path / "dataset_dict.json"
    names = json.loads(parts.read_text())["splits"] if parts.is_file() else []
    if len(names) > 1:
        raise BadParameter(f"images: {path} holds several data sets: give one of them, such as {path / names[0]}")
    return path / names[0] if names else path


def is_data_set(path: Path) -> bool:
    """Return whether the path is a Parquet file or a saved data set."""
    return path.suffix == ".parquet" or (path / "state.json").is_file()


def read_images(path: Path) -> tuple[pa.ChunkedArray | NDArray[Any], str]:
    """Read the images of a data set, as encoded files or as one array, and return them with a name for messages.

    Raises:
        BadParameter: The data set cannot be read, or has no column of images, or several.
    """
    try:
        if path.suffix == ".parquet":
            table = pq.read_table(path)
        else:
            table = _read_arrow_files(path)
    except (OSError, KeyError, ValueError, pa.ArrowException) as error:
        raise BadParameter(f"images: {path} cannot be read as a data set: {in_one_line(error, 150)}") from error
    if not table.num_rows:
        raise BadParameter(f"images: {path} is a data set without rows")

    for has_image_type in (_is_encoded, _is_array):
        candidates = [field.name for field in table.schema if has_image_type(field.type)]
        if len(candidates) > 1:
            raise BadParameter(
                f"images: {path} has several columns of images ({', '.join(candidates)}): keep one with "
                "select_columns, and save it again"
            )
        if candidates:
            column = table[candidates[0]]
            name = f"column {candidates[0]} of {path}"
            if has_image_type is _is_encoded:
                return pc.struct_field(column, "bytes"), name
            return _stack_column(column, name), name

    raise BadParameter(
        f"images: {path} has no column of images; its columns: {', '.join(table.column_names) or 'none'}"
    )


def _read_arrow_files(folder: Path) -> pa.Table:
    tables = []
    for path in list_saved_files(folder):
        with pa.memory_map(str(path)) as file:
            tables.append(read_arrow_streams(file))
    return pa.concat_tables(tables)


def _is_encoded(kind: pa.DataType) -> bool:
    return pa.types.is_struct(kind) and {field.name for field in kind} == {"bytes", "path"}


def _is_array(kind: pa.DataType) -> bool:
    return isinstance(kind, pa.ListType) and isinstance(kind.value_type, pa.ListType)


def _stack_column(column: pa.ChunkedArray, name: str) -> NDArray[Any]:
    """Convert a column of nested lists to one array (N, ...)."""
    shape = [len(column)]
    values = column.combine_chunks()
    while pa.types.is_list(values.type):
        lengths = pc.unique(pc.list_value_length(values)).to_pylist()
        if len(lengths) != 1 or lengths[0] is None:
            raise BadParameter(f"images: {name} has images of several sizes, or lacks some: expected one size")
        shape.append(lengths[0])
        values = values.flatten()
    return np.asarray(values.to_numpy(zero_copy_only=False)).reshape(shape)
