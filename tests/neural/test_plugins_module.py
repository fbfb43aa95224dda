"""`bandits.neural.plugins` has a decorator for each kind of neural method, and needs no torch."""

import subprocess
import sys
from typing import get_args

from bandits.registry import MethodKind


def test_every_kind_of_method_is_registered_without_torch():
    names = ", ".join(f"register_{kind}" for kind in get_args(MethodKind))
    program = f"import sys; from bandits.neural.plugins import Tuner, {names}; print('torch' in sys.modules)"

    assert subprocess.check_output([sys.executable, "-c", program], text=True).strip() == "False"
