"""Slopes of the regret of `lp_tracking` over C ln T, at horizons that cannot be played.

    python benchmarks/regret/fast_forward.py

The first 3,000 rounds are exact. Then ln t grows in steps. At each step the agent's own `act` explores, round by round,
until its test passes; the exploitation rounds up to the next step are drawn as one Gaussian sum. This approximation
does not charge wrong exploitation after round 3,000, and does not test between steps. From t = 1e15 on, only the
exploration level f(t) grows. One minute on one core.
"""

import math
from itertools import pairwise

import numpy as np
from scipy import stats

from bandits import Streams, agent, environment
from bandits.experiments import WORKED_INSTANCES

SEED = 6400
REPLICATIONS = 32
EXACT_ROUNDS = 3000
STEP = 1.0  # of ln t
LAST_LEVEL = math.log(1e15)  # counts of rounds stay exact in a float64
EXPONENTS = (15, 50)  # of the horizons, to base 10

# Any split of the plays within a clique solves the linear program.
SEVERAL_SOLUTIONS = environment(
    "gaussian_side_observations", means=[1.0] + [0.5] * 15, graph=np.arange(1, 16).reshape(3, 5).tolist()
)
INSTANCES = {
    "three cliques: several solutions": SEVERAL_SOLUTIONS,
    "4 arms without edges": WORKED_INSTANCES["E1"],
}


class FastForward:
    """Replications of `lp_tracking` whose statistics are written from outside, for many plays at once."""

    def __init__(self, instance):
        streams = Streams(SEED, REPLICATIONS)
        self.player = agent("lp_tracking").build(instance.build(streams).problem, streams)
        self.means = np.array(instance.given["means"])
        self.random = np.random.default_rng(SEED)
        self.regret = np.zeros(REPLICATIONS)
        for t in range(1, EXACT_ROUNDS + 1):
            self.play_round(t, exploits=True)

        self.t = EXACT_ROUNDS
        self.level = math.log(EXACT_ROUNDS)
        self.player.budget = lambda t: self.level

    def add_plays(self, action, count):
        """Draw the observations of ``count`` plays of each replication's arm."""
        player = self.player
        weight = player.side.precision[action].T * count
        noise = np.sqrt(weight) * self.random.standard_normal(weight.shape)
        player.information += weight
        information = np.maximum(player.information, 1e-200)
        player.mean += (weight * (self.means[:, None] - player.mean) + noise) / information
        player.width[:] = information**-0.5
        player.pulls[action, np.arange(REPLICATIONS)] += count

    def play_round(self, t, exploits):
        """Play in the replications that explore, or with ``exploits`` in all; return whether any has played."""
        action = self.player.act(t)
        plays = self.player._exploring | exploits
        self.player.explored += self.player._exploring
        self.add_plays(action, plays)
        self.regret += plays * (self.means.max() - self.means[action])
        return plays.any()

    def advance_to(self, level):
        """Return the regret of each replication when ln t has reached the level."""
        while self.level < level:
            self.level = min(level, self.level + STEP)
            t = int(math.exp(min(self.level, LAST_LEVEL)))
            self.add_plays(self.player.mean.argmax(axis=0), t - self.t)
            self.t = t
            while self.play_round(t, exploits=False):
                pass
        return self.regret.copy()


def main():
    levels = np.array(EXPONENTS) * math.log(10)
    spans = " | ".join(f"slope, 1e{first} to 1e{last}" for first, last in pairwise(EXPONENTS))
    print(f"| instance | {spans} |\n|---|" + "--:|" * (len(EXPONENTS) - 1))
    for title, instance in INSTANCES.items():
        runs = FastForward(instance)
        regrets = [runs.advance_to(level) for level in levels]
        constant = instance.build(Streams()).bound().constants[0]
        slopes = np.diff(regrets, axis=0) / (constant * np.diff(levels)[:, None])

        critical = stats.t.ppf(0.975, REPLICATIONS - 1)
        cells = [f"{slope.mean():.2f} ± {critical * stats.sem(slope):.2f}" for slope in slopes]
        print(f"| {title} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
