"""Sample quality against network evaluations: the schedulers of diffusers and your samplers, at equal budgets.

bandits run sampling --plugin mine.py --agents +mine --report
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from bandits import NeuralExperiment, register_experiment, run_as_script, trial
from bandits.simulation.specs import Spec

_BASELINES = ("ddim", "ddpm", "heun", "dpm_solver", "unipc")
_REFERENCE = ("dpm_solver",)
_BUDGETS = (5, 10, 20, 40)  # they divide the 1000 noise levels, as DDIMScheduler needs


def _declare(name: str, methods: Sequence[str], budgets: Sequence[int], **more: Any) -> list[Spec]:
    """Declare each method at each budget."""
    return [trial(name, method=method, evaluations=budget, **more) for budget in budgets for method in methods]


def _declare_on_mixture(methods: Sequence[str]) -> list[Spec]:
    """Declare methods without guidance, and with guidance at twice the budgets."""
    guided = _declare("sample_mixture", methods, [2 * budget for budget in _BUDGETS], scale=3.0)
    return _declare("sample_mixture", methods, _BUDGETS) + guided


def _declare_on_pipeline(budgets: Sequence[int], **more: Any) -> dict[str, Any]:
    """Return the trials and references of a study of a pipeline."""
    return {
        "trials": _declare("sample_pipeline", ("converged", *_BASELINES), budgets, **more),
        "against": _declare("sample_pipeline", _REFERENCE, budgets, **more),
    }


# "converged" comes first, so that the seconds of the fine solution are not those of a sampler.
EXPERIMENT = register_experiment(
    NeuralExperiment(
        name="sampling",
        summary="Sample quality against network evaluations: the schedulers of diffusers, and your samplers.",
        trials=_declare_on_mixture(("converged", "exact", *_BASELINES)),
        against=_declare_on_mixture(_REFERENCE),
        replications=8,
        seed=30,
        smoke={"replications": 2, "*.samples": 128},
        pretrained=NeuralExperiment(
            name="sampling",
            summary="Samplers of a pre-trained pipeline: KID and ODE error against network evaluations.",
            **_declare_on_pipeline(_BUDGETS),
            replications=10,
            seed=30,
            keep=2,
            smoke={"replications": 2, **_declare_on_pipeline(_BUDGETS[:2], samples=4, fine=81)},
        ),
    )
)

if __name__ == "__main__":
    run_as_script(EXPERIMENT)
