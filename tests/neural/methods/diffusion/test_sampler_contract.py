"""Properties of all samplers for inverse problems: batch independence, input checks and numerical errors."""

from __future__ import annotations

import pytest
import torch
from neural_fixtures import forked
from neural_models import F64, SD, S, mixture_eps, noise, tensor

from bandits.errors import BadParameter
from bandits.neural.errors import NumericalError, OperatorError, RangeError, ScheduleError, ShapeError
from bandits.neural.methods.diffusion.inverse.ddrm import ddrm
from bandits.neural.methods.diffusion.inverse.degradations import random_mask
from bandits.neural.methods.diffusion.inverse.dps import dps
from bandits.neural.methods.diffusion.inverse.gml_dps import gml_dps
from bandits.neural.methods.diffusion.inverse.latent_dps import latent_dps
from bandits.neural.methods.diffusion.inverse.mcg import mcg
from bandits.neural.methods.diffusion.inverse.operators import Inpainting, Matrix, measure
from bandits.neural.methods.diffusion.inverse.psld import psld
from bandits.neural.methods.diffusion.inverse.stsl import stsl, stsl_biased
from bandits.neural.methods.diffusion.models.analytic import GMMEps, LinearCodec
from bandits.neural.noise import Noise

SHAPE = (1, 2, 2)
LATENT = {"latent_dps": latent_dps, "gml_dps": gml_dps, "psld": psld, "stsl": stsl, "stsl_biased": stsl_biased}
PIXEL = {"dps": dps, "mcg": mcg, "ddrm": ddrm}
METHODS = [*LATENT, *PIXEL]


def make_model(size, dtype=F64):
    law = mixture_eps(size=size).law
    return GMMEps(law.weights.to(dtype), law.means.to(dtype), law.covariances.to(dtype), SD)


def run_method(name, operator, y, streams, eps=None, **parameters):
    """Run a latent method on the linear codec with two latents, or a pixel method on four pixels."""
    parameters = {"steps": 10, **parameters}
    if name in LATENT:
        codec = LinearCodec(S.to(y.dtype), SHAPE)
        return LATENT[name](eps or make_model(2, y.dtype), codec, operator, y, streams, SD, **parameters)
    return PIXEL[name](eps or make_model(4, y.dtype), operator, y, streams, SD, **parameters)


def make_problem(samples, dtype=F64):
    """Return an inpainting operator and a measurement, with a random mask and image for each sample."""
    streams = Noise(7, samples, dtype=dtype, salt=[1])
    operator = Inpainting(random_mask(streams, SHAPE), SHAPE)
    x = streams.uniform(*SHAPE) * 2 - 1
    return operator, measure(operator, x, 0.05, streams)


def run_stochastic_method(name, samples, dtype):
    return run_method(
        name, *make_problem(samples, dtype), Noise(7, samples, dtype=dtype), **choose_stochastic_parameters(name)
    )


def choose_stochastic_parameters(name):
    if name == "ddrm":
        return {"sigma_y": 0.05}
    if name.startswith("stsl"):
        return {"omega": 0.3}
    return {"omega": 0.3, "eta_d": 0.5}


@pytest.mark.slow
@pytest.mark.parametrize("name", METHODS)
def test_samples_do_not_depend_on_the_batch(name):
    full_batch = run_stochastic_method(name, range(8), torch.float32)

    assert full_batch.x.unique(dim=0).shape[0] == 8, "all samples differ"
    for samples in ([0, 1, 2], [3], [7, 5, 6]):
        subset = run_stochastic_method(name, samples, torch.float32)
        assert torch.allclose(subset.x, full_batch.x[samples], atol=1e-5)
        assert (subset.forward, subset.backward) == (full_batch.forward, full_batch.backward)


@pytest.mark.slow
@pytest.mark.parametrize("name", METHODS)
def test_changed_measurement_affects_only_the_matching_sample(name):
    operator, y = make_problem(range(3))
    before = run_method(name, operator, y, noise(0, 1, 2))

    y[1] += 0.5 * operator.mask[1]
    after = run_method(name, operator, y, noise(0, 1, 2))

    assert torch.allclose(before.x[[0, 2]], after.x[[0, 2]], atol=1e-12)
    assert not torch.allclose(before.x[1], after.x[1], atol=1e-3)


@pytest.mark.slow
@pytest.mark.parametrize("name", METHODS)
def test_same_streams_give_the_same_result_and_leave_the_input_alone(name):
    operator, y = make_problem(range(2))
    original = y.clone()

    first, second = (run_method(name, operator, y, noise(0, 1)) for _ in range(2))

    assert torch.equal(first.x, second.x)
    assert torch.equal(y, original)
    assert not first.x.requires_grad
    assert not first.z.requires_grad
    assert first.x.shape == (2, *SHAPE)


@pytest.mark.slow
@pytest.mark.parametrize("name", METHODS)
def test_measurement_that_fits_exactly_gives_no_nan(name):
    """The norm of a residual of 0 has the gradient 0."""
    zero_operator = Matrix(torch.zeros(1, 4, dtype=F64), SHAPE)
    y = torch.zeros(2, 1, dtype=F64)

    run = run_method(name, zero_operator, y, noise(0, 1))

    assert run.x.isfinite().all()
    if name != "ddrm":
        assert torch.allclose(run.x, run_method(name, zero_operator, y, noise(0, 1), omega=0.0).x, atol=1e-9)


@pytest.mark.parametrize("name", METHODS)
def test_bad_measurements_and_steps_are_refused(name):
    operator, y = make_problem(range(3))

    with pytest.raises(ShapeError, match=r"\(3, 1, 2, 2\).*2 samples.*\(2, 1, 2, 2\)"):
        run_method(name, operator, y, noise(0, 1))
    with pytest.raises(ShapeError, match=r"\(3, 1, 4\)"):
        run_method(name, operator, y.reshape(3, 1, 4), noise(0, 1, 2))

    broken = y.clone()
    broken[1, 0, 0, 1] = float("nan")
    with pytest.raises(RangeError, match=r"y\[1, 0, 0, 1\] = nan is not finite"):
        run_method(name, operator, broken, noise(0, 1, 2))

    for steps in (0, 1001):
        with pytest.raises(ScheduleError, match="from 1 to the 1000 indices"):
            run_method(name, operator, y, noise(0, 1, 2), steps=steps)

    invalid = {"sigma_y": -1.0} if name == "ddrm" else {"omega": float("nan")}
    with pytest.raises(BadParameter, match=r"(sigma_y|omega) .*at least 0"):
        run_method(name, operator, y, noise(0, 1, 2), **invalid)


@pytest.mark.parametrize("name", METHODS)
def test_noise_prediction_of_the_wrong_shape_is_rejected(name):
    class Narrow:
        def eps(self, z, t, cond=None):
            return z[..., :1]  # which broadcasts

    with pytest.raises(ShapeError, match=r"model.* \(2, .*1\).* samples of \(2, "):
        run_method(name, *make_problem(range(2)), noise(0, 1), eps=Narrow())


@pytest.mark.parametrize("name", METHODS)
def test_wrong_adjoint_is_rejected_before_the_model_is_called(name):
    class Doubled(Inpainting):
        def At(self, y):
            return 2 * super().At(y)

    class UncallableModel:
        def eps(self, z, t, cond=None):
            raise AssertionError("the model was asked")

    operator, y = make_problem(range(2))

    with pytest.raises(OperatorError, match="not the adjoint"):
        run_method(name, Doubled(operator.mask, SHAPE), y, noise(0, 1), eps=UncallableModel())


class NonFiniteModel:
    """The mixture until index 500, then NaN or infinity in sample 1."""

    def __init__(self, size, with_value):
        self.inner = make_model(size)
        self.value = with_value

    def eps(self, z, t, cond=None):
        eps = self.inner.eps(z, t)
        broken = (t < 500) & (torch.arange(len(z)) == 1)
        return torch.where(broken.view(-1, *[1] * (z.dim() - 1)), self.value, eps)


@pytest.mark.parametrize("value", [float("nan"), float("inf")])
@pytest.mark.parametrize("name", METHODS)
def test_non_finite_model_output_reports_sample_and_step(name, value):
    operator, y = make_problem(range(3))
    model = NonFiniteModel(2 if name in LATENT else 4, value)
    start_from = {"start_from": "gaussian"} if name.startswith("stsl") else {}

    with pytest.raises(NumericalError, match="in 1 of 3 samples, the first being 1") as caught:
        run_method(name, operator, y, noise(0, 1, 2), eps=model, **start_from)

    error = caught.value
    assert error.which == "the model's noise"
    assert (error.step, error.t) == (5, 400)
    assert error.state.isfinite().all()


def test_overflow_is_attributed_to_the_loss_or_gradient():
    operator, y = make_problem(range(2), torch.float32)

    with pytest.raises(NumericalError) as caught:
        run_method("psld", operator, y, Noise(0, range(2)), omega=1e38, loss="sq")

    assert caught.value.which in ("the loss", "the gradient")


def test_psld_rejects_invalid_parameters():
    operator, y = make_problem(range(2))

    with pytest.raises(BadParameter, match=r"loss .*norm, sq, got 'l1'"):
        run_method("psld", operator, y, noise(0, 1), loss="l1")
    with pytest.raises(BadParameter, match=r"projection .*adjoint, pinv, got 'transpose'"):
        run_method("psld", operator, y, noise(0, 1), projection="transpose")
    with pytest.raises(BadParameter, match="gamma"):
        run_method("psld", operator, y, noise(0, 1), gamma=-1)
    with pytest.raises(BadParameter, match="eta_d must lie in \\[0, 1\\]"):
        run_method("psld", operator, y, noise(0, 1), eta_d=1.5)
    with pytest.raises(ShapeError, match=r"init has shape \(2, 3\)"):
        run_method("psld", operator, y, noise(0, 1), init=tensor([[0.0] * 3] * 2))


def test_samplers_import_neither_diffusers_nor_transformers():
    """Adapters hold library objects; methods know only interfaces."""
    names = ", ".join(
        f"bandits.neural.methods.diffusion.inverse.{name}" for name in ("psld", "stsl", "ddrm", "mcg", "gml_dps", "dps")
    )
    code = f"import sys, {names}; sys.exit('diffusers' in sys.modules or 'transformers' in sys.modules)"

    process = forked(code)
    process.join()

    assert process.exitcode == 0
