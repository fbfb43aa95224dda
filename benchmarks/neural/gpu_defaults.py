"""The default batches and shares on a GPU: `fine_tune`, `sampling` and `inverse_problems` beside plain loops.

    python benchmarks/neural/gpu_defaults.py [--only fine_tune sampling inverse_problems]

RoBERTa-base and the UNet of google/ddpm-cifar10-32 have their real configurations and random weights, and the sentences
are random, so nothing is downloaded. All times are wall times. `fine_tune` is a whole command, with the start of its
workers. The loop over `Trainer` leaves out its imports, and is extrapolated from three trainings. The studies on images
are whole runs in this process, after a run that warms it up. With --tiny, small models check the script on a CPU.
"""

import argparse
import io
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import chdir, redirect_stderr, redirect_stdout
from functools import partial
from pathlib import Path

import diffusers
import numpy as np
import peft
import tokenizers
import torch
import transformers

from bandits import cli

DEVICE = "cuda" if torch.cuda.is_available() else "cpu"
RATE = 3e-4
WORDS = [f"w{i}" for i in range(1000)]
ROBERTA = {"vocab_size": 50265, "max_position_embeddings": 514, "type_vocab_size": 1, "layer_norm_eps": 1e-5}
TINY_ROBERTA = {"num_hidden_layers": 1, "hidden_size": 24, "intermediate_size": 32}
UNET = {
    "sample_size": 32,
    "block_out_channels": (128, 256, 256, 256),
    "down_block_types": ("DownBlock2D", "AttnDownBlock2D", "DownBlock2D", "DownBlock2D"),
    "up_block_types": ("UpBlock2D", "UpBlock2D", "AttnUpBlock2D", "UpBlock2D"),
    "attention_head_dim": None,
    "downsample_padding": 0,
    "flip_sin_to_cos": False,
    "freq_shift": 1,
    "norm_eps": 1e-6,
}
TINY_UNET = {"sample_size": 16, "block_out_channels": (8,) * 4, "norm_num_groups": 4, "layers_per_block": 1}


def time_call(function: Callable[[], object]) -> float:
    """Return the seconds of a call, with all work that it has left on the GPU."""
    start = time.perf_counter()
    function()
    if DEVICE == "cuda":
        torch.cuda.synchronize()
    return time.perf_counter() - start


def time_study(*words: str) -> float:
    """Return the seconds of a run on the saved pipeline, in this process."""
    command = ["run", *words, "--full", "--model", "ddpm", "--backend", "serial", "--quiet"]
    start = time.perf_counter()
    try:
        with redirect_stdout(said := io.StringIO()), redirect_stderr(said):
            cli.main([*command, "--out", str(Path(tempfile.mkdtemp(dir="."), "run"))])
    except SystemExit as end:
        if end.code:
            sys.exit(said.getvalue())
    return time.perf_counter() - start


def save_roberta(*, is_tiny: bool) -> list[dict[str, object]]:
    """Save the model, and pairs of sentences about as long as those of STS-B. Return the encoded training rows."""
    specials = {"bos_token": "<s>", "pad_token": "<pad>", "eos_token": "</s>", "unk_token": "<unk>"}
    vocabulary = {word: i for i, word in enumerate([*specials.values(), *WORDS])}
    words = tokenizers.Tokenizer(tokenizers.models.WordLevel(vocabulary, unk_token="<unk>"))
    words.pre_tokenizer = tokenizers.pre_tokenizers.WhitespaceSplit()
    words.post_processor = tokenizers.processors.RobertaProcessing(("</s>", 2), ("<s>", 0))
    tokenizer = transformers.PreTrainedTokenizerFast(tokenizer_object=words, model_max_length=512, **specials)
    tokenizer.save_pretrained("roberta")
    config = transformers.RobertaConfig(**ROBERTA | (TINY_ROBERTA if is_tiny else {}))
    transformers.RobertaModel(config).save_pretrained("roberta")

    random = np.random.default_rng(0)
    Path("pairs").mkdir()
    for split, n_rows in (("test", 64), ("dev", 64), ("train", 2000)):
        lengths = 4 + random.geometric(0.12, n_rows).clip(max=50)
        rows = [(*(" ".join(random.choice(WORDS, n)) for _ in "ab"), random.uniform(0, 5)) for n in lengths]
        lines = [f"{first}\t{second}\t{score:.2f}\n" for first, second, score in rows]
        Path(f"pairs/{split}.tsv").write_text("sentence1\tsentence2\tscore\n" + "".join(lines), encoding="utf-8")
    return [{"input_ids": tokenizer(first, second)["input_ids"], "labels": score} for first, second, score in rows]


def run_trainer(rows: list[dict[str, object]], steps: int, seed: int) -> None:
    """Load the model, train LoRA as the users of peft do, and evaluate."""
    model = transformers.AutoModelForSequenceClassification.from_pretrained("roberta", num_labels=1)
    model = peft.get_peft_model(model, peft.LoraConfig(task_type="SEQ_CLS", target_modules="all-linear"))
    settings = transformers.TrainingArguments(
        "trainer",
        max_steps=steps,
        per_device_train_batch_size=16,
        learning_rate=RATE,
        seed=seed,
        save_strategy="no",
        report_to=[],
        disable_tqdm=True,
        use_cpu=DEVICE == "cpu",
    )
    collator = transformers.DataCollatorWithPadding(transformers.AutoTokenizer.from_pretrained("roberta"))
    trainer = transformers.Trainer(model, settings, train_dataset=rows, data_collator=collator)
    trainer.remove_callback(transformers.PrinterCallback)
    trainer.train()
    trainer.evaluate(rows[:64])


def compare_fine_tuning(options: argparse.Namespace) -> None:
    """Print the wall time of the command and of the loop."""
    seeds, steps = (2, 2) if options.tiny else (options.seeds, options.steps)
    rows = save_roberta(is_tiny=options.tiny)
    command = [sys.executable, "-m", "bandits", "run", "fine_tune", "--full", "--model", "roberta", "--text", "pairs"]
    command += ["--agents", "lora", "--set", f"*.lr={RATE}", "--set", f"*.steps={steps}"]
    own = time_call(partial(subprocess.run, [*command, "--replications", str(seeds), "--out", "lora"], check=True))

    first, *later = (time_call(partial(run_trainer, rows, steps, seed)) for seed in range(3))
    plain = first + (seeds - 1) * np.mean(later)
    print(f"fine_tune, {seeds} x {steps} steps: {own:.1f} s; Trainer: {plain:.1f} s; ratio {own / plain:.2f}")


def save_pipeline(*, is_tiny: bool) -> diffusers.DDIMPipeline:
    """Save the pipeline, and return it."""
    torch.manual_seed(0)
    unet = diffusers.UNet2DModel(**UNET | (TINY_UNET if is_tiny else {}))
    pipeline = diffusers.DDIMPipeline(unet, diffusers.DDIMScheduler())
    pipeline.set_progress_bar_config(disable=True)
    pipeline.save_pretrained("ddpm")
    return pipeline


def compare_sampling(options: argparse.Namespace) -> None:
    """Print the network evaluations a second of the study and of diffusers, without and with TF32."""
    replications, steps, batches = (1, 5, (4,)) if options.tiny else (48, 20, (128, 256, 512))
    pipeline = save_pipeline(is_tiny=options.tiny).to(DEVICE)
    study = ["sampling", "--agents", f"ddim(evaluations={steps})", "--set", "*.fine=0", "--set", "*.judge="]

    for tf32 in (False, True):
        words = [*study, "--tf32"] if tf32 else study
        time_study(*words, "--replications", str(min(replications, 16)))
        own = 16 * replications * steps / time_study(*words, "--replications", str(replications))

        torch.backends.cudnn.allow_tf32 = tf32  # torch's default is True
        rates = {}
        for size in batches:
            sample = partial(pipeline, batch_size=size, output_type="np")
            sample(num_inference_steps=2)
            rates[size] = size * steps / time_call(partial(sample, num_inference_steps=steps))
        best = max(rates, key=rates.__getitem__)
        plain = f"diffusers: {rates[best]:,.0f} at a batch of {best}; ratio {own / rates[best]:.2f}"
        print(f"sampling, TF32 {'on' if tf32 else 'off'}: {own:,.0f} images a second; {plain}")


def compare_restoration(options: argparse.Namespace) -> None:
    """Print the steps of DPS a second, each on one image, with the default batch and with a batch of 2."""
    many, few, steps = (2, 2, 2) if options.tiny else (256, 8, 50)
    save_pipeline(is_tiny=options.tiny)
    study = ["inverse_problems", "--agents", "box", "--agents", "dps"]
    time_study(*study, "--set", "*.steps=2", "--replications", str(many))

    study += ["--set", f"*.steps={steps}"]
    own = many * steps / time_study(*study, "--replications", str(many))
    plain = few * steps / time_study(*study, "--replications", str(few), "--batch", "2")
    print(f"inverse_problems: {own:,.0f} images a second; at a batch of 2: {plain:,.0f}; ratio {own / plain:.1f}")


def main() -> None:
    """Print the chosen comparisons."""
    parts = {"fine_tune": compare_fine_tuning, "sampling": compare_sampling, "inverse_problems": compare_restoration}
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--only", nargs="+", choices=list(parts), default=list(parts), help="the studies")
    parser.add_argument("--seeds", type=int, default=13, help="replications of fine_tune")
    parser.add_argument("--steps", type=int, default=150, help="steps of each training")
    parser.add_argument("--tiny", action="store_true")
    options = parser.parse_args()

    transformers.logging.set_verbosity_error()
    transformers.logging.disable_progress_bar()
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        for name in options.only:
            parts[name](options)
            sys.stdout.flush()


if __name__ == "__main__":
    main()
