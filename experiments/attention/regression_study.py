"""In-context regression: softmax attention against linear attention (Collins et al. 2024).

Linear attention fails on a cosine, as on every even function. On lines through the origin linear attention is ahead, as
expected, and on 442 real patients by a little. No layer is needed for lines: least squares in each context is better
than both.

At full size a small GPT-2 reads the same contexts. The results are in docs/learning-theory.md.
"""

from bandits import NeuralExperiment, register_experiment, run_as_script, trial

_DATA = ("cosine", "diabetes", "linear")
_QUICK = [
    trial("attention_regression", data=data, method=method)
    for data in _DATA
    for method in ("softmax", "linear", "cross_validated", "least_squares")
]

EXPERIMENT = register_experiment(
    NeuralExperiment(
        name="attention_regression",
        summary="In-context regression: softmax against linear attention and least squares, on three data sets.",
        claim="Softmax attention adapts to functions that linear attention cannot adapt to (Collins et al. 2024).",
        trials=[*_QUICK, *(trial("attention_regression", data=data, method="gpt2") for data in _DATA)],
        about=[trial("attention_regression", data=data, method="softmax") for data in _DATA],
        against=[trial("attention_regression", data=data, method="linear") for data in _DATA],
        replications=10,
        seed=1,
        keep=0,
        smoke={"trials": _QUICK, "replications": 5, "*.steps": 300},
    ),
    source="Collins et al. (2024)",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
