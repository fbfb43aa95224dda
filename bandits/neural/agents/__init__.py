"""Torch modules as agents: `ModuleAgent` for a network and its loss, `TorchAgent` for any other algorithm.

Importing this package imports no torch; constructing an agent does.
"""

from .module_agent import ModuleAgent
from .torch_agent import TorchAgent

__all__ = ["ModuleAgent", "TorchAgent"]
