"""Regret of the agents for side information, as Markdown tables.

    python benchmarks/regret/side_information.py [held_out] [many_arms] [tail] [uncertain]

Without arguments it prints all four, in about ten minutes on one core. All agents face the same noise. A cell has the
mean regret, half the width of its 95 % interval, and in brackets a high quantile.
"""

import sys
from collections.abc import Iterable
from typing import Any

import networkx
import numpy as np
from scipy import stats
from tuned_controls import Sample, compare_means, measure_all, tune_factor, tune_width

from bandits import Streams, agent, environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.experiments import WORKED_INSTANCES
from bandits.protocol import FloatArray
from bandits.simulation.specs import Spec

SEED = 2026
INDICES = ("horizon_index", "information_index")
MOST_ARMS_FOR_IDS = 12  # its rounds take time of the order K^2


def gaussian(**parameters: Any) -> Spec:
    return environment("gaussian_side_observations", **parameters)


def held_out_instances() -> dict[str, Spec]:
    """Instances that had no part in the design of either index, or in the choice of their constants."""

    def on(graph: networkx.Graph, draw: int, **more: Any) -> Spec:
        return gaussian(graph=networkx.convert_node_labels_to_integers(graph), weights="ignore", draw=draw, **more)

    def drawn(n_arms: int, density: float, draw: int) -> Spec:
        return gaussian(graph="random", n_arms=n_arms, density=density, sigma=[0.5, 2.0], draw=draw)

    revealer = np.where(np.eye(10), 1.0, np.inf)
    revealer[0] = 0.7
    return {
        "random, 6 arms": drawn(6, 0.4, 301),
        "random, 9 arms": drawn(9, 0.15, 302),
        "random, 14 arms": drawn(14, 0.3, 303),
        "no edges, 7 arms": gaussian(graph="standard", n_arms=7, draw=304),
        "dim full graph, 6 arms": gaussian(sigma=np.where(np.eye(6), 1.0, 4.0), draw=305),
        "costly revealer, 10 arms": gaussian(means=[-0.5, 1.0, *np.linspace(0.55, 0.85, 8)], sigma=revealer),
        "isolated best, 9 arms": gaussian(means=[1.0] + [0.7, 0.5] * 4, graph=[[1, 2, 3, 4], [5, 6, 7, 8]]),
        "tied best, cycle of 7": gaussian(means=[0.9, 0.6, 0.4, 0.9, 0.7, 0.3, 0.5], graph="cycle"),
        "path of 4, no self-loops": on(networkx.path_graph(4), 306, self_loops=False),
        "grid, 16 arms": on(networkx.grid_2d_graph(4, 4), 307),
        "Southern Women, 32 arms": on(networkx.davis_southern_women_graph(), 308),
        "Les Misérables, 77 arms": on(networkx.les_miserables_graph(), 309, sigma=0.5),
    }


def regret(world: Spec, player: Spec, horizon: int, replications: int) -> FloatArray:
    log = simulate(world, player, horizon=horizon, replications=replications, checkpoints=1, seed=SEED)
    values: FloatArray = log.to_pandas()["regret"].to_numpy()
    return values


def cell(values: FloatArray, quantile: float | None = None) -> str:
    half_width = stats.t.ppf(0.975, values.size - 1) * stats.sem(values)
    text = f"{values.mean():.0f} ± {half_width:.0f}"
    return text if quantile is None else f"{text} ({np.quantile(values, quantile):.0f})"


def row(cells: Iterable[object]) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def header(title: str, first: str, columns: list[str]) -> None:
    print(f"\n{title}\n")
    row([first, *columns])
    print("|---" + "|---:" * len(columns) + "|")


def held_out() -> None:
    """Twelve instances; `pooled_ids` plays the small ones, in a quarter of the replications."""
    names = [*INDICES, "lp_thompson", "pooled_thompson", "lp_tracking"]
    header("T = 10,000, 200 replications, 95% quantile", "instance", [f"`{name}`" for name in (*names, "pooled_ids")])
    for title, world in held_out_instances().items():
        cells = [cell(regret(world, agent(name), 10_000, 200), 0.95) for name in names]
        is_small = world.build(Streams(SEED, 2)).problem.n_arms <= MOST_ARMS_FOR_IDS
        cells.append(cell(regret(world, agent("pooled_ids"), 10_000, 50), 0.95) if is_small else "")
        row([title, *cells])


def many_arms() -> None:
    """Many arms or ties on a random graph of mean degree 2, where nearly greedy controls are strong."""

    def on_graph(n_arms: int, **means: Any) -> Spec:
        return gaussian(graph=networkx.gnp_random_graph(n_arms, 2.0 / n_arms, seed=SEED), sigma=0.5, **means)

    worlds = {
        "200 arms": on_graph(200, prior="uniform"),
        "30 arms, 10 tied best": on_graph(30, means=[0.9, 0.5, 0.5] * 10),
        "200 arms, 199 tied worst": on_graph(200, means=[0.5] * 100 + [0.9] + [0.5] * 99),
    }
    players = [*map(agent, INDICES), agent("information_index", exploration="light")]
    sample = Sample(3000, 32, SEED)
    columns = ["tuned control", "its regret", *(f"`{player.label}`" for player in players)]
    header("T = 3,000, 32 replications, ratios to the better tuned control", "instance", columns)
    for title, world in worlds.items():
        tuned = [
            tune_width(world, lambda width: agent("ucb_n", scale=width), 0.125, sample),
            tune_factor(world, "horizon_kl_ucb_n", sample),
        ]
        control, theirs = min(measure_all(world, tuned, sample).items(), key=lambda item: item[1].mean())
        ratios = [compare_means(ours, theirs) for ours in measure_all(world, players, sample).values()]
        row([title, f"`{control}`", cell(theirs), *ratios])


def tail() -> None:
    """Rare long mistakes, on two of the instances that the constants were chosen on."""
    players = [agent("horizon_index"), agent("horizon_index", information_weight=1.0), agent("information_index")]
    header("T = 10,000, 4,000 replications", "instance, agent", ["mean", "99 %", "99.9 %", "runs above 1,000"])
    for title, name in {"no edges": "E1", "isolated best": "E9"}.items():
        for player in [*players, agent("lp_thompson")]:
            values = regret(WORKED_INSTANCES[name], player, 10_000, 4000)
            quantiles = [f"{value:.0f}" for value in np.quantile(values, [0.99, 0.999])]
            row([f"{title}, `{player.label}`", cell(values), *quantiles, (values > 1000).sum()])


def uncertain() -> None:
    """A cycle of eight arms whose true noise is 1, with what agents are not told exactly."""
    means = [0.3, 0.7, 0.5, 0.8, 0.4, 0.6, 1.0, 0.2]
    stated = {f"stated noise {sd:g}": {"sigma": sd, "noise_factor": 1 / sd} for sd in (2.0, 1.0, 0.5, 0.25)}
    worlds = {name: gaussian(means=means, graph="cycle", **noise) for name, noise in stated.items()}
    worlds["edges fire with probability 0.3"] = gaussian(means=means, graph="cycle", edge_probability=0.3)
    worlds["cycle and star take turns"] = gaussian(means=means, graphs=["cycle", "star"])
    names = [*INDICES, "lp_thompson", "pooled_thompson"]
    header("T = 10,000, 400 replications, 99% quantile", "variant", [f"`{name}`" for name in names])
    for title, world in worlds.items():
        cells = [title]
        for name in names:
            try:
                cells.append(cell(regret(world, agent(name), 10_000, 400), 0.99))
            except UnsupportedProblem:
                cells.append("left out")
        row(cells)


TABLES = {"held_out": held_out, "many_arms": many_arms, "tail": tail, "uncertain": uncertain}

if __name__ == "__main__":
    chosen = sys.argv[1:] or list(TABLES)
    if unknown := [name for name in chosen if name not in TABLES]:
        sys.exit(f"there is no table '{unknown[0]}': choose from {', '.join(TABLES)}")
    for name in chosen:
        TABLES[name]()
