"""The option ``colours``: agents keep their colour, dashes and marker in the figures of different runs."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import count
from typing import Any

from ...errors import BadParameter, warn_at_caller
from ..results.views import LogView
from .colours import choose_colour
from .style import Look, get_style


def choose_looks(log: LogView, colours: Mapping[str, Any]) -> tuple[Look, ...]:
    """Return the look of each agent in `Log.colour_order`.

    The position of a name in ``colours`` selects dashes and marker. Names that this run lacks keep their positions, so
    one dict serves all figures. A label takes precedence over a name. Other agents get unused colours and positions.
    """
    fixed = _convert_to_hex(colours)
    palette = get_style().colours
    spare_looks = (Look(k, choose_colour(palette, k)) for k in count(len(fixed)))
    cells = {cell.agent: cell for cell in log._whole}

    looks: list[Look] = []
    for label, cell in cells.items():
        matches = [name for name in fixed if name in cell.list_names("agent")]
        if not matches:
            looks.append(next(look for look in spare_looks if look.colour not in fixed.values()))
            continue
        name = label if label in fixed else max(matches, key=len)
        look = Look(list(fixed).index(name), fixed[name])
        if look in looks:  # a further setting of the same agent
            look = Look(next(spare_looks).pattern, look.colour)
        looks.append(look)

    if fixed and not any(cell.list_names("agent") & fixed.keys() for cell in cells.values()):
        warn_at_caller(f"colours names no agent of this run, which has {', '.join(cells):.200}")
    return tuple(looks)


def _convert_to_hex(colours: Mapping[str, Any]) -> dict[str, str]:
    from matplotlib.colors import is_color_like, to_hex

    if not isinstance(colours, Mapping):
        raise BadParameter(f"colours must map agents to colours, such as {{'ucb1': 'tab:red'}}, got {colours!r:.60}")
    for name, colour in colours.items():
        if not is_color_like(colour):
            raise BadParameter(
                f"the colour of {name} must be one of matplotlib, such as tab:red or #0072B2, got {colour!r}"
            )
    return {name: to_hex(colour).upper() for name, colour in colours.items()}
