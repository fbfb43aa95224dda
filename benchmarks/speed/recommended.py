"""CPU time of the recommended agents, beside the agents for an unknown horizon.

    python benchmarks/speed/recommended.py

Each time is the least of three runs, so compilation does not count. One minute on one core.
"""

import time
import timeit
from functools import partial

from bandits import environment, simulate

HORIZON = 10_000
GRAPH_AGENTS = ("horizon_index", "information_index")
TEAM_AGENTS = ("sharing_ucb", "clustered_thompson")


def on_graph(n_arms: int, family: str = "gaussian"):
    return environment(f"{family}_side_observations", graph="barabasi_albert", n_arms=n_arms, draw=1)


WORKLOADS = {  # instance, agents and replications
    "20 Gaussian arms": (on_graph(20), GRAPH_AGENTS, 64),
    "100 Gaussian arms": (on_graph(100), GRAPH_AGENTS, 32),
    "1,000 Gaussian arms": (on_graph(1000), GRAPH_AGENTS, 8),
    "10,000 Gaussian arms": (on_graph(10_000), GRAPH_AGENTS, 2),
    "100 Bernoulli arms": (on_graph(100, "bernoulli"), GRAPH_AGENTS, 32),
    "12 learners, 24 arms": (environment("collaborative", n_learners=12, n_bandits=2, n_arms=24), TEAM_AGENTS, 16),
}

if __name__ == "__main__":
    for title, (instance, names, replications) in WORKLOADS.items():
        seconds = []
        for name in names:
            play = partial(simulate, instance, name, horizon=HORIZON, replications=replications, checkpoints=1)
            seconds.append(min(timeit.repeat(play, timer=time.process_time, repeat=3, number=1)))
        ours, theirs = seconds
        print(f"{title}: {names[0]} {ours:.2f} s, {names[1]} {theirs:.2f} s, ratio {ours / theirs:.2f}", flush=True)
