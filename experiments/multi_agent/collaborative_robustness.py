"""Decentralised multi-agent bandits: sharing of statistics and gossip over bandits, graphs, faults and attacks.

30 learners and 25 Bernoulli arms, whose means are drawn uniformly from (0.05, 0.95). No constant of any agent was
chosen on these instances. Independent Thompson sampling is the control, and `centralised`, which knows who shares a
bandit and needs no network, is the reference. Graphs, faults and attacks have 3 bandits, and learner i plays bandit
i mod 3. In "one arm differs", one learner's worst arm is raised above all others: no other learner can report that arm.
"""

import random
from typing import Any

from bandits import Experiment, agent, environment, register_experiment, run_as_script
from bandits.simulation.specs import Spec

N_LEARNERS = 30
N_ARMS = 25

draw = random.Random(1933)
MEANS = [[round(0.05 + 0.9 * draw.random(), 3) for _ in range(N_ARMS)] for _ in range(N_LEARNERS)]
RAISED = [0.99 if mean == min(MEANS[0]) else mean for mean in MEANS[0]]

SETTINGS: dict[str, dict[str, Any]] = {
    "1 bandit": {"means": MEANS[:1]},
    **{f"{m} bandits": {"means": MEANS[:m]} for m in (3, 6, 15, 30)},
    "groups of 20, 6, 3 and 1": {"means": MEANS[:4], "assignment": [0] * 20 + [1] * 6 + [2] * 3 + [3]},
    "30 similar bandits": {"means": None, "instance": "similar", "n_bandits": N_LEARNERS, "n_arms": N_ARMS},
    "one arm differs": {"means": [MEANS[0], RAISED], "assignment": [0] * 29 + [1]},
    **{graph: {"network": graph} for graph in ("ring", "star", "grid")},
    "random graph": {"network": "erdos_renyi", "edge_probability": 0.15},
    "half lost": {"loss": 0.5},
    "all lost": {"loss": 1.0},
    "delay 1000": {"message_delay": 1000},
    "8 away until 5000": {"away": [[learner, 1, 5000] for learner in range(8)]},
    "split until 5000": {"splits": [[1, 5000, 15]]},
    "10 messages each": {"budget": 10},
    **{
        f"3 malicious: {attack}": {"malicious": [0, 1, 2], "attack": attack}
        for attack in ("hide_best", "invert", "praise_worst", "forge")
    },
}


def _declare_environment(title: str) -> Spec:
    parameters = {"n_learners": N_LEARNERS, "means": MEANS[:3]} | SETTINGS[title]
    return environment("collaborative", **parameters).named(title)


EXPERIMENT = register_experiment(
    Experiment(
        name="collaborative_robustness",
        summary="Decentralised multi-agent bandits: sharing of statistics and gossip, under faults and attacks.",
        environments=[_declare_environment(title) for title in SETTINGS],
        agents=[
            agent("thompson_beta"),
            agent("gossip"),
            agent("sharing_ucb"),
            agent("clustered_thompson"),
            agent("centralised", learner="thompson_beta"),
        ],
        horizon=10_000,
        replications=20,
        seed=1933,
        checkpoints=60,
        smoke={"horizon": 30, "replications": 2, "checkpoints": 5},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
