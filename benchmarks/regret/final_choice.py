"""Simple regret of the arm that looks best after 30 rounds: ``python benchmarks/regret/final_choice.py``, a minute.

30 arms in a row whose neighbours are similar, as the agents expect. Printed is by how much the mean of the arm with the
largest posterior mean lies below the best one, with 95 % intervals over 600 replications, for two levels of noise.
"""

import numpy as np

from bandits import Feedback, Streams, agent, environment

ARMS, ROUNDS, SIZE = 30, 30, 600


def lost(name: str, noise: float) -> np.ndarray:
    world = environment("gaussian", prior="smooth:0.2", n_arms=ARMS, sd=noise).build(Streams(1, SIZE))
    player = agent(name, center=0.0, spread=1.0).build(world.problem, Streams(1, SIZE).for_agent())
    for t in range(1, ROUNDS + 1):
        action = player.act(t).copy()
        feedback = world.step(t, action)
        player.update(t, action, Feedback(feedback.reward.copy(), feedback.regret.copy()))
    return world.means.max(axis=0) - world.means[player.mean.argmax(axis=0), np.arange(SIZE)]


if __name__ == "__main__":
    for one in ("gp_kg", "gp_ucb", "gp_thompson", "gp_ei"):
        losses = [lost(one, noise) for noise in (0.1, 1.0)]
        print(one, *(f"{x.mean():.3f} +- {1.96 * x.std() / SIZE**0.5:.3f}" for x in losses))
