"""A snapshot in a policy file: JSON data, and the bytes of its arrays. External values are named, and never stored."""

import ast
import io
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

import numpy as np
from numpy.lib.format import descr_to_dtype, dtype_to_descr
from numpy.typing import NDArray

from ....errors import PolicyFileError
from ....plugins.secret_digests import mark_secrets
from ....system.secret_filter import is_credential_name, note_secrets
from ..secret_state import mark_state, restore_marked_state
from .catalogue import Catalogue
from .kinds import Parts, is_tensor
from .snapshot import EXTERNAL, Reference, Snapshot

_BYTES_AS_TEXT = "latin-1"  # has a character for each byte, and lets the filter of secrets read them


def name_externals(snapshot: Snapshot, catalogue: Catalogue) -> dict[int, str]:
    """Return the name of each external value, by its position.

    Raises:
        PolicyFileError: A new object could not get a part of the state.
    """
    if snapshot.overlap is not None:
        first, second = map(_quote_path, snapshot.overlap)
        raise PolicyFileError(
            f"its attributes {first} and {second} share their memory. Keep a copy in one of them, made with copy() or "
            "clone()"
        )

    names = {}
    for position, value in snapshot.list_externals().items():
        path = snapshot.paths[position]
        name = catalogue.find_name(value, path) if path else None  # the object itself must show its state
        if name is None:
            raise PolicyFileError(_explain_unsaved(path, value))
        names[position] = name
    return names


def encode_snapshot(snapshot: Snapshot, catalogue: Catalogue, pool: io.BytesIO) -> list[Any]:
    """Return the nodes of a snapshot as JSON data, with marks in place of secrets. Append its arrays to ``pool``.

    Raises:
        PolicyFileError: A new object could not get a part of the state, or an array holds a secret.
    """
    names = name_externals(snapshot, catalogue)
    texts = _list_texts(snapshot)
    note_secrets({path: text for path, text in texts.items() if is_credential_name(path)})
    paths = {text: path for path, text in reversed(texts.items())}
    marked = {text: mark_secrets(text) for text in paths}

    def encode_array(array: Any, path: str) -> list[Any]:
        if array.dtype.kind in "SU":
            mark_state({path: np.char.decode(array, _BYTES_AS_TEXT) if array.dtype.kind == "S" else np.asarray(array)})
        offset = pool.tell()
        pool.write(array.tobytes())
        return [repr(dtype_to_descr(array.dtype)), array.shape, offset]

    def encode(part: Any, path: str) -> Any:
        if isinstance(part, np.generic):
            return {"number": encode_array(np.asarray(part), path)}
        if type(part) is Reference:
            return {"node": int(part)}
        if type(part) is tuple:
            return [encode(each, path) for each in part]
        if type(part) is bytes:
            return {"bytes": encode(part.decode(_BYTES_AS_TEXT), path)}
        if type(part) is str and marked[part] != part:
            return {"secret": {mark_secrets(paths[part]): marked[part]}}
        return part

    rows: list[Any] = []
    for position, (node, path) in enumerate(zip(snapshot.nodes, snapshot.paths, strict=True)):
        if node.kind == EXTERNAL:
            rows.append({"kind": EXTERNAL, "name": names[position]})
            continue
        row = {
            "arguments": {name: encode(part, path) for name, part in node.arguments.items()},
            "items": [encode(part, path) for part in node.items],
            "attributes": {name: encode(part, path) for name, part in node.attributes.items()},
        }
        data = {"array": encode_array(node.data, path)} if isinstance(node.data, np.ndarray) else {"data": node.data}
        rows.append({"kind": node.kind, **data, **{name: parts for name, parts in row.items() if parts}})
    return rows


def decode_snapshot(rows: list[Any], pool: NDArray[np.uint8], new: Snapshot, catalogue: Catalogue) -> Snapshot:
    """Undo `encode_snapshot`, with the external values of a newly constructed object, whose snapshot is ``new``.

    Raises:
        PolicyFileError: The class no longer has a value that the file names, or this process lacks a secret.
    """

    def decode_array(description: str, shape: list[int], offset: int) -> NDArray[Any]:
        return np.ndarray(shape, _parse_dtype(description), pool, offset).copy()

    def decode(part: Any) -> Any:
        if type(part) is list:
            return tuple(map(decode, part))
        if type(part) is not dict:
            return part
        if "node" in part:
            return Reference(part["node"])
        if "number" in part:
            return decode_array(*part["number"])[()]
        if "bytes" in part:
            return decode(part["bytes"]).encode(_BYTES_AS_TEXT)
        (text,) = restore_marked_state(part["secret"], _list_texts(new)).values()
        return text

    def decode_node(row: Mapping[str, Any]) -> Parts:
        if row["kind"] == EXTERNAL:
            if row["name"] not in catalogue.values:
                raise PolicyFileError(f"its class no longer has the {row['name']}. Load it with the class as it was")
            return Parts(EXTERNAL, catalogue.values[row["name"]])
        return Parts(
            row["kind"],
            decode_array(*row["array"]) if "array" in row else row["data"],
            {name: decode(part) for name, part in row.get("arguments", {}).items()},
            [*map(decode, row.get("items", ()))],
            {name: decode(part) for name, part in row.get("attributes", {}).items()},
        )

    return Snapshot([*map(decode_node, rows)])


def _list_texts(snapshot: Snapshot) -> dict[str, str]:
    texts = snapshot.texts.items()
    return {path: text.decode(_BYTES_AS_TEXT) if isinstance(text, bytes) else text for path, text in texts}


@lru_cache(maxsize=64)
def _parse_dtype(description: str) -> np.dtype[Any]:
    dtype: np.dtype[Any] = descr_to_dtype(ast.literal_eval(description))
    if dtype.hasobject:
        raise ValueError("an array holds objects")
    return dtype


def _quote_path(path: str) -> str:
    return f"{mark_secrets(path)!r:.100}"


def _explain_unsaved(path: str, value: object) -> str:
    """Return why an external value cannot be restored in a new object, with the remedy."""
    attribute, _, name = path.rpartition("/")
    if not path:
        return f"its object ({type(value).__name__}) does not show its state. Write the agent as a class in Python"
    if name == "__class__" and isinstance(value, type):
        return (
            f"its attribute {_quote_path(attribute)} holds a {value.__name__}, and the agent's code does not name that "
            "class. Create such an object in the constructor, or keep what it learns in arrays"
        )

    remedy = "Keep what it learns in numbers, arrays, containers and objects of your own classes"
    if is_tensor(value):
        remedy = "Keep tensor.detach().cpu().float(), and compute the gradient in update"
    elif isinstance(value, frozenset):
        remedy = "Keep a sorted tuple in its place"
    elif hasattr(value, "__next__"):
        remedy = "Keep a list and a position in place of the iterator"
    return f"its attribute {_quote_path(path)} ({type(value).__name__}) cannot be restored in a new agent. {remedy}"
