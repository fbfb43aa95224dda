"""Stored outputs of the authors' released code on small inputs. Without torch, no test here is collected."""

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

    for name, array in arrays.items():
        if array.dtype.kind == "f":
            arrays[name] = torch.from_numpy(np.asarray(array, np.float64))
        elif array.dtype.kind in "iub":
            arrays[name] = torch.from_numpy(array)
    return SimpleNamespace(**arrays)
