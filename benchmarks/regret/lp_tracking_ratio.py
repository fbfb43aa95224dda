"""Regret of LP tracking with and without its guarantee, beside the recalled algorithm of Atsidakou et al.

Prints regret divided by the lower bound C ln T at T = 1e6, with 95 % intervals. About two minutes on one core.
"""

from bandits import agent, simulate
from bandits.experiments import WORKED_INSTANCES

AGENTS = [agent("lp_tracking"), agent("lp_tracking", c=3), agent("atsidakou")]

if __name__ == "__main__":
    instances = [WORKED_INSTANCES[name] for name in ("E1", "E3", "E10")]
    table = simulate(instances, AGENTS, horizon=1_000_000, replications=32, seed=2022).summary()
    ratios = table[["regret", "low", "high"]].div(table["bound"], axis=0).round(2)
    print(table[["environment", "agent"]].join(ratios).to_string(index=False))
