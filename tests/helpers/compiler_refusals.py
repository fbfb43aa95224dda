"""Python code that the class compiler must refuse, for `test_subset.py`: a case for each clause of each guard.

The tables map a fragment of the note to its cases. These have the form and the variables of `compiler_cases`, and
may also use `GLOBALS` and the members of `Unusual`.
"""

from collections import defaultdict
from functools import cached_property
from types import SimpleNamespace
from typing import ClassVar

import numpy as np
from compiler_cases import expand

UNLISTED_FORM = "is not compiled in this form"  # all rules of the operation have returned None

OPERANDS = {
    "a uint64 from sum": ["small.sum()"],
    "item() of a number that may be": ["x.item()"],
    UNLISTED_FORM: [
        'float("1" if p else "2")',
        "float()",
        "xs += v; xs",
        "v[x:]",
        "v[:x]",
        "v[::x]",
        "range()",
        "range(1, 2, 3, 4)",
        "range(1, x)",
        "list(enumerate(xs, x))",
        "list(reversed(d))",
        "len(x)",
        "sum([mask, mask])",
        "sum([xs, xs])",
        "sorted(A)",
        "xs[x]",
        "(i,j)[x]",
        "range(3)[x]",
        "self.long_tuple[x]",
        "xs.pop(x)",
        "dict(xs)",
        "dict([(i, x, y)])",
        '{"a": x}["b"]',
        "py.gauss(v, 1)",
        "py.gauss(0, v)",
    ],
    "whole numbers from 2**53": ["x < 9007199254740992", "x > -9007199254740992"],
    "a single number of type uint32": ["small[0]"],
    "a narrow array and a number": ["small + i", "np.where(mask, small, i)"],
    "a bool that may be": ["A.sum(0, keepdims=p)"],
    "flat lists": ["A.tolist()"],
    "use float64, int64 or bool": ["small.cumsum()", "v.astype(np.float32)", "np.sqrt(mask)"],
    "arrays with 4 axes": ["np.zeros((1, 2, 3, 4))", "np.array([T, T])", "T[None]"],
    "a key of type float": ["x in d", "d[x]"],
    "a loop over": ["list(x)", "list(small)"],
    "a key of type list": ["max(xs, key=lambda z: [z])"],
    "sort with a key": ["v.sort(key=abs); v"],
    "the order of a set": ["[z for z in arms]", "list(arms)", "max(arms, key=abs)", "rng.choice(list(arms))"],
    "a search in": ["v in xs"],
    "a variable as strict": ["list(zip(v, w, strict=p))"],
    "a dict or set with keys of type": ["{p: x}", "{x: y}", "len({x})"],
    "only before None, True and False": ["x is y"],
}
SYNTAX = {
    "define this name": ["undefined"],
    "put it into a loop": ["z = zip(v, w); list(z)"],
    "the middle of the chain": ["0 < rng.random() < x"],
    "only for bools": ["0 < v < 1"],
    "name each argument": ["max(xs, **d)"],
    "name each item": ["max(*xs)", "z, *c = xs; z", "[z for z, *c in A]"],
    "a function by its global name": ["xs[0]()"],
    "write a loop": ["any(rng.random() < z for z in xs)", "all(xs.pop() for z in v)", "list(zip(z for z in v))"],
    "pass one list and the key": ["max(x, y, key=abs)", "max(xs, key=abs, default=p)", "max(xs, key=abs, reverse=p)"],
    "a lambda with one parameter": ["max(ks, key=dict(d).get)", "max(ks, key=lambda z, c=1: z)"],
    "to variables first": ["list(xs).sort(key=abs); x"],
    "pass the values themselves": ['print(f"{x}")'],
}
OBJECTS = {
    "filling the global": ["EMPTY_LIST.append(x)", "EMPTY_DICT[i] = x; x"],
    "in the global QUEUE": ["len(QUEUE)"],
    "use numbers, arrays, lists, dicts, sets or methods": expand("self.?", "queue forwarding intercepting"),
    "this defaultdict": ["self.nested[0]"],
    "of this object is not compiled": ["v.shape = 3; v", "self.doubling.value = x; x"],
    "use a plain attribute": ["self.cached", "self.cached = x; x"],
    "the property changing is not compiled here": [
        "self.changing or y",
        "self.changing and y",
        "x < self.changing < y",
        "any(self.changing < z for z in xs)",
        "all(z < self.changing for z in xs)",
        "max(ks, key=self.changing.get)",
    ],
    "an ordinary method": ["self.count_classes()"],
    "*args and **kwargs": ["self.count_arguments(x)", "self.count_keywords(z=x)"],
    "would fail": ["self.count_items(v, w)"],
    "the default of items": ["self.count_items()"],
    "recursion is not compiled": ["self.count_down(k)"],
    "the generator": ["list(self.generate())"],
}
OBSTACLES = {
    case: fragment for table in (OPERANDS, SYNTAX, OBJECTS) for fragment, cases in table.items() for case in cases
}

# Obstacles for which no remedy is known, and the whole text of their notes
WITHOUT_REMEDY = {
    "np.save('file', v)": "save is not compiled",
    "np.seterr(all='ignore')": "seterr is not compiled",
    "old.seed(1)": "RandomState.seed is not compiled",
    "v.resize(3)": "ndarray.resize is not compiled",
    "window.rotate(1)": "deque.rotate is not compiled",
    "arms.pop()": "set.pop is not compiled",
    "np.vectorize(lambda a: a)": "`np.vectorize(lambda a: a)` is not compiled",
    "z = self.fill_buffer; x": "this use of the function fill_buffer is not compiled",
    "len(x)": "len(float) is not compiled in this form",
    "{**d}": "`{**d}` is not compiled",
    "del x; y": "`del x` is not compiled",
    "with v: pass; x": "`with v:` is not compiled",
    "with np.printoptions(): pass; x": "`with np.printoptions():` is not compiled",
    'with np.errstate(divide="raise"): pass; x': "`with np.errstate(divide='raise'):` is not compiled",
}

# Obstacles, the only remedy in their notes, and the code that follows the remedy
REMEDIED = {
    "list(map(lambda z: 2 * z, ks))": ("use a list comprehension", "[2 * z for z in ks]"),
    "list(filter(lambda z: z > 0, ks))": ("use a list comprehension", "[z for z in ks if z > 0]"),
    "next(z for z in ks + [1] if z > 0)": ("write a loop", "self.find_positive(ks + [1])"),
    "k in frozenset(ks)": ("use a set", "k in set(ks)"),
    "[A[0, z] for z in arms]": ("for a set of numbers, loop over sorted(...)", "[z * k for z in sorted(arms)]"),
    "self.fill_buffer(*(x,))[0]": ("name each item", "self.fill_buffer(x)[0]"),
    "k is j": ("compare numbers with ==", "k == j"),
}

# These keep a whole class from being compiled, so each needs a compilation of its own.
REFUSALS = {
    "z = [0]; c = z; c.append(x); z": "create it with such items",
    "z = {0: 0}; c = z; c[1] = x; z": "create it with such items",
    "z = xs if p else list(A); z": "type differs between branches",
    "self.huge": "a whole number from 2**53",
    "self.patched.get_value()": "replaces the method",
    "self.counts.append(x); len(self.same_counts)": "another attribute shares",
    'self.totals["a"] = x; self.same_totals["a"]': "another attribute shares",
    "len(self.ring[0].ring)": "its own items refer",
}

GLOBALS = {"EMPTY_LIST": [], "EMPTY_DICT": {}, "QUEUE": frozenset([1])}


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


def make_ring():
    ring = [SimpleNamespace()]
    ring[0].ring = ring
    return ring


class Unusual:
    """The base class of all cases."""

    long_tuple = tuple(range(20))
    nested: ClassVar = defaultdict(dict)
    ring = make_ring()
    counts: ClassVar = [1, 2]
    same_counts = counts
    totals: ClassVar = {"a": 0.5}
    same_totals = totals
    huge = -(2**53)
    queue = GLOBALS["QUEUE"]
    forwarding = Forwarding()
    intercepting = Intercepting()
    doubling = Doubling()
    patched = Patched()
    buffer = np.zeros(2)

    @property
    def changing(self):
        self.buffer[0] += 1.0
        return self.buffer[0]

    def fill_buffer(self, value):
        self.buffer[0] = value
        return self.buffer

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

    def count_down(self, count):
        return self.count_down(count - 1) if count > 0 else 0

    def find_positive(self, items):
        for item in items:
            if item > 0:
                return item
        return None

    def generate(self):
        yield 1

    def count_items(self, items=(1, 2)):
        return len(items)
