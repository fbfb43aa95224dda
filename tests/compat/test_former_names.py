"""Every public name of a released version can still be imported, and takes the arguments that it took.

A file names_VERSION.txt never changes. It has a line for each public module, with its public names. Members follow
their class and begin with a dot. ``=`` marks arguments with a default. Run this file as a script to write the
list of the present release.
"""

from __future__ import annotations

import inspect
import pickle
import subprocess
import sys
from importlib import import_module
from inspect import Parameter
from pathlib import Path

import numpy as np
import pytest

from bandits._compat import located
from bandits._compat.moves import MOVED
from bandits._compat.tables import ATTRIBUTES, CALLS, RENAMED
from bandits.version import RELEASES, __version__


def import_if_installed(name):
    """The module; None if it needs a package that is not installed."""
    try:
        return import_module(name)
    except ModuleNotFoundError as error:
        if error.name.startswith("bandits"):
            raise


def accepts_arguments(target, arguments: list[str], *, is_member=False) -> bool:
    """Whether these arguments can be given by name, by position, and without those that had a default.

    A function whose arguments have changed is wrapped with an adapter: either a dict from former to present names of
    arguments, or the path of a function with the former signature.
    """
    function = target.__init__ if inspect.isclass(target) else getattr(target, "__func__", target)
    is_wrapped = inspect.isfunction(function) and "adapter" in function.__code__.co_freevars
    adapter = inspect.getclosurevars(function).nonlocals["adapter"] if is_wrapped else {}
    if is_wrapped and accepts_arguments(function.__wrapped__, arguments, is_member=is_member):
        return True
    if isinstance(adapter, str):
        target = located(adapter)
        adapter = {}

    signature = inspect.signature(getattr(target, "py_func", target))
    first = next(iter(signature.parameters), None)
    takes_instance = first in ("self", "cls") or (
        is_member and first == "log" and arguments[:1] != ["log"]
    )  # as in Log.summary
    if takes_instance and "self" not in adapter.values():
        signature = signature.replace(parameters=[*signature.parameters.values()][1:])
    kinds = [one.kind for one in signature.parameters.values()]
    if kinds == [Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD]:
        return True  # an adapter that tells calls apart itself, and has its own test

    names = [adapter.get(name := word.removesuffix("="), name) for word in arguments]
    positional = names[: [*names, "*"].index("*")]
    required = [name for name, word in zip(names, arguments, strict=True) if word[-1] not in "=*"]
    try:
        signature.bind(**{name: None for name in names if name != "*"})
        signature.bind(**dict.fromkeys(required))
        return [*signature.bind_partial(*positional).arguments] == positional
    except TypeError:
        return False


def find_broken_names(module, entries: list[str]):
    """Yield the names that are missing or refuse their arguments. An entry is like ``Log`` or ``.plot(kind=)``."""
    missing = ...
    for entry in entries:
        name, has_signature, arguments = entry.removesuffix(")").partition("(")
        if not name.startswith("."):
            is_exported = name in getattr(module, "__all__", [name])
            owner = target = getattr(module, name, missing) if is_exported else missing
            owner_name = path = name
        else:
            target = getattr(owner, name[1:], missing)
            path = owner_name + name

        is_checked = has_signature and callable(target)
        words = arguments.replace(",", " ").split()
        refuses_arguments = is_checked and not accepts_arguments(target, words, is_member=name.startswith("."))
        if target is missing or refuses_arguments:
            yield path


@pytest.mark.parametrize("release", sorted(Path(__file__).parent.glob("names_*.txt")), ids=lambda path: path.stem)
def test_released_names_exist_and_accept_released_arguments(release):
    broken = []
    for line in release.read_text().splitlines():
        module_name, *entries = line.split()
        if module := import_if_installed(module_name):
            broken += [f"{module_name}:{path}" for path in find_broken_names(module, entries)]

    assert not broken, "\n".join(broken)


@pytest.mark.parametrize("release", RELEASES[:-1])
def test_every_release_has_a_list_of_names(release):
    assert Path(__file__).with_name(f"names_{release}.txt").stat().st_size > 0


def test_every_entry_of_the_compat_tables_resolves():
    for name in {*MOVED, *RENAMED, *CALLS, *ATTRIBUTES}:
        if module := import_if_installed(f"bandits.{name}"):
            assert all(hasattr(module, former) for former in [*getattr(module, "__all__", ()), *RENAMED.get(name, ())])
            assert all(located(f"{name}:{path}").__wrapped__ for path in CALLS.get(name, ()))
            assert all(located(today) for today in ATTRIBUTES.get(name, {}).values() if ":" in today)
            assert not hasattr(module, "never_there")


def test_command_starts_without_adapters():
    code = "import sys, bandits.cli; print(*sorted(name for name in sys.modules if 'bandits._compat' in name))"

    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout

    assert loaded.split() == [
        "bandits._compat",
        "bandits._compat.moves",
        "bandits._compat.new_names",
        "bandits._compat.tables",
    ]


def test_kernel_can_use_a_former_name():
    from bandits.kernels import kernel, place

    @kernel
    def second(values):
        return values[place(1)]

    assert second(np.array([3.0, 4.0])) == 4.0


def test_adapted_function_accepts_former_arguments_and_can_be_pickled():
    from bandits.results.claims import by_task
    from bandits.simulation.playing.loop import play

    assert by_task(arms=[]) == by_task([]) == []
    assert pickle.loads(pickle.dumps([by_task, play])) == [by_task, play]

    with pytest.raises(TypeError, match="unexpected keyword argument 'legs'"):
        by_task(legs=[])


def test_function_that_raises_a_type_error_is_not_called_again():
    from bandits.results.claims import by_task

    calls = []

    class Broken:
        def __iter__(self):
            calls.append(1)
            raise TypeError("from inside")

    with pytest.raises(TypeError, match="from inside"):
        by_task(Broken())
    assert calls == [1]


def test_attribute_is_read_and_written_by_the_former_name():
    from bandits.cli.choose import Situation
    from bandits.scheduler.run_jobs import WorkDone
    from bandits.store.parts import Rows

    assert Situation(2, (0.1, 0.2), 10, every=5).every == 5

    work = WorkDone([], {"a": 1.5}, {"a": 2})
    assert (work.seconds, work.done, work.timing) == ({"a": 1.5}, {"a": 2}, {"a": {"seconds": 1.5, "replications": 2}})
    rows = Rows.__new__(Rows)
    rows.sealed = True
    assert vars(rows) == {"checksummed": True}


def test_solve_lanes_works_without_a_workspace_argument():
    """Each of two arms shows only itself: the worse one needs 2 / gap^2 plays."""
    from bandits.theory.information_lp import WarmSimplex
    from bandits.theory.simplex_batch import solve_lanes

    solver = WarmSimplex(np.eye(2), 2)
    plays = np.zeros((2, 2))
    means = np.array([[1.0, 0.0], [0.5, 1.0]])
    status = np.zeros(2, dtype=np.int64)

    assert solve_lanes(solver._program, solver.state, means, np.arange(2), plays, status) == 0
    assert (plays[1, 0], plays[0, 1]) == pytest.approx((8.0, 2.0))


@pytest.mark.slow
def test_simplex_kernel_takes_the_arguments_of_both_releases_in_python_and_in_kernels():
    """Minimise c0 + 2 c1 with c0 >= 3 and c0 + c1 >= 4: the solution is (4, 0)."""
    from bandits.kernels import kernel
    from bandits.theory.simplex import ANSWERED, new_work, solve

    matrix = np.array([[1.0, 0], [1, 1]])
    lower = np.array([0.0, 0, 3, 4])
    cost = np.array([1.0, 2, 0, 0])
    transposed = matrix.T.copy()

    def solve_with_arrays(matrix, transposed, lower, cost, age, w):
        return solve(
            matrix, transposed, w.tableau, w.basic, w.nonbasic, age, lower, cost, w.rates, w.x, w.d, w.scratch, w.c, w.y
        )

    def solve_with_workspace(matrix, transposed, lower, cost, age, w):
        return solve(matrix, transposed, lower, cost, age, w)

    for call in (solve_with_arrays, solve_with_workspace, kernel(solve_with_arrays), kernel(solve_with_workspace)):
        work = new_work(2, 2)
        assert call(matrix, transposed, lower, cost, np.array([-1, 0]), work) == ANSWERED
        assert work.c.tolist() == [4.0, 0.0]


def test_protocol_of_delay_queues_can_be_subclassed_and_checked():
    from bandits.simulation.arrivals import Arrivals
    from bandits.simulation.post import Post, Together

    class Mine(Post):
        pass

    assert isinstance(Mine(), Post)
    assert isinstance(Together(Arrivals(delay=1), None, 5), Post)
    assert not isinstance(object(), Post)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("results.log", "analysis.results.log"),
        ("results.arms", "analysis.results.trials.variants"),  # moved twice
        ("simulation.late", "simulation.delays.agent"),
        ("agents.populations._gossip", "agents.multi_agent._gossip"),
        ("experiments.diffusion.models.recipe_table", "experiments.diffusion.recipe_table"),  # its package left
    ],
)
def test_old_path_gives_the_same_module(old, new):
    module = import_module(f"bandits.{old}")

    assert module is import_module(f"bandits.{new}")
    assert module.__spec__.name == module.__name__ == f"bandits.{new}"


def test_old_paths_work_in_every_form_of_import():
    code = """
import pickle, bandits
assert bandits.store.__name__ == "bandits.io.store"
from bandits.results import arms
import bandits.plots.draw
from bandits.plots import draw
assert draw is bandits.draw, "the function, which has the name of its module"
assert pickle.loads(b"cbandits.scheduler.agenda\\nAgenda\\n.").__name__ == "TaskQueue"
try:
    import bandits.results.never_there
except ModuleNotFoundError as error:
    print(error.name)
"""

    process = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True)

    assert process.stdout.strip() == "bandits.results.never_there", process.stderr


def format_entry(name, target, *, takes_instance=False):
    """An entry of a list of names, such as ``.plot(kind=,*,out=)``."""
    is_ours = str(getattr(target, "__module__", "")).startswith("bandits.")
    if not is_ours or not (inspect.isfunction(target) or (inspect.isclass(target) and "__init__" in vars(target))):
        return name

    words = []
    for parameter in list(inspect.signature(target).parameters.values())[takes_instance:]:
        if parameter.kind in (Parameter.POSITIONAL_ONLY, Parameter.VAR_POSITIONAL):
            return name
        if parameter.kind is Parameter.KEYWORD_ONLY and "*" not in words:
            words.append("*")
        if parameter.kind is not Parameter.VAR_KEYWORD:
            words.append(parameter.name + "=" * (parameter.default is not Parameter.empty))
    return f"{name}({','.join(words)})"


def format_module(module):
    """The line of a module: its exported names, each class with the methods that the class defines."""
    entries = [module.__name__]
    for name in module.__all__:
        target = getattr(module, name)
        entries.append(format_entry(name, target))
        members = vars(target) if inspect.isclass(target) and target.__module__.startswith("bandits.") else {}
        methods = {key: value for key, value in members.items() if inspect.isfunction(value) and key[0] != "_"}
        entries += [format_entry(f".{key}", method, takes_instance=True) for key, method in sorted(methods.items())]
    return " ".join(entries)


def list_public_modules():
    """The names of the modules whose source has an ``__all__``, and whose path has no leading underscore."""
    root = Path(__file__).parents[2]
    for folder in ("bandits", "agents", "environments", "experiments"):
        for path in sorted((root / folder).rglob("*.py")):
            parts = [
                part for part in path.relative_to(root).with_suffix("").parts if part not in ("bandits", "__init__")
            ]
            if "\n__all__" in path.read_text() and not any(part.startswith("_") for part in parts):
                yield ".".join(["bandits", *parts])


if __name__ == "__main__":
    lines = [format_module(import_module(name)) + "\n" for name in list_public_modules()]
    Path(__file__).with_name(f"names_{__version__}.txt").write_text("".join(lines))
