"""Parameter validation of neural methods and trials: an invalid value gets one line that names the parameter."""

from __future__ import annotations

import inspect
import math
import re
import types
import typing
from itertools import product

import pytest
import torch
from neural_models import CODEC, SD, THREE, Y, mixture_eps, noise, standard_normal

from bandits import trial
from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.constrained import constraints as sets
from bandits.neural.methods.diffusion.constrained.cop import cop
from bandits.neural.methods.diffusion.constrained.cps import cps
from bandits.neural.methods.diffusion.constrained.diff_time import diff_time
from bandits.neural.methods.diffusion.constrained.gaussian_conditional import gaussian_conditional
from bandits.neural.methods.diffusion.constrained.pdm import pdm
from bandits.neural.methods.diffusion.constrained.projection import Constraints
from bandits.neural.methods.diffusion.constrained.rejection import rejection
from bandits.neural.methods.diffusion.constrained.unconstrained import unconstrained
from bandits.neural.methods.diffusion.inverse.ddrm import ddrm
from bandits.neural.methods.diffusion.inverse.gml_dps import gml_dps
from bandits.neural.methods.diffusion.inverse.latent_dps import latent_dps
from bandits.neural.methods.diffusion.inverse.mcg import mcg
from bandits.neural.methods.diffusion.inverse.psld import psld
from bandits.neural.methods.diffusion.inverse.stsl import stsl
from bandits.neural.methods.diffusion.models.sampler import Diffusion
from bandits.neural.methods.diffusion.models.series import SERIES, load_series
from bandits.neural.methods.peft import digit_retraining, digit_tasks, linear_lora_ml, linear_tasks, shallow
from bandits.registry import entries, lookup

INVALID_NUMBERS = ["a", None, True, [1.0], math.nan, math.inf, 10**400]
INVALID_VALUES = {
    int: [*INVALID_NUMBERS, 2.5, -1, 10**30],
    float: [*INVALID_NUMBERS, -1e300],
    bool: ["a", None, 1, [True]],
    str: ["nonsense", None, 3, ["norm"], math.nan],
}


def list_invalid_values(hint):
    """Return values that are invalid for every parameter with this annotation."""
    options = typing.get_args(hint) if isinstance(hint, types.UnionType) else (hint,)
    kinds = [str if typing.get_origin(option) is typing.Literal else option for option in options]
    known = [kind for kind in kinds if kind in INVALID_VALUES]
    if not known:
        return []
    return [value for value in INVALID_VALUES[known[0]] if value is not None or type(None) not in kinds]


DIFFUSION = (lambda **parameters: Diffusion(standard_normal(), SD, noise(), **parameters), Diffusion, {"steps": 2})


def make_latent_call(method):
    return (
        lambda **parameters: method(standard_normal(), CODEC, THREE, Y, noise(), SD, **parameters),
        method,
        {"steps": 2},
    )


def make_pixel_call(method):
    return lambda **parameters: method(mixture_eps(size=4), THREE, Y, noise(), SD, **parameters), method, {"steps": 2}


def make_series_call(method, **arguments):
    box = Constraints((2,), [sets.box((2,), -9, 9)])
    return lambda **parameters: method(standard_normal(), box, noise(), SD, **parameters), method, arguments


def make_task_call(method, *middle, **arguments):
    pairs = digit_tasks.draw_pair_tasks(noise())
    base = digit_retraining.digit_networks(noise(), width=4)
    return lambda **parameters: method(base, pairs.train, *middle, **parameters), method, arguments


STATISTICS = linear_tasks.population(torch.eye(3, dtype=torch.float64).expand(1, 3, 3, 3))
TRUTH = shallow.draw_shallow(noise(), d=3, tasks=3)
SAMPLES = shallow.observe(noise(), TRUTH, slice(0, 3), samples=5)
NET = shallow.init_net(noise(), 3)

# name: (call, function or class with the annotations, valid arguments)
CALLS = {
    "Diffusion": DIFFUSION,
    **{method.__name__: make_latent_call(method) for method in (latent_dps, gml_dps, psld, stsl)},
    **{method.__name__: make_pixel_call(method) for method in (mcg, ddrm)},
    **{method.__name__: make_series_call(method, steps=2) for method in (cps, diff_time, pdm, unconstrained)},
    "rejection": make_series_call(rejection, tries=1),
    "cop": make_series_call(cop, seeds=torch.zeros(1, 2, dtype=torch.float64), iterations=1),
    "gaussian_conditional": make_series_call(gaussian_conditional, trajectories=1),
    "standard_retraining": make_task_call(digit_retraining.standard_retraining, epochs=1),
    "lora_ml": make_task_call(digit_retraining.lora_ml, noise(), epochs=1),
    "last_layer_ml": make_task_call(digit_retraining.last_layer_ml, noise(), epochs=1),
    "reptile": make_task_call(digit_retraining.reptile, outer=1, inner=1),
    "fine_tune": make_task_call(
        digit_retraining.fine_tune, digit_tasks.draw_pair_tasks(noise()).train, noise(), steps=1
    ),
    "conflicting": (
        lambda **parameters: digit_tasks.draw_conflicting_tasks(noise(), **parameters),
        digit_tasks.draw_conflicting_tasks,
        {},
    ),
    "draw_tasks": (lambda **parameters: linear_tasks.draw_tasks(noise(), **parameters), linear_tasks.draw_tasks, {}),
    "linear lora_ml": (
        lambda **parameters: linear_lora_ml.lora_ml(STATISTICS, noise(), **parameters),
        linear_lora_ml.lora_ml,
        {"k": 1, "outer": 1, "inner": 1},
    ),
    "linear fine_tune": (
        lambda **parameters: linear_lora_ml.fine_tune(STATISTICS.C[:, 0], STATISTICS, noise(), **parameters),
        linear_lora_ml.fine_tune,
        {"rank": 1, "steps": 1},
    ),
    "draw_shallow": (lambda **parameters: shallow.draw_shallow(noise(), **parameters), shallow.draw_shallow, {}),
    "init_net": (lambda **parameters: shallow.init_net(noise(), **parameters), shallow.init_net, {"d": 3}),
    "shallow retrain": (
        lambda **parameters: shallow.retrain(NET, SAMPLES, noise(), **parameters),
        shallow.retrain,
        {"k": 1, "epochs": 1},
    ),
    "shallow fine_tune": (
        lambda **parameters: shallow.fine_tune(NET, SAMPLES, noise(), **parameters),
        shallow.fine_tune,
        {"rank": 1, "steps": 1},
    ),
}


def generate_invalid_cases():
    for name, (_, target, _) in CALLS.items():
        hints = typing.get_type_hints(target.__init__ if inspect.isclass(target) else target)
        for parameter in sorted(hints.keys() - {"return"}):
            if values := list_invalid_values(hints[parameter]):
                yield pytest.param(name, parameter, values, id=f"{name}-{parameter}")


@pytest.mark.parametrize("name", CALLS)
def test_method_accepts_baseline_arguments(name):
    call, _, arguments = CALLS[name]
    call(**arguments)


@pytest.mark.parametrize(("name", "parameter", "values"), list(generate_invalid_cases()))
def test_method_rejects_invalid_parameter_in_one_line(name, parameter, values):
    call, _, arguments = CALLS[name]

    for value in values:
        with pytest.raises(BadParameter) as raised:
            call(**{**arguments, parameter: value})
        assert parameter in str(raised.value)
        assert "\n" not in str(raised.value)
        assert len(str(raised.value)) < 200


# --- trials ---

TRIAL_PARAMETERS = {entry.name: list(inspect.signature(entry.target).parameters) for entry in entries("trial")}
PROBE_VALUES = ["a", None, 2.5, -1, math.nan, math.inf, -math.inf, [1], [], {"x": 1}, 1e300, 10**30, 10**400]
VALID_PROBES = {
    "mean": [2.5, -1, 10**30],
    "sd": [2.5, 10**30],
    "shots": [[1]],
    "widths": [[1], []],
    "mask": [[1], []],
    "rates": [[1]],
    "retraining_rates": [[1]],
    "options": [None],
    "train_steps": [None],
    "head_rate": [None],
    "learning_rate": [None],
    "group_size": [None],
    "classifier": ["a"],
    "judge": ["a"],
    "label": ["a"],
    "many": [],
    "away": [[]],
    "text_column": ["a"],
    "label_column": ["a"],
    "pair_column": ["a"],
}
# Any string is valid here: check() finds out later whether the model or file exists.
VALID_PROBES |= {name: ["a"] for name in ("model", "weights", "images_digest", "prompt", "text", "text_digest")}
VALID_PROBES |= {"prompts": [[1], []]}
# fine_tune hashes its text when it is declared, and a run chooses its rate.
OWN_VALID_PROBES = {("fine_tune", "text"): [], ("fine_tune", "lr"): [None, 2.5], ("fine_tune", "head_lr"): [2.5]}
OWN_VALID_PROBES |= {("fine_tune", "epochs"): [None, 2.5], ("fine_tune", "weight_decay"): [2.5]}
OWN_VALID_PROBES |= {("fine_tune", "max_grad_norm"): [2.5]}
MAY_EXCEED_ONE = (
    "sigma_y",
    "rho",
    "realism",
    "noise_std",
    "scale",
    "beta",
    "radius",
    "frequency",
    "strength",
    "lipschitz",
    "lr",
    "guidance",
)
REQUIRED_ARGUMENTS = {
    name: {"model": "a folder"}
    for name in ("restore_photographs", "edit_photographs", "style_photographs", "noise_pipeline", "sample_pipeline")
}


def list_valid_probes(name, parameter):
    """Return the probe values that are valid for a parameter of a trial."""
    if (name, parameter) in OWN_VALID_PROBES:
        return OWN_VALID_PROBES[name, parameter]
    return VALID_PROBES.get(parameter, [2.5] if parameter in MAY_EXCEED_ONE else [])


@pytest.mark.parametrize("name", TRIAL_PARAMETERS)
def test_trial_rejects_invalid_parameter_in_one_line(name):
    """Both the declaration and the constructor validate, before anything is trained."""
    constructors = {
        "declared": lambda **arguments: trial(name, **arguments).build(),
        "built": lookup("trial", name).target,
    }

    for parameter, value, way in product(TRIAL_PARAMETERS[name], PROBE_VALUES, constructors):
        if not any(value is valid or value == valid for valid in list_valid_probes(name, parameter)):
            with pytest.raises(ValueError, match=parameter.removesuffix("s")) as refused:
                constructors[way](**{**REQUIRED_ARGUMENTS.get(name, {}), parameter: value})
                pytest.fail(f"{parameter}={value!r:.60} is taken where the trial is {way}")
            assert "\n" not in str(refused.value)


@pytest.mark.parametrize("name", TRIAL_PARAMETERS)
def test_trial_accepts_valid_parameter(name):
    for parameter in TRIAL_PARAMETERS[name]:
        for value in list_valid_probes(name, parameter):
            trial(name, **{**REQUIRED_ARGUMENTS.get(name, {}), parameter: value}).build()


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("meta_lora_digits", {"shots": [100_000]}, "shots .*1 to 1,200, got 100000: there a"),
        ("meta_lora_digits", {"shots": [201], "suite": "pairs", "rank": 1}, "shots .* 1 to 200, got 201: of the 354"),
        ("meta_lora_digits", {"tasks": 253}, "tasks .* from 1 to 252, got 253"),
        ("constrained_series", {"samples": 71}, "samples .* 2 to 70, got 71.*stocks.*split='test'"),
        ("constrained_series", {"series": "water_flow", "split": "validation"}, "2 to 19, got 24: water_flow has 19 w"),
        ("constrained_series", {"models": 1000}, "models .*1 to 100, got 1000: each is tra"),
        ("restore_digits", {"sigma_y": 1e30}, "sigma_y must be at most 1e\\+06, got 1e\\+30"),
        ("restore_digits", {"options": {"omega": 1e30}}, "omega must be at most 1e\\+06"),
        ("restore_digits", {"options": {"omega": "a"}}, "omega .*least 0, got 'a'"),
        ("restore_digits", {"options": 3}, "options .*got 3"),
        ("restore_mixture", {"chains": 10**5}, "chains .*2 to 10,000, got 100000"),
    ],
)
def test_out_of_range_trial_parameter_is_rejected_at_build(name, parameters, message):
    with pytest.raises(BadParameter, match=message):
        trial(name, **parameters).build()


@pytest.mark.parametrize("name", SERIES)
@pytest.mark.usefixtures("days_of_power")
def test_sample_limit_equals_number_of_windows_in_split(name):
    series = load_series(name)

    for split in ("validation", "test"):
        with pytest.raises(BadParameter, match=f"has {len(getattr(series, split))} windows"):
            trial("constrained_series", series=name, split=split, samples=10**6).build()


@pytest.mark.slow
def test_digit_tasks_have_enough_samples_for_shot_limits():
    suite = digit_tasks.draw_conflicting_tasks(noise(*range(3)))

    assert suite.train.labels.shape[2] == 1200

    digit_tasks.few_shot(noise(*range(3)), suite.new, 1200)
    pair_sizes = digit_tasks.draw_pair_tasks(noise(*range(200))).new.weight.sum(-1)
    assert int(pair_sizes.min()) > 200
    # the new pair of digits has 354 of the 1,797 images, and 1,200 images are for training
    assert float(pair_sizes.mean()) == pytest.approx(354 * 1200 / 1797, abs=1)


@pytest.mark.parametrize(
    ("experiment", "assignment", "message"),
    [
        ("psld", "restore_mnist.steps=2.5", "steps must be a whole number, got 2.5"),
        ("psld", "restore_mnist.sigma_y=NaN", "sigma_y must be a number, got nan"),
        ("stsl", "restore_mnist.options=3", "options .*parameters"),
        ("meta_lora", "meta_lora_digits.shots=[100000]", "shots .*1 to 1,200, got 100000"),
        ("cps", "constrained_series.samples=1000", "samples .*2 to 70, got 1000"),
        ("cps", "constrained_series.many=perhaps", "many .*'perhaps'"),
        ("gaussian_ddim", "gaussian_ddim.sd=1e400", "sd .*positive and finite, got inf"),
    ],
)
def test_command_line_rejects_invalid_trial_parameter_before_writing(
    bandits, tmp_path, experiment, assignment, message
):
    result = bandits("run", experiment, "--full", "--device", "cpu", "--set", assignment, "--out", tmp_path / "run")

    assert (result.code, result.out) == (2, "")

    line = result.err.splitlines()[-1]
    assert line.startswith("error: ")
    assert re.search(message, line)
    assert "Traceback" not in result.err
    assert not (tmp_path / "run").exists()
