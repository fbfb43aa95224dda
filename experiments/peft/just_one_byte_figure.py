"""Figure of a run of just_one_byte: the held-out loss and the drift of the replicas, against the step.

python -m bandits.experiments.peft.just_one_byte_figure results/just_one_byte docs/figures/just_one_byte.png
"""

from __future__ import annotations

import sys
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from bandits import load

if TYPE_CHECKING:
    from matplotlib.figure import Figure

    from bandits.analysis.results.trial_log import NeuralLog

__all__ = ["draw_curves"]

_PANELS = {"loss": "held-out loss", "drift": "drift of the replicas"}


def draw_curves(opened: NeuralLog) -> Figure:
    """Draw the mean of each trial over the replications."""
    from matplotlib.figure import Figure

    from bandits.analysis.plots.style import line_style

    figure = Figure(figsize=(8.0, 3.6), layout="constrained")
    for axis, (metric, title) in zip(figure.subplots(1, 2), _PANELS.items(), strict=True):
        rows = opened.to_pandas(metric)
        for i, info in enumerate(opened.trials):
            mean = rows[rows["cell"] == info.cell].groupby("step")["value"].mean()
            axis.plot(mean.index, mean.to_numpy(), label=_format_label(info.parameters), **line_style(i))
        axis.set(xlabel="step", ylabel=title)
    figure.legend(handles=figure.axes[0].lines, loc="outside lower center", ncols=3, fontsize=8, frameon=False)
    return figure


def _format_label(parameters: Mapping[str, Any]) -> str:
    if parameters["workers"] == 1:
        return "1 worker"
    words = [f"{parameters['workers']} workers", parameters["message"]]
    if parameters["message_loss"]:
        words.append(f"{100 * parameters['message_loss']:g} % lost")
    words += [f"outage in steps {first} to {last}" for _, first, last in parameters["away"]]
    return ", ".join(words)


if __name__ == "__main__":
    draw_curves(load(sys.argv[1])).savefig(sys.argv[2], dpi=120)
