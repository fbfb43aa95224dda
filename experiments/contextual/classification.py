"""Classification with bandit feedback: three labelled data sets as contextual bandits.

Digits (10 classes), breast cancer (2), and a synthetic set with the shape of Covertype (7 unbalanced classes). Regret
counts errors, and so is linear where no rule is right on all rows. `ucb1` ignores the features and finds the most
frequent class: the control. The neural agents alone can learn rules that are not linear.

`neural_ucb_auto` and `neural_thompson_auto` have their defaults, which were chosen partly on these data. Each other
agent has one of six settings, tried on other replications of 2,000 rounds: the chosen setting is good on all three
sets, and is usually the one that explores least. SquareCB also plays with the theoretical rate, which explores nearly
all the time over so few rounds. Needs scikit-learn (`pip install -e ".[data]"`). Some minutes on two cores, seconds
with --smoke.

References:
    Bietti, Agarwal and Langford, "A Contextual Bandit Bake-off", JMLR 22 (2021), for the setting; the data sets, agents
    and sizes are this project's.
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

EXPERIMENT = register_experiment(
    Experiment(
        name="classification",
        summary="Labelled data as contextual bandits: digits, breast cancer and a synthetic Covertype.",
        environments=[
            environment("classification", data=data) for data in ("digits", "breast_cancer", "covertype_like")
        ],
        agents=[
            agent("linucb_disjoint", alpha=0.05),
            agent("lin_ts", scale=0.05),
            agent("epsilon_greedy_linear", epsilon=0.0),
            agent("squarecb"),
            agent("squarecb", gamma=3000.0),
            agent("bootstrapped_linear", replicates=5, prior_sd=0.03),
            agent("logistic_thompson", v=0.1),
            agent("neural_linear", scale=0.05),
            agent("neural_ucb", scale=0.01),
            agent("neural_thompson", scale=0.05),
            agent("neural_ucb_auto"),
            agent("neural_thompson_auto"),
            agent("ucb1"),
        ],
        horizon=4000,
        replications=20,
        seed=2021,
        checkpoints=tuple(range(40, 4001, 40)),
        smoke={"horizon": 60, "replications": 4, "checkpoints": 20},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
