"""Let the user's code start processes as it does in a plain script, such as those of a ``DataLoader``.

Pickle sends a class or function by its name. But in a worker, the classes of a script or notebook are copies, which
``__main__`` does not hold.
"""

import io
import multiprocessing
import multiprocessing.spawn
import os
import pickle
import sys
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from multiprocessing.reduction import ForkingPickler
from types import CodeType, FunctionType, ModuleType
from typing import Any

from ..system.scopes import replace_environment
from .library_state import reduce_vectorizer
from .sources import is_installed


def read_start_method() -> str | None:
    """Return the start method of multiprocessing that this process has chosen; None for the platform's default."""
    method = multiprocessing.get_start_method(allow_none=True)
    return None if method == multiprocessing.get_all_start_methods()[0] else method


def prepare_subprocesses(start_method: str | None, modules: Iterable[str]) -> None:
    """Prepare a worker for the processes that the user's code starts.

    A fork server preloads torch, this package and the user's libraries, or each epoch would import them again.

    Args:
        start_method: The driver's `read_start_method`.
        modules: Names of the user's modules.
    """
    own_modules = [name for name in list(sys.modules) if name.startswith("bandits.")]
    multiprocessing.set_forkserver_preload(["torch", *own_modules, *_list_libraries(modules), "__main__"])
    if start_method in multiprocessing.get_all_start_methods():
        multiprocessing.set_start_method(start_method, force=True)
    _send_variables_to_children()
    _enable_pickling_by_value()


def _list_libraries(modules: Iterable[str]) -> list[str]:
    """Return the installed modules whose classes and functions these modules name, or which they name themselves."""
    values = [value for name in modules for value in getattr(sys.modules.get(name), "__dict__", {}).values()]
    names = [value.__name__ for value in values if isinstance(value, ModuleType)]
    names += [str(value.__module__) for value in values if isinstance(value, type | FunctionType)]
    return list(filter(is_installed, dict.fromkeys(names)))


@cache
def _send_variables_to_children() -> None:
    """Give each new process the present environment variables. A fork server has those of its own start."""
    get_data = multiprocessing.spawn.get_preparation_data
    vars(multiprocessing.spawn)["get_preparation_data"] = lambda name: get_data(name) | {"variables": _Variables()}


class _Variables:
    """The environment variables of this process, which replace those of the process that unpickles them."""

    def __reduce__(self) -> tuple[Callable[..., None], tuple[object, ...]]:
        return replace_environment, (dict(os.environ),)


def pickle_with_script_classes(value: object) -> bytes:
    """Pickle a value with cloudpickle, followed by the classes of ``__main__`` to which the value refers.

    `pickle.loads` reads the value alone. The address in a text vectorizer is left out, as in fingerprints.
    """
    import cloudpickle

    named_in_script = set(map(id, vars(sys.modules["__main__"]).values()))
    classes: dict[str, type] = {}

    class Pickler(cloudpickle.Pickler):  # type: ignore[misc]  # cloudpickle has no types
        def reducer_override(self, part: object) -> Any:
            if isinstance(part, type) and part.__module__ == "__main__" and id(part) in named_in_script:
                classes[part.__qualname__] = part
            if isinstance(part, CodeType):
                return _restore_code, (*self.dispatch_table[CodeType](part), part.co_filename)
            return reduce_vectorizer(part) or super().reducer_override(part)

    file = io.BytesIO()
    pickler = Pickler(file)
    pickler.dump(value)
    pickler.dump(classes)
    return file.getvalue()


def _restore_code(build: type[CodeType], arguments: Sequence[Any], file: str) -> CodeType:
    """Return code with its file's name, which cloudpickle 3.1.3 drops. The compiler and tracebacks need that name."""
    return build(*arguments).replace(co_filename=file)


def unpickle_with_script_classes(data: bytes) -> Any:
    """Return the pickled value, and put its classes into ``__main__``, where ``torch.save(model)`` looks for them."""
    unpickler = pickle.Unpickler(io.BytesIO(data))
    value = unpickler.load()
    vars(sys.modules["__main__"]).update(unpickler.load())
    return value


def _enable_pickling_by_value() -> None:
    """Let multiprocessing send the classes and functions that cannot be imported, as cloudpickle does."""
    ForkingPickler.reducer_override = _reduce_by_value  # type: ignore[method-assign, assignment]  # patched on purpose


def _reduce_by_value(pickler: ForkingPickler, value: object) -> Any:
    """Return cloudpickle's reduction of a value; NotImplemented where the usual way serves."""
    import cloudpickle

    if type(value) in pickler.dispatch_table:  # such as a tensor, which goes through shared memory
        return NotImplemented
    if reduce := cloudpickle.Pickler.dispatch_table.get(type(value)):  # parts of classes and functions
        return reduce(value)

    if "by_value" not in vars(pickler):  # one for each message, so that functions go on sharing their globals
        vars(pickler)["by_value"] = cloudpickle.Pickler(io.BytesIO())
    reduction = vars(pickler)["by_value"].reducer_override(value)
    if reduction is NotImplemented:
        return reduction
    build, arguments, *rest = reduction
    return _rebuild, (build, *arguments), *rest


def _rebuild(build: Callable[..., object], *arguments: object) -> object:
    """Build a class or function in the receiving process, which may have to send instances back."""
    _enable_pickling_by_value()
    return build(*arguments)
