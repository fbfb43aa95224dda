"""What programs have imported from version 0.1.0 can still be imported."""

from __future__ import annotations

from importlib import import_module

import numpy as np
import pytest

from bandits.former_names import MOVED, RENAMED


@pytest.mark.parametrize("name", sorted(MOVED.keys() | RENAMED.keys()))
def test_every_former_name_leads_somewhere(name):
    module = import_module(f"bandits.{name}")
    assert RENAMED.get(name, {}).keys() <= set(module.__all__)
    assert all(getattr(module, former) is not None for former in module.__all__)
    assert not hasattr(module, "never_there")


def test_a_kernel_can_use_a_former_name():
    from bandits.kernels import kernel, place

    @kernel
    def second(values):
        return values[place(1)]

    assert second(np.array([3.0, 4.0])) == 4.0


def test_a_function_takes_its_former_arguments():
    from bandits.results.claims import by_task

    assert by_task(arms=[]) == by_task([]) == []
