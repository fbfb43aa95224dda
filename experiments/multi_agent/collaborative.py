"""Decentralised multi-agent bandits: regret of context-aware and context-unaware gossip, by size and network.

The environment `collaborative` with N learners, M bandits and K arms: K = 40 with (N, M) = (24, 4), (40, 8) and (20, 2)
and K = 100 with (24, 4) on the complete network, and (24, 4) on the ring, which does not connect the learners of a
bandit, and on a random graph that does. With N = 40 each bandit has only 5 learners, so r = 6 gives groups of 5.
Independent Thompson sampling is the control. ``--dry-run`` predicts 12 minutes on two cores.

Provenance: the `chawla` agents are as recalled, not checked against the text; the others are this project's.

References:
    Chawla, Vial, Shakkottai and Srikant, "Collaborative Multi-Agent Heterogeneous Multi-Armed Bandits", ICML 2023.
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script
from bandits.simulation.specs import Spec


def _declare_environment(n_learners: int, n_bandits: int, n_arms: int, network: str = "complete") -> Spec:
    spec = environment("collaborative", n_learners=n_learners, n_bandits=n_bandits, n_arms=n_arms, network=network)
    if network == "erdos_renyi":
        spec = spec.with_parameters(connect_bandits=True)
    return spec.named(f"{n_learners} learners, {n_bandits} bandits, {n_arms} arms, {network.replace('_', '-')}")


EXPERIMENT = register_experiment(
    Experiment(
        name="collaborative",
        summary="Decentralised multi-agent bandits: context-aware and unaware gossip, no communication, full sharing.",
        environments=[
            _declare_environment(24, 4, 40),
            _declare_environment(24, 4, 40, "ring"),
            _declare_environment(24, 4, 40, "erdos_renyi"),
            _declare_environment(24, 4, 100),
            _declare_environment(40, 8, 40),
            _declare_environment(20, 2, 40),
        ],
        agents=[
            agent("isolated_ucb"),
            agent("gosine_context_unaware"),
            *(agent("gosine_context_aware", r=r) for r in (1, 2, 3, 6)),
            agent("same_bandit_gosine"),
            agent("centralised_ucb", stagger=True),
            agent("thompson_beta"),
            agent("chawla_context_unaware"),
            agent("chawla_context_aware", r=2),
            agent("gossip"),
        ],
        horizon=64_000,
        replications=100,
        seed=2023,
        checkpoints=tuple(sorted({*(round(64_000 ** (j / 120)) for j in range(121)), 1000, 8000, 27_000})),
        smoke={"horizon": 300, "replications": 4, "checkpoints": 20},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
