"""Parameters with which each built-in trial runs in a moment."""

from bandits.experiments.attention import attention_regression
from bandits.experiments.diffusion import noise_trials, reference_images
from bandits.experiments.diffusion.constrained_series import METHOD_NAMES as ON_SERIES
from bandits.experiments.diffusion.inverse_problems import OPERATORS
from bandits.experiments.diffusion.restoration_trials import RestoreMixture
from bandits.experiments.diffusion.restore_images import RestoreDigits
from bandits.experiments.peft import meta_lora_digits, meta_lora_linear, meta_lora_shallow
from bandits.experiments.representations import infonce_images, multitask_digits, multitask_directions
from bandits.neural.methods.unlearning.methods import CLASSIFICATION, REGRESSION

DIGITS = {"steps": 2, "training": 0.0004}
SERIES = {"models": 1, "train_steps": 2, "samples": 3, "steps": 2}
LINEAR = {"d": 4, "samples": 10, "new_samples": 5, "steps": 3}
TRIALS = {
    "restore_digits": [
        *({"method": method, **DIGITS} for method in RestoreDigits.methods),
        *({"method": "psld", "operator": operator, **DIGITS} for operator in OPERATORS),
        *({"method": "ddrm", "operator": operator, **DIGITS} for operator in OPERATORS),
    ],
    "restore_mnist": [{"method": "psld", **DIGITS}],
    "restore_mixture": [
        *({"method": method, "steps": 2, "chains": 4} for method in RestoreMixture.methods),
        *({"method": "ddrm", "operator": operator, "steps": 2, "chains": 4} for operator in OPERATORS),
    ],
    "constrained_series": [
        *({"method": method, **SERIES} for method in ON_SERIES if method != "exact"),
        *({"method": "cps", "series": series, **SERIES, "eta": 1.0} for series in ("temperatures", "weather")),
        {"method": "exact", "prior": "gaussian", **SERIES},
    ],
    "digit_ddim": [
        {"network": network, "steps": 2, "training": training, "precision": precision}
        for network, training, precision in (("unet_eps", 0.0, "float32"), ("pix_eps", 0.0004, "float64"))
    ],
    "noise_digits": [{"method": method, "calls": 8, "samples": 4, **DIGITS} for method in noise_trials.METHODS],
    "gaussian_ddim": [{"steps": 2, "samples": 4, "eta": 0.5}],
    "sample_mixture": [
        {"method": method, "scale": 3.0, "samples": 4, "fine": 5} for method in ("exact", "ddpm", "heun", "unipc")
    ],
    "attention_regression": [
        {"method": method, "data": "linear" if method == "linear" else "diabetes", "examples": 5, "steps": 1}
        for method in attention_regression.METHODS
    ],
    "attention_window": [{"steps": 2}],
    "sampling_rule": [{"n_arms": 2, "budget": 2, "steps": 1, "instances": 4, "episodes": 1}],
    "anchored_tables": [{"texts": 5}],
    "language_model": [
        {"method": method, "data": data, "width": 4, "steps": 1, "texts": 2}
        for method, data in (("adlm", "rare_word"), ("mdlm", "manual"), ("autoregressive", "manual"))
    ],
    "edit_mnist": [{"method": "rf_inversion", **DIGITS}],
    "style_mnist": [{"method": "proximal", **DIGITS}],
    "reference_mnist": [{"method": method, **DIGITS} for method in reference_images.METHODS],
    "infonce_images": [
        {"method": method, "data": "digits", "pairs": 4, "steps": 1} for method in infonce_images.METHODS
    ],
    "infonce_quadrants": [{"frequency": frequency, "widths": [3], "steps": 1} for frequency in (0.0, 1.0)],
    "multitask_digits": [
        {"method": method, "tasks": 2, "samples": 5, "unseen": 3} for method in multitask_digits.METHODS
    ],
    "multitask_directions": [
        {"method": method, "tasks": 2, "dimension": 4, "samples": 3} for method in multitask_directions.METHODS
    ],
    "unlearning_linear": [{"method": method, "training": 2, "steps": 2} for method in REGRESSION],
    "unlearning_poison": [
        {"method": method, "training": 2, "steps": 2, "width": 3} for method in (*REGRESSION, "oracle", "zero")
    ],
    **{
        f"unlearning_{study}": [
            {"method": method, "training": 3, "steps": 2, "width": 3, "at_hand": 5}
            for method in (*CLASSIFICATION, "oracle")
        ]
        for study in ("labels", "collapse")
    },
    # the other methods call the same code in a thread of `search`, where the stand-in does not hold
    "memcontrol": [{"method": method, "samples": 25, **DIGITS} for method in ("lora", "full")],
    "meta_lora_digits": [
        {"method": method, "suite": suite, "tasks": 2, "shots": [3], "epochs": 2, "outer": 1, "steps": 2}
        for method in meta_lora_digits.METHODS
        for suite in ("conflicting", "pairs")
    ],
    "meta_lora_linear": [{"method": method, "outer": 3, **LINEAR} for method in meta_lora_linear.METHODS],
    "meta_lora_shallow": [{"method": method, "epochs": 3, **LINEAR} for method in meta_lora_shallow.METHODS],
}


PIPELINE_TRIALS = {  # the test adds the folder of a pipeline
    "restore_photographs": [
        {"method": method, "operator": operator, "steps": 2, "factor": 2}
        for method, operator in (("psld", "box"), ("stsl", "pool"), ("codec_ceiling", "motion_blur"))
    ],
    "sample_pipeline": [
        {"method": method, "prompt": "a", "evaluations": 6, "samples": 3, "fine": 5}
        for method in ("ddim", "dpm_solver")
    ],
}


PRETRAINED_TRIALS = {  # the test adds a tiny model, or a text; these trials do not run on the stand-in for CUDA
    "edit_photographs": [{"size": 16, "steps": 2, "dtype": "float32"}],
    "fine_tune": [{"steps": 2, "held_out": 16, "lr": 0.01}],
    "just_one_byte": [{"workers": 2, "steps": 2, "batch_size": 4, "length": 4, "rank": 4}],
    "meta_lora_text": [{"readers": 2, "retraining": 2, "new": 2, "marked": 4, "steps": 2, "length": 4}],
    "noise_pipeline": [{"reward": "brightness", "prompt": "abc", "size": 8, "steps": 2, "calls": 8, "samples": 4}],
    "pretrained_language": [{"length": 44}],
    "style_photographs": [{"size": 128, "steps": 2, "decoder_steps": 1, "dtype": "float32"}],
    "unlearning_text": [{"method": "gd", "kept": 6, "forgotten": 2, "training": 2, "steps": 1, "tries": 1}],
}
