"""RB-Modulation: optimal control, proximal steps and attention aggregation, against closed forms and worked numbers."""

from __future__ import annotations

import math

import numpy as np
import pytest
import torch
from neural_models import F64, SD, noise, standard_normal, tensor
from torch.nn.functional import scaled_dot_product_attention

from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.models.analytic import GaussianEps
from bandits.neural.methods.diffusion.models.sampler import Diffusion
from bandits.neural.methods.diffusion.styles.aggregation import aggregate, install
from bandits.neural.methods.diffusion.styles.optimal_control import steer, steer_with_drift
from bandits.neural.methods.diffusion.styles.rb_modulation import rb_modulation
from bandits.neural.pipelines.schedule import Schedule

A = tensor([[1, 2, 0], [0, 1, 1]])
Y = tensor([[1, -1]])
X = tensor([[0.5, 0, 0.25]])


@pytest.mark.parametrize(
    ("weight", "control", "terminal_error", "cost"),
    [
        (1.0, (0.316092, -0.043103, -0.675287), 0.745605, 0.501078),
        (10.0, (0.646259, -0.051020, -1.343537), 0.149089, 1.001276),
        (1e6, (0.729167, -0.052083, -1.510417), 1.67721e-6, 1.126302),
        (math.inf, (0.729167, -0.052083, -1.510417), 0.0, 1.126302),
    ],
)
def test_optimal_control_handles_a_rank_deficient_descriptor(weight, control, terminal_error, cost):
    """``A^T A`` is singular here, so the paper's formula for the limit does not apply."""
    u = steer(X, A, Y, 0.8, weight)

    assert u[0].tolist() == pytest.approx(control, abs=3e-6)

    error = float(((X + 0.8 * u) @ A.T - Y).norm())
    assert error == pytest.approx(terminal_error, rel=1e-5, abs=1e-12)

    effort = 0.8 / 2 * float(u.square().sum())
    terminal_cost = 0 if math.isinf(weight) else weight / 2 * error**2
    assert effort + terminal_cost == pytest.approx(cost, abs=2e-6)


@pytest.mark.parametrize(
    ("weight", "end", "t", "control"),
    [
        (1.0, (1.664167, -0.379826, -0.310308), 0.0, (0.259552, -0.323200, -0.842305)),
        (100.0, (1.797495, -0.399434, -0.596572), 1.0, (0.137220, -0.125037, -0.399477)),
    ],
)
def test_steering_with_a_drift_is_optimal(weight, end, t, control):
    u, final_state = steer_with_drift(X, A, Y, t, weight)

    assert final_state[0].tolist() == pytest.approx(end, abs=1e-6)
    assert u[0].tolist() == pytest.approx(control, abs=1e-6)

    # Reference: least squares over piecewise constant controls.
    steps = 100
    step_ends = np.linspace(1, 0, steps, endpoint=False)[::-1]
    gain = np.exp(1 - step_ends) * (math.exp(1 / steps) - 1)
    rows = np.vstack([np.eye(3 * steps) / math.sqrt(steps), math.sqrt(weight) * np.kron(gain, A.numpy())])
    target = math.sqrt(weight) * (Y - math.e * X @ A.T)[0].numpy()
    controls = np.linalg.lstsq(rows, np.append(np.zeros(3 * steps), target), rcond=None)[0].reshape(steps, 3)
    np.testing.assert_allclose(math.e * X[0].numpy() + gain @ controls, end, atol=2e-4)


STEP = Schedule((0.8, 0.6))


def run_one_step(**options) -> torch.Tensor:
    """Step from alpha 0.6 to 0.8 on N(0, I) data. The style is the sum of the first two entries, with the target 2."""
    model = GaussianEps(torch.zeros(3, dtype=F64), torch.eye(3, dtype=F64), STEP)
    diffusion = Diffusion(model, STEP, noise(), steps=2)
    diffusion.times = diffusion.times[:1]
    cost = lambda x: (x[:, :2].sum(1) - 2).square()
    return rb_modulation(diffusion, tensor([[1.0, -0.5, 0.2]]), cost, **options)[0]


def test_proximal_step_reuses_the_original_noise_prediction():
    """With the noise of the moved estimate it would be (1.171359, -0.292136, 0.195133)."""
    assert run_one_step(anchor=0.5).tolist() == pytest.approx((1.480519, 0.017024, 0.195133), abs=1e-6)


def test_exact_step_backpropagates_through_the_model():
    assert run_one_step(control="exact").tolist() == pytest.approx((1.545473, 0.081978, 0.195133), abs=1e-6)


def test_many_inner_steps_reach_the_proximal_point():
    proximal_point = tensor([1.419677, 0.257782, 0.154919])
    eps = math.sqrt(0.4) * tensor([1.0, -0.5, 0.2])
    expected = math.sqrt(0.8) * proximal_point + math.sqrt(0.2) * eps

    assert torch.allclose(run_one_step(anchor=0.5, inner=200), expected, atol=1e-6)


def test_control_lowers_the_style_cost_and_counts_network_calls():
    cost = lambda x: (x.sum(1) - 2).square()
    mean_cost = {}
    calls = {}

    for name, options in {"none": {"until": 0.0}, "proximal": {}, "exact": {"control": "exact"}}.items():
        diffusion = Diffusion(standard_normal(), SD, noise(*range(8)), steps=20)
        z = rb_modulation(diffusion, noise(*range(8)).normal(2), cost, optimiser="adam", **options)
        mean_cost[name] = float(cost(z).mean())
        calls[name] = diffusion.forward

    assert mean_cost["proximal"] < 0.1 * mean_cost["none"]
    assert mean_cost["exact"] < 0.01 * mean_cost["none"]
    assert calls == {"none": 20, "proximal": 20, "exact": 80}


def test_aggregated_attention_matches_worked_numbers():
    """Queries, keys and values are the unit vectors; tokens hold a key and a value."""
    q = torch.eye(2, dtype=F64)[None]
    image = torch.cat([q, q], 2)
    text = tensor([[[1, 1, 2, 0]]])
    style = tensor([[[-1, 1, 0, 3]]])
    attend = lambda tokens: scaled_dot_product_attention(q, tokens[..., :2], tokens[..., 2:])

    assert torch.allclose(attend(torch.cat([image, text], 1))[0, 0], tensor([1.203336, 0.197776]), atol=1e-6)
    both = attend(torch.cat([image, text, style], 1))[0]
    assert torch.allclose(both, tensor([[1.096417, 0.446760], [0.713719, 1.145125]]), atol=1e-6)

    mixed = aggregate(attend, image, text, style)[0]  # without pooled text, two of three attend to both
    assert torch.allclose(mixed, tensor([[1.132057, 0.363765], [0.809146, 0.897121]]), atol=1e-6)


def test_aggregation_changes_stable_cascade_only_when_active():
    diffusers = pytest.importorskip("diffusers", reason="diffusers is not installed: the extra neural has it")
    torch.manual_seed(0)
    network = diffusers.StableCascadeUNet(
        in_channels=4, out_channels=4, conditioning_dim=32, block_out_channels=(32, 64), num_attention_heads=(2, 4),
        down_num_layers_per_block=(1, 1), up_num_layers_per_block=(1, 1), down_blocks_repeat_mappers=(1, 1),
        up_blocks_repeat_mappers=(1, 1), block_types_per_layer=(("SDCascadeResBlock", "SDCascadeTimestepBlock",
        "SDCascadeAttnBlock"),) * 2, clip_text_in_channels=16, clip_text_pooled_in_channels=16,
        clip_image_in_channels=16, switch_level=(False,), patch_size=1, self_attn=True, timestep_ratio_embedding_dim=16,
    ).eval()  # fmt: skip  # the library's settings in rows
    inputs = {
        "sample": torch.randn(2, 4, 8, 8), "timestep_ratio": torch.full((2,), 0.5), "clip_text": torch.randn(2, 5, 16),
        "clip_text_pooled": torch.randn(2, 1, 16), "clip_img": torch.randn(2, 1, 16),
    }  # fmt: skip  # the network's inputs in rows

    with torch.no_grad():
        plain = network(**inputs).sample
        assert install(network, style=4, active=False) == 4
        assert torch.equal(network(**inputs).sample, plain)

        install(network, style=4)
        assert float((network(**inputs).sample - plain).abs().max()) > 1e-4

        install(network, style=20)
        with pytest.raises(BadParameter, match=r"77 tokens.*64.*20"):
            network(**inputs)
