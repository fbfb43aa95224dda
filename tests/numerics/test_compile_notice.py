"""Compiling is announced once, and loading from the cache is not."""

import pytest

from bandits.numerics import kernel_cache
from bandits.numerics.compile_notice import Notice
from bandits.numerics.kernels import kernel


@pytest.fixture
def new_process(tmp_path, monkeypatch):
    monkeypatch.setattr("numba.config.CACHE_DIR", str(tmp_path))

    def start(patience=0.0):
        monkeypatch.setattr(kernel_cache, "notice", Notice(patience=patience))
        return kernel_cache.notice

    return start


def twice(x):
    return 2 * x


def test_compiling_is_said_once_and_loading_never(new_process, capsys):
    new_process()
    assert (kernel(twice)(1), kernel(twice)(1.5)) == (2, 3.0)
    assert capsys.readouterr().err.count("compiling with numba") == 1
    new_process()
    assert kernel(twice)(1) == 2
    assert not capsys.readouterr().err


def test_nothing_is_said_of_a_moment_or_where_it_is_not_wanted(new_process, capsys):
    new_process(patience=60.0)
    kernel(twice)(1)
    with new_process().only_if(False):
        kernel(twice)(1.5)
    assert not capsys.readouterr().err
