"""A marker for agent state that was added after a release, so that older policy files still load."""

from __future__ import annotations

from typing import Any

import numpy as np


class LaterArray(np.ndarray[Any, Any]):
    """A state array that earlier releases did not save. If a policy file lacks it, the initial values stay."""
