"""Learning to actively learn: a sampling rule that is trained against its worst instances, beside known rules.

Ten Bernoulli arms and thirty pulls. Every replication trains separate networks, and has separate test instances. No
rule is tuned. A few minutes on two cores; --full trains longer, with more seeds.

References:
    Zhang, Jain and Jamieson, "Learning to Actively Learn: A Robust Approach", arXiv:2010.15382, 2020.
"""

from typing import Any

from bandits import NeuralExperiment, register_experiment, run_as_script, trial
from bandits.experiments.pure_exploration.sampling_rule import KNOWN, LEARNED


def _declare_rules(**sizes: int) -> dict[str, Any]:
    """Return the experiment's ``trials``, ``about`` and ``against``: "minimax" is compared with all other rules."""
    rules = {method: trial("sampling_rule", method=method, **sizes).named(method) for method in (*LEARNED, *KNOWN)}
    return {"trials": list(rules.values()), "about": [rules["minimax"]], "against": [rules["minimax"]]}


EXPERIMENT = register_experiment(
    NeuralExperiment(
        name="learned_sampling",
        summary="Learning to actively learn: a trained sampling rule for 10 arms and 30 pulls, against known ones.",
        claim="With a few dozen pulls, one adversarially trained sampling rule (minimax) competes with the best rule "
        "that is learned for each class of difficulty (specialists) (Zhang, Jain and Jamieson 2020).",
        **_declare_rules(),
        replications=10,
        seed=2020,
        keep=0,
        smoke={"replications": 4, **_declare_rules(steps=100, instances=96, episodes=64)},
    ),
    source="Zhang, Jain and Jamieson (2020)",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
