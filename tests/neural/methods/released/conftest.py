"""What the authors' released code computes on small inputs, as arrays; without torch nothing here is collected."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from neural_fixtures import *

HERE = Path(__file__).parent


@pytest.fixture
def released(request):
    """Arrays of the file that the test's module names, as float64 tensors."""
    import torch

    with np.load(HERE / f"{request.module.FILE}.npz") as file:
        arrays = {name: file[name] for name in file}
    return SimpleNamespace(
        **{
            name: torch.from_numpy(np.asarray(array, np.float64) if array.dtype.kind == "f" else array)
            if array.dtype.kind in "fiub"
            else array
            for name, array in arrays.items()
        }
    )
