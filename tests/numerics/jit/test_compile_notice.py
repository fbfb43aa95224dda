"""Compiling is announced once, and loading from the cache is not."""

import pytest
from compiled_plays import COINS, Rotation, play

from bandits.numerics.jit import kernel_cache
from bandits.numerics.jit.compile_notice import Notice
from bandits.numerics.kernels import kernel


@pytest.fixture
def new_process(tmp_path, monkeypatch):
    monkeypatch.setattr("numba.config.CACHE_DIR", str(tmp_path))

    def start(patience=0.0):
        monkeypatch.setattr(kernel_cache, "notice", Notice(patience=patience))
        return kernel_cache.notice

    return start


def double(x):
    return 2 * x


def test_compilation_is_announced_once_and_cache_hits_never(new_process, capsys):
    new_process()

    assert (kernel(double)(1), kernel(double)(1.5)) == (2, 3.0)
    assert capsys.readouterr().err.count("compiling with numba") == 1

    new_process()
    assert kernel(double)(1) == 2
    assert not capsys.readouterr().err


def test_compiled_class_is_announced_as_compiled_in_each_process(monkeypatch, capsys):
    for _ in range(2):  # the first play fills the cache
        monkeypatch.setattr(kernel_cache, "notice", Notice(patience=0.0))
        play(lambda register: (COINS, register(Rotation)), True, horizon=5)
        output = capsys.readouterr().err

    assert output.count("in each process") == 1
    assert "first use" not in output


def test_short_or_silenced_compilation_is_not_announced(new_process, capsys):
    new_process(patience=60.0)

    kernel(double)(1)
    with new_process().only_if(False):
        kernel(double)(1.5)

    assert not capsys.readouterr().err
