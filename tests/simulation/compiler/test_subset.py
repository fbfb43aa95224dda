"""Every listed operation against the real one, on seeded random operands with empty arrays, NaN and large integers.

The property: compiled code either stops, or has the bits, type and memory order of Python's result. Where Python
raises, compiled code must stop. The cases are in `tests/compiler_cases.py`. Code that must not compile at all is
in `tests/compiler_refusals.py`.
"""

import ast
import math
import operator
import random
import re
import warnings
from contextlib import closing, suppress
from pathlib import Path

import numpy as np
import pytest
from compiler_cases import CASES
from compiler_refusals import GLOBALS, REFUSALS, Unusual

from bandits import Feedback
from bandits.numerics.global_generators import GeneratorSwitch
from bandits.simulation.compiler.class_compiler import ClassCompiler
from bandits.simulation.compiler.expressions import OPERATORS
from bandits.simulation.compiler.kinds import get_family
from bandits.simulation.compiler.playing.compiled_objects import Callee, CompiledObjects, Interruption
from bandits.simulation.compiler.records import Records
from bandits.simulation.compiler.refusal import NotCompilable
from bandits.simulation.compiler.subset import OPERATIONS
from bandits.simulation.plain.learner import LocalView

N_EXAMPLES = 250
MODULES = {"np": np, "math": math}
SPECIAL_FLOATS = [0.0, -0.0, 1.0, -1.0, 0.5, 2.0, 2.5, math.nan, math.inf, -math.inf, 5e-324, 1e308, 2.0**53]
SPECIAL_INTS = [0, 1, -1, 2**31, 2**40 + 1, 2**53 - 1, -(2**53) - 1, 2**63 - 1, -(2**63)]
QUICK_CASES = ["i * j", "x**2", "A.sum()"]


def draw_operands(seed):
    """Return functions that draw each variable. Odd seeds mix in special values; seed 0 has no empty container."""
    rng = np.random.default_rng(seed)
    length, height = rng.choice([0, 1, 2, 2, 3, 5, 9, 20], 2).tolist() if seed else (3, 2)

    def mix(usual, special):
        share = seed % 2 * rng.choice([0.05, 0.5])
        return np.where(rng.random(usual.shape) < share, rng.choice(special, usual.shape), usual)

    def floats(*shape):
        return mix(rng.normal(0.5, 1.5, shape), SPECIAL_FLOATS)

    def ints(*shape):
        return mix(rng.integers(-3, 9, shape), SPECIAL_INTS)

    def number(array):  # of NumPy or of Python
        return array[()] if rng.random() < 0.5 else array.item()

    def lay_out(array):
        with_gaps = np.repeat(array, 2, axis=-1)[..., ::2]
        cropped = np.concatenate([array, array], axis=-1)[..., : array.shape[-1]]
        layouts = [array] * 3 + [array.copy("F")] * 2 + [with_gaps, cropped, array[::-1]]
        return layouts[rng.integers(len(layouts))]

    return {
        **dict.fromkeys("xy", lambda: number(floats())),
        **dict.fromkeys("ij", lambda: number(ints())),
        **dict.fromkeys("pq", lambda: number(np.array(rng.random() < 0.5))),
        **dict.fromkeys("vw", lambda: lay_out(floats(length + (rng.random() < 0.03)))),
        **dict.fromkeys("nm", lambda: lay_out(ints(length))),
        **dict.fromkeys("AB", lambda: lay_out(floats(height, length))),
        "k": lambda: int(rng.integers(-2, 5)),
        "S": lambda: lay_out(floats(length, length)),
        "T": lambda: lay_out(floats(rng.choice([1, 2, 10]), height, length)),
        "long": lambda: rng.normal(size=rng.integers(10_000)),
        "mask": lambda: lay_out(rng.random(length) < 0.5),
        "small": lambda: ints(length).astype(np.uint32),
        "chances": lambda: mix(rng.dirichlet(np.ones(length)), SPECIAL_FLOATS),
        "xs": lambda: floats(length).tolist(),
        "ks": lambda: rng.integers(-2, 4, height).tolist(),
        "d": lambda: dict(zip(rng.integers(-2, 5, length).tolist(), floats(length).tolist(), strict=True)),
        "rng": lambda: np.random.default_rng(seed),
        "old": lambda: np.random.RandomState(seed),
        "py": lambda: random.Random(seed),
    }


def define_class(case):
    """Return a class whose method plays a case, and its source. A last draw shows what a generator has used up."""
    names = sorted({node.id for node in ast.walk(ast.parse(case)) if isinstance(node, ast.Name)} & {*draw_operands(0)})
    *statements, result = case.split("; ")
    last_draws = "".join(f", {name}.random()" for name in names if name in ("rng", "old", "py"))
    lines = [*(f"{name} = self.{name}" for name in names), *statements, f"return {result}{last_draws}"]
    source = "def play(self):\n" + "".join(f"    {line}\n" for line in lines)
    namespace = MODULES | GLOBALS
    exec(compile(source, "case", "exec"), namespace)

    def construct(self, seed):
        draws = draw_operands(seed)
        vars(self).update({name: draws[name]() for name in names})

    return type("Case", (Unusual,), {"__init__": construct, "play": namespace["play"]}), source


def summarise(value):
    """Return all that a later operation can see of a value, except for the bits of a NaN."""
    if isinstance(value, dict):
        return summarise(list(value.items()))
    if isinstance(value, list | tuple):
        return [summarise(item) for item in value]
    array = np.asarray(value)
    strides = [stride for stride, length in zip(array.strides, array.shape, strict=True) if length > 1 and array.size]
    return str(array.dtype), array.shape, strides, repr(array.tolist())


def play_compiled(compiler, instance):
    """Return the summary of the result; None if the code stops, or if a number is too large for a record."""
    compiled = CompiledObjects(compiler)
    with closing(compiled.heap):
        try:
            table = compiled.add_objects([instance], GeneratorSwitch([]))
            return summarise(compiled.make_stand_ins(type(instance), table, ["play"])[0].play())
        except NotCompilable:
            return None
        except Interruption:
            if compiler.take_stop() is None:
                raise
            return None


def play_in_python(instance):
    with warnings.catch_warnings(action="ignore"):
        try:
            return summarise(instance.play())
        except (ArithmeticError, LookupError, TypeError, ValueError) as error:
            return error


@pytest.mark.parametrize("case", [c if c in QUICK_CASES else pytest.param(c, marks=pytest.mark.slow) for c in CASES])
def test_operation_stops_or_has_the_bits_of_python(case):
    cls, source = define_class(case)
    compiler = ClassCompiler([cls(0)], {"case": source})
    compiler.add_entries({"play": lambda: Callee(cls, "play").compile(compiler)})

    n_valid = n_equal = 0
    for seed in range(N_EXAMPLES):
        expected = play_in_python(cls(seed))
        actual = play_compiled(compiler, cls(seed))
        assert actual is None or actual == expected, f"{seed=}"
        n_valid += not isinstance(expected, Exception)
        n_equal += actual is not None

    assert n_valid > 16
    assert n_equal > n_valid / 4  # code that always stops must not pass


def find_refusal(case):
    """Return the reason why a case is left to Python; "compiled" if there is none."""
    cls, source = define_class(case)
    compiler = ClassCompiler([cls(0)], {"case": source})
    compiled = CompiledObjects(compiler)
    with closing(compiled.heap):
        try:
            compiler.add_entries({"play": lambda: Callee(cls, "play").compile(compiler)})
            table = compiled.add_objects([cls(0)], GeneratorSwitch([]))
            compiled.make_stand_ins(cls, table, ["play"])[0].play()
        except NotCompilable as refusal:
            return refusal.reason
        except Interruption as interruption:
            return str(interruption.__cause__)
    return "compiled"


@pytest.mark.slow
@pytest.mark.parametrize("case", REFUSALS)
def test_code_outside_the_subset_is_refused_with_the_reason(case):
    assert REFUSALS[case] in find_refusal(case)


@pytest.mark.slow
def test_objects_that_differ_from_the_example_are_refused():
    cls, source = define_class("len(v)")
    compiler = ClassCompiler([cls(0)], {"case": source})
    compiler.add_entries({"play": lambda: Callee(cls, "play").compile(compiler)})
    compiled = CompiledObjects(compiler)
    other = cls(0)

    with closing(compiled.heap), pytest.raises(NotCompilable, match="objects of several classes"):
        compiled.add_objects([cls(0), Unusual()], GeneratorSwitch([]))

    for value in (np.ones(3, dtype=int), np.ones((3, 1)), [1.0], 1.0, None):
        other.v = value
        compiled = CompiledObjects(compiler)
        with closing(compiled.heap), pytest.raises(NotCompilable, match="give all replications one type"):
            compiled.add_objects([cls(0), other], GeneratorSwitch([]))


def list_operations(case):
    """Yield the operations that the text of a case names."""
    examples = MODULES | {name: draw() for name, draw in draw_operands(0).items()} | {"k": 2}
    for node in ast.walk(ast.parse(case)):
        if type(node) in OPERATORS:
            yield getattr(operator, OPERATORS[type(node)])
        elif isinstance(node, ast.AugAssign):
            yield getattr(operator, f"i{OPERATORS[type(node.op)].rstrip('_')}")
        elif isinstance(node, ast.Name | ast.Attribute):
            with suppress(NameError, TypeError, NotCompilable):  # a local variable, or no operation
                yield from {eval(ast.unparse(node), examples)}
            with suppress(NameError, AttributeError, NotCompilable):
                family = get_family(Records([]).find_kind([eval(ast.unparse(node.value), examples)]))
                yield from (f"{family}.{node.attr}", f"{family}.{node.attr}()")


def test_every_listed_operation_has_a_case():
    by_syntax = {operator.getitem, operator.setitem, operator.delitem, operator.contains, slice}
    tested_in_plays = {Feedback, LocalView.as_arm}

    named = {operation for case in CASES for operation in list_operations(case)}

    assert OPERATIONS.keys() - named - by_syntax - tested_in_plays == set()


def test_reference_names_every_listed_function():
    page = (Path(__file__).parents[3] / "docs/reference/compiled-classes.md").read_text(encoding="utf-8")
    functions = [f for f in OPERATIONS if getattr(f, "__module__", None) != "_operator" and f is not slice]

    names = {getattr(f, "__name__", f).rpartition(".")[2].removesuffix("()") for f in functions}

    assert names - set(re.findall(r"\w+", page.partition("## Functions")[2])) == set()
