"""Nearly linear regret: the agents that have hardly learnt by the horizon, measured from the log alone.

The measure is the mean regret of a round in the second half, divided by that of a round in the first tenth. Regret
that grows like T^a has the ratio 0.19 for a = 1/2, 0.34 for a = 2/3, 0.74 for a = 0.9 and 1 for a = 1.

On some environments even the best agent may have linear regret: regret on a table is measured against each row's best
arm, and a user's environment may change over time. There, the log must also show that the loss can be avoided.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from ....registry import find
from ....text.wording import count, join_names
from ..cells import CellInfo, expand_instances, group_by_environment
from ..grouping import group_by
from ..records import Records
from ..references import is_reference

NEARLY_LINEAR = 0.6  # least ratio of late to early regret per round
_MIN_ROUNDS = 200
_MIN_ROUNDS_PER_ARM = 10  # without features, so that the first tenth can try every arm
_NEAR_UNIFORM = 0.9  # share of the regret of uniform play
_FAR_LESS = 0.5  # share of an agent's late regret
_FEWER_ERRORS = 0.75  # share of an agent's late regret, where every agent pays for the noise of the labels
_MAX_NAMES = 12  # a sweep can have hundreds of agents
_LAYOUT_ADVICE = (
    " With as many features as arms, also check that per-arm features are not transposed: observe() and context have a "
    "column for each arm, (d, K), and arm_features has a row for each arm."
)


class Rates(NamedTuple):
    """The mean regret of a round in the first tenth, and in the second half, of a cell's horizon."""

    cell: CellInfo
    early: float
    late: float

    @property
    def is_nearly_linear(self) -> bool:
        """Whether the regret of a round has hardly fallen."""
        return self.late >= NEARLY_LINEAR * self.early > 0.0


def note_linear_regret(log: Records, column: str = "regret", at: int | None = None) -> list[str]:
    """Return a line that names the agents with nearly linear regret, for results on regret at the horizon."""
    if column not in ("regret", "regret_per_learner"):
        return []
    groups = group_by_environment([cell for cell in log.cells if at in (None, cell.horizon)])
    linear = [cell for cells in groups.values() for cell in _select_linear_cells(log, cells)]
    linear = [cell for cell in linear if "graph" not in cell.assumptions]  # tuning cannot help; the note says why
    if not linear:
        return []

    names = []
    for agent, cells in group_by(linear, lambda cell: cell.agent).items():
        place = cells[0].environment if len(cells) == 1 else count(len(cells), "environment")
        names.append(agent if len(groups) == 1 else f"{agent} on {place}")
    if len(names) > _MAX_NAMES:
        names[_MAX_NAMES - 1 :] = [f"{len(names) - _MAX_NAMES + 1} more"]
    other_model = "another model, " if any(cell.n_features for cell in linear) else ""
    layout = _LAYOUT_ADVICE if any(map(_may_be_transposed, linear)) else ""
    return [
        f"Advice: regret is still nearly linear at the horizon for {join_names(names, 'and')}. "
        f"Try tuning {'these agents' if len(names) > 1 else 'this agent'}, {other_model}or a longer horizon.{layout}"
    ]


def _may_be_transposed(cell: CellInfo) -> bool:
    """Return whether a user's class plays with as many features as arms, so that no check of a shape can fail."""
    entries = (find(kind, name) for kind in ("environment", "agent") for name in cell.list_nested_names(kind))
    return bool(cell.n_features) and cell.n_features == cell.n_arms and not all(e and e.built_in for e in entries)


def _select_linear_cells(log: Records, cells: Sequence[CellInfo]) -> Iterator[CellInfo]:
    """Yield those cells of one environment whose regret is nearly linear, although their agents should learn."""
    first = cells[0]
    names = first.list_nested_names("environment")
    changes = first.facts.changes_over_time
    if first.regret_unknown or changes or not (first.bound is None or len(first.bound.starts) == 1):
        return

    is_built_in = all((entry := find("environment", name)) and entry.built_in for name in names)
    is_learnable = first.bound is not None or (is_built_in and not first.facts.has_unavoidable_loss)
    measured = [rates for cell in cells if (rates := _measure_rates(log, cell))]
    for rates in measured:
        if rates.is_nearly_linear and not _is_control(rates.cell) and (is_learnable or _is_avoidable(rates, measured)):
            yield rates.cell


def _measure_rates(log: Records, cell: CellInfo) -> Rates | None:
    """Return None for an agent that stops, late learners, and too few rounds, checkpoints or replications."""
    t = cell.checkpoints
    n_unrelated_arms = 0 if cell.n_features else cell.n_arms or 0
    if cell.horizon < max(_MIN_ROUNDS, _MIN_ROUNDS_PER_ARM * n_unrelated_arms) or log.has_answers(cell):
        return None

    shares = t / cell.horizon
    tenth, half = (int(np.abs(shares - share).argmin()) for share in (0.1, 0.5))
    if not (0.05 <= shares[tenth] <= 0.2 and 0.3 <= shares[half] <= 0.7):
        return None

    get_first_rounds = cell.facts.get_first_rounds
    first_rounds = get_first_rounds(cell.environment_parameters) if get_first_rounds else np.ones(1)
    if first_rounds.max() > t[tenth]:
        return None
    early_rounds = t[tenth] - first_rounds.mean() + 1  # of the average learner

    curves = [log.curve(instance, "regret") for instance in expand_instances([cell])]
    means = [curve.mean for curve in curves if curve.replications]
    if not means:
        return None
    regret = np.mean(means, axis=0)
    return Rates(cell, regret[tenth] / early_rounds, (regret[-1] - regret[half]) / (t[-1] - t[half]))


def _is_control(cell: CellInfo) -> bool:
    """Return whether an agent, or an agent inside it, learns nothing by design, or ignores the contexts."""
    entries = filter(None, (find("agent", name) for name in cell.list_nested_names("agent")))
    return any(
        not entry.abilities.learns_from or (entry.abilities.ignores_context and cell.n_features) for entry in entries
    )


def _is_avoidable(rates: Rates, measured: Sequence[Rates]) -> bool:
    """Return whether an agent loses nearly as much as uniform play, or far more than another agent that learns."""
    uniform = next((other.late for other in measured if other.cell.agent_name == "uniform"), rates.cell.uniform_regret)
    if uniform is not None and rates.late >= _NEAR_UNIFORM * uniform:
        return True

    others = [other for other in measured if not is_reference(other.cell)]
    if rates.cell.facts.regret_counts_errors:
        return any(other.late < _FEWER_ERRORS * rates.late for other in others)
    return any(other.late < _FAR_LESS * rates.late for other in others if not other.is_nearly_linear)
