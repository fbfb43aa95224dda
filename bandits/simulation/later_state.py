"""The mark of agent state that was added after a release, as ``later_parameters`` is that of parameters."""

from __future__ import annotations

from typing import Any

import numpy as np


class LaterArray(np.ndarray[Any, Any]):
    """A view of state that policies of earlier releases did not save. If a file lacks it, it stays as it begins."""
