"""The wrapper that a refusal prints: a plain class to fill in, which leaves the user's class unchanged."""

import inspect
import textwrap
from collections.abc import Callable, Collection, Mapping
from inspect import Parameter
from typing import Any

from ...errors import is_library
from ...protocol import Context
from ...system.secret_filter import format_default
from ...system.signatures import read_signature
from .calls import find_method, has_signature, is_required, list_parameters, takes_unnamed
from .messaging import can_send
from .roles import Form, is_name_for_role

_AGENT = """
    def select_arm(self, t{context}):
        return ...  # the arm that self.inner chooses

    def update(self, t, arm, reward{context}):
        ...  # let self.inner learn
"""
_METHODS = {
    "agent": _AGENT,
    "learner": _AGENT.replace("select_arm", "act"),
    "environment": """\
        self.n_arms = ...
        self.reward_range = None  # (low, high) if the rewards are bounded, as thompson_beta needs

    def step(self, t, arm):
        reward = ...  # pull the arm of self.inner
        regret = ...  # the best mean minus this arm's mean; if that is unknown, return the reward alone
        return reward, regret
""",
    "optimiser": """
    def ask(self):
        return ...  # the next point of self.inner, shape (d,)

    def tell(self, point, value):
        ...  # let self.inner learn; smaller values are better
""",
}
_MESSAGES = """
    def send(self, t):
        return self.inner.send(t)

    def receive(self, t, sender, message):
        self.inner.receive(t, sender, message)
"""
_FIRST_ARGUMENTS = {"agent": ["n_arms"], "learner": ["view"], "environment": [], "optimiser": ["box"]}

NUMBERING = "Arms are numbered from 0, and rounds t from 1. Larger rewards are better, so convert a loss or a cost."
CONTEXT_SHAPES = (
    "A context has the shape (d,), or (d, K) if each of the K arms has its own d features. In that case, an argument "
    "arm_features gets the shape (K, d), and chosen_features of update gets the played arm's features, (d,)."
)
_OWN_CALLS = (
    "The engine runs the loop, and calls only the wrapper. Let the wrapper make every call that your own loop makes, "
    "such as a reset in the constructor."
)
_RANDOMNESS = (
    "If the class draws from np.random or random, the wrapper's constructor must take neither seed nor rng, or call "
    "np.random.seed(seed). If the class keeps a generator of its own, let the wrapper take seed, and give the class a "
    "generator with that seed."
)
_PLAYER = (
    "The constructor can also take horizon and n_features. An agent never gets the environment: the engine pulls the "
    "chosen arm, and passes the reward to update."
)
_OBSERVE = (
    "To show a context, return it from a method observe(self, t), and set self.problem = bandits.Problem(n_arms=..., "
    "context=bandits.Context(n_features=d, per_arm=False)) in place of n_arms and reward_range. A context has the "
    "shape (d,); with per_arm=True, it has the shape (d, K) for K arms."
)
_CONVENTIONS = {
    "agent": (NUMBERING, f"Both methods can take a context. {CONTEXT_SHAPES}", _PLAYER, _OWN_CALLS, _RANDOMNESS),
    "learner": (NUMBERING, f"Both methods can take a context. {CONTEXT_SHAPES}", _PLAYER, _OWN_CALLS),
    "environment": (NUMBERING, _OBSERVE, _OWN_CALLS, _RANDOMNESS),
    "optimiser": ("The box has the lower and upper end of each coordinate, shape (d, 2).", _OWN_CALLS, _RANDOMNESS),
}


def describe_wrapper(
    make: Callable[..., Any],
    form: Form,
    holder: object,
    roles: Mapping[str, str | None],
    given: Collection[str] = (),
    *,
    context: Context | None = None,
) -> str:
    """Return the end of a refusal: a wrapper, the signatures of the user's class, and the engine's conventions.

    Args:
        make: The class, or a function that returns an object.
        form: The form of the wrapper.
        holder: An object of the class; ``make`` if there is none.
        roles: The value that the wrapper passes to each parameter of the constructor; None leaves a gap to fill in.
        given: The parameters that the user has set, which the wrapper passes on.
        context: The problem's context, if it is known to have one.
    """
    name = getattr(make, "__name__", "")
    name = name if name.isidentifier() else "make"
    methods = _find_public_methods(holder) if holder is not make or isinstance(make, type) else {}

    values = {
        p: p.name if p.name in given else roles.get(p.name) or "..."
        for p in list_parameters(make)
        if p.name in given or p.name in roles or is_required(p)
    }
    taken = [*_FIRST_ARGUMENTS[form], *(role for p in values if p.name not in given and (role := roles.get(p.name)))]
    if any(is_name_for_role("rng", p.name) and is_required(p) for f in methods.values() for p in list_parameters(f)):
        taken.append("rng")
    passed_on = [p.name for p in values if p.name in given and p.name not in taken]
    arguments = ", ".join(dict.fromkeys(["self", *taken, *(["*", *passed_on] if passed_on else [])]))
    call = ", ".join(value if p.kind is p.POSITIONAL_ONLY else f"{p.name}={value}" for p, value in values.items())
    call = call or "..." * takes_unnamed(make)

    code = f"class {name[0].upper()}{name[1:]}Wrapper:\n    def __init__({arguments}):\n"
    code += "        self.rng = rng\n" if "rng" in taken else ""
    code += f"        self.inner = {name}({call})\n"
    features = "arm_features" if context and context.per_arm and form == "agent" else "context"  # (K, d) is usual
    code += _METHODS[form].format(context=f", {features}" if context else "")
    code += _MESSAGES if form == "learner" and can_send(holder) else ""

    signatures = [_format_definition(name, make), *(_format_definition(*item) for item in methods.items())]
    return "\n\n".join(
        [
            f"To leave {name} unchanged, paste this wrapper, replace each ..., and play the wrapper in its place:",
            code.rstrip(),
            "\n  ".join(["The constructor and the public methods:", *signatures]),
            "\n".join(["Conventions:", *map(_format_item, _CONVENTIONS[form])]),
        ]
    )


def _find_public_methods(holder: object) -> dict[str, Callable[..., Any]]:
    """Return the methods of an object or class by name, apart from those of its parents from other libraries."""
    cls = holder if isinstance(holder, type) else type(holder)
    package = cls.__module__.partition(".")[0]
    names = (
        [] if holder is cls else [name for name, x in getattr(holder, "__dict__", {}).items() if inspect.isroutine(x)]
    )
    for base in cls.__mro__[:-1]:
        for name, member in vars(base).items():
            code = getattr(getattr(member, "__func__", member), "__code__", None)
            is_own = base.__module__.partition(".")[0] == package or (code and not is_library(code.co_filename))
            if is_own and (callable(member) or isinstance(member, classmethod)):
                names.append(name)
    public = (name for name in names if not name.startswith("_") or name == "__call__")
    return {name: function for name in public if (function := find_method(holder, name))}


def _format_definition(name: str, function: Callable[..., Any]) -> str:
    """Return a signature without annotations, and with short defaults that show no secret."""
    if not has_signature(function):
        return f"{name}(...)"
    parameters = list(read_signature(function).parameters.values())
    inherited = [p for p in list_parameters(function) if p.name not in {own.name for own in parameters}]
    ordered = sorted([*parameters, *inherited], key=lambda p: p.kind)
    texts = [*map(_format_parameter, ordered)]
    if not takes_unnamed(function) and (starred := [p for p in ordered if p.kind is p.KEYWORD_ONLY]):
        texts.insert(ordered.index(starred[0]), "*")
    return f"{name}({', '.join(texts)})"


def _format_parameter(parameter: Parameter) -> str:
    if is_required(parameter):
        return str(parameter.replace(annotation=parameter.empty))
    return f"{parameter.name}={format_default(parameter.name, parameter.default)}"


def _format_item(text: str) -> str:
    return textwrap.fill(text, width=116, initial_indent="  - ", subsequent_indent="    ", break_on_hyphens=False)
