"""In-context learning: softmax attention adapts its window to the functions in its context (Collins et al. 2024).

The window is the bandwidth of attention, seen as a kernel smoother. It is learnt for affine functions of several slopes
L, noise levels sigma and context lengths n. In theory only n L^2 / sigma^2 matters, the "signal" (`window_theory`). The
control is the best window for one signal, used for all. `window_figure` draws the windows of a run. The results are in
docs/learning-theory.md.
"""

from bandits import NeuralExperiment, register_experiment, run_as_script, trial

_STEEP = (0.5, 1.0, 2.0, 4.0, 8.0)

EXPERIMENT = register_experiment(
    NeuralExperiment(
        name="attention_window",
        summary="In-context learning: softmax attention learns the best window for any slope and noise.",
        claim="The steeper the functions and the less noise, the narrower is the window that softmax attention learns "
        "(Collins et al. 2024).",
        trials=[
            *(trial("attention_window", method=method, lipschitz=L) for method in ("learnt", "fixed") for L in _STEEP),
            *(trial("attention_window", noise_std=noise_std) for noise_std in (0.3, 3.0)),
            *(trial("attention_window", examples=examples) for examples in (30, 300)),
        ],
        about=[trial("attention_window", lipschitz=8.0)],
        against=[trial("attention_window", method="fixed", lipschitz=8.0)],
        replications=10,
        seed=1,
        keep=0,
        smoke={"replications": 5, "*.steps": 300},
    ),
    source="Collins et al. (2024)",
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
