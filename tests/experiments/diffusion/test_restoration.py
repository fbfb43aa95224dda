"""Trials of inverse problems: metrics, the exact posterior of a mixture, batch invariance and declarations."""

from __future__ import annotations

import math

import numpy as np
import pytest
import torch
from neural_models import noise

from bandits import trial
from bandits.errors import BadParameter
from bandits.experiments.diffusion.inverse_problems import EXPERIMENT as ALL_METHODS
from bandits.experiments.diffusion.inverse_problems import METHODS, OPERATORS
from bandits.experiments.diffusion.psld_study import EXPERIMENT as PSLD
from bandits.experiments.diffusion.restoration_arms import CURVE, declare_tuned
from bandits.experiments.diffusion.restoration_arms import METHODS as CONTENDERS
from bandits.experiments.diffusion.restoration_parameters import TUNED
from bandits.experiments.diffusion.restoration_trials import RestoreMixture
from bandits.experiments.diffusion.restoration_tuning import CHOICES
from bandits.experiments.diffusion.restoration_tuning import EXPERIMENT as TUNING
from bandits.experiments.diffusion.restore_images import RestoreDigits
from bandits.experiments.diffusion.stsl_study import EXPERIMENT as STSL
from bandits.neural.batch import Batch
from bandits.neural.errors import OperatorError
from bandits.neural.methods.diffusion.inverse.cosine_mixture import SHAPE, CosineMixture
from bandits.neural.methods.diffusion.inverse.dps import dps
from bandits.neural.methods.diffusion.inverse.image_metrics import energy_distance, psnr, seen_and_hidden_error, ssim
from bandits.neural.methods.diffusion.inverse.latent_dps import latent_dps
from bandits.neural.methods.diffusion.inverse.operators import check_adjoint, measure
from bandits.neural.methods.diffusion.inverse.restoration import Chains, build_operator
from bandits.neural.methods.diffusion.models.analytic import GMMEps
from bandits.neural.methods.diffusion.models.data import load_digits
from bandits.neural.methods.diffusion.models.sampler import Restored
from bandits.neural.methods.diffusion.restorers import list_options, register_operator, register_restorer
from bandits.neural.pipelines.schedule import scaled_linear

pytestmark = pytest.mark.usefixtures("in_brief")


def run_trial(trial, replications, seed=1):
    batch = Batch(seed, replications, torch.device("cpu"))
    trial.run(batch)
    return {metric: values for _, metric, values in batch.rows}


# --- invalid options ---


@pytest.mark.parametrize(
    ("method", "options", "message"),
    [
        ("psld", {"omega": -1.0}, "omega .*least 0, got -1.0"),
        ("psld", {"gamma": math.nan}, "gamma .*least 0, got nan"),
        ("psld", {"gamma": "much"}, "gamma .*least 0, got 'much'"),
        ("psld", {"loss": "squared"}, "loss .*norm, sq, got 'squared'"),
        ("psld", {"projection": "inverse"}, "projection .*adjoint, pinv, got 'inverse'"),
        ("dps", {"eta_d": 2.0}, r"eta_d must lie in \[0, 1\], got 2.0"),
        ("ddrm", {"eta": 1.5}, r"eta must lie in \[0, 1\], got 1.5"),
        ("stsl", {"inner": 0}, "inner .*least 1, got 0"),
        ("stsl", {"start_from": "noise"}, "start_from .*gaussian, ddim_forward, got 'noise'"),
        ("stsl", {"trace_mode": "exact"}, "trace_mode .*paper, small_delta, got 'exact'"),
        ("stsl", {"trace_weight": "k"}, "trace_weight .*const, kappa, got 'k'"),
    ],
)
def test_invalid_options_are_rejected_at_declaration(method, options, message):
    with pytest.raises(ValueError, match=message):
        RestoreDigits(method=method, options=options)


def test_negative_model_seed_is_rejected():
    with pytest.raises(ValueError, match=r"model_seed .*least 0, got -1"):
        RestoreDigits(model_seed=-1)


# --- metrics ---


def test_psnr_and_ssim_match_scikit_image():
    metrics = pytest.importorskip("skimage.metrics", reason="skimage is not installed: the extra neural has it")
    truth = noise(*range(4)).uniform(1, 12, 10) * 2 - 1
    x = (truth + 0.3 * noise(*range(4), seed=1).normal(1, 12, 10)).clamp(-1, 1)

    for i in range(4):
        a = truth[i, 0].numpy()
        b = x[i, 0].numpy()
        assert float(psnr(x, truth)[i]) == pytest.approx(metrics.peak_signal_noise_ratio(a, b, data_range=2.0))
        assert float(ssim(x, truth)[i]) == pytest.approx(metrics.structural_similarity(a, b, data_range=2.0))


def test_seen_and_hidden_errors_follow_the_mask():
    operator = build_operator("random", SHAPE, noise(0, 1))
    x = noise(0, 1).normal(*SHAPE)
    truth = noise(2, 3).normal(*SHAPE)
    seen, hidden = seen_and_hidden_error(operator, x, truth)

    for i in range(2):
        error = (x - truth)[i, operator.mask[i]], (x - truth)[i, ~operator.mask[i]]
        assert float(seen[i]) == pytest.approx(float(error[0].square().mean()))
        assert float(hidden[i]) == pytest.approx(float(error[1].square().mean()))


@pytest.mark.parametrize("name", OPERATORS)
def test_seen_and_hidden_errors_sum_to_the_total(name):
    operator = build_operator(name, SHAPE, noise(0, 1, 2))
    x = noise(0, 1, 2).normal(*SHAPE)
    truth = noise(3, 4, 5).normal(*SHAPE)

    seen, hidden = seen_and_hidden_error(operator, x, truth)

    rank = operator.rank.expand(3)
    total = rank * seen + torch.where(rank < 64, (64 - rank) * hidden, 0)  # 64 pixels
    assert torch.allclose(total, (x - truth).square().flatten(1).sum(1))


def test_energy_distance_of_two_normals_matches_the_closed_form():
    """Of N(0, 1) and N(m, 1) it is 2 E|m + sqrt2 xi| - 4 / sqrt(pi)."""
    n = 2000
    m = 1.5
    x = noise(0).normal(n, 1)
    y = noise(1).normal(n, 1) + m
    mean_absolute_difference = 2 / math.sqrt(math.pi) * math.exp(-(m**2) / 4) + m * math.erf(m / 2)

    assert float(energy_distance(x, y)) == pytest.approx(
        2 * mean_absolute_difference - 4 / math.sqrt(math.pi), abs=0.06
    )
    assert abs(float(energy_distance(x, noise(2).normal(n, 1)))) < 0.02


# --- the mixture ---


def test_pixels_and_latents_of_the_mixture_have_one_score():
    model = CosineMixture(dtype=torch.float64)
    z = noise(0, 1, 2).normal(8)
    t = torch.tensor([3, 500, 990])
    S = model.codec.S

    assert torch.allclose(S.T @ S, torch.eye(8, dtype=torch.float64), atol=1e-12)
    assert torch.allclose(model.pixel.eps((z @ S.T).view(-1, *SHAPE), t), model.codec.decode(model.latent.eps(z, t)))


@pytest.mark.parametrize("name", OPERATORS)
def test_posterior_of_the_mixture_is_prior_times_likelihood(name):
    model = CosineMixture(dtype=torch.float64)
    sd = 0.3
    operator = build_operator(name, SHAPE, noise(4))
    z = model.latent.law.sample(noise(4))

    y = measure(operator, model.codec.decode(z), sd, noise(4, seed=2), bounds=None)

    posterior = model.posterior(operator, y, sd)
    points = z + 0.3 * noise(*range(5)).normal(8)
    images = model.codec.decode(points)
    misfit = torch.cat([(operator.A(image.unsqueeze(0)) - y).square().sum().view(1) for image in images])
    joint = model.latent.law.log_prob(points) - misfit / (2 * sd**2)
    # differences cancel the normalising constant
    assert torch.allclose(posterior.log_prob(points).diff(), joint.diff(), atol=1e-8)


def test_exact_posterior_draws_have_zero_distance_and_unit_spread():
    logged = run_trial(RestoreMixture(method="exact", chains=64), range(24))

    standard_error = logged["energy_distance"].std(ddof=1) / math.sqrt(24)
    assert abs(logged["energy_distance"].mean()) < 4 * standard_error < 0.02
    assert logged["spread_ratio"].mean() == pytest.approx(1, abs=0.1)


def test_metrics_detect_a_collapsed_sampler():
    """Fixed weights make DPS converge to a point: it spreads far less than the posterior, and lies far from it."""
    logged = run_trial(RestoreMixture(method="latent_dps", steps=100, chains=16), range(4))

    assert (logged["spread_ratio"] < 0.5).all()
    assert (logged["energy_distance"] > 0.05).all()

    zero_fill = run_trial(RestoreMixture(method="zero_fill", chains=16), range(4))
    assert (zero_fill["energy_distance"] > 5 * logged["energy_distance"]).all()


def test_dps_on_pixels_is_latent_dps_where_images_lie_in_the_span_of_the_codec():
    model = CosineMixture(dtype=torch.float64)
    operator = build_operator("box", SHAPE, noise(0, 1))
    z = noise(0, 1).normal(8)
    y = operator.A(model.codec.decode(model.latent.law.sample(noise(2, 3))))
    schedule = scaled_linear()
    latent, pixel = (GMMEps(*get_mixture_parameters(one), schedule) for one in (model.latent, model.pixel))
    on_latents = latent_dps(latent, model.codec, operator, y, noise(0, 1), schedule, steps=50, init=z)

    on_pixels = dps(pixel, operator, y, noise(0, 1), schedule, steps=50, init=model.codec.decode(z), clip=False)

    assert torch.allclose(on_latents.x, on_pixels.x, atol=1e-6)


def get_mixture_parameters(model):
    return model.law.weights, model.law.means, model.law.covariances


def test_chains_draw_distinct_noise_independently_of_the_batch():
    both = Chains(noise(3, 8), 4)
    alone = Chains(noise(8), 4)
    draws = both.normal(2)

    assert (len(both), draws.shape) == (8, (8, 2))
    assert torch.equal(draws[4:], alone.normal(2))
    assert len(draws.unique(dim=0)) == 8
    assert torch.equal(both.uniform(1)[4:], alone.uniform(1))
    assert both.permutation(5).sort(1).values.tolist() == [[0, 1, 2, 3, 4]] * 8


@pytest.mark.slow
@pytest.mark.parametrize("method", METHODS)
def test_rows_of_the_mixture_do_not_depend_on_the_batch(method):
    trial = RestoreMixture(method=method, operator="motion_blur", steps=5, chains=3)

    whole = run_trial(trial, range(8))

    assert whole["nfe_forward"].min() == whole["nfe_forward"].max()
    for replications in ([5], [1, 2, 3]):
        part = run_trial(trial, replications)
        assert part.keys() == whole.keys()
        for metric in whole:
            np.testing.assert_allclose(part[metric], whole[metric][replications], rtol=1e-4, atol=1e-4)


# --- digits ---


@pytest.mark.slow
@pytest.mark.parametrize("method", ["zero_fill", "codec_ceiling", "dps", "psld", "stsl"])
def test_digits_are_restored_with_trained_networks(method, monkeypatch, tmp_path_factory):
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path_factory.getbasetemp() / "digits"))
    trial = RestoreDigits(method=method, operator="box", steps=5, training=0.01)
    batch = Batch(1, range(199, 203), torch.device("cpu"))

    trial.run(batch)

    metrics = {metric: values for _, metric, values in batch.rows}
    expected_names = {
        "psnr",
        "ssim",
        "observed_mse",
        "hidden_mse",
        "nfe_forward",
        "nfe_backward",
        "classifier_agreement",
    }
    assert expected_names | ({"truth_agreement"} if method == "codec_ceiling" else set()) == metrics.keys()
    assert batch.tensors["truth"].shape == batch.tensors["restored"].shape == batch.tensors["measured"].shape

    first = Batch(1, [0], torch.device("cpu"))
    trial.run(first)
    assert np.array_equal(first.tensors["truth"][0], batch.tensors["truth"][1]), "replication 200 has image 0 again"


def test_plugin_restorer_gets_the_same_images_and_measurements():
    @register_restorer
    def fainter(model, operator, y, noise, schedule, *, steps, by=1.0):
        return Restored(operator.At(y) / by, y, forward=steps)

    settings = {"steps": 3, "chains": 2}
    unscaled, zero_fill = (run_trial(RestoreMixture(method=m, **settings), [0, 1]) for m in ("fainter", "zero_fill"))
    np.testing.assert_array_equal(unscaled["psnr"], zero_fill["psnr"])
    assert (unscaled["nfe_forward"].max(), zero_fill["nfe_forward"].max()) == (3, 0)
    half = run_trial(RestoreMixture(method="fainter", options={"by": 2.0}, **settings), [0, 1])
    assert (half["psnr"] != zero_fill["psnr"]).all()
    with pytest.raises(ValueError, match=r"fainter .*'omega'.* by"):
        RestoreMixture(method="fainter", options={"omega": 1.0})


def test_plugin_restorer_replaces_the_built_in_of_the_same_name():
    def mcg(model, operator, y, noise, schedule, *, steps):
        return Restored(operator.At(y), y, forward=77)

    with pytest.warns(UserWarning, match="your restorer 'mcg' replaces"):
        register_restorer(mcg)
    assert run_trial(RestoreMixture(method="mcg", steps=3, chains=2), [0])["nfe_forward"].max() == 77


def test_custom_linear_operator_works_with_every_method(monkeypatch, tmp_path_factory):
    """The operator flips the image and keeps every second column."""

    def mirrored(images):
        return images.flip(-2)[..., ::2]

    def squared(images):
        return images**2

    for function in (mirrored, squared):
        register_operator(function)

    operator = build_operator("mirrored", (1, 8, 8), noise(3))

    x = noise(3).normal(1, 8, 8)
    assert torch.allclose(operator.A(x), mirrored(x).flatten(1))
    assert torch.allclose(operator.pinv(operator.A(x))[..., ::2], x[..., ::2])

    check_adjoint(operator, operator.A(x))
    with pytest.raises(OperatorError, match="squared is not linear"):
        build_operator("squared", (1, 8, 8), noise(3))

    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path_factory.getbasetemp() / "digits"))
    for method in ("dps", "mcg", "ddrm", "psld", "stsl"):
        logged = run_trial(RestoreDigits(method=method, operator="mirrored", steps=3, training=0.01), range(2))
        assert np.isfinite(logged["psnr"]).all()


def test_zero_fill_leaves_zero_where_nothing_was_seen():
    batch = Batch(1, range(3), torch.device("cpu"))

    RestoreDigits(method="zero_fill", operator="box", sigma_y=0.0).run(batch)

    assert (batch.tensors["restored"][..., 2:6, 2:6] == 0).all()
    logged = {metric: values for _, metric, values in batch.rows}
    assert logged["observed_mse"] == pytest.approx(0, abs=1e-12)


# --- declarations ---


@pytest.mark.parametrize(
    ("trial", "parameters", "message"),
    [
        (RestoreDigits, {"method": "pslt"}, "method .*psld.*, got 'pslt'. Did you mean 'psld'"),
        (RestoreDigits, {"method": "exact"}, "method must be one of"),
        (RestoreMixture, {"method": "codec_ceiling"}, "method must be one of"),
        (RestoreDigits, {"operator": "crop"}, "operator .*box, .*pool, random"),
        (RestoreDigits, {"sigma_y": -1.0}, "sigma_y .*least 0"),
        (RestoreMixture, {"sigma_y": 0.0}, "without noise"),
        (RestoreDigits, {"steps": 0}, "steps .*1 to 1,000"),
        (RestoreDigits, {"method": "dps", "options": {"gamma": 0.1}}, "dps .*'gamma'.*omega"),
        (RestoreDigits, {"options": {"steps": 5}}, "psld takes no option 'steps'"),
        (RestoreDigits, {"part": "train"}, "'test' or 'validation'"),
        (RestoreDigits, {"training": 0.0}, "fraction of the recipes' steps"),
        (RestoreMixture, {"chains": 1}, "chains .*2"),
    ],
)
def test_invalid_trial_parameters_are_rejected(trial, parameters, message):
    with pytest.raises(ValueError, match=message):
        trial(**parameters)


@pytest.mark.slow
@pytest.mark.parametrize("experiment", [ALL_METHODS, PSLD, STSL, TUNING], ids=lambda experiment: experiment.name)
def test_experiments_have_full_and_smoke_sizes(experiment):
    full = experiment.cells()
    small = experiment.smoked().cells()

    assert len(full) >= len(small) > 10
    assert small[0].replications < full[0].replications
    assert max(cell.trial.parameters["steps"] for cell in small) <= 200


def test_pooling_defaults_to_the_pseudo_inverse():
    """The adjoint of averages over 4 x 4 pixels makes an image 16 times too faint."""
    for method in ("zero_fill", "mcg", "psld", "stsl", "stsl_biased"):
        projections = {name: RestoreDigits(method=method, operator=name).parameters["projection"] for name in OPERATORS}
        assert projections == {name: "pinv" if name == "pool" else "adjoint" for name in OPERATORS}

    assert RestoreDigits(operator="pool", options={"projection": "adjoint"}).parameters["projection"] == "adjoint"


def test_every_method_meets_every_operator_on_both_kinds_of_data():
    declared = {
        (cell.trial.name, cell.trial.parameters["method"], cell.trial.parameters["operator"])
        for cell in ALL_METHODS.cells()
    }

    for name, control in (("restore_mixture", "exact"), ("restore_digits", "codec_ceiling")):
        assert {(name, method, operator) for method in (control, *METHODS) for operator in OPERATORS} <= declared


@pytest.mark.parametrize("part", ["validation", "test"])
def test_items_are_the_images_of_the_part(part):
    assert RestoreDigits(part=part).items == len(getattr(load_digits(), part))


def test_methods_have_equal_tuning_budgets_on_validation_images():
    assert {len(method.grid) for method in CONTENDERS.values()} == {10}
    assert {cell.trial.parameters["part"] for cell in TUNING.cells()} == {"validation"}
    assert {cell.trial.parameters["part"] for cell in (*PSLD.cells(), *STSL.cells())} == {"test"}


def test_noise_of_the_sampler_is_tuned_wherever_there_is_some():
    for method in CONTENDERS.values():
        noises = {candidate.get("eta_d") for candidate in method.grid}
        assert noises == ({None} if "eta_d" not in list_options(method.name) else {0.0, 1.0})


def test_tuned_parameters_come_from_the_grids():
    assert {(operator, *choice) for operator, chosen in TUNED.items() for choice in chosen} == set(CHOICES)
    for operator, title, calls in CHOICES:
        assert TUNED[operator][title, calls] in CONTENDERS[title].grid


@pytest.mark.parametrize("experiment", [PSLD, STSL], ids=lambda experiment: experiment.name)
def test_studies_have_one_reference_per_operator_in_both_sizes(experiment):
    for size in (experiment, experiment.smoked()):
        operators = {cell.trial.parameters["operator"] for cell in size.cells()}
        assert sorted(cell.trial.parameters["operator"] for cell in size.cells() if cell.reference) == sorted(operators)

    seeds = {cell.trial.parameters["model_seed"] for cell in experiment.cells()}
    assert seeds == {0, 1, 2}


@pytest.mark.slow
def test_methods_of_one_curve_call_the_network_about_equally_often(monkeypatch, tmp_path_factory):
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path_factory.getbasetemp() / "digits"))

    for title in CURVE:
        for calls in (25, 50):
            declared = declare_tuned(title, "random", calls).parameters
            parameters = {name: declared[name] for name in ("method", "operator", "steps", "options")}
            forward_calls = run_trial(RestoreDigits(**parameters, training=0.01), range(1))["nfe_forward"][0]
            assert abs(forward_calls - calls) <= 4


# --- the mean of several samples ---


def test_restoration_averages_clipped_samples_and_counts_all_evaluations(own_cache):
    drawn = []

    def guess(model, operator, y, noise, schedule, *, steps):
        drawn.append(noise.normal(*operator.in_shape))
        return Restored(drawn[-1], drawn[-1], forward=steps, backward=1)

    register_restorer(guess)
    batches = {samples: Batch(1, [0, 1], torch.device("cpu")) for samples in (1, 3)}

    for samples, batch in batches.items():
        RestoreDigits(method="guess", steps=2, training=0.0004, samples=samples).run(batch)

    single, *three = (sample.clamp(-1, 1).numpy() for sample in drawn)
    assert np.array_equal(batches[1].tensors["restored"], single)
    assert np.array_equal(three[0], single)
    assert not np.array_equal(three[1], single)
    np.testing.assert_allclose(batches[3].tensors["restored"], np.mean(three, axis=0), atol=1e-15)

    logged = {metric: values.tolist() for _, metric, values in batches[3].rows}
    assert (logged["nfe_forward"], logged["nfe_backward"]) == ([6, 6], [3, 3])


@pytest.mark.parametrize("name", ["restore_digits", "restore_mnist", "restore_photographs"])
def test_one_sample_is_no_part_of_a_cells_identity(name):
    needed = {"model": "folder"} if name == "restore_photographs" else {}

    assert "samples" not in str(trial(name, samples=1, **needed).identity)
    assert "samples" in str(trial(name, samples=2, **needed).identity)

    with pytest.raises(BadParameter, match=r"samples .*got 0"):
        trial(name, samples=0, **needed).build()
