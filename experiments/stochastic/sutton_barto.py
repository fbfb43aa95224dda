"""The 10-armed testbed: Figures 2.2 to 2.6 of Sutton and Barto, "Reinforcement Learning", 2nd edition (2018).

Every replication draws ten means from N(0, 1), or from N(4, 1) for Figure 2.5; rewards have standard deviation 1.
`bandits run sutton_barto` writes the five figures into the run's folder `figures`.

The book's UCB is ``Q + c sqrt(ln t / N)``, which is ``ucb1`` with the square of that c. Every round is recorded, so the
log is summarised to stay small; `--log full` keeps each replication.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from bandits import Experiment, agent, environment, register_experiment, run_as_script

if TYPE_CHECKING:
    from matplotlib.figure import Figure

    from bandits import Log
    from bandits.simulation.specs import Spec

TESTBED = "10-armed testbed"
SHIFTED = "10-armed testbed, means around 4"


def greedy(epsilon: float) -> Spec:
    """Declare epsilon-greedy with sample averages."""
    return agent("epsilon_greedy", epsilon=epsilon, initial=0.0).named(f"greedy, epsilon = {epsilon:g}")


def optimistic(initial: float, epsilon: float = 0.0) -> Spec:
    """Declare epsilon-greedy with estimates that start at ``initial``, and the constant step size 0.1."""
    spec = agent("epsilon_greedy", epsilon=epsilon, initial=initial, step_size=0.1)
    start = "optimistic" if initial else "realistic"
    return spec.named(f"{start}, Q1 = {initial:g}, epsilon = {epsilon:g}")


def ucb(c: float) -> Spec:
    """Declare UCB with the book's c."""
    return agent("ucb1", c=c * c).named(f"UCB, c = {c:g}")


def gradient(rate: float, baseline: bool = True) -> Spec:
    """Declare the gradient bandit."""
    spec = agent("gradient_bandit", rate=rate, baseline=baseline)
    label = f"gradient, alpha = {rate:g}"
    return spec.named(label if baseline else f"{label}, no baseline")


CURVES = {  # by figure: its environment, the column of each panel, and its agents
    "2.2": (TESTBED, ["reward_per_round", "optimal"], [greedy(0.0), greedy(0.01), greedy(0.1)]),
    "2.3": (TESTBED, ["optimal"], [optimistic(5.0), optimistic(0.0, epsilon=0.1)]),
    "2.4": (TESTBED, ["reward_per_round"], [ucb(2.0), greedy(0.1)]),
    "2.5": (SHIFTED, ["optimal"], [gradient(rate, baseline) for baseline in (True, False) for rate in (0.1, 0.4)]),
}
STUDY = {  # Figure 2.6: each method at these powers of two
    "ε-greedy (ε)": {2.0**k: greedy(2.0**k) for k in range(-7, -1)},
    "gradient bandit (α)": {2.0**k: gradient(2.0**k) for k in range(-5, 3)},
    "UCB (c)": {2.0**k: ucb(2.0**k) for k in range(-4, 3)},
    "greedy with optimistic initial values (Q₁), α = 0.1": {2.0**k: optimistic(2.0**k) for k in range(-2, 3)},
}
AGENTS = [spec for _, _, specs in CURVES.values() for spec in specs]
AGENTS += [spec for method in STUDY.values() for spec in method.values()]


def figures(log: Log) -> Iterator[tuple[str, Figure]]:
    """Yield the book's figures by name, leaving out the agents that did not play."""
    played = {(cell.environment, cell.agent) for cell in log.cells}
    in_symbols = log.relabel({label: _format_with_symbols(label) for label in log.agent_labels})
    for number, (testbed, columns, specs) in CURVES.items():
        if agents := [spec.label for spec in specs if (testbed, spec.label) in played]:
            figure, panels = _create_figure(f"Figure {number}: {testbed}", len(columns))
            for panel, column in zip(panels, columns, strict=True):
                in_symbols.plot(column=column, agents=agents, environments=[testbed], ax=panel)
                panel.set_xlim(left=-0.01 * panel.get_xlim()[1])  # keep the first rounds clear of the axis
                panel.legend(loc="lower right", ncols=2, frameon=False, fontsize=9)
            yield f"figure-{number}", figure

    rows = log.summary(column="average_reward").set_index(["environment", "agent"])
    figure, (panel,) = _create_figure(f"Figure 2.6: parameter study on the {TESTBED}", 1)
    for name, method in STUDY.items():
        if points := {x: (TESTBED, spec.label) for x, spec in method.items() if (TESTBED, spec.label) in played}:
            mean, high = rows.loc[list(points.values()), ["average_reward", "high"]].to_numpy().T
            panel.errorbar(list(points), mean, high - mean, marker="o", markersize=3, capsize=2, label=name)
    if panel.has_data():
        panel.set_xscale("log", base=2)
        panel.set(xlabel="ε, α, c or Q₁", ylabel=f"average reward over the first {log.cells[0].horizon:,} rounds")
        panel.legend(frameon=False, fontsize=9)
        yield "figure-2.6", figure


def _format_with_symbols(label: str) -> str:
    return label.replace("epsilon =", "ε =").replace("alpha =", "α =").replace("Q1 =", "Q₁ =")


def _create_figure(title: str, panels: int) -> tuple[Figure, Any]:
    """Create an empty figure. Return the figure and the panels, from top to bottom."""
    from matplotlib.figure import Figure

    figure = Figure(figsize=(7.2, 1.2 + 3.0 * panels), layout="constrained")
    figure.suptitle(title)
    return figure, figure.subplots(panels, squeeze=False)[:, 0]


# For ``tied``: no agent has the value None, so epsilon-greedy and UCB do not play the shifted testbed.
ONLY_GRADIENT = {"gaussian.prior": "normal:4,1", "epsilon_greedy.epsilon": None, "ucb1.c": None}

EXPERIMENT = register_experiment(
    Experiment(
        name="sutton_barto",
        summary="The 10-armed testbed: Figures 2.2 to 2.6 of Sutton and Barto.",
        environments=[
            environment("gaussian", prior="normal", n_arms=10).named(TESTBED),
            environment("gaussian", prior="normal:4,1", n_arms=10).named(SHIFTED),
        ],
        agents=list({spec.label: spec for spec in AGENTS}.values()),
        tied=[[{"gaussian.prior": "normal"}, *(ONLY_GRADIENT | {"gradient_bandit.rate": rate} for rate in (0.1, 0.4))]],
        horizon=1000,
        replications=2000,
        seed=2018,
        every=1,
        block=50,
        figures=figures,
        smoke={"horizon": 50, "replications": 8},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
