"""The plain forms of the core algorithms, in docs/algorithms, as references for the built-in agents."""

from functools import cache
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from types import ModuleType
from unittest.mock import patch

FOLDER = Path(__file__).parents[2] / "docs" / "algorithms"


@cache
def import_plain_form(name: str) -> ModuleType:
    """Import the plain form of a built-in agent, without registering the form. The form's class is ``Agent``."""
    spec = spec_from_file_location(f"plain_{name}", FOLDER / f"plain_{name}.py")
    module = module_from_spec(spec)

    def keep_class(cls):
        module.Agent = cls
        return cls

    with patch("bandits.register_agent", return_value=keep_class):
        spec.loader.exec_module(module)
    return module
