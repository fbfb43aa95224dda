"""Start, resume, merge and verify runs. The names load on first use, because `simulate` needs none of them."""

import sys
from importlib import import_module
from types import ModuleType
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .declarations import read_declaration, reopen
    from .run import Run, resume, start
    from .verify import Finding, verify

__all__ = ["Finding", "Run", "read_declaration", "reopen", "resume", "start", "verify"]

_DEFINING_MODULES = ("declarations", "run", "verify")


class _Package(ModuleType):
    def __getattr__(self, name: str) -> object:
        if name in (*__all__, *_DEFINING_MODULES):
            for module_name in _DEFINING_MODULES:
                import_module(f".{module_name}", __name__)
        return super().__getattribute__(name)

    def __setattr__(self, name: str, value: object) -> None:
        """Export a module's names when Python binds the module here, so that ``verify`` is always the function."""
        super().__setattr__(name, value)
        if name in _DEFINING_MODULES and isinstance(value, ModuleType):
            vars(self).update({public: getattr(value, public) for public in __all__ if hasattr(value, public)})

    def __dir__(self) -> list[str]:
        return [*{*vars(self), *__all__}]


sys.modules[__name__].__class__ = _Package
