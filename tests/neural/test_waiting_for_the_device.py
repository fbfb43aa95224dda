"""Samplers do not synchronise with their device at every step, which would slow a GPU down.

The stand-in for CUDA counts a wait whenever the host reads a value from the device or makes a blocking copy.
"""

from __future__ import annotations

import weakref
from functools import partial
from itertools import product

import pytest
import torch
from neural_models import sample_unguided

from bandits.neural.errors import NumericalError
from bandits.neural.methods.diffusion.constrained import constraints as sets
from bandits.neural.methods.diffusion.constrained.cps import cps
from bandits.neural.methods.diffusion.constrained.diff_time import diff_time
from bandits.neural.methods.diffusion.constrained.pdm import pdm
from bandits.neural.methods.diffusion.constrained.projection import Constraints
from bandits.neural.methods.diffusion.constrained.unconstrained import unconstrained
from bandits.neural.methods.diffusion.inverse.cosine_mixture import SHAPE
from bandits.neural.methods.diffusion.inverse.degradations import box_mask, gaussian_kernel
from bandits.neural.methods.diffusion.inverse.operators import AveragePool, Blur, Inpainting, Matrix
from bandits.neural.methods.diffusion.inverse.restoration import restore
from bandits.neural.methods.diffusion.models import faults, sampler
from bandits.neural.methods.diffusion.models.codecs import Autoencoder
from bandits.neural.methods.diffusion.models.networks import EpsMLP, EpsUNet
from bandits.neural.methods.diffusion.models.sampler import Diffusion, play
from bandits.neural.methods.diffusion.restorers import BUILT_IN
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import linear

GPU = torch.device("cuda:0")
F64 = torch.float64

# --- how often the host waits ---


@pytest.fixture
def waits(stand_in, monkeypatch):
    """For each step of a sampler, the number of synchronisations by source line."""
    by_step = []
    # The first call of a process copies the network's frequencies to the device.
    sample_unguided(move_to_gpu(EpsMLP(4, 8, 1)), Noise(1, range(2), GPU, F64), steps=1)

    class Counting(faults.Watch):
        def __init__(self, *args, **kwargs):
            super().__init__(*args, **kwargs)
            stand_in.waits.clear()

        def note(self, *args, **kwargs):
            super().note(*args, **kwargs)
            by_step.append(stand_in.waits.copy())
            stand_in.waits.clear()

    monkeypatch.setattr(sampler, "Watch", Counting)
    return by_step


def move_to_gpu(model):
    return model.to(GPU, F64).requires_grad_(False)


OPERATORS = {  # one of each kind, with samples of its own where it has any
    "box": lambda: Inpainting(box_mask(SHAPE, 4).to(GPU), SHAPE),
    "pool": lambda: AveragePool(2, SHAPE),
    "blur": lambda: Blur(gaussian_kernel(5, 1.0).to(GPU), SHAPE),
    "matrix": lambda: Matrix(Noise(1, range(2), GPU, F64).normal(5, 64), SHAPE),
}


@pytest.mark.parametrize("operator", OPERATORS)
@pytest.mark.parametrize("method", [name for name, restorer in BUILT_IN.items() if not restorer.control])
def test_sampler_steps_do_not_synchronise_with_device(waits, method, operator):
    pixel = EpsUNet(1, 8) if operator == "box" else EpsMLP(64, 8, 1)
    models = {"codec": Autoencoder(SHAPE, 4, 8, 1), "latent": EpsMLP(4, 8, 1), "pixel": pixel}
    models = {name: move_to_gpu(model) for name, model in models.items()}
    chosen = OPERATORS[operator]()
    y = torch.zeros(2, *chosen.out_shape, dtype=F64, device=GPU)
    options = {"sigma_y": 0.1} if method in ("ddrm", "pigdm") else {}
    if method == "stsl":
        options["inner"] = 2
    elif method not in ("stsl_biased", "ddrm", "red_diff"):
        options["eta_d"] = 0.5
    noise = Noise(1, range(2), GPU, F64)
    restore(method, chosen, y, noise, linear(), steps=2, **models, **options)  # copies constants, once for a process
    waits.clear()

    run = restore(method, chosen, y, noise, linear(), steps=2, **models, **options)

    assert run.x.device == GPU
    assert waits == [{}, {}]


def make_constraint_sets(kind):
    shape = (6, 4)
    return {
        "none": [],
        "box": [sets.box(shape, -1.0, 1.0)],
        "bars": [sets.ohlc(shape)],
        "plane": [
            sets.mean(shape, torch.tensor([0.1, 0.2])),
            sets.mean_change(shape, 0.0),
            sets.value_at(shape, 1, 0.3),
        ],
        "rows": [sets.value_at(shape, 1, 0.3), sets.value_at(shape, 2, torch.tensor([0.1, 0.2]))],
        "ball": [sets.ball(torch.zeros(shape), 1.0, shape)],
    }[kind]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "kind"),
    [
        *product(
            [unconstrained, partial(cps, gamma_schedule="hard"), pdm, diff_time],
            ["none", "box", "bars", "plane", "rows", "ball"],
        ),
        *product([cps], ["none", "box", "rows", "ball"]),
    ],
)
def test_closed_form_projections_do_not_synchronise(waits, method, kind):
    """Projections by daqp or cvxpy, which most penalties need, run on the host and must synchronise."""
    constraints = Constraints((6, 4), make_constraint_sets(kind), device=GPU)

    run = method(move_to_gpu(EpsMLP(24, 8, 1)), constraints, Noise(1, range(2), GPU, F64), linear(), steps=3, eta_d=0.5)

    assert run.x.device == GPU
    assert waits[1:] == [{}, {}], "the first step brings the sets to the device"


def test_finiteness_check_synchronises_every_16_steps(waits):
    sample_unguided(move_to_gpu(EpsMLP(4, 8, 1)), Noise(1, range(2), GPU, F64), steps=40)

    assert {step: count.total() for step, count in enumerate(waits, 1) if count} == {16: 1, 32: 1}


# --- errors found by a deferred finiteness check ---


def set_check_interval(steps, monkeypatch):
    """Check for non-finite values only at this interval, as on a GPU."""
    monkeypatch.setattr(sampler, "Watch", lambda total, every: faults.Watch(total, steps))


class BreaksAt(torch.nn.Module):
    """A predictor that returns the input, but NaN in the given samples from a time index on."""

    def __init__(self, index, lanes):
        super().__init__()
        self.index = index
        self.lanes = torch.tensor(lanes)

    def eps(self, z, t, cond=None):
        broken = (t <= self.index) & torch.isin(torch.arange(len(z)), self.lanes)
        return torch.where(broken.unsqueeze(-1), torch.nan, z)


@pytest.mark.parametrize(("index", "lanes"), [(999, [0]), (600, [1, 2]), (30, [2])])
def test_deferred_finiteness_check_reports_same_error_as_immediate_check(index, lanes, monkeypatch):
    reported = []
    for every in (1, 7, 16, 1000):
        set_check_interval(every, monkeypatch)
        with pytest.raises(NumericalError) as caught:
            sample_unguided(BreaksAt(index, lanes), Noise(3, range(4)), steps=50)
        fault = caught.value
        reported.append((str(fault), fault.t, fault.step, fault.which, fault.state.tolist()))
        assert fault.state.isfinite().all()

    assert all(report == reported[0] for report in reported)
    assert f"in {len(lanes)} of 4 samples, the first being {lanes[0]}" in reported[0][0]


def test_later_exception_does_not_hide_earlier_nan(monkeypatch):
    set_check_interval(16, monkeypatch)
    diffusion = Diffusion(BreaksAt(600, [1]), linear(), Noise(3, range(4)), steps=50)

    def update(z, t, earlier):
        if z.isnan().any():
            raise ArithmeticError("no answer")
        eps, clean = diffusion.denoise(z, t)
        return diffusion.step(clean, eps, t, earlier)

    with pytest.raises(NumericalError, match=r"noise .*step 20 of 50 \(index 600\)"):
        play(diffusion, torch.ones(4, 2), update)


def test_states_are_released_after_each_finiteness_check():
    watch = faults.Watch(100, every=5)
    states = []
    held = []

    for number in range(12):
        state = torch.ones(2, 3)
        states.append(weakref.ref(state))
        watch.note(number, 99 - number, {"the state": state}, before=state)
        del state
        held.append(sum(state() is not None for state in states))

    assert held == [1, 2, 3, 4, 0, 1, 2, 3, 4, 0, 1, 2]
