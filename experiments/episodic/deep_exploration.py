"""Deep exploration: episodes until DeepSea is solved, against the depth, for neural and tabular agents.

A run has solved the sea once less than 80 % of the episodes so far have missed the treasure, as in bsuite. Each
replication has a separate sea. The horizon counts rounds, so a deeper sea gets fewer episodes; a run that is unsolved
at the end is censored there.

`deep_exploration_tuning` gives each agent six settings, at depth 8 and with another seed. `deep_exploration` plays the
setting with the fewest episodes on average. Both experiments need torch. The results are in
docs/episodic-rl.md.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import TYPE_CHECKING

import numpy as np

from bandits import Experiment, agent, environment, register_experiment, run_as_script

if TYPE_CHECKING:
    from matplotlib.figure import Figure

    from bandits import Log

SEA = environment("deep_sea", per_replication=True, solved_below=0.8)
RETURNS = [-2.0, 2.0]  # support of the return distribution, as in the authors' code
RATES = (0.01, 0.03)


def figures(log: Log) -> Iterator[tuple[str, Figure]]:
    """Draw every run's episodes against the depth, and the median wherever more than half of the runs are solved."""
    from matplotlib.figure import Figure

    from bandits.analysis.plots.panels import format_log_ticks
    from bandits.analysis.plots.style import line_style

    cells = [cell for cell in log.cells if cell.metric == "episodes_to_solve"]
    if not cells:
        return

    figure = Figure(figsize=(7.2, 4.4), layout="constrained")
    panel = figure.subplots()
    labels = list(dict.fromkeys(cell.agent for cell in cells))
    for i, label in enumerate(labels):
        colour = line_style(i)["color"]
        shift = 1.4 * ((i + 0.5) / len(labels) - 0.5)  # agents stand side by side
        medians = {}
        for cell in (cell for cell in cells if cell.agent == label):
            episodes = log.values(cell, "episodes_to_solve", cell.horizon)[1]
            solved = log.values(cell, "solved", cell.horizon)[1] > 0
            x = cell.environment_parameters["size"] + shift
            panel.plot(np.full(solved.sum(), x), episodes[solved], ".", color=colour, alpha=0.5)
            if not solved.all():
                panel.plot(x, episodes.max(), "^", color=colour, fillstyle="none")
                count = str((~solved).sum())
                panel.annotate(count, (x, episodes.max()), (0, 6), textcoords="offset points", ha="center", size=7)
            medians[x] = np.median(episodes) if solved.mean() > 0.5 else np.nan
        panel.plot(*zip(*sorted(medians.items()), strict=True), marker="_", markersize=10, color=colour, label=label)

    panel.plot([], [], "k^", fillstyle="none", label="runs that ended unsolved")
    panel.set(yscale="log", xlabel="depth N", ylabel="episodes until solved (runs and their median)")
    panel.set_xticks(sorted({cell.environment_parameters["size"] for cell in cells}))
    panel.margins(y=0.08)
    format_log_ticks(panel.yaxis, *panel.get_ylim())
    panel.spines[["top", "right"]].set_visible(False)
    figure.legend(loc="outside lower center", ncols=3, frameon=False, fontsize=9)
    yield "deep_exploration", figure


TUNING = register_experiment(
    Experiment(
        name="deep_exploration_tuning",
        summary="Hyperparameters for deep_exploration: six settings of each agent, on DeepSea of depth 8.",
        environments=[SEA.with_parameters(size=8)],
        agents=[
            *(agent("dqn", lr=lr, epsilon=epsilon) for lr, epsilon in product(RATES, (0.05, 0.15, 0.4))),
            *(agent("bootstrapped_dqn", lr=lr, prior_scale=scale) for lr, scale in product(RATES, (1.0, 3.0, 10.0))),
            *(
                agent("projection_ensemble", lr=lr, beta=beta, return_range=RETURNS)
                for lr, beta in product(RATES, (0.5, 2.0, 5.0))
            ),
            *(agent("psrl", prior=prior) for prior in (0.01, 0.02, 0.05, 0.1, 0.3, 1.0)),
            *(agent("ucbvi_practical", c=c) for c in (0.0003, 0.001, 0.003, 0.01, 0.03, 0.1)),
        ],
        horizon=8 * 200,
        replications=8,
        seed=1,
        smoke={"horizon": 2, "replications": 2},
    )
)

EXPERIMENT = register_experiment(
    Experiment(
        name="deep_exploration",
        summary="Deep exploration on DeepSea: DQN, bootstrapped DQN and a projection ensemble against PSRL.",
        environments=[SEA.with_parameters(size=size).named(f"depth {size}") for size in (6, 9, 12)],
        agents=[
            agent("dqn", lr=0.03, epsilon=0.05).named("dqn"),
            agent("bootstrapped_dqn", lr=0.01, prior_scale=3.0).named("bootstrapped_dqn"),
            agent("projection_ensemble", lr=0.03, beta=2.0, return_range=RETURNS).named("projection_ensemble"),
            agent("psrl", prior=0.01).named("psrl"),
            agent("ucbvi_practical", c=0.01).named("ucbvi_practical"),
        ],
        horizon=12 * 360,
        replications=8,
        seed=2,
        smoke={"environments": [SEA.with_parameters(size=3)], "horizon": 6, "replications": 2},
        figures=figures,
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
