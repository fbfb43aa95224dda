"""Torch modules as agents.

`ModuleAgent` is for a network and its loss, `TrainedAgent` for a network that is trained already, and `TorchAgent` for
any other algorithm. Importing this package imports no torch; constructing an agent does.
"""

from .module_agent import ModuleAgent
from .torch_agent import TorchAgent
from .trained_agent import TrainedAgent

__all__ = ["ModuleAgent", "TorchAgent", "TrainedAgent"]
