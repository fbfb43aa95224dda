"""Regret of `information_index` beside the other agents for side observations, as Markdown tables.

    python benchmarks/regret/information_index.py [held_out] [tail] [uncertain] [corners] [large]

Without arguments it prints all five, in about ten minutes on one core. All agents face the same noise. A cell has the
mean regret, half the width of its 95 % interval, and in brackets a high quantile.
"""

import sys
from collections.abc import Iterable
from typing import Any

import networkx
import numpy as np
from scipy import stats

from bandits import Streams, agent, environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.experiments import WORKED_INSTANCES
from bandits.protocol import FloatArray
from bandits.simulation.specs import Spec

SEED = 2026
INDEX = "information_index"
CORNER_DRAWS = (401, 402)  # these instances had no part in the design of the index
MOST_ARMS_FOR_IDS = 12  # its rounds take time of the order K^2


def gaussian(**parameters: Any) -> Spec:
    return environment("gaussian_side_observations", **parameters)


def held_out_instances() -> dict[str, Spec]:
    """Instances that had no part in the design of the index, or in the choice of its constants."""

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


def resampled_ratios(ours: FloatArray, theirs: FloatArray, random: np.random.Generator) -> FloatArray:
    """Bootstrap the ratio of two mean regrets, with the replications paired."""
    n = min(ours.size, theirs.size)
    picks = random.integers(n, size=(2000, n))
    ratios: FloatArray = ours[picks].mean(axis=1) / theirs[picks].mean(axis=1)
    return ratios


def with_interval(value: float, resampled: FloatArray) -> str:
    low, high = np.quantile(resampled, [0.025, 0.975])
    return f"{value:.2f} [{low:.2f}, {high:.2f}]"


def held_out_at(horizon: int, replications: int, quantile: float, rivals: list[str]) -> None:
    title = f"T = {horizon:,}, {replications} replications, {quantile:.0%} quantile"
    header(title, "instance", [f"`{name}`" for name in (INDEX, *rivals)])
    random = np.random.default_rng(SEED)
    ratios = []
    resampled = []
    for name, world in held_out_instances().items():
        ours = regret(world, agent(INDEX), horizon, replications)
        others = {}
        for rival in rivals:
            if rival != "pooled_ids":
                others[rival] = regret(world, agent(rival), horizon, replications)
            elif world.build(Streams(SEED, 2)).problem.n_arms <= MOST_ARMS_FOR_IDS:
                others[rival] = regret(world, agent(rival), horizon, replications // 4)
        cells = [cell(others[rival], quantile) if rival in others else "" for rival in rivals]
        row([name, cell(ours, quantile), *cells])
        ratios.append(ours.mean() / others["lp_thompson"].mean())
        resampled.append(resampled_ratios(ours, others["lp_thompson"], random))

    mean_ratio = with_interval(stats.gmean(ratios), stats.gmean(resampled))
    print(f"\nGeometric mean of the ratio to `lp_thompson`: {mean_ratio}")


def held_out() -> None:
    """Twelve instances at two horizons; `pooled_ids` plays the small ones, in a quarter of the replications."""
    rivals = ["lp_thompson", "pooled_thompson"]
    held_out_at(10_000, 200, 0.95, [*rivals, "lp_tracking", "pooled_ids"])
    held_out_at(100_000, 48, 0.9, rivals)


def tail() -> None:
    """Rare long mistakes, on two of the instances that the constants were chosen on."""
    players = [agent(INDEX), agent(INDEX, a=1.5, c=0.0), agent("lp_thompson")]
    header("T = 10,000, 4,000 replications", "instance, agent", ["mean", "99 %", "99.9 %", "runs above 1,000"])
    for title, name in {"no edges": "E1", "isolated best": "E9"}.items():
        for player in players:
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
    names = [INDEX, "lp_thompson", "pooled_thompson"]
    header("T = 10,000, 400 replications, 99% quantile", "variant", [f"`{name}`" for name in names])
    for title, world in worlds.items():
        cells = [title]
        for name in names:
            try:
                cells.append(cell(regret(world, agent(name), 10_000, 400), 0.99))
            except UnsupportedProblem:
                cells.append("left out")
        row(cells)


def corner_instances(draw: int) -> dict[str, Spec]:
    """Late and lost feedback, extreme rates and little noise, on the random instances of one number."""
    uniform = np.random.default_rng(draw).uniform
    karate = {"graph": networkx.karate_club_graph(), "weights": "ignore", "draw": draw}
    cycle = {"graph": "cycle", "n_arms": 20, "draw": draw}

    def rates(low: float, high: float, **more: Any) -> Spec:
        return environment("bernoulli_side_observations", means=uniform(low, high, 12), graph="cycle", **more)

    return {
        "karate club, delay 100": gaussian(**karate, delay=100),
        "karate club, exponential delay 200": gaussian(**karate, delay="exponential:200"),
        "cycle of 20, batches of 500": gaussian(**cycle, batch_every=500),
        "cycle of 20, half the feedback lost": gaussian(**cycle, missing=0.5),
        "cycle of 20, 90 % lost": gaussian(**cycle, missing=0.9),
        "rates of 0.2 to 1.2 %": rates(0.002, 0.012),
        "rates of 2 to 12 %": rates(0.02, 0.12),
        "rates of 2 to 12 %, batches of 200": rates(0.02, 0.12, batch_every=200),
        "rates of 40 to 60 %": rates(0.4, 0.6),
        "rates of 0 to 100 %": rates(0.0, 1.0),
        "rates of 95 to 99 %": rates(0.95, 0.99),
        "30 arms, no edges, noise 0.1": gaussian(graph="standard", n_arms=30, sigma=0.1, draw=draw),
        "30 arms, no edges, noise 0.02": gaussian(graph="standard", n_arms=30, sigma=0.02, draw=draw),
        "20 arms, noise of 0.05 to 20": gaussian(graph="random", n_arms=20, density=0.3, sigma=[0.05, 20], draw=draw),
    }


def corners() -> None:
    """The index beside two controls, on the problems of `corner_instances`. Each row has two instances."""
    columns = [f"`{INDEX}`", "`lp_thompson`", "Thompson without the graph"]
    header("T = 5,000, 2 instances, 32 replications", "problem", [*columns, "ratio to the better control"])
    random = np.random.default_rng(SEED)
    families = [corner_instances(draw) for draw in CORNER_DRAWS]
    for name, first in families[0].items():
        plain = "thompson_beta" if first.name.startswith("bernoulli") else "thompson_gaussian"
        players = [agent(INDEX), agent("lp_thompson"), agent(plain)]
        regrets = [np.mean([regret(one[name], player, 5000, 32) for one in families], axis=0) for player in players]
        ours = regrets[0]
        best = min(regrets[1:], key=np.mean)
        row([name, *map(cell, regrets), with_interval(ours.mean() / best.mean(), resampled_ratios(ours, best, random))])


def large() -> None:
    """Barabási-Albert graphs with a noise level of 0.5; too few replications for a quantile."""
    names = [INDEX, "lp_thompson", "pooled_thompson"]
    header("T = 20,000, 4 replications", "arms", [f"`{name}`" for name in names])
    for n_arms in (1000, 5000):
        world = gaussian(graph="barabasi_albert", n_arms=n_arms, sigma=0.5, draw=310)
        row([f"{n_arms:,}", *(cell(regret(world, agent(name), 20_000, 4)) for name in names)])


TABLES = {"held_out": held_out, "tail": tail, "uncertain": uncertain, "corners": corners, "large": large}

if __name__ == "__main__":
    chosen = sys.argv[1:] or list(TABLES)
    if unknown := [name for name in chosen if name not in TABLES]:
        sys.exit(f"there is no table '{unknown[0]}': choose from {', '.join(TABLES)}")
    for name in chosen:
        TABLES[name]()
