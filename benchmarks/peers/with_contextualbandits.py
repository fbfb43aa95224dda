"""contextualbandits: its online LinUCB in our loop. All of its policies need contexts."""
# /// script
# dependencies = ["contextualbandits==0.3.30"]
# ///

import numpy as np
from contextualbandits.online import LinUCB
from harness import K, measure, play_linear


def linear(replications, horizon, seed, workers):
    def make(seed):
        agent = LinUCB(
            K,
            alpha=1.0,
            lambda_=1.0,
            fit_intercept=False,
            method="sm",
            ucb_from_empty=True,
            beta_prior=None,
            random_state=seed + 1,
            njobs=workers,
        )
        seen = []

        def choose(context):
            return int(agent.predict(context[None])[0]) if seen else 0  # it predicts only after it has seen data

        def learn(context, arm, reward):
            seen[:] = [True]
            agent.partial_fit(context[None], np.array([arm]), np.array([reward]))

        return choose, learn

    return play_linear(make, replications, horizon, seed)


if __name__ == "__main__":
    measure("contextualbandits", {"LinUCB": linear}, workers="LinUCB")
