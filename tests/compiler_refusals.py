"""Python code that the class compiler must refuse, for `test_subset.py`: a case for each clause of each guard.

The tables map a fragment of the note to its cases. These have the form and the variables of `compiler_cases`, and
may also use `GLOBALS` and the members of `Unusual`.
"""

import sys
from collections import deque
from functools import cached_property
from typing import ClassVar

import numpy as np
from compiler_cases import expand

from bandits import Feedback
from bandits.simulation.compiler.numpy_c import is_power_a_ufunc

UNLISTED_FORM = "is not compiled: use a form that"  # all rules of the operation have returned None

NUMBERS = {
    UNLISTED_FORM: [
        *expand("x ? xs", "+ < == &"),
        *expand("xs ? x", "- < =="),
        *expand("?p", "- + ~"),
        'x == "ucb"',
        "x & i",
        "bool(v)",
        'float("1" if p else "2")',
        "math.pow(x, v)",
        "math.sqrt(v)",
        "round(x, 2)",
        "float()",
    ],
    "arithmetic on two bools": ["p + q"],
    "only as 'is None'": ["p is True"],
    "whole numbers from 2**53": ["x < 9007199254740992", "x > -9007199254740992"],
    "a single number of type uint32": ["small[0]"],
    "lshift is not compiled": ["i << 1"],
}
UFUNCS = {
    UNLISTED_FORM: [
        "n += v; n",
        "v += A; v",
        "xs += v; xs",
        "np.add(v, w, v)",
        "np.add(v, w, out=v)",
        "np.clip(v, w, 1)",
        "np.clip(v, 0, w)",
        "np.clip(v, None, None)",
    ],
    "this power of arrays": ["np.power(n, m)", "np.power(x, A)", "np.power(A, B)", "np.power(A, v)"],
    "NumPy has no subtract": ["mask - mask"],
    "uint32 with a variable int": ["small + i"],
    "sum of arrays in place of an array": ["n + sum([v, w])", "v + sum([A, B])"],
    "keepdims is not compiled": ["A.sum(keepdims=True)", "v.sum(axis=0, keepdims=True)"],
    "a variable as keepdims": ["A.sum(0, keepdims=p)"],
    "a variable as axis": ["A.sum(k)"],
    "for an array with 2 axes": expand("A.sum(axis=?)", "2 -3 1.0"),
    "array ** number": [] if is_power_a_ufunc() else ["v**x"],
}
ARRAYS = {
    UNLISTED_FORM: [
        "v.fill(w)",
        "A.tolist()",
        "v.diagonal()",
        "np.diag(T)",
        "np.concatenate((A, B))",
        "np.concatenate((v,))",
        "np.repeat(v, x)",
        "np.repeat(v, n[None])",
        "np.where(p, x, y)",
        "np.nonzero(A)",
        "T.argmax(axis=0)",
        'A.argsort(kind="stable")',
        "np.searchsorted(A, x)",
        "np.searchsorted(v, w)",
        'np.searchsorted(v, x, side="middle")',
        "np.bincount(n[None])",
        "np.bincount(v)",
        "np.bincount(n, minlength=x)",
        "small.cumsum()",
    ],
    "pass an array, or a list of numbers": ["np.array(d)", "np.array([xs, xs])"],
    "a number in place of an array": ["np.sum(x)"],
    "mixing narrow whole numbers": ["np.where(mask, small, i)"],
    "this shape is not compiled": ["np.zeros(())", "np.zeros((1, 2, 3, 4))", "np.zeros((2, x))"],
    "the order of ties": ["v.argsort()", 'v.argsort(kind="quicksort")'],
    "use float64, int64 or bool": ["v.astype(np.float32)", "np.sqrt(mask)", "small.sum()"],
    "arrays with 4 axes": ["np.array([T, T])", "T[None]"],
}
INDICES = {
    UNLISTED_FORM: ["v[x:]", "v[:x]", "v[::x]", "v[0] = w; v", "v[mask] = w[None]; v", "v[:] = [w]; v"],
    "this index with arrays": ["A[n, m]", "T[0, :, n]"],
    "give one part for each": ["v[0, 0]", "v[..., 0]", "A[0, ...]"],
    "as an index is not compiled": ["A[A > 0]", "v[n[None]]", "v[w]", "v[x]", "v[p]"],
    "a new axis on a single item": ["v[0, None]"],
}
LINEAR_ALGEBRA = {
    UNLISTED_FORM: [
        "n @ m",
        "(S > 0) @ v",
        "v @ S.astype(int)",
        "np.dot(n, m)",
        "np.dot(T, v)",
        "np.dot(v, T)",
        "np.linalg.norm(A)",
        "np.linalg.norm(v, keepdims=True)",
        *expand("np.linalg.?(v)", "inv cholesky det slogdet"),
        *expand("np.linalg.solve(?, v)", "v T"),
        *expand("np.linalg.solve(S, ?)", "x T"),
    ],
}
CONTAINERS = {
    UNLISTED_FORM: [
        "range()",
        "range(1, 2, 3, 4)",
        "range(1, x)",
        "list(enumerate(xs, x))",
        "list(reversed(xs))",
        "len(x)",
        "sum([mask, mask])",
        "sum([xs, xs])",
        *expand("?(A)", "max sorted any"),
        "max(v, w)",
        "x in d",
        *expand("?[x]", "xs (i,j) range(3) self.long_tuple"),
        "xs[:1] = xs; xs",
        "xs.pop(x)",
        "xs + (x, y)",
        "xs * x",
        "dict(xs)",
        "dict([(i, x, y)])",
        '{"a": x}["b"]',
    ],
    "a loop over": ["list(x)", "list(small)"],
    "a key of type tuple": ["max(xs, key=lambda z: (z, 1))"],
    "a search in": ["x in A", "v in xs"],
    "a variable as strict": ["list(zip(v, w, strict=p))"],
    "a variable as the key": ['{"a": x, "b": y}["a" if p else "b"]'],
    "a dict with keys of type": ["d[x]", "{p: x}"],
    "a dict with values of type": ["{i: xs}", "{i: None}", "{i: x if p else None}"],
    "give it one type from the start": ["[p, i]", "[v, n]", "[(i,), (i, j)]", '[{"a": x}, {"b": x}]'],
    "create it with such items": ["z = [0]; c = z; c.append(x); z", "z = {0: 0}; c = z; c[1] = x; z"],
    "since Python 3.12": ["sum(xs)"] if sys.version_info >= (3, 12) else [],
}
DRAWS = {
    UNLISTED_FORM: [
        "rng.binomial(x, 0.5)",
        "rng.normal(A, 1, size=3)",
        "rng.integers(n, 9)",
        "rng.integers(0, n)",
        "rng.choice(A)",
        "rng.choice(v, 2, p=chances)",
        "rng.choice(v, p=A)",
        "rng.choice(v, 2, False)",
        "rng.shuffle(A)",
        "py.gauss(v, 1)",
        "py.gauss(0, v)",
    ],
    "divide rng.gamma(alpha) by its sum": ["rng.dirichlet(chances)"],
}
SYNTAX = {
    "define this name": ["undefined"],
    "put it into a loop": ["z = zip(v, w); list(z)"],
    "the middle of the chain": ["0 < rng.random() < x"],
    "only for bools": ["x or y", "0 < v < 1"],
    "name each argument": ["max(xs, **d)"],
    "name each item": ["max(*xs)", "z, *c = xs; z", "[z for z, *c in A]"],
    "a function by its global name": ["xs[0]()"],
    "write a loop": ["any(rng.random() < z for z in xs)", "all(xs.pop() for z in v)", "list(zip(z for z in v))"],
    "pass one list and the key": ["max(x, y, key=abs)", *expand("max(xs, key=abs, ?=p)", "default reverse")],
    "a lambda with one parameter": ["max(ks, key=dict(d).get)", "max(ks, key=lambda z, c=1: z)"],
    "` is not compiled: use what": [
        "{**d}",
        "del x; y",
        "with v: pass; x",
        "with np.printoptions(): pass; x",
        'with np.errstate(over="ignore", divide="raise"): pass; x',
    ],
    "type differs between branches": ["z = v if p else x; z"],
    "a bool at times and a number at others": ["z = q if p else i; z + z"],
}
OBJECTS = {
    "filling the global": ["EMPTY_LIST.append(x)", "EMPTY_DICT[i] = x; x"],
    "in the global QUEUE": ["len(QUEUE)"],
    "use numbers, arrays, lists, dicts or methods": expand("self.?", "queue without_axes forwarding intercepting"),
    "of this object is not compiled": ["v.shape = 3; v", "self.doubling.value = x; x"],
    "use a plain attribute": ["self.cached", "self.cached = x; x"],
    "an ordinary method": ["self.count_classes()"],
    "move it to the constructor": ["math.gamma(x)", "np.isscalar(x)"],
    "recursion is not compiled": ["self.play()"],
    "*args and **kwargs": ["self.count_arguments(x)", "self.count_keywords(z=x)"],
    "would fail": ["self.count_items(v, w)"],
    "the default of items": ["self.count_items()"],
    "a whole number from 2**53": ["self.huge"],
    "replaces the method": ["self.patched.get_value()"],
    "another attribute shares": ["self.counts.append(x); len(self.same_counts)"],
    "inside a tuple or a dict by name": ["self.list_in_tuple[1]"],
    "a result of type": ["self.patched"],
    "a bool in a Feedback": ["Feedback(x, y, p)", "Feedback(x, y, None, p)", 'Feedback(x, y, extras={"won": p})'],
}
TABLES = [NUMBERS, UFUNCS, ARRAYS, INDICES, LINEAR_ALGEBRA, CONTAINERS, DRAWS, SYNTAX, OBJECTS]
REFUSALS = {case: fragment for table in TABLES for fragment, cases in table.items() for case in cases}

GLOBALS = {"EMPTY_LIST": [], "EMPTY_DICT": {}, "QUEUE": deque([1]), "Feedback": Feedback}


class Forwarding:
    def __getattr__(self, name):
        return getattr(np, name)


class Intercepting:
    def __getattribute__(self, name):
        return 1 if name == "value" else super().__getattribute__(name)


class Doubling:
    def __setattr__(self, name, value):
        super().__setattr__(name, 2 * value)


class Patched:
    def __init__(self):
        self.get_value = lambda: 2

    def get_value(self):
        return 1


class Unusual:
    """The base class of all cases."""

    long_tuple = tuple(range(20))
    list_in_tuple = ([1], 2)
    counts: ClassVar = [1, 2]
    same_counts = counts
    huge = -(2**53)
    queue = GLOBALS["QUEUE"]
    without_axes = np.array(1.0)
    forwarding = Forwarding()
    intercepting = Intercepting()
    doubling = Doubling()
    patched = Patched()

    @cached_property
    def cached(self):
        return 1.0

    @classmethod
    def count_classes(cls):
        return 1

    def count_arguments(self, *arguments):
        return len(arguments)

    def count_keywords(self, **keywords):
        return len(keywords)

    def count_items(self, items=(1, 2)):
        return len(items)
