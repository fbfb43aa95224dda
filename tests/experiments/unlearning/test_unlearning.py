"""Unlearning in networks: what methods follow, which requests are refused, and the studies in small."""

from __future__ import annotations

import inspect
import math

import numpy as np
import pytest
import torch
from PIL import Image
from torch import nn

from bandits import load, trial
from bandits.errors import BadParameter
from bandits.neural.experiment import TrialCell
from bandits.neural.methods.unlearning import baselines, minnorm_og
from bandits.neural.methods.unlearning.methods import METHODS, Method
from bandits.neural.methods.unlearning.minnorm_og import output_gradients, simplify
from bandits.neural.methods.unlearning.request import Labels, Numbers, Request, steps_before, unlearn
from bandits.neural.methods.unlearning.resnet import ResNet
from bandits.neural.noise import Noise
from bandits.neural.training.networks import Networks
from bandits.neural.trials.job import TrialJob

pytestmark = pytest.mark.slow

F64 = torch.float64


def noise(salt="data", samples=2):
    return Noise(0, range(samples), dtype=F64, salt=(salt,))


def request(answers=None, outputs=5, kept=6, forgotten=3, steps=4):
    """Two networks; labels of a question with three classes and one with two."""
    nets = Networks(lambda: nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, outputs)), noise("weights"))
    drawn = noise()

    def samples(count):
        x = drawn.normal(count, 4)
        if isinstance(answers, Numbers):
            return x, drawn.normal(count, outputs)
        return x, torch.stack([(drawn.uniform(count) * size).long() for size in (3, 2)], -1)

    return Request(nets, samples(kept), samples(forgotten), answers or Labels(3, 2), noise("method"), steps=steps)


def test_gradients_of_answers_are_those_of_each_sample_alone():
    asked = request()
    x = asked.kept[0]
    gradients = output_gradients(asked, x)
    answers = asked.nets.each(lambda net, own: asked.readout.outputs(net(own)), x)
    assert gradients.shape == (2, 4 * 8 + 8 + 8 * 5 + 5, 12)
    for column in (0, 5, 6, 11):
        slow = torch.autograd.grad(answers[:, column].sum(), asked.nets.parameters(), retain_graph=True)
        assert torch.allclose(torch.cat([part.flatten(1) for part in slow], 1), gradients[..., column])


def test_a_projection_keeps_what_gradients_see_and_makes_weights_smaller():
    asked = request()
    G, theta = output_gradients(asked, asked.kept[0]), asked.theta().detach()
    new = simplify(theta, G, 1.0)
    assert (G.mT @ (new - theta)[..., None]).abs().max() < 1e-10
    assert (new.norm(dim=1) <= theta.norm(dim=1)).all()
    assert (simplify(theta, G, 0.0) == theta).all()


def test_the_forward_pass_is_computed_anew_after_the_projection():
    asked = request()
    before = asked.loss(asked.kept)
    after = minnorm_og.minnorm_og(asked, 0, g=1.0, samples=2)
    assert torch.equal(after, asked.loss(asked.kept))
    assert not torch.allclose(after, before)


def test_networks_that_do_not_fit_are_no_case_for_the_theory():
    method = Method("minnorm_og", ["minnorm_og"], {"lr": 1e-6, "g": 0.0}, "unlearning_linear")
    with pytest.warns(UserWarning, match=r"do not fit .*\(loss over 0.01\)"):
        method(request())


def test_samples_for_gradients_are_as_many_of_each_class():
    asked = request(kept=60)
    x, y = asked.kept
    for mine, chosen, labels in zip(x, asked.some_kept(9), y[..., 0], strict=True):
        rows = [int((mine == one).all(1).nonzero()[0, 0]) for one in chosen]
        assert labels[rows].bincount().tolist() == [3, 3, 3]


def test_scrub_npo_and_salun_begin_at_known_losses():
    """Before the first step the answers are the old ones: a divergence of 0, and a ratio of 1 for NPO."""
    asked = request()
    assert torch.allclose(baselines.scrub(asked, 0), asked.loss(asked.kept))
    assert baselines.scrub(asked, 1).abs().max() < 1e-12
    assert torch.allclose(baselines.npo(asked, 0, beta=0.5), torch.tensor(4 * math.log(2), dtype=F64))
    before = asked.theta().detach().clone()
    unlearn(asked, baselines.salun, lr=0.01)
    moved = (asked.theta() != before).double().mean(1)
    assert ((moved > 0.4) & (moved < 0.6)).all()  # the salient half, some of which may rest


def test_noise_is_added_to_the_gradient():
    asked = request(Numbers(), outputs=1)
    plain, noisy = (
        torch.cat([g.flatten(1) for g in torch.autograd.grad(loss.sum(), asked.nets.parameters())], 1)
        for loss in (asked.loss(asked.kept), baselines.noisy_descent(asked, 0, noise_std=0.5))
    )
    assert torch.allclose(noisy - plain, 0.5 * noise("method").normal(plain.shape[1]))


def test_what_a_method_takes_is_what_its_function_takes():
    for name, (function, options) in METHODS.items():
        if function:
            module = minnorm_og if name == "minnorm_og" else baselines
            assert tuple(inspect.signature(getattr(module, function)).parameters)[2:] == tuple(options)


def test_a_resnet_has_the_size_of_the_published_one_and_answers_each_image_alone():
    size = sum(weight.numel() for weight in ResNet(1000).parameters())
    assert size == 11_689_512 - 64 * 3 * (49 - 9)  # that of torchvision, with 3 x 3 in place of 7 x 7 pixels at first
    net, x = ResNet(3, width=2), torch.rand(4, 3 * 32 * 32)
    assert torch.allclose(net(x)[:1], net(x[:1]), atol=1e-6)


@pytest.fixture
def own_images(tmp_path):
    """Three classes of twenty images, in colour and of another size."""
    draw = np.random.default_rng(0)
    for name in ("cat", "dog", "ship"):
        (tmp_path / "images" / name).mkdir(parents=True)
        for number in range(20):
            pixels = draw.integers(0, 256, (16, 16, 3), dtype=np.uint8)
            Image.fromarray(pixels).save(tmp_path / "images" / name / f"{number}.png")
    return tmp_path / "images"


def test_networks_forget_images_of_ones_own(bandits, own_images, tmp_path):
    sizes = {"method": "minnorm_og", "width": 4, "training": 1, "steps": 1}
    changes = [word for name, value in sizes.items() for word in ("--set", f"*.{name}={value}")]
    options = ("--images", own_images, "--only", "unlearning_labels,unlearning_collapse", "--replications", 1)
    ran = bandits("run", "unlearning", *options, *changes, "--backend", "serial", "--out", tmp_path / "run")
    assert ran.code == 0, ran.err
    log = load(tmp_path / "run").to_pandas()
    assert {"distance", "by_colour"} <= set(log.metric) and log.value.between(0, 1e6).all()
    (own_images / "dog" / "3.png").unlink()
    with pytest.raises(BadParameter, match=r"'dog'.*19 images.* 20"):
        trial("unlearning_labels", images=str(own_images)).build().check()


def test_with_nothing_to_keep_all_weights_shrink():
    asked = request(kept=0, steps=1)
    before = asked.theta().detach()
    unlearn(asked, minnorm_og.minnorm_og, lr=1e-9, g=0.25)
    assert torch.allclose(asked.theta(), 0.75 * before, atol=1e-6)


@pytest.mark.parametrize(
    ("steps", "last", "before"), [(20, 0.5, 10), (3, 1 / 3, 2), (1, 0.5, 1), (30, 1 / 3, 20), (5, 1, 0)]
)
def test_a_method_has_its_plan_whatever_the_number_of_steps(steps, last, before):
    assert steps_before(last, steps) == before


@pytest.mark.parametrize(
    ("method", "options", "says"),
    [
        ("minnorm_og", {"g": 1.5}, "g must lie in"),
        ("minnorm_og", {"every": 0}, "every .*least 1"),
        ("minnorm_og", {"samples": 2.5}, "samples .*least 1"),
        ("npo", {"beta": 0}, "beta .*positive and finite"),
        ("ridge", {"decay": 2.0}, "decay must lie in .* a fraction"),
    ],
)
def test_options_that_make_no_sense_are_refused_before_the_start(method, options, says):
    with pytest.raises(BadParameter, match=says):
        trial("unlearning_labels", method=method, options=options).build()


def test_requests_that_make_no_sense_are_refused():
    asked = request()
    x, y = asked.kept
    with pytest.raises(BadParameter, match=r"sample 0 .*also in the retain set"):
        Request(asked.nets, (x, y), (x[:, 2:4], y[:, 2:4]), Labels(3, 2), noise(), steps=1)
    nothing = Request(asked.nets, (x, y), (x[:, :0], y[:, :0]), Labels(3, 2), noise(), steps=1)
    before = asked.theta().detach().clone()
    with pytest.warns(UserWarning, match="there is nothing to forget"):
        unlearn(nothing, baselines.gradient_descent, lr=0.1)
    assert torch.equal(asked.theta(), before)
    with pytest.raises(BadParameter, match="NPO and SalUn are for classification"):
        baselines.npo(request(Numbers()), 0)
    with pytest.raises(BadParameter, match="gd takes no option 'weight'"):
        Method("gd", ["gd"], {"weight": 1.0}, "unlearning_linear")
    with pytest.raises(BadParameter, match="fit all samples"):
        trial("unlearning_linear", dimension=20).build()


def logged(name, metric, **parameters):
    rows = TrialJob(TrialCell(trial(name, **parameters), 1, 2)).run(0, 2).rows.to_pandas()
    return rows[rows["metric"] == metric]["value"].mean()


def test_linear_models_forget_by_projection_and_not_by_following_a_loss_that_is_zero():
    options = {"dimension": 60, "kept": 10, "forgotten": 5, "training": 200, "steps": 2}
    assert logged("unlearning_linear", "distance", options={"g": 1.0, "lr": 1e-6}, **options) < 1e-5
    assert logged("unlearning_linear", "loss_gradient", method="gd", **options) < 1e-9
    assert logged("unlearning_linear", "distance", method="gd", options={"lr": 1e-6}, **options) > 0.3


def test_simplifying_a_poisoned_network_mends_some_of_it():
    """The root of the mean of sin^2 is 0.707: whoever answers zero everywhere has that error."""
    answers = logged("unlearning_poison", "mean_error", method="zero", width=32, training=1)
    assert answers == pytest.approx(0.707, abs=1e-3)
    small = {"width": 32, "training": 3000}
    simple = {"lr": 0.01, "g": 0.1, "every": 20, "last": 0.5}
    as_trained = logged("unlearning_poison", "mean_error", method="gd", options={"lr": 1e-12}, **small)
    assert logged("unlearning_poison", "mean_error", options=simple, **small) < 0.8 * as_trained < 0.4


def test_colours_are_forgotten_by_simplifying_and_by_ascent_alike():
    """Label erasure on MNIST: both are near (1, 0), and descent alone is not."""
    small = {"width": 32, "training": 150, "at_hand": 50}
    simple = {"lr": 0.003, "g": 0.1, "every": 2, "last": 0.5}
    by_method = {
        method: logged("unlearning_labels", "colour_error", method=method, options=options, **small)
        for method, options in {
            "minnorm_og": simple,
            "neg_grad_plus": {"lr": 0.003, "weight": 0.1},
            "gd": {"lr": 0.001},
        }.items()
    }
    assert max(by_method["minnorm_og"], by_method["neg_grad_plus"]) < 0.3 < 0.7 < by_method["gd"]
