"""CPU time and peak memory of ``bandits run`` and ``bandits show`` for the study ``sampling``.

    python benchmarks/speed/sampling_size.py SAMPLES [FOLDER]

Two methods each keep SAMPLES images of 32 x 32 pixels, and KID compares them with as many real images. The denoiser and
the judge cost almost nothing, so the figures are the study's own overhead. This file is also the denoiser's plug-in.
"""

from __future__ import annotations

import json
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np
import psutil

from bandits.neural.methods.diffusion.denoisers import register_denoiser

BATCH = 250  # samples of a replication
FEATURES = 32
SD = 0.3  # of the pixels


@register_denoiser(shape=(3, 32, 32))
def gaussian_pixels(x: Any, sigma: Any) -> Any:
    """Denoise independent normal pixels exactly."""
    return x * (SD**2 / (SD**2 + sigma**2)).view(-1, 1, 1, 1)


def save_inputs(folder: Path, samples: int) -> None:
    """Save real images of the denoiser's law, and a judge with random weights."""
    import transformers

    transformers.set_seed(0)
    config = transformers.ResNetConfig(embedding_size=4, hidden_sizes=[FEATURES], depths=[1])
    transformers.ResNetModel(config).save_pretrained(folder / "judge")
    settings = {"image_processor_type": "ViTImageProcessor", "do_resize": False}
    (folder / "judge/preprocessor_config.json").write_text(json.dumps(settings))

    rng = np.random.default_rng(0)
    batches = (rng.normal(127.5, 127.5 * SD, (BATCH, 32, 32, 3)) for _ in range(samples // BATCH))
    np.save(folder / "real.npy", np.concatenate([batch.round().clip(0, 255).astype(np.uint8) for batch in batches]))


def measure_command(*arguments: str) -> None:
    """Run a command of bandits, and print the CPU time and the peak resident memory of all its processes."""
    command = psutil.Popen([sys.executable, "-m", "bandits", *arguments])
    seconds = {}
    peak = 0
    while command.poll() is None:
        with suppress(psutil.NoSuchProcess):
            processes = [command, *command.children(recursive=True)]
            seconds |= {process.pid: sum(process.cpu_times()[:2]) for process in processes}
            peak = max(peak, sum(process.memory_info().rss for process in processes))
        time.sleep(0.5)

    if command.returncode:
        sys.exit(f"bandits {arguments[0]} has failed")
    print(f"{arguments[0]}: {sum(seconds.values()):.0f} s, {peak / 1e9:.2f} GB", flush=True)


def main(samples: int, folder: Path) -> None:
    """Measure both commands."""
    save_inputs(folder, samples)

    parameters = {"judge": folder / "judge", "samples": BATCH, "fine": 0, "keep_samples": "true"}
    options = [f"--set=*.{name}={value}" for name, value in parameters.items()]
    options += [f"--plugin={__file__}", "--model=gaussian_pixels", f"--images={folder / 'real.npy'}"]
    options += ["--agents=ddim(evaluations=10),dpm_solver(evaluations=10)", f"--replications={samples // BATCH}"]
    measure_command("run", "sampling", *options, "--full", "--quiet", "--backend=serial", f"--out={folder / 'run'}")
    measure_command("show", str(folder / "run"))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(int(sys.argv[1]), Path(sys.argv[2] if sys.argv[2:] else temporary))
