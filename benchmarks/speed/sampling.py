"""A sampler of the study ``sampling`` against diffusers' own pipeline: CPU time for the same images.

    python benchmarks/speed/sampling.py [MODEL] [STEPS]

MODEL is a pipeline on pixels, by default google/ddpm-cifar10-32. The study's time is that of a whole replication of
three samples, with its counter, metrics and PNG file. It leaves out KID, and the fine solution that all samplers share.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from functools import partial
from statistics import median

import diffusers
import torch

from bandits import trial
from bandits.neural.batch import Batch
from bandits.neural.trials.model_cache import ModelCache

REPEATS = 3
SAMPLES = 3
SCHEDULERS = {"ddpm": diffusers.DDPMScheduler, "dpm_solver": diffusers.DPMSolverMultistepScheduler}


def measure_seconds(function: Callable[[], object]) -> float:
    """Return the CPU time of a call."""
    start = time.process_time()
    function()
    return time.process_time() - start


def main(model: str = "google/ddpm-cifar10-32", steps: str = "10") -> None:
    """Print the median times of alternating runs, and their ratio."""
    torch.set_num_threads(1)
    make_batch = partial(Batch, 0, [0], torch.device("cpu"), ModelCache(limit=2**33))
    adapter = make_batch().pretrained(model, family="denoiser")

    def run_trial(method: str) -> None:
        spec = trial("sample_pipeline", method=method, model=model, evaluations=int(steps), samples=SAMPLES, fine=5)
        spec.build().run(make_batch())

    run_trial("converged")
    for method, scheduler in SCHEDULERS.items():
        settings = {"timestep_spacing": "trailing", "clip_sample": False}
        pipeline = diffusers.DDPMPipeline(
            adapter.unet, scheduler.from_config(adapter.pipeline.scheduler.config | settings)
        )
        pipeline.set_progress_bar_config(disable=True)

        contenders = (partial(run_trial, method), partial(pipeline, SAMPLES, num_inference_steps=int(steps)))
        times = [[measure_seconds(contender) for contender in contenders] for _ in range(REPEATS)]
        ours, theirs = map(median, zip(*times, strict=True))
        print(f"{method}: study {ours:.2f} s, diffusers {theirs:.2f} s, ratio {ours / theirs:.2f}")


if __name__ == "__main__":
    main(*sys.argv[1:])
