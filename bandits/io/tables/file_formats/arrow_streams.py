"""Arrow's stream format, and the folders in which Hugging Face's ``save_to_disk`` keeps a table as such streams."""

import json
from pathlib import Path
from typing import Any

_STATE = "state.json"  # lists the files of a saved table; its folder may also hold caches


def read_arrow_streams(file: Any) -> Any:
    """Read a file of pyarrow as one Arrow table, with all streams that were appended to the first."""
    import pyarrow as pa

    tables = [pa.ipc.open_stream(file).read_all()]
    while file.tell() < file.size():
        tables.append(pa.ipc.open_stream(file).read_all())
    return pa.concat_tables(tables, promote_options="permissive")


def is_saved_table(folder: Path) -> bool:
    """Return whether ``save_to_disk`` has written one table into a folder."""
    return (folder / _STATE).is_file() and any(folder.glob("*.arrow"))


def list_saved_files(folder: Path) -> list[Path]:
    """Return the files of a table that ``save_to_disk`` has written, in order."""
    return [folder / part["filename"] for part in json.loads((folder / _STATE).read_text())["_data_files"]]
