"""Regret against the quantity of a graph in which each setting states its theory.

Left: 48 learners on a ring average their statistics by consensus. The rings differ in how far a learner's links reach.
Right: one learner has side observations within disjoint cliques, whose number is the independence number.

    python regret_against_graphs.py
"""

import networkx as nx
from matplotlib.figure import Figure

from bandits import Experiment, agent, environment, run

ARMS = environment("bernoulli", means=[0.7] + [0.4] * 11)
RINGS = {f"ring of reach {k}": nx.circulant_graph(48, range(1, k + 1)) for k in (1, 2, 4, 8, 16, 24)}
CLIQUES = {f"cliques of {size}": nx.caveman_graph(12 // size, size) for size in (1, 2, 3, 4, 6, 12)}


def main():
    teams = [environment("multi_agent", of=ARMS, network=ring).named(title) for title, ring in RINGS.items()]
    layers = [environment("graph_feedback", of=ARMS, graph=graph).named(title) for title, graph in CLIQUES.items()]
    worlds = [world.in_group(world.name) for world in teams + layers]
    consensus = [agent("consensus_ucb", bonus="coop"), agent("consensus_thompson")]
    agents = [spec.in_group("multi_agent") for spec in consensus]
    agents += [agent(name).in_group("graph_feedback") for name in ("ucb_n", "exp3_set")]
    study = Experiment(name="graphs", environments=worlds, agents=agents, horizon=1000, replications=32)
    log = run(study, "results/graphs")

    figure = Figure(figsize=(9, 3.4), layout="constrained")
    panels = [("multi_agent", "spectral_gap", "xy"), ("graph_feedback", "independence_number", "none")]
    for ax, (name, against, scales) in zip(figure.subplots(1, 2), panels, strict=True):
        part = log.select(environments=[name])
        print(f"Mean regret\n{part.pivot(against).round(1).to_string()}")
        part.plot(against=against, ax=ax, log=scales, bound=False)
    figure.savefig("regret_against_graphs.png")


if __name__ == "__main__":
    main()
