"""Samplers do not wait for their device at every step, which would slow a GPU down; tried without one.

Torch's device ``meta``, whose tensors have shapes and no numbers, stands for a GPU that never replies: whoever asks it
for a number, or brings it a tensor of the CPU, fails.
"""

from __future__ import annotations

import copy
import weakref
from dataclasses import replace
from functools import partial
from itertools import product

import pytest
import torch
from neural_models import restore_plainly
from torch.utils._python_dispatch import TorchDispatchMode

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
from bandits.neural.methods.diffusion.inverse.restoration import LATENT, PIXEL, restore
from bandits.neural.methods.diffusion.models import faults
from bandits.neural.methods.diffusion.models import sampler as guidance
from bandits.neural.methods.diffusion.models.codecs import Autoencoder
from bandits.neural.methods.diffusion.models.networks import EpsMLP, EpsUNet
from bandits.neural.methods.diffusion.models.sampler import Diffusion, play
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import linear

META, F64 = torch.device("meta"), torch.float64

# --- a device that never replies ---


@pytest.fixture
def silent(monkeypatch):
    """Takes the questions out that are asked once: before the first step, and at the last look."""
    monkeypatch.setattr(faults, "_true", lambda flag: True)
    monkeypatch.setattr(guidance, "check_adjoint", lambda *_: None)
    monkeypatch.setattr(guidance, "check_measurement", lambda *_: None)


def on_meta(model):
    return copy.deepcopy(model).to(META).requires_grad_(False)


def moved(holder):
    """An operator or a set of constraints with all its tensors on the device; what needs numbers was made before."""
    vars(holder).update({name: value.to(META) for name, value in vars(holder).items() if torch.is_tensor(value)})
    return holder


OPERATORS = {  # one of each kind, with samples of its own where it has any
    "box": lambda: Inpainting(box_mask(SHAPE, 4), SHAPE),
    "pool": lambda: AveragePool(2, SHAPE),
    "blur": lambda: Blur(gaussian_kernel(5, 1.0), SHAPE),
    "matrix": lambda: Matrix(Noise(1, range(2), dtype=F64).normal(5, 64), SHAPE),
}


@pytest.mark.parametrize("operator", OPERATORS)
@pytest.mark.parametrize("method", [*LATENT, *PIXEL])
def test_methods_neither_wait_for_the_device_nor_bring_it_tensors_of_the_cpu(silent, method, operator):
    codec, latent = Autoencoder(SHAPE, 4, 8, 1), EpsMLP(4, 8, 1)
    pixel = EpsUNet(1, 8) if operator == "box" else EpsMLP(64, 8, 1)
    models = {"codec": codec, "latent": latent, "pixel": pixel}
    models = {name: on_meta(model.double()) for name, model in models.items()}
    chosen = moved(OPERATORS[operator]())
    y = torch.empty(2, *chosen.out_shape, dtype=F64, device=META)
    more = {"sigma_y": 0.1} if method == "ddrm" else {}
    if method == "stsl":
        more["inner"] = 2
    elif method not in ("stsl_biased", "ddrm"):
        more["eta_d"] = 0.5
    noise = Noise(1, range(2), META, F64)
    run = restore(method, chosen, y, noise, linear(), steps=2, **models, **more)
    assert run.x.device == META
    assert run.x.shape == (2, *SHAPE)


def members(kind):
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
def test_sets_with_a_formula_are_projected_on_without_waiting(silent, method, kind, monkeypatch):
    """What goes to daqp or to cvxpy, such as most penalties, is solved by the host, which then has to wait."""
    constraints = Constraints((6, 4), members(kind))
    constraints.require_feasible()  # on the CPU: asks, and keeps what it learns
    constraints.penalised(torch.zeros(constraints.batch or 1, 6, 4), 1.0)
    if constraints.rows.shape[1]:
        _ = constraints._inverse
    moved(constraints).device = META
    vars(constraints).pop("_sides", None)
    if kind == "ball":
        constraints._moved_balls = [
            replace(b, centre=b.centre.to(META), radius=b.radius.to(META)) for b in constraints.balls
        ]
    monkeypatch.setattr(constraints, "require_feasible", lambda: None)
    model = on_meta(EpsMLP(24, 8, 1).double())
    run = method(model, constraints, Noise(1, range(2), META, F64), linear(), steps=3, eta_d=0.5)
    assert run.x.device == META


# --- how often the host asks ---


class Asked(TorchDispatchMode):
    """Counts the operations for which the host must wait for a number."""

    WAITS = ("_local_scalar_dense", "nonzero", "is_nonzero", "item", "masked_select")

    def __init__(self):
        super().__init__()
        self.count = 0

    def __torch_dispatch__(self, func, types, args=(), kwargs=None):
        self.count += func.overloadpacket.__name__ in self.WAITS
        return func(*args, **(kwargs or {}))


def look_every(steps, monkeypatch):
    """Let the CPU be looked at as seldom as a GPU."""
    monkeypatch.setattr(guidance, "Watch", lambda total, every: faults.Watch(total, steps))


def asked(method, steps, every, monkeypatch):
    """How often the host asks while a method takes so many steps and looks at every so many of them."""
    look_every(every, monkeypatch)
    torch.manual_seed(0)
    models = {"codec": Autoencoder(SHAPE, 4, 8, 1), "latent": EpsMLP(4, 8, 1), "pixel": EpsMLP(64, 8, 1)}
    for model in models.values():
        model.double().requires_grad_(False)
    operator = Inpainting(box_mask(SHAPE, 4), SHAPE)
    y = torch.zeros(2, *SHAPE, dtype=F64)
    more = {"inner": 2} if method == "stsl" else {}
    with Asked() as counter:
        restore(method, operator, y, Noise(1, range(2), dtype=F64), linear(), steps=steps, **models, **more)
    return counter.count


@pytest.mark.parametrize("method", [*LATENT, *PIXEL])
def test_steps_ask_nothing_but_whether_all_is_finite_now_and_then(method, monkeypatch):
    for steps in (3, 9):
        asked(method, steps, 3, monkeypatch)  # finds the roots of these alphas, once in a process
    few, many, eager = (asked(method, *how, monkeypatch) for how in ((3, 3), (9, 3), (9, 1)))
    assert many - few == 9 // 3 - 1
    assert eager - many == 9 - 9 // 3


# --- what is reported when nobody looked for a while ---


class BreaksAt(torch.nn.Module):
    """Gives back what it sees until an index, and from there on NaN in the samples named."""

    def __init__(self, index, lanes):
        super().__init__()
        self.index, self.lanes = index, torch.tensor(lanes)

    def eps(self, z, t, cond=None):
        broken = (t <= self.index) & torch.isin(torch.arange(len(z)), self.lanes)
        return torch.where(broken.unsqueeze(-1), torch.nan, z)


@pytest.mark.parametrize(("index", "lanes"), [(999, [0]), (600, [1, 2]), (30, [2])])
def test_a_late_look_reports_what_a_look_at_every_step_does(index, lanes, monkeypatch):
    reported = []
    for every in (1, 7, 16, 1000):
        look_every(every, monkeypatch)
        with pytest.raises(NumericalError) as caught:
            restore_plainly(BreaksAt(index, lanes), Noise(3, range(4)), steps=50)
        fault = caught.value
        reported.append((str(fault), fault.t, fault.step, fault.which, fault.state.tolist()))
        assert fault.state.isfinite().all()
    assert all(report == reported[0] for report in reported)
    assert f"in {len(lanes)} of 4 samples, the first being {lanes[0]}" in reported[0][0]


def test_a_step_that_fails_for_a_fault_before_it_does_not_hide_the_fault(monkeypatch):
    look_every(16, monkeypatch)
    diffusion = Diffusion(BreaksAt(600, [1]), linear(), Noise(3, range(4)), steps=50)

    def update(z, t, earlier):
        if z.isnan().any():
            raise ArithmeticError("no answer")
        eps, clean = diffusion.denoise(z, t)
        return diffusion.step(clean, eps, t, earlier)

    with pytest.raises(NumericalError, match=r"noise .*step 20 of 50 \(index 600\)"):
        play(diffusion, torch.ones(4, 2), update)


def test_no_more_states_are_held_than_lie_between_two_looks():
    watch, states, held = faults.Watch(100, every=5), [], []
    for number in range(12):
        state = torch.ones(2, 3)
        states.append(weakref.ref(state))
        watch.note(number, 99 - number, {"the state": state}, before=state)
        del state
        held.append(sum(state() is not None for state in states))
    assert held == [1, 2, 3, 4, 0, 1, 2, 3, 4, 0, 1, 2]
