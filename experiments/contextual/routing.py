"""Language model routing as a contextual bandit: choose a model for each request, by accuracy and cost.

2,400 requests were put to three language models and a calculator (`benchmarks/neural/language_models.py`). A right
answer brings 1 point. The largest model costs 0.10, a smaller model 0.02, and the calculator nothing.
Agents see eight features computed from the words of a request, and choose a model.

Agents play twice: with default parameters, and with the best of six settings. The settings were tried on other
replications (seed 5, with the same table): alpha and scale from 0.02 to 1, epsilon from 0 to 0.2, gamma from 30 to
10,000, prior_sd from 0.03 to 10. `ucb1` does not read the request. `always` asks the model that is best for all
requests together. Two minutes on two cores.
"""

from bandits import Experiment, agent, environment, register_experiment, run_as_script

EXPERIMENT = register_experiment(
    Experiment(
        name="routing",
        summary="Language model routing as a contextual bandit: choose a model for each request.",
        environments=[environment("scored", costs=[0.0, 0.02, 0.02, 0.1])],
        agents=[
            agent("linucb_disjoint"),
            agent("linucb_disjoint", alpha=0.4),
            agent("lin_ts"),
            agent("lin_ts", scale=0.2),
            agent("neural_linear"),
            agent("neural_linear", scale=0.2),
            agent("squarecb"),
            agent("squarecb", gamma=300.0),
            agent("bootstrapped_linear"),
            agent("bootstrapped_linear", prior_sd=0.03),
            agent("epsilon_greedy_linear"),
            agent("epsilon_greedy_linear", epsilon=0.05),
            agent("always"),
            agent("ucb1"),
            agent("uniform"),
            agent("oracle"),
        ],
        horizon=2000,
        replications=100,
        seed=1,
        smoke={"horizon": 300, "replications": 10},
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
