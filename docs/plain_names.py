"""The reference page with the arguments and optional methods of plain classes, from the adapters' own tables."""

from __future__ import annotations

from bandits.interfaces import list_optional_methods
from bandits.simulation.plain.roles import HOOKS, ROLES, list_roles

PLACES = {
    "agent": "The constructor of an agent",
    "act": "`select_arm` of an agent, and `act` of a learner",
    "update": "`update` of an agent or learner",
    "environment": "The constructor of an environment",
    "step": "`step` of an environment",
}
INTRODUCTION = """\
# Arguments of plain classes

The engine fills these arguments by name, in any order. `update` can also take every name in the `extras` of the
feedback. K is the number of arms, and d the number of features. See also the rules for [agents](agent-rules.md) and
[environments](environment-rules.md)."""


def format_plain_names() -> str:
    """Return the page."""
    blocks = [INTRODUCTION]
    for place, title in PLACES.items():
        rows = [f"| `{name}` | {ROLES[name].meaning} |" for name in list_roles(place) if ROLES[name].meaning]
        blocks += [f"## {title}", "\n".join(["| argument | value |", "|---|---|", *rows])]

    rows = []
    for kind, hooks in HOOKS.items():
        calls = [f"`{name}({'t' if name == 'log' else ', '.join(roles)})`" for name, roles in hooks.items()]
        rows.append(f"| {kind} | {', '.join(calls)} |")
    others = [f"`{name}`" for name in list_optional_methods() if not any(name in hooks for hooks in HOOKS.values())]
    blocks += [
        "## Optional methods",
        "These methods have the meaning in [`bandits.interfaces`](../../bandits/interfaces.py), without the axis of\n"
        "replications. A method that is called in a round may also take `t`.",
        "\n".join(["| class | methods |", "|---|---|", *rows]),
        f"The other optional methods need a class on arrays:\n{', '.join(others)}.",
        "A run warns of each optional method that it does not call, unless the class itself uses the method.",
    ]
    return "\n\n".join(blocks) + "\n"
