"""What programs have imported from version 0.1.0 can still be imported, and takes the arguments that it took.

names_0.1.0.txt never changes. It has a line for each public module, with the names of its ``__all__``. Members follow
their class and begin with a dot; those that classes share stand with the first. ``=`` marks arguments with a default.
"""

from __future__ import annotations

import inspect
import pickle
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import numpy as np
import pytest

from bandits._compat import ATTRIBUTES, CALLS, MOVED, RENAMED, located

NOT_KEPT = {
    "bandits.theory.simplex:solve",  # a kernel, which takes its arrays as one `Work`
    # protocols that have become unions of their classes: they still serve as types
    *(f"bandits.simulation.post:Post.{name}" for name in ("receive", "send")),
    *(
        f"bandits.neural.pipelines.denoisers:Denoiser.{name}"
        for name in ("decode", "encode", "eps", "first", "image_shape", "prompt")
    ),
}


def imported(name):
    """The module; None if it needs a package that is not installed."""
    try:
        return import_module(name)
    except ModuleNotFoundError as error:
        if error.name.startswith("bandits"):
            raise


def takes(thing, arguments: list[str]) -> bool:
    """Whether these arguments can be given by name, by position, and without those that had a default."""
    function = thing.__init__ if inspect.isclass(thing) else thing
    is_wrapped = inspect.isfunction(function) and function.__globals__["__name__"] == "bandits._compat"
    how = inspect.getclosurevars(function).nonlocals["how"] if is_wrapped else {}
    if isinstance(how, str):
        thing, how = located(how), {}
    signature = inspect.signature(getattr(thing, "py_func", thing))
    if next(iter(signature.parameters), None) == "self" and "self" not in how.values():
        signature = signature.replace(parameters=[*signature.parameters.values()][1:])
    names = [how.get(name := word.removesuffix("="), name) for word in arguments]
    positional = names[: [*names, "*"].index("*")]
    needed = [name for name, word in zip(names, arguments, strict=True) if word[-1] not in "=*"]
    try:
        signature.bind(**{name: None for name in names if name != "*"})
        signature.bind(**dict.fromkeys(needed))
        return [*signature.bind_partial(*positional).arguments] == positional
    except TypeError:
        return False


def test_all_public_names_are_there_and_take_their_arguments():
    broken = set()
    for line in (Path(__file__).parent / "names_0.1.0.txt").read_text().splitlines():
        home, *words = line.split()
        module = imported(home)
        for word in words if module else ():
            name, is_called, arguments = word.removesuffix(")").partition("(")
            if not name.startswith("."):
                top, thing = name, getattr(module, name, ...) if name in module.__all__ else ...
                path, owner = name, thing
            else:
                path, thing = top + name, getattr(owner, name[1:], ...)
            if thing is ... or (
                is_called and callable(thing) and not takes(thing, arguments.replace(",", " ").split())
            ):
                broken.add(f"{home}:{path}")
    assert not (lost := broken - NOT_KEPT), "\n".join(sorted(lost))
    assert broken == {name for name in NOT_KEPT if imported(name.partition(":")[0])}


def test_all_entries_of_the_tables_lead_somewhere():
    for name in {*MOVED, *RENAMED, *CALLS, *ATTRIBUTES}:
        if module := imported(f"bandits.{name}"):
            assert all(hasattr(module, former) for former in [*getattr(module, "__all__", ()), *RENAMED.get(name, ())])
            assert all(located(f"{name}:{path}").__wrapped__ for path in CALLS.get(name, ()))
            assert all(located(today) for today in ATTRIBUTES.get(name, {}).values() if ":" in today)
            assert not hasattr(module, "never_there")


def test_a_command_starts_without_adapters():
    code = "import sys, bandits.cli; print(*sorted(name for name in sys.modules if 'bandits._compat' in name))"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout
    assert loaded.split() == ["bandits._compat", "bandits._compat.moves", "bandits._compat.tables"]


def test_a_kernel_can_use_a_former_name():
    from bandits.kernels import kernel, place

    @kernel
    def second(values):
        return values[place(1)]

    assert second(np.array([3.0, 4.0])) == 4.0


def test_a_function_takes_its_former_arguments_and_can_be_pickled():
    from bandits.results.claims import by_task
    from bandits.simulation.loop import play

    assert by_task(arms=[]) == by_task([]) == []
    assert pickle.loads(pickle.dumps([by_task, play])) == [by_task, play]
    with pytest.raises(TypeError, match="unexpected keyword argument 'legs'"):
        by_task(legs=[])


def test_a_function_that_raises_a_type_error_is_not_called_again():
    from bandits.results.claims import by_task

    calls = []

    class Broken:
        def __iter__(self):
            calls.append(1)
            raise TypeError("from inside")

    with pytest.raises(TypeError, match="from inside"):
        by_task(Broken())
    assert calls == [1]


def test_an_attribute_is_read_and_written_by_its_former_name():
    from bandits.cli.choose import Situation
    from bandits.scheduler.run_jobs import WorkDone
    from bandits.store.parts import Rows

    assert Situation(2, (0.1, 0.2), 10, every=5).every == 5
    work = WorkDone([], {"a": 1.5}, {"a": 2})
    assert (work.seconds, work.done, work.timing) == ({"a": 1.5}, {"a": 2}, {"a": {"seconds": 1.5, "replications": 2}})
    rows = Rows.__new__(Rows)
    rows.sealed = True
    assert vars(rows) == {"checksummed": True}


def test_lanes_are_solved_without_room():
    """Each of two arms shows only itself: the worse one needs 2 / gap^2 plays."""
    from bandits.theory.information_lp import WarmSimplex
    from bandits.theory.simplex_batch import solve_lanes

    solver, plays = WarmSimplex(np.eye(2), 2), np.zeros((2, 2))
    means, status = np.array([[1.0, 0.0], [0.5, 1.0]]), np.zeros(2, dtype=np.int64)
    assert solve_lanes(solver._program, solver.state, means, np.arange(2), plays, status) == 0
    assert (plays[1, 0], plays[0, 1]) == pytest.approx((8.0, 2.0))
