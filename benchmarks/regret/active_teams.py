"""Group regret of `broadcast_thompson` where learners are not always active, beside independent learners and UCB.

    python benchmarks/regret/active_teams.py

A cell has the mean and the half-width of its 95 % interval. The last column has the best constant c of a grid, which is
chosen for each instance on another seed. No instance had a part in the design of `broadcast_thompson`.
"""

import warnings

import numpy as np
import pandas as pd

from bandits import agent, environment, simulate
from bandits.errors import AssumptionWarning
from bandits.simulation.specs import Spec

HORIZON = 1500
REPLICATIONS = 20
GRID = (0.03, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0)
CLICKS = "bernoulli(means=[0.35, 0.6, 0.7, 0.2, 0.5, 0.55])"


def declare_team(of: str, n_learners: int, **options: object) -> Spec:
    return environment("multi_agent", of=of, n_learners=n_learners, **{"activity": 0.4} | options)


def declare_two_bandits(second: list[float]) -> Spec:
    return declare_team("bernoulli", 6, per_bandit={"means": [[0.3, 0.7, 0.5], second]})


TEAMS = {
    "2 close arms, 3 learners": declare_team("bernoulli(means=[0.45, 0.55])", 3),
    "20 drawn arms, grid of 9": declare_team("bernoulli(prior=uniform, n_arms=20)", 9, network="grid", activity=0.2),
    "rare clicks, 6 learners": declare_team("bernoulli(means=[0.02, 0.01, 0.06, 0.03])", 6),
    "star of 5, unequal activity": declare_team(CLICKS, 5, network="star", activity=[0.1, 0.9, 0.5, 0.3, 0.2]),
    "ring of 6, 60 % loss": declare_team(CLICKS, 6, network="ring", loss=0.6),
    "5 learners, messages 100 rounds late": declare_team(CLICKS, 5, message_delay=100),
    "5 learners, 3 join late": declare_team(CLICKS, 5, joins=[1, 1, 200, 500, 900]),
    "scores in [0, 1], 4 learners": declare_team("arms(family=clipped_gaussian, means=[0.5, 0.7, 0.6], sd=0.2)", 4),
    "Gaussian, ring of 7": declare_team("gaussian(means=[9.2, 10, 9.7, 8.5, 9.5], sd=1)", 7, network="ring"),
    "Gaussian, unequal noise, delay 30": declare_team("gaussian(means=[0, 1, 0.6], sd=[3, 1, 0.5])", 4, delay=30),
    "two bandits, the same best arm": declare_two_bandits([0.4, 0.6, 0.2]),
    "two bandits, different best arms": declare_two_bandits([0.7, 0.3, 0.4]),
}


def measure(team: Spec, players: list[Spec], seed: int) -> pd.DataFrame:
    return simulate(team, players, horizon=HORIZON, replications=REPLICATIONS, checkpoints=1, seed=seed).summary()


def main() -> None:
    warnings.simplefilter("ignore", AssumptionWarning)  # the last two teams break an assumption on purpose
    print("| instance | `broadcast_thompson` | independent Thompson | `broadcast_ucb` | tuned `broadcast_ucb` |")
    print("|---|--:|--:|--:|--:|")
    for title, team in TEAMS.items():
        grid = [agent("broadcast_ucb", c=c) for c in GRID]
        tuned = grid[np.argmin(measure(team, grid, seed=1)["regret"])]
        independent = agent("thompson_gaussian" if team.parameters["of"].name == "gaussian" else "thompson_beta")

        players = [agent("broadcast_thompson"), independent, agent("broadcast_ucb"), tuned]
        rows = [measure(team, [player], seed=2).iloc[0] for player in players]
        cells = [f"{row['regret']:.1f} ± {row['high'] - row['regret']:.1f}" for row in rows]
        print(f"| {title} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
